//! Whether a machine has the users and the secrets that commands name.

use std::collections::BTreeSet;
use std::path::Path;

use lifesign_core::node::NodeId;

use super::Inspector;
use crate::process::agent::Parameter;
use crate::process::executor::identity::Identity;
use crate::process::executor::secret::first_line;
use crate::settings::Settings;
use crate::settings::invocation::Invocation;

impl Inspector {
    /// Looks at the commands of node `me`. The `settings` are those of the text `source`.
    pub(super) fn look_at_commands(&mut self, settings: &mut Settings, me: NodeId, source: &str) {
        let (mut users, mut secrets) = (BTreeSet::new(), BTreeSet::new());
        for words in settings.commands_mut(Some(me)) {
            let (invocation, _) = Invocation::split(words);
            users.extend(invocation.user);
            secrets.extend(invocation.secrets);
        }
        // A directory of users that is out of reach must not keep a server from starting.
        for error in users.into_iter().filter_map(|user| Identity::find(user).err()) {
            self.advice.push(format!("{error}: its checks and hooks fail until you add it"));
        }
        for (name, file) in secrets {
            if let Err(why) = first_line(Path::new(file)) {
                let span = source.find(file).map_or(0..0, |at| at..at + file.len());
                self.lacks_secret(&Parameter { name: name.into(), value: file.into(), span }, &why);
            }
        }
    }
}
