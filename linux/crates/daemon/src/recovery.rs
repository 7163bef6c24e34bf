//! `lifesign recover`: settings in which the members that are gone have no votes.

use lifesign_control::protocol::Response;
use lifesign_core::node::NodeSet;
use lifesign_host::agreement::{Known, Unrecoverable};
use lifesign_os::clock;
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
        let (agreement, running) = self.agreeing();
        match agreement.offer(known, None, running) {
            Ok(true) => {
                self.node.core.raise_tokens(clock::wall_us() / 1_000_000, self.node.now);
                self.node.core.recover(self.node.now);
            }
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
        if let Some(refusal) = self.node.core.recovery_refusal(members) {
            return Err(Response::refused(wording::change::recovery(refusal, self.view())));
        }
        let known = self.agreement.recovered(gone, engine.settings_in_force().1, &self.reload.file);
        known.map_err(|why| match why {
            Unrecoverable::Unfit(unfit) => Response::refused(unfit.to_string()),
            Unrecoverable::NotListed => {
                Response::refused("this node's file does not list this node in this cluster")
            }
        })
    }
}
