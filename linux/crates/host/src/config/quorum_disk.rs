//! A `[[witness]]` with a `disk`: a [quorum disk](lifesign_core::quorum_disk).

use std::path::{Path, PathBuf};

use lifesign_core::node::{BootId, NodeId};
use lifesign_core::quorum_disk::Label;
use lifesign_core::time::Duration;
use toml::Spanned;

use super::members::Members;
use super::mistake::Mistakes;
use super::model::WitnessKind;
use super::numbers::member_name;
use super::safety::cluster_id;
use super::table::{Misfit, Table};
use super::{Config, Group, value};
use crate::config::model::fence::KindExt;

/// A disk that is busy takes a good part of this for one request.
const SHORTEST_DEAD_TIME: Duration = Duration::from_millis(300);

impl Config {
    /// Returns the witness that is a disk, if there is one.
    pub fn quorum_disk(&self) -> Option<NodeId> {
        self.disk_witness().map(|(witness, _)| witness)
    }

    /// Returns the path of that disk.
    pub fn quorum_disk_path(&self) -> Option<&Path> {
        self.disk_witness().map(|(_, path)| path)
    }

    fn disk_witness(&self) -> Option<(NodeId, &Path)> {
        // A witness that is only heard of before a change has no vote.
        let mut voters = self.quorum.witness_ids().iter().zip(&self.witnesses);
        voters.find_map(|(id, witness)| match &witness.kind {
            WitnessKind::Disk { path } => Some((id, &**path)),
            WitnessKind::Server { .. } | WitnessKind::Dongle => None,
        })
    }

    /// Returns the label that a disk with this `id` has for these servers, if they are two.
    pub fn disk_label(&self, id: BootId) -> Option<Label> {
        let servers = self.members().filter(|(member, _)| !member.is_witness());
        let names: Vec<_> = servers.map(|(server, name)| member_name(server, name)).collect();
        Some(Label::new(cluster_id(&self.cluster), names.try_into().ok()?, id))
    }
}

/// Reads `disk` of a witness. A wrong path is noted, and still makes the witness a disk.
pub(super) fn read(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<Spanned<PathBuf>> {
    let wrong = table.has("disk").then(|| Spanned::new(table.span(), PathBuf::new()));
    table.parsed("disk", mistakes, path_of).or(wrong)
}

fn path_of(text: &str) -> Result<PathBuf, Misfit> {
    if !text.starts_with('/') || text.ends_with('/') || text.contains(char::is_control) {
        let hint = "write \"/dev/disk/by-id/..\", which is the same on both nodes";
        return Err(Misfit::new("not the absolute path of a device", hint));
    }
    value::path(text)
}

/// Returns `text` as the path of a disk, or says why it is none.
pub fn path_said(text: &str) -> Result<PathBuf, String> {
    path_of(text).map_err(Misfit::into_said)
}

/// Notes what a quorum disk cannot do safely.
pub(super) fn check(members: &Members, groups: &[Group], dead: Duration, mistakes: &mut Mistakes) {
    let Some((witness, path)) = &members.disk else { return };
    let mut refuse = |is_wrong: bool, what: &str, hint: &str| {
        if is_wrong {
            mistakes.add(path.span(), format!("a quorum disk {what}")).hint(hint);
        }
    };
    refuse(
        !matches!(&members.nodes[..], [one, other] if one.votes == other.votes),
        "is a witness for two nodes with equal votes only",
        "use a witness server; an odd number of votes needs no witness",
    );
    refuse(members.witnesses.len() > 1, "must be the only witness", "remove the other witnesses");
    refuse(
        members.links.iter().any(|link| link.reaches(*witness)),
        "is on no link",
        "remove this witness from the links, or remove `disk`",
    );
    refuse(
        is_fenced(path.get_ref(), members, groups),
        "must not be reserved: a node fenced from it could never vote again",
        "give the witness a disk of its own, of 1 MiB or more",
    );
    refuse(
        dead < SHORTEST_DEAD_TIME,
        &format!("does not answer reliably within a dead time of {dead}"),
        "write profile = \"standard\", or a dead time of 300ms or more",
    );
}

/// Returns whether a group reserves the disk, or a storage fence names it.
fn is_fenced(disk: &Path, members: &Members, groups: &[Group]) -> bool {
    let fences = members.nodes.iter().flat_map(|node| &node.fence);
    let parameters = fences.filter(|it| it.kind.is_storage()).flat_map(|it| &it.parameters);
    let named = parameters.flat_map(|parameter| parameter.value.split([',', ' ']));
    let mut all = groups.iter().flat_map(Group::disks).chain(named);
    all.any(|other| !other.is_empty() && Path::new(other) == disk)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::change::moves::replaced_witnesses;
    use crate::config::sample::WITH_DISK;

    fn with_server() -> String {
        WITH_DISK.replace("disk = '/dev/q'\n", "").replace(" }", ", quorum = '10.77.0.9' }")
    }

    #[test]
    fn a_witness_that_becomes_a_disk_is_replaced_and_so_is_one_that_was() {
        let texts = [WITH_DISK.to_owned(), with_server()];
        let [disk, server] = texts.map(|text| Config::parse("", &text).unwrap());
        assert_eq!([&disk, &server].map(Config::quorum_disk_path), [Some("/dev/q".as_ref()), None]);
        assert_eq!([disk.quorum_disk(), server.quorum_disk()], [NodeId::witness(0), None]);
        let changes = [(&disk, &disk), (&disk, &server), (&server, &disk)];
        assert_eq!(changes.map(|(old, new)| replaced_witnesses(old, new).len()), [0, 1, 1]);
    }

    #[test]
    fn what_a_disk_cannot_do_safely_is_refused_by_name() {
        let more =
            "[[witness]]\nname = 'a'\ndisk = '/dev/a'\n[[witness]]\nname = 'b'\ndisk = '/b'\n";
        let reserved = "guard = 'fence'\n[[group.service]]\nname = 'd'\n\
                        agent = 'lifesign:reservation'\nparameters = { disk = '/dev/q' }\n";
        for (text, why) in [
            (WITH_DISK.replace("name = 'beta'", "name = 'beta'\nvotes = 2"), "with equal votes"),
            (format!("{WITH_DISK}[[node]]\nname = 'gamma'\n"), "for two nodes"),
            (format!("{WITH_DISK}{more}"), "must be the only witness"),
            (WITH_DISK.replace(" }", ", quorum = '10.77.0.9' }"), "is on no link"),
            (format!("{WITH_DISK}{reserved}"), "must not be reserved"),
            (format!("profile = 'fast'\n{WITH_DISK}"), "within a dead time of 22 ms"),
            (WITH_DISK.replace("/dev/q", "sdb"), "not the absolute path of a device"),
        ] {
            let said = Config::parse("", &text).unwrap_err().to_string();
            assert!(said.contains(why) && !said.contains("no link reaches"), "{why}: {said}");
        }
    }
}
