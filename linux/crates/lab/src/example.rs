//! Settings of small clusters, as text for the demonstration and for tests.
//!
//! `DIRECTORY` stands for the folder that has the key and everything else. Each text ends within
//! its last table, so a test can append keys to that table, or more tables.

/// A key that protects nothing outside of this machine.
pub const KEY: &str = r#"version = 1
sign = 1
[keys]
1 = "6c6966657369676e2064656d6f206b65792c206e6f7420612073656372657421"
"#;

/// The servers, which every example has.
macro_rules! servers {
    () => {
        "[[node]]\nname = \"alpha\"\n[[node]]\nname = \"beta\"\n"
    };
}

/// A network between `members`.
macro_rules! network {
    ($name:literal, $adapter:literal, $members:literal) => {
        concat!(
            "[[link]]\nname = \"",
            $name,
            "\"\nkind = \"udp\"\ninterface = \"",
            $adapter,
            "\"\n\
             delivery = \"multicast\"\n\
             multicast = \"239.255.76.83\"\n\
             port = 6940\n\
             members = { ",
            $members,
            " }\n"
        )
    };
}

/// A group with one service address.
macro_rules! group {
    ($name:literal, $guard:literal, $address:literal) => {
        concat!(
            "[[group]]\nname = \"",
            $name,
            "\"\nguard = \"",
            $guard,
            "\"\naddresses = [\"",
            $address,
            "/24\"]\nprefer = [\"alpha\", \"beta\"]\n"
        )
    };
}

pub(super) use {group, network, servers};

/// Two servers and a quorum server on one network, with one service address.
pub const PAIR: &str = concat!(
    r#"version = 1
cluster = "web"
key_file = "DIRECTORY/key"
profile = "fast"
quorum = ["majority", "witness"]
"#,
    servers!(),
    "[[witness]]\nname = \"quorum\"\n",
    network!("lan", "eth0", r#"alpha = "10.77.0.1", beta = "10.77.0.2", quorum = "10.77.0.9""#),
    group!("www", "address", "10.77.0.100"),
);

/// The quorum server of [`PAIR`].
pub const QUORUM_SERVER: &str = r#"version = 1
listen = ["0.0.0.0:6940"]
longest_promise = "400ms"
state_dir = "DIRECTORY/quorum"
control = "DIRECTORY/quorum.control"
[[cluster]]
name = "web"
key_file = "DIRECTORY/key"
witness = 1
profile = "fast"
"#;

/// Two servers with a serial line to a dongle, which can reset beta, and no other link.
pub const WITH_DONGLE: &str = concat!(
    r#"version = 1
cluster = "web"
key_file = "DIRECTORY/key"
profile = "standard"
quorum = ["majority", "witness"]
"#,
    servers!(),
    r#"[[witness]]
name = "dongle"
[[link]]
name = "wire"
kind = "serial"
device = "/dev/ttyS0"
witness = "dongle"
resets = ["beta"]
"#
);
