//! Whatever is secret here is called `hush`.

use super::*;
use crate::config::Config;
use crate::config::sample::EXAMPLE;

const TABLES: &str = r#"
[[node.fence]]
agent = "fence_dummy"
parameters = { plug = "hush" }
[[group.service]]
name = "a"
agent = "ocf:heartbeat:Dummy"
parameters = { state = "hush" }
[[group.service]]
name = "b"
agent = "heartbeat:old"
arguments = ["hush"]
[[group.ready]]
command = ["/bin/ask", "hush"] # was: hush
user = "nobody"
[[group.ready]]
http = "http://127.0.0.1/?hush"
[[group]]
name = "db"
addresses = ["10.77.0.177/24"]
guard = "address"
[[group.service]]
name = "c"
promotable = true
start = ["/db", "hush"]
stop = ["/db", "hush"]
monitor = ["/db hush"]
promote = ["/db", "hush"]
demote = ["/db", "é#hush"]
follow = ["/db", 'hush']
score = ["/db",
  "hush"]
[[notify]]
webhook = "http://chat/hush"
[[notify]]
command = ["/hook", "hush"]
[[client]]
name = "mon"
command = ["/mon", "hush"]
"#;

#[test]
fn settings_for_others_have_no_secret() {
    let settings = Config::parse("test.toml", &format!("{EXAMPLE}{TABLES}")).unwrap();
    let shown = format!("{:?}", settings.redacted());
    assert!(!shown.contains("hush") && shown.contains("/bin/ask"), "{shown}");
}

#[test]
fn no_missing_letter_brings_a_secret_into_a_message() {
    let mut count = 0;
    for (at, _) in TABLES.char_indices() {
        let mut tables = TABLES.to_owned();
        tables.remove(at);
        if let Err(mistakes) = Config::parse("test.toml", &format!("{EXAMPLE}{tables}")) {
            assert!(!mistakes.to_string().contains("hush"), "{mistakes}");
            count += 1;
        }
    }
    assert!(count > 400, "{count}");
}

#[test]
fn a_wrong_value_is_quoted_without_its_secret() {
    for (line, shown) in [
        ("webhook = \"ftp://chat/hush\"", "cannot be \"ftp://chat/****\""),
        ("webhook = \"http://me:hush@chat\"", "http://*******@chat"),
        ("webhook = \"http://me:hush/hush@chat\"", "http://***"),
        ("webhook = \"chat/hush?next=http://a\"", "chat/***"),
        ("webhook = \"ftp://chat?hush\"", "chat?****"),
        ("command = \"/hook hush\"", "\"/hook ****\""),
        ("command = [\"hook\", \"hush\"]", "[\"hook\", \"****\"]"),
        ("command = [\"/hook\" \"hush\"]", "command = [\"*****\" \"****\"]"),
        ("password = \"hush\"", "password = \"****\""),
    ] {
        let text = format!("{EXAMPLE}[[notify]]\n{line}\n");
        let said = Config::parse("test.toml", &text).unwrap_err().to_string();
        assert!(!said.contains("hush") && said.contains(shown), "{said}");
    }
}

#[test]
fn the_line_of_a_likely_secret_is_found() {
    for (text, line) in [
        (EXAMPLE, None),
        ("[[a]]\nsecrets = { password = \"/a\" }\nweight = 1", None),
        ("[[a]]\ncommand = [\"/ask\",\n\"--password\",\n\"hush\"]", Some(4)),
        ("[[a]]\nparameters = { passwd = { alpha = \"hush\" } }", Some(2)),
        ("\u{feff}\r\nhttp = \"http://me:hush@web/\"", Some(2)),
    ] {
        assert_eq!(source::line_of_secret(text), line, "{text}");
    }
}
