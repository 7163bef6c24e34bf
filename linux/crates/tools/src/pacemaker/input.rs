//! Which text is a CIB, and the limits within which it is parsed.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_os::error_text;
use nix::fcntl::{FcntlArg, OFlag, fcntl};

pub(super) const EXPORT: &str = "on a node, run `cibadmin --query > cib.xml`, and import that";
/// The longest configuration, in bytes. The status that follows it is not read.
const LONGEST: usize = 4 << 20;
/// The parser recurses for each level, and compares all attributes of an element.
const DEEPEST: usize = 32;
const MOST_ATTRIBUTES: usize = 64;
/// How lines begin that `pcs` and `crm` print or take, and corosync.conf.
const OF_TOOLS: [&str; 10] = [
    "primitive ",
    "property ",
    "pcs ",
    "sudo pcs ",
    "crm ",
    "cluster name:",
    "cluster summary:",
    "resource:",
    "totem ",
    "<crm_mon",
];

/// Returns the beginning of a file, unless it has nothing to do with Pacemaker.
pub(super) fn read(path: &Path, place: &Place) -> Option<Result<String, Fault>> {
    let (is_xml, mut bytes) = (path.extension().is_some_and(|it| it == "xml"), Vec::new());
    if let Err(error) = open(path).and_then(|it| it.take(LONGEST as u64).read_to_end(&mut bytes)) {
        return is_xml.then(|| Err(Fault::new(place, error_text(&error), EXPORT)));
    }
    let text = String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned();
    let is_of_tool = |line: &str| {
        let line = line.trim_start().to_ascii_lowercase();
        OF_TOOLS.iter().any(|it| line.starts_with(it))
    };
    let is_meant = ["<cib", "<configuration", "<primitive"].iter().any(|it| text.contains(it))
        || (text.lines().any(is_of_tool) && !text.contains("vrrp_instance"));
    (is_xml || is_meant).then_some(Ok(text))
}

/// Opens a file or a pipe, without waiting for a writer.
fn open(path: &Path) -> io::Result<File> {
    let file = File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path)?;
    fcntl(&file, FcntlArg::F_SETFL(OFlag::empty()))?;
    Ok(file)
}

/// Returns the element `configuration` of `text`, on the lines that it has there.
pub(super) fn configuration(text: &str, place: &Place) -> Result<String, Fault> {
    let lines = |at: usize| text[..at].matches('\n').count();
    let fault =
        |at, what: &str| Fault::new(&Place { line: lines(at) + 1, ..place.clone() }, what, EXPORT);
    let (mut at, mut start, mut depth) = (0, None, 0_usize);
    while let Some(begin) = text[at..].find('<').map(|found| at + found) {
        let rest = &text[begin..];
        if rest.starts_with("<!") && !rest.starts_with("<!--") {
            return Err(fault(begin, "a CIB declares no document type and no entities"));
        }
        let Some((tag, attributes)) = tag(rest) else { break };
        at = begin + tag.len();
        start = start.or_else(|| tag.starts_with("<configuration").then_some(begin));
        let Some(start) = start else { continue };
        if tag.starts_with("</") {
            depth -= 1;
        } else if !tag.starts_with("<!") && !tag.starts_with("<?") && !tag.ends_with("/>") {
            depth += 1;
        }
        if depth > DEEPEST || attributes > MOST_ATTRIBUTES {
            return Err(fault(
                begin,
                "no CIB has so deep an element, or one with so many attributes",
            ));
        } else if depth == 0 {
            return Ok("\n".repeat(lines(start)) + &text[start..at]);
        }
    }
    Err(match start {
        None => fault(0, "this is not the XML of a whole CIB"),
        Some(_) if text.len() + 3 < LONGEST => fault(text.len(), "the file is cut off"),
        Some(_) => {
            let what = format!("the configuration is longer than {} MiB", LONGEST >> 20);
            Fault::new(place, what, super::xml::LEAVE)
        }
    })
}

/// Returns the tag, comment or instruction that `text` begins with, and its number of attributes.
fn tag(text: &str) -> Option<(&str, usize)> {
    for (begin, end) in [("<!--", "-->"), ("<?", "?>")] {
        if let Some(rest) = text.strip_prefix(begin) {
            return Some((&text[..begin.len() + rest.find(end)? + end.len()], 0));
        }
    }
    let (mut quote, mut attributes) = (None, 0);
    for (at, byte) in text.bytes().enumerate() {
        match (quote, byte) {
            (None, b'>') => return Some((&text[..=at], attributes)),
            (None, b'"' | b'\'') => (quote, attributes) = (Some(byte), attributes + 1),
            _ if quote == Some(byte) => quote = None,
            _ => {}
        }
    }
    None
}
