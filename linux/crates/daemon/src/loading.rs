//! What the executor does with files of settings: it reads one and judges it as at a start, and
//! installs one. It tries checks, too. All that may run agents and wait for disks, databases and
//! networks, so the decision thread does not do it.
//!
//! Loading a file runs its agents. So a text from another server is only parsed at first, and is
//! loaded once this server has accepted what it says.

use std::fs;
use std::path::Path;

use lifesign_core::group::Token;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::agreement::Loaded;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::config::witness_names::WitnessName;
use lifesign_host::config::{Config, key};
use lifesign_host::node_config::fingerprint;
use lifesign_host::precondition;
use lifesign_host::process::agent::inspect::Lack;
use lifesign_host::process::agent::{Places, unit};
use lifesign_host::process::keepalived;
use lifesign_host::state::promises::LongestPromise;
use lifesign_host::state::tested_lines::TestedLines;
use lifesign_net::config_transfer::{FileId, id_of};
use lifesign_net::link::LinkSpec;
use lifesign_node::config::Fingerprint;
use lifesign_node::rehearsal::condition::{Cause, Impact};
use lifesign_node::rehearsal::schedule;
use lifesign_os::{error_text, persist};
use nix::unistd::{AccessFlags, access};

use super::companions::clients::find_users;
use super::link_trial::LinkTrial;
use super::options::{self, Options, StartError, line, refused};
use super::stop_time::longest_end;
use super::wording::conditions;
use super::{preflight, progress, test_run};
use crate::order::{Intent, KeyFiles, KeyOrder, Order, read_reply, written};

impl KeyOrder {
    fn read(&self) -> KeyFiles {
        let tested_lines = TestedLines::new(&self.state_dir, &self.node).names();
        KeyFiles {
            keys: key::read_text(&self.key_file).map_err(|error| error.to_string()),
            tested_lines: tested_lines.map_err(|error| error.to_string()),
        }
    }
}

/// What comes of reading a file, or in one line what is wrong.
pub(super) type Outcome = Result<Loaded, String>;

/// Does what is ordered, as the executor's work.
pub(super) fn work(order: &[u8]) -> Vec<u8> {
    let outcome = match postcard::from_bytes(order) {
        Ok(Order::Try(attempt)) => return written(&attempt.run()),
        Ok(Order::Test(id, at, task)) => return written(&test_run::run(id, at, &task)),
        Ok(Order::CancelTest(id, at)) => {
            test_run::cancel(id, at);
            return Vec::new();
        }
        Ok(Order::Progress(path)) => return progress::read(&path),
        Ok(Order::FindKeepalived(addresses)) => return written(&keepalived::find(&addresses)),
        Ok(Order::Save(path, contents)) => return written(&persist::persist(&path, &contents)),
        Ok(Order::Record(record, group, started)) => {
            return written(&record.save(group, &started).map_err(|error| error.to_string()));
        }
        Ok(Order::RecordInstance(record, id, instance)) => {
            let saved = record.save_instance(id, instance.as_deref());
            return written(&saved.map_err(|error| error.to_string()));
        }
        Ok(Order::Keys(order)) => return written(&order.read()),
        Ok(Order::Install(path, text)) => return written(&install(&path, text.as_bytes())),
        Ok(Order::Restore(path, file)) => return written(&restore(&path, file)),
        Ok(Order::LookUp(mut names)) => {
            names.iter_mut().for_each(WitnessName::look_up);
            return written(&names);
        }
        Ok(Order::Parse(options)) => parse(&options).map_err(|error| line(&error)),
        Ok(Order::Load { options, overshoot, intent, running }) => {
            load(&options, overshoot, &intent, &running).map_err(|error| line(&error))
        }
        Err(error) => Err(error.to_string()),
    };
    written(&outcome)
}

fn install(path: &Path, text: &[u8]) -> Result<(), String> {
    let path = std::path::absolute(path).map_err(|error| error_text(&error))?;
    persist::prepare(&path, text).and_then(|()| persist::install(&path))
}

fn restore(path: &Path, file: FileId) -> Result<(), String> {
    if fs::read_to_string(path).is_ok_and(|text| id_of(&text) != file) {
        return Err(format!("another program has changed {} meanwhile", path.display()));
    }
    let old = persist::with_ending(path, ".old");
    let text = fs::read(&old)
        .map_err(|error| format!("read {}: {}", old.display(), error_text(&error)))?;
    install(path, &text)
}

/// Returns what has come of an order from all that the executor has said.
pub(super) fn read_outcome(said: &[u8]) -> Outcome {
    read_reply(said)?
}

/// Returns what has come of a check: whether it is well, and what there is to say.
pub(super) fn read_answer(said: &[u8]) -> (bool, String) {
    match postcard::from_bytes::<Result<String, String>>(said) {
        Ok(Ok(said)) => (true, said),
        Ok(Err(said)) => (false, said),
        Err(_) => (false, "could not be validated: out of memory or threads".to_owned()),
    }
}

/// Returns what a text says, with the paths that its agents have on this machine.
fn parse(options: &Options) -> Result<Loaded, StartError> {
    let mut parsed = parse_only(options)?;
    Places::here().settle(&mut parsed.settings);
    Ok(parsed)
}

fn parse_only(options: &Options) -> Result<Loaded, StartError> {
    let (settings, source) = options::load(options)?;
    Ok(Loaded::new(settings, source))
}

fn own_node(options: &Options, settings: &Config) -> Option<NodeId> {
    settings.node(options.node.as_deref()?)
}

fn load(
    options: &Options,
    overshoot: Duration,
    intent: &Intent,
    running: &[LinkSpec],
) -> Result<Loaded, StartError> {
    let (mut loaded, path) = (parse_only(options)?, options.file.to_string_lossy());
    let keys = ServerKeys::load(&loaded.settings).map_err(refused)?;
    if *intent != Intent::Follow {
        loaded.names.iter_mut().for_each(WitnessName::look_up);
    }
    // A server that leaves the cluster with the file runs nothing of it.
    let Some(me) = own_node(options, &loaded.settings) else { return Ok(loaded) };
    let Loaded { settings, source, users, advice, .. } = &mut loaded;
    settings.look_up_tables(&path, source).map_err(options::wrong)?;
    if *intent != Intent::Follow {
        LinkTrial { settings, me, running }.own_addresses().map_err(refused)?;
    }
    // A person waits for a reload or an `apply`, and can correct a parameter.
    let misfit = if *intent == Intent::Follow { Lack::Noted } else { Lack::Refused };
    *advice = preflight::inspect_agents(settings, me, (&path, source), (Lack::Refused, misfit))?;
    settings.engine_config(me, overshoot).map_err(refused)?;
    *users = find_users(settings, me);
    if let Intent::Judge(place, known) = intent {
        test_preconditions(settings, me, known)?;
        return judge(&loaded, (me, running), &keys, place).map(|()| loaded);
    }
    Places::here().prepare(settings, me).map_err(StartError::Refused)?;
    // Before the daemon may make longer promises, the next start has to know of them.
    let longest = settings.timing.longest_promise;
    LongestPromise::open(&settings.state_dir, &settings.name_of(me), Token(1), longest)
        .map_err(StartError::Refused)?;
    advice.extend(unit::claim(settings, me, longest_end(settings)).err());
    Ok(loaded)
}

/// Refuses a file with which a group would not start here. A precondition that the running
/// configuration has too is `known`, and must not block an unrelated change.
fn test_preconditions(
    settings: &Config,
    me: NodeId,
    known: &[Fingerprint],
) -> Result<(), StartError> {
    let mut all = precondition::all(settings, me);
    all.retain(|it| {
        it.condition.impact != Impact::Verdict && !known.contains(&fingerprint(&it.probe))
    });
    for (condition, outcome) in precondition::test_once(all, PATIENCE) {
        if let schedule::Outcome::Fails(said) = outcome {
            return Err(refused(conditions::text(
                &condition.unless(Some(Cause::Said(said))),
                settings,
            )));
        }
    }
    Ok(())
}

/// How long agents may take to validate a file, while the other nodes wait.
const PATIENCE: Duration = Duration::from_millis(3000);

/// Finds out whether a file would work on this machine as it is, in the `place` of another.
fn judge(
    file: &Loaded,
    (me, running): (NodeId, &[LinkSpec]),
    keys: &ServerKeys,
    place: &Path,
) -> Result<(), StartError> {
    let folder = place.with_file_name(".");
    access(&folder, AccessFlags::W_OK)
        .map_err(|error| refused(format!("write {}: {}", place.display(), error.desc())))?;
    let trial = LinkTrial { settings: &file.settings, me, running };
    let settings = &file.settings.with_witness_addresses(|link, witness| {
        let name = file.names.iter().find(|it| it.link == link && it.witness == witness)?;
        name.address(|ip| trial.in_use().any(|used| used.witnesses.contains(&ip)))
    });
    LinkTrial { settings, ..trial }.all_else(keys).map_err(refused)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use lifesign_host::config::sample::{EXAMPLE, example};
    use lifesign_test_runner::files::Folder;

    use super::*;

    fn parsed(text: String) -> Config {
        let node = Some("alpha".to_owned());
        let options = Options { text: Some(text), node, ..Options::default() };
        let said = work(&written(&Order::Parse(Box::new(options))));
        read_outcome(&said).unwrap().settings
    }

    #[test]
    fn a_new_agent_is_found_without_running_it() {
        let folder = Folder::new("parse");
        let agent = folder.path.join("fence_mock");
        fs::write(&agent, "#!/bin/sh\n: >$0.called\n").unwrap();
        fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).unwrap();
        let fence = format!("[[node.fence]]\nagent = \"{}\"\n", agent.display());
        let text = EXAMPLE
            .replace("guard = \"address\"", "guard = \"fence\"")
            .replace("votes = 1\n", &fence);
        let unknown = parsed(text + &fence).unknown_program([&example()].into_iter());
        assert_eq!(unknown.unwrap(), "a fence agent of node beta");
        assert!(!agent.with_extension("called").exists());
    }

    #[test]
    fn an_agent_is_the_same_before_and_after_it_was_asked() {
        let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
        let text = format!("{head}agent = \"ocf:own:db\"\npromotable = true\n");
        let mut own = Config::parse("test.toml", &text).unwrap();
        Places::here().settle(&mut own);
        // Its meta-data has no `notify`.
        own.groups[0].services[0].replica.as_mut().unwrap().follow = None;
        assert_eq!(parsed(text).unknown_program([&own].into_iter()), None);
    }
}
