//! Reading the keys again, and which reset lines have been tested. The executor reads the files,
//! since a disk may take longer than a lease lasts.

use lifesign_core::node::NodeSet;
use lifesign_host::config::key::{self, ServerKeys};
use lifesign_node::input::Input;

use super::Daemon;
use super::alert::Alert;
use super::jobs::{Job, Work};
use crate::order::{KeyFiles, KeyOrder, Order, read_reply};

impl Daemon {
    /// Has the files read, in place of a reading that is under way.
    pub(super) fn reload_keys(&mut self) {
        if let Err(why) = self.order_key_files(Job::LoadKeys) {
            self.end_key_reload(Err(why));
        }
    }

    /// Does the same after the test of a reset line, and leaves the keys as they are.
    pub(super) fn reload_tested_lines(&mut self) {
        if let Err(why) = self.order_key_files(Job::LoadTestedLines) {
            self.use_tested_lines(Err(why));
        }
    }

    fn order_key_files(&mut self, job: Job) -> Result<(), String> {
        self.jobs.abandon(|other| *other == job);
        let order = Order::Keys(KeyOrder {
            key_file: self.node.settings.key_file.clone(),
            state_dir: self.node.settings.state_dir.clone(),
            node: self.node.name(),
        });
        let submitted = self.jobs.submit_work(job, Work::Order(order.to_bytes()));
        submitted.map(drop).map_err(|error| format!("{error}; reload again"))
    }

    pub(super) fn handle_tested_lines_loaded(&mut self, said: &[u8]) {
        self.use_tested_lines(read_reply(said).and_then(|files: KeyFiles| files.tested_lines));
    }

    /// Takes in what the executor says of the files.
    pub(super) fn handle_keys_loaded(&mut self, said: &[u8]) {
        self.end_key_reload(read_reply(said));
    }

    /// Uses what is right of the files. For what is wrong, the old stays in use.
    fn end_key_reload(&mut self, files: Result<KeyFiles, String>) {
        let KeyFiles { keys, tested_lines } =
            files.unwrap_or_else(|why| KeyFiles { keys: Err(why.clone()), tested_lines: Err(why) });
        let settings = &self.node.settings;
        let keyring =
            keys.and_then(|text| ServerKeys::parse(settings, &text).map_err(|it| it.to_string()));
        self.use_tested_lines(tested_lines);
        let keys = keyring.map(|keyring| self.use_keys(keyring));
        let text = keys.err().map(|why| format!("the old keys stay in use: {why}"));
        self.node.set_alert(Alert::OldKeys, text);
        self.node.handle(Input::KeysRead);
    }

    fn use_tested_lines(&mut self, tested_lines: Result<Vec<String>, String>) {
        let settings = &self.node.settings;
        let tested =
            tested_lines.map(|all| all.iter().filter_map(|it| settings.node(it)).collect());
        let tested = tested.map(|tested: NodeSet| tested.difference(self.disk.wiring.void));
        let lines = tested.map(|tested| self.node.handle(Input::TestedLines(tested)));
        let text =
            lines.err().map(|why| format!("the list of tested reset lines is not reloaded: {why}"));
        self.node.set_alert(Alert::OldLines, text);
    }

    fn use_keys(&mut self, ServerKeys { cluster: keyring, witnesses }: ServerKeys) {
        let ids: Vec<String> = keyring.ids().map(|id| id.0.to_string()).collect();
        let (verb, signer) = (key::verb(&keyring), keyring.signer().0);
        self.reachability.dongles.set_keyring(&keyring);
        self.companions.connections.set_keyring(&keyring);
        self.texts.set_keyring(&keyring);
        self.node.core.engine_mut().set_keyring(keyring);
        self.node.witness_keys.set_keys(witnesses);
        self.share_witness_keys();
        self.node.decided(format!("accepts the keys {} and {verb} with {signer}", ids.join(", ")));
    }
}
