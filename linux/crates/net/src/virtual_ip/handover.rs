//! What is heard from a member that had an address a moment ago.

use super::lease::EnforcerChoice;
use super::*;
use crate::namespace::{Users, cable, enter};

#[test]
fn what_the_last_holder_said_before_the_takeover_is_no_conflict() {
    let name = "virtual_ip::handover::\
                what_the_last_holder_said_before_the_takeover_is_no_conflict";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    cable::switch("far", true).unwrap();
    let ip = std::net::Ipv4Addr::new(10, 77, 0, 100);
    let service = ServiceAddress { ip: ip.into(), prefix: 24, adapter: String::new() };
    let mut addresses = Addresses::open(&[vec![service]], EnforcerChoice::Auto).unwrap();
    let other = [2, 0, 0, 0, 0, 9];
    let say = || {
        for frame in arp::announcements(other, ip) {
            cable::send("far", &frame).unwrap();
        }
    };
    let hear = |addresses: &mut Addresses| {
        let now = clock::now();
        addresses.handle_readable(now);
        let events = core::iter::from_fn(|| addresses.poll_event());
        events.filter(|event| matches!(event, AddressEvent::Conflict { .. })).count()
    };
    say();
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(60_000), now).unwrap();
    assert_eq!(hear(&mut addresses), 0, "it was the holder then");
    say();
    assert_eq!(hear(&mut addresses), 1, "here is another");
    addresses.close().unwrap();
}
