//! Configurations for tests.

use super::Config;

/// Two servers, a witness, one address and one service.
pub const EXAMPLE: &str = r#"version = 1
cluster = "web"
key_file = "/etc/lifesign/key"
profile = "fast"
quorum = ["majority", "witness"]

[[node]]
name = "alpha"
votes = 1
[[node]]
name = "beta"
[[witness]]
name = "quorum"

[[link]]
name = "lan"
kind = "udp"
adapter = "eth0"
delivery = "multicast"
multicast = "239.255.76.83"
members = { alpha = "10.77.0.1", beta = "10.77.0.2", quorum = "10.77.0.9" }

[[group]]
name = "www"
guard = "address"
addresses = ["10.77.0.100/24"]
prefer = ["alpha", "beta"]
failback = "off"
[[group.service]]
name = "nginx"
start = ["/usr/sbin/service", "nginx", "start"]
stop = ["/usr/sbin/service", "nginx", "stop"]
"#;

/// Two servers with a cable between their serial ports and a dongle at two others.
pub const SERIAL: &str = r#"version = 1
cluster = "web"
key_file = "/etc/lifesign/key"
quorum = ["majority", "witness"]
ping = ["10.77.0.254", "fd00::254"]

[[node]]
name = "alpha"
[[node]]
name = "beta"
[[witness]]
name = "dongle"

[[link]]
name = "cable"
kind = "serial"
device = "/dev/ttyS0"
speed = 38400
low_latency = false

[[link]]
name = "wire"
kind = "serial"
device = { alpha = "/dev/serial/by-id/usb-1", beta = ["/dev/ttyUSB0", "/dev/ttyUSB1"] }
witness = "dongle"
resets = ["alpha", "beta"]

[[group]]
name = "www"
addresses = ["10.77.0.100/24"]
"#;

/// Two nodes and a quorum disk.
pub const WITH_DISK: &str = "version = 1\ncluster = 'web'\nkey_file = '/k'\n\
    quorum = ['majority', 'witness']\n[[node]]\nname = 'alpha'\n[[node]]\nname = 'beta'\n\
    [[witness]]\nname = 'quorum'\ndisk = '/dev/q'\n[[link]]\nname = 'lan'\nadapter = 'eth0'\n\
    members = { alpha = '10.77.0.1', beta = '10.77.0.2' }\n\
    [[group]]\nname = 'www'\naddresses = ['10.77.0.100/24']\n";

/// Returns the settings of [`EXAMPLE`].
pub fn example() -> Config {
    Config::parse("test.toml", EXAMPLE).expect("a valid configuration")
}
