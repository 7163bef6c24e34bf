//! Small files, and the statements that they make.

use std::fs;

use lifesign_test_runner::files::Folder;

use super::*;

/// Returns each statement with its line, or the error.
fn read(text: &str, id: Option<&str>) -> String {
    fn told(statements: &[Statement]) -> String {
        let one = |it: &Statement| {
            let block = it.block.as_deref().map(|block| format!("({})", told(block)));
            format!("{} {}{}", it.place.line, it.left().join("|"), block.unwrap_or_default())
        };
        statements.iter().map(one).collect::<Vec<_>>().join(", ")
    }
    let folder = Folder::new("keepalived");
    for (name, text) in [("k.conf", text), ("a.inc", "a"), ("b.inc", "\nb"), (".c.inc", "c")] {
        fs::write(folder.path.join(name), text).unwrap();
    }
    match Reading::of(&folder.path.join("k.conf"), id, Path::new("/")) {
        Ok(reading) => told(&reading.statements),
        Err(fault) => fault.to_string().replace(&format!("{}/", folder.path.display()), ""),
    }
}

#[test]
fn lines_are_read_as_keepalived_reads_them() {
    for (text, statements) in [
        ("\u{feff}! all\r\na{ # b\r\n  c \"d # }\"! h\r}", "2 a(3 c|d # })"),
        ("a b\n{\nc d } e", "1 a|b(3 c|d), 3 e"),
        ("$IP=1.2\nx $IP/24 ${IP}/24 $IP ${NO}", "2 x|$IP/24|1.2/24|1.2|${NO}"),
        ("$A=$B\n$B=1\na $A\n$B=2\na $A", "3 a|1, 5 a|2"),
        ("$D= \\\n a 1 \\\n # c\n @two b \\\n c\nx $D\n$D y", "2 x|a|1, 5 c, 7 $D|y"),
        ("@one a\n@^one b\n@^two c ${_INSTANCE}", "1 a, 3 c|one"),
        ("a \\\n b", "1 a|\\, 2 b"),
        ("include *.inc\nincludem {b,a}.inc\ninclude no*", "1 a, 2 b, 2 b, 1 a"),
        ("include /etc/keepalived/[a].inc", "1 a"),
        ("~SEQ(N, 2) ~SEQx(M, 9, 2, 11) a${N}.${M}", "1 a1.9, 1 a1.b, 1 a2.9, 1 a2.b"),
        ("$E=3\n~SEQ(N, 4, $E) $N", "2 4, 2 3"),
        ("~LST({A, B}, {1, 2}, {3}) x $A $B\n~LST(C, y) $C", "1 x|1|2, 1 x|3, 2 y"),
    ] {
        assert_eq!(read(text, Some("one")), statements, "{text}");
    }
}

#[test]
fn what_cannot_be_read_is_refused_by_its_line() {
    let nodes: String = (0..17).map(|at| format!("@n{at} a\n")).collect();
    for (text, begin) in [
        ("a {\nb\n}\n}", "k.conf:4: this brace closes nothing"),
        ("a\nb {\nc", "k.conf:2: this block is not closed"),
        (&"a {\n".repeat(40), "k.conf:17: more than 16 blocks"),
        ("include k.conf\ninclude k.conf\n", "k.conf:1: more than 48 includes"),
        ("$A=${A}${A}\na $A", "k.conf:2: the line is longer"),
        ("$A=\\\n$A \\\n$A\n$A", "k.conf:2: more than 48 includes"),
        ("\n~SEQ(N, 1, 9000000000) a", "k.conf:2: a sequence or a list can have 4096"),
        ("~SEQ(N, 4000) ~SEQ(M, 4000) a", "k.conf:1: the file comes to more than 4 MiB"),
        ("~SEQ(N, 1, 0, 2) a", "k.conf:1: this is no sequence"),
        (&nodes, "k.conf:17: there can be 16 servers"),
    ] {
        let said = read(text, None);
        assert!(said.starts_with(begin), "{begin}: {said}");
    }
}

#[test]
fn ten_thousand_definitions_are_read() {
    let text: String = (0..10_000).map(|at| format!("$D{at}={at}\n")).collect();
    assert_eq!(read(&(text + "a $D9999"), None), "10001 a|9999");
}
