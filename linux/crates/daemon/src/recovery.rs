//! `lifesign recover`: settings in which the members that are gone have no votes.

use lifesign_control::protocol::Response;
use lifesign_core::node::NodeSet;
use lifesign_host::agreement::Known;
use lifesign_os::text::unknown;

use super::{Daemon, wording};

/// How long the disk may take.
const SAVING_MS: u64 = 30_000;

impl Daemon {
    /// Takes a person's word that the members called `gone` are gone for good. In a trial it is
    /// only said whether that would be refused.
    pub(super) fn recover(&mut self, gone: &[String], is_trial: bool) -> Response {
        let known = match self.recovered(gone) {
            Ok(_) if is_trial => return Response::Accepted { wait_ms: 0 },
            Ok(known) => known,
            Err(refusal) => return refusal,
        };
        match self.offer(known, None) {
            Ok(true) => self.node.core.recover(self.node.now),
            Ok(false) => {
                return Response::refused(
                    "the configuration has just changed; check `lifesign status` and try again",
                );
            }
            Err(why) => return Response::refused(why),
        }
        self.node.decided(format!("operator command: recover {}", gone.join(" ")));
        Response::Accepted { wait_ms: SAVING_MS }
    }

    /// Returns the settings in force without those that are `gone`, or this server's file without
    /// them if nobody has these settings.
    fn recovered(&self, gone: &[String]) -> Result<Known, Response> {
        let (engine, settings) = (self.node.engine(), &self.node.settings);
        let member = |name: &String| {
            let found = settings.members().find(|(_, known)| known == name).map(|(id, _)| id);
            let names = settings.members().map(|(_, name)| name);
            found.ok_or_else(|| Response::refused(unknown("member", name, names)))
        };
        let members = gone.iter().map(member).collect::<Result<NodeSet, _>>()?;
        if let Some(refusal) = engine.recovery_refusal(members) {
            return Err(Response::refused(wording::change::recovery(refusal, self.view())));
        }
        let (name, in_force) = (self.node.name(), &self.agreement.in_force);
        if engine.settings_in_force().1 && in_force.file.settings.node(&name).is_some() {
            return Ok(in_force.marked(gone, (self.node.id, &name)));
        }
        let file =
            self.numbered(&self.reload.file).map_err(|it| Response::refused(it.to_string()))?;
        if file.file.settings.node(&name).is_none() || in_force.compare(&file).is_renamed {
            return Err(Response::refused(
                "this node's file does not list this node in this cluster",
            ));
        }
        Ok(file.marked(gone, (self.node.id, &name)))
    }
}
