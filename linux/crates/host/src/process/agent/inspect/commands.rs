//! Whether a machine has the secrets that commands name, and the units of health checks.

use std::collections::BTreeSet;
use std::path::Path;

use lifesign_core::node::NodeId;

use super::Inspector;
use crate::config::Config;
use crate::config::health_check::{Check, Probe};
use crate::config::model::command::Secret;
use crate::config::model::parameter::Parameter;
use crate::config::programs::Program;
use crate::process::executor::secret::first_line;

impl Inspector {
    /// Looks at the commands of node `me`. The `settings` are those of the text `source`.
    pub(super) fn look_at_commands(&mut self, settings: &Config, me: NodeId, source: &str) {
        let name = settings.name_of(me);
        let mut secrets = BTreeSet::new();
        for program in settings.programs().into_iter().filter(|it| it.concerns(me)) {
            if let Program::Check(group, Check { probe: Probe::Unit(unit), .. }) = program {
                self.look_at_checked_unit(unit, &group.name);
            }
            let own = program.commands().into_iter().filter(|it| it.runs_on(&name));
            secrets.extend(own.flat_map(|command| command.secrets));
            secrets.extend(program.url().into_iter().flat_map(|url| url.options.secrets.clone()));
        }
        for Secret { name, path } in secrets {
            if let Err(why) = first_line(Path::new(&path)) {
                let span = source.find(&path).map_or(0..0, |at| at..at + path.len());
                self.lacks_secret(&Parameter { name, value: path, span }, &why);
            }
        }
    }
}
