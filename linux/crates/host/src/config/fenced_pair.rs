//! `two-nodes` without `accept_split_brain`: a pair in which fencing decides a split.

use core::ops::Range;

use lifesign_core::time::Duration;
use toml::Spanned;

use super::mistake::Mistakes;
use super::model::fence::KindExt;
use super::table::Table;
use super::{Group, Node, value};

const DELAY: Duration = Duration::from_millis(10_000);

/// Reads `fence_delay` of a fenced pair, whose `quorum` stands at `span`.
pub(super) fn read(
    top: &mut Table<'_>,
    span: Option<Range<usize>>,
    (nodes, groups): (&[Node], &[Group]),
    mistakes: &mut Mistakes,
) -> Option<Duration> {
    let delay = top.parsed("fence_delay", mistakes, value::span);
    let Some(span) = span else {
        let hint = "it is for \"two-nodes\" without `accept_split_brain`; leave it out";
        top.refuse("fence_delay", "a cluster other than a fenced pair", hint, mistakes);
        return None;
    };
    if let Some(lack) = lack(nodes, groups) {
        let title = "\"two-nodes\" lets both nodes hold a virtual IP when they lose contact; it \
                     needs fencing, or accept_split_brain = true";
        let hint = "safer, with a third host: quorum = [\"majority\", \"witness\"]";
        mistakes.add(span, title).label(lack).hint(hint);
    }
    Some(delay.map_or(DELAY, Spanned::into_inner))
}

/// Returns why fencing could not decide a split, as the label of a mistake.
fn lack(nodes: &[Node], groups: &[Group]) -> Option<String> {
    // A node that has only lost its disks would go on answering.
    let is_switched =
        |it: &Node| !it.fence.is_empty() && it.fence.iter().all(|fence| !fence.kind.is_storage());
    let moves =
        |it: &Group| !it.addresses.is_empty() || !it.services.is_empty() || !it.routes.is_empty();
    if !matches!(nodes, [one, other] if one.votes == other.votes) {
        Some("fencing decides only between two nodes with equal votes".to_owned())
    } else if let Some(Node { name, .. }) = nodes.iter().find(|it| !is_switched(it)) {
        Some(format!("{name} needs a `[[node.fence]]`, and only such as switch its power"))
    } else if let Some(Group { name, .. }) = groups.iter().find(|it| it.has_data()) {
        Some(format!("{name} has replicas, and only a witness tells which of them is current"))
    } else {
        let Group { name, .. } = groups.iter().find(|it| moves(it) && !it.fences_servers())?;
        Some(format!("{name} needs guard = \"fence\", without a reservation"))
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const PAIR: &str = "version = 1\ncluster = 'c'\nkey_file = '/k'\n\
        quorum = ['majority', 'two-nodes']\n\
        [[node]]\nname = 'a'\n\
        fence = [{ agent = 'fence_x', parameters = { key = 1, devices = 1 } }]\n\
        [[node]]\nname = 'b'\n\
        fence = [{ agent = 'fence_x', parameters = { key = 2, devices = 1 } }]\n\
        [[link]]\nname = 'l'\ninterface = 'eth0'\nmembers = { a = '10.0.0.1', b = '10.0.0.2' }\n\
        [[group]]\nname = 'g'\naddresses = ['10.0.0.100/24']\nguard = 'fence'\n";

    #[test]
    fn only_a_pair_that_fencing_makes_safe_needs_no_consent() {
        let parse = |text: &str| Config::parse("test.toml", text);
        let consenting = |text: &str| parse(&format!("accept_split_brain = true\n{text}")).unwrap();
        assert_ne!(parse(PAIR).unwrap().digest(), consenting(PAIR).digest());
        for text in [
            PAIR.replace("guard = 'fence'", ""),
            PAIR.replacen("fence = ", "# ", 1),
            PAIR.replace("fence_x", "fence_scsi"),
            PAIR.replace("name = 'b'", "name = 'b'\nvotes = 2"),
            format!("{PAIR}[[group.service]]\nname = 's'\nagent = 'lifesign:redis'"),
        ] {
            assert!(parse(&text).is_err() && consenting(&text).fence_delay.is_none(), "{text}");
        }
    }
}
