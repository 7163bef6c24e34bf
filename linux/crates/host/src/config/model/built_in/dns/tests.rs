//! Parameters of a name, right and wrong.

use super::*;

fn parameters(told: &[(&str, &str)]) -> Vec<Parameter> {
    let parameter = |(name, value): &(&str, &str)| Parameter {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
        span: 0..0,
    };
    told.iter().map(parameter).collect()
}

const GOOD: [(&str, &str); 6] = [
    ("server", "10.0.0.53"),
    ("zone", "example.org"),
    ("name", "www.example.org"),
    ("a.alpha", "10.0.0.1"),
    ("aaaa", "fd00::1"),
    ("key_file", "/etc/lifesign/dns.key"),
];

/// Returns the good parameters with `name` being `value`, or not there.
fn with(name: &str, value: Option<&str>) -> Vec<Parameter> {
    let mut told: Vec<(&str, &str)> =
        GOOD.into_iter().filter(|(other, _)| *other != name).collect();
    told.extend(value.map(|value| (name, value)));
    parameters(&told)
}

#[test]
fn a_plan_is_what_the_settings_say() {
    let plan = Plan::read(&parameters(&GOOD)).unwrap();
    assert_eq!(plan.server.to_string(), "10.0.0.53:53");
    assert_eq!(plan.beside.to_string(), "_lifesign.www.example.org");
    assert_eq!((plan.ttl, plan.patience), (TTL, PATIENCE));
    let ips = |node| plan.addresses_of(node).iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(ips("alpha"), ["10.0.0.1", "fd00::1"]);
    assert_eq!(ips("beta"), ["fd00::1"]);
    assert_eq!(plan.kinds(), (true, true));
    for (text, expected) in
        [("fd00::53", "[fd00::53]:53"), ("[fd00::53]:54", "[fd00::53]:54"), ("[::1]", "[::1]:53")]
    {
        let plan = Plan::read(&with("server", Some(text))).unwrap();
        assert_eq!(plan.server.to_string(), expected);
    }
}

#[test]
fn what_is_wrong_has_one_line() {
    for (name, value, expected) in [
        (
            "server",
            None,
            "the parameter `server` is missing; \
         add `parameters = { server = \"10.0.0.53\" }`",
        ),
        (
            "server",
            Some("ns"),
            "server: \"ns\" is not an IP address; write \"10.0.0.53\", \"10.0.0.53:5353\" or \
         \"[fd00::53]:53\"",
        ),
        ("zone", Some("."), "zone: \".\" is not a domain name; write \"www.example.org\""),
        (
            "zone",
            Some("a b.org"),
            "zone: \"a b.org\" is not a domain name; write \"www.example.org\"",
        ),
        (
            "name",
            Some("www.example.net"),
            "name: www.example.net is not in the zone example.org; \
         write a name that ends with that of the zone",
        ),
        (
            "ttl",
            Some("1500ms"),
            "ttl: 1500 ms is not in whole seconds, up to 86400 s; write \"5s\"",
        ),
        ("key_file", Some("dns.key"), "key_file: it must be an absolute path; begin it with /"),
        (
            "aaaa",
            Some("10.0.0.1"),
            "aaaa: \"10.0.0.1\" is not an address of IPv6; write \"fd00::100\"",
        ),
        ("a.alpha", Some("x"), "a.alpha: \"x\" is not an address of IPv4; write \"10.0.0.100\""),
    ] {
        assert_eq!(Plan::read(&with(name, value)).unwrap_err().to_string(), expected);
    }
}
