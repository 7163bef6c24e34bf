//! Frames that releases sent say today what they said then.

use std::fmt::Write;
use std::fs;
use std::path::PathBuf;

use lifesign_core::auth::TAG_LEN;
use lifesign_core::decree::{Stamp, Told};
use lifesign_core::frame::{
    self, Body, Echo, Flags, Frame, Header, Phase, Progress, SettingsMessage, Want, attachment,
};
use lifesign_core::node::{ClusterId, NodeId};
use lifesign_core::seal::{KEY_LEN, Key, KeyId, Keyring};

/// Returns the text of a file that a release has left.
fn kept(release: &str, name: &str) -> String {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/released");
    fs::read_to_string(folder.join(release).join(name)).unwrap()
}

fn bytes(digits: &str) -> Vec<u8> {
    let digits: Vec<u32> = digits.chars().map(|digit| digit.to_digit(16).unwrap()).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}

/// Returns the numbers of a set after `word`, or nothing if it is empty.
fn list(word: &str, ids: impl Iterator<Item = u8>) -> String {
    let ids: Vec<String> = ids.map(|id| id.to_string()).collect();
    if ids.is_empty() { String::new() } else { format!("{word}{}", ids.join(",")) }
}

const FLAGS: [(Flags, &str); 8] = [
    (Flags::BOOTING, " booting"),
    (Flags::STANDBY, " standby"),
    (Flags::FAREWELL, " farewell"),
    (Flags::IMPAIRED, " impaired"),
    (Flags::WOKEN, " woken"),
    (Flags::REMEMBERS, " remembers"),
    (Flags::STEADY, " steady"),
    (Flags::SPEAKS_2, " speaks-2"),
];

/// Returns what a frame says, one thing a line.
fn said(header: &Header, body: &Body, told: Option<&Told>) -> String {
    let Header { class, link, sender, key, cluster, boot, sequence } = *header;
    let class = format!("{class:?}").to_lowercase();
    let mut text = format!(
        "node {} boot {:x} sequence {sequence} key {} cluster {:x} link {} {class}\n",
        sender.number(),
        boot.bits(),
        key.0,
        cluster.0,
        link.number()
    );
    let flags = FLAGS.iter().filter(|(flag, _)| body.flags.has(*flag)).map(|(_, word)| *word);
    let digest = u32::from_le_bytes(body.digest);
    let _ = writeln!(
        text,
        "says{} digest {digest:08x} promises {} ms suspicious {}{}",
        flags.collect::<String>(),
        body.longest_promise_ms,
        body.suspicious,
        list(" favours ", body.favours.iter().map(NodeId::number))
    );
    for Echo { node, boot, sequence, links } in &body.echoes {
        let (node, boot, links) =
            (node.number(), boot.bits(), list(" links ", links.iter().map(u8::from)));
        let _ = writeln!(text, "hears {node} boot {boot:x} sequence {sequence}{links}");
    }
    for Want { group, phase, token, promise_ms } in &body.wants {
        let phase = match phase {
            Phase::Claiming => "claims",
            Phase::Asking => "asks for",
            Phase::Holding => "holds",
            Phase::Offering => "offers",
        };
        let _ = writeln!(text, "{phase} {} token {} for {promise_ms} ms", group.number(), token.0);
    }
    for word in &body.words {
        let to = word.to.map_or_else(|| "nobody".to_owned(), |node| node.number().to_string());
        let _ = writeln!(text, "promises {} to {to} token {}", word.group.number(), word.token.0);
    }
    if let Some(Told { stamp: Stamp { number, by }, disabled, maintenance, moving }) = told {
        let disabled = list(" disabled ", disabled.iter().map(u8::from));
        let _ = write!(text, "knows command {number} of {}{disabled}", by.number());
        if let Some((groups, left)) = maintenance {
            let groups = list(" maintenance of ", groups.iter().map(u8::from));
            let _ = write!(text, "{groups} for {left}");
        }
        if let Some((group, to, left)) = moving {
            let _ = write!(text, " moves {} to {} for {left}", group.number(), to.number());
        }
        text += "\n";
    }
    text
}

/// Returns the line for what version 2 has added.
fn said_of_settings(message: SettingsMessage) -> String {
    let SettingsMessage { name, progress, epoch, next, lock, locked } = message;
    let mut text = format!("name {:08x} epoch {epoch}", u32::from_le_bytes(name.0));
    let steps = [
        (Progress::ACCEPTED, " accepted"),
        (Progress::NEW, " new"),
        (Progress::INFORMED, " informed"),
        (Progress::OUTSIDE, " outside"),
    ];
    text.extend(steps.iter().filter(|(step, _)| progress.has(*step)).map(|(_, word)| *word));
    if let Some(next) = next {
        let digest = u32::from_le_bytes(next.digest);
        let _ = write!(text, " next {digest:08x} ballot {}", next.ballot.0);
    }
    if let Some((token, promise_ms)) = lock {
        let _ = write!(text, " locks by token {} for {promise_ms} ms", token.0);
    }
    if let Some((to, token)) = locked {
        let to = list(" for ", to.into_iter().map(NodeId::number));
        let _ = write!(text, " locked{to} by token {}", token.0);
    }
    text
}

/// Returns the keys of the cluster `web` in a key file. The third one encrypts.
fn keyring(file: &str, signer: KeyId) -> Keyring {
    let secrets = file.split('"').filter(|text| text.len() == 2 * KEY_LEN);
    let keys = secrets.zip([Key::new, Key::new, Key::encrypting]).map(|(secret, key)| {
        key(bytes(secret).try_into().unwrap()).derive(b"lifesign heartbeat 1 web")
    });
    Keyring::new(&(1..).map(KeyId).zip(keys).collect::<Vec<_>>(), signer).unwrap()
}

#[test]
fn frames_say_what_they_said_and_are_written_alike() {
    let cluster = ClusterId(0xbd8c_22cc);
    for (release, keys, count) in
        [("d77f294", "keys/rotating", 31), ("d06d988", "keys/encrypting", 36)]
    {
        let (file, keys) = (kept(release, "frames/heartbeats.txt"), kept(release, keys));
        for block in file.trim_end().split("\n\n") {
            let (digits, expected) = block.split_once('\n').unwrap();
            let bytes = bytes(digits);
            let keys = keyring(&keys, frame::peek(&bytes).unwrap().key);
            let Frame { header, body, settings, admin } =
                frame::read(&bytes, cluster, &keys).unwrap();
            let mut text = said(&header, &body, admin.as_ref());
            text.extend(settings.map(said_of_settings));
            assert_eq!(text.trim_end(), expected);
            let mut buffer = [0; frame::MAX_FRAME_LEN];
            let len = if let Some(settings) = &settings {
                let tail = (settings, admin.as_ref());
                frame::encode_2::<true, _, _, _>(&header, body, tail, &keys, &mut buffer).unwrap()
            } else {
                let read = frame::decode_told(&bytes, cluster, &keys);
                assert_eq!(read, Ok((header, body.clone(), admin)));
                frame::encode_told(&header, &body, admin.as_ref(), &keys, &mut buffer)
            };
            assert_eq!(buffer[..len], bytes, "{expected}");
        }
        assert_eq!(file.split("\n\n").count(), count, "{release}");
    }
}

/// These come without a text. What follows the admin state has no public type, so it is left out
/// when a frame is written again.
#[test]
fn frames_with_bindings_and_floors_are_read_and_begin_alike() {
    let (file, keys) =
        (kept("fb7c311", "frames/heartbeats.txt"), kept("fb7c311", "keys/encrypting"));
    let mut longer = 0;
    for bytes in file.lines().map(bytes) {
        let keys = keyring(&keys, frame::peek(&bytes).unwrap().key);
        let Frame { header, body, settings, admin }: Frame =
            frame::read(&bytes, ClusterId(0xbd8c_22cc), &keys).unwrap();
        let mut buffer = [0; frame::MAX_FRAME_LEN];
        let len = if let Some(settings) = &settings {
            let tail = (settings, admin.as_ref());
            frame::encode_2::<true, _, _, _>(&header, body, tail, &keys, &mut buffer).unwrap()
        } else {
            frame::encode_told(&header, &body, admin.as_ref(), &keys, &mut buffer)
        };
        let same = if len < bytes.len() { len - TAG_LEN } else { len };
        assert_eq!(buffer[..same], bytes[..same], "{header:?}");
        assert_eq!(attachment::read(&bytes, &keys, &mut heapless::Vec::new()), None);
        longer += usize::from(len < bytes.len());
    }
    assert_eq!(file.lines().count(), 50);
    assert!(longer > 10, "only {longer} frames have more");
}
