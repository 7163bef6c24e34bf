//! What becomes of a CIB. Tests beside a real Pacemaker compare how the results behave.

use lifesign_core::group::{Failback, Guard};
use lifesign_host::config::Config;

use super::xml::LEAVE;
use super::{Choices, convert, input};
use crate::linux_ha::surroundings::tests::Known;

const PAIR: &str = include_str!("../../../../../tests/corpus/cib/pair");

fn imported(cib: &str) -> Result<String, String> {
    convert(cib, "cib.xml", &Choices::default(), &Known::default()).map_err(|it| it.to_string())
}

fn parsed(cib: &str) -> Config {
    Config::parse("test.toml", &imported(cib).unwrap()).unwrap()
}

/// Returns the pair with `text` at the end of the element with this tag.
fn with(tag: &str, text: &str) -> String {
    PAIR.replacen(&format!("</{tag}>"), &format!("{text}</{tag}>"), 1)
}

/// Returns whether a remark that needs a decision names `id`.
fn is_open(cib: &str, id: &str) -> bool {
    let text = imported(cib).unwrap();
    let open = text.split("\n\n").filter(|it| it.starts_with("# TO DO:"));
    open.flat_map(str::lines).any(|line| line.starts_with("# - ") && line.contains(id))
}

#[test]
fn a_pair_keeps_its_fencing_timeouts_and_places() {
    let config = parsed(PAIR);
    let [proxies, db] = &config.groups[..] else { panic!("{config:?}") };
    assert!(config.fence_delay.is_some() && config.ping.len() == 1);
    let fences = config.nodes.iter().flat_map(|it| &it.fence);
    let fences: Vec<_> =
        fences.map(|it| (it.level, &*it.parameters[0].value, it.secrets.len())).collect();
    assert_eq!(fences, [(2, "1,2", 1), (1, "3", 1)]);
    assert_eq!((proxies.everywhere.len(), db.ready.len()), (1, 1));
    assert_eq!((db.guard, db.fence_if_stuck, db.addresses_last), (Guard::Fence, true, true));
    assert_eq!((db.home, db.addresses[0].prefix), (config.node("beta"), 16));
    assert_ne!(db.failback, Failback::Off);
    let disk = &db.services[0];
    let times = [disk.start_limit, disk.stop_limit, disk.monitor_limit, disk.monitor_interval];
    assert_eq!((times.map(|it| it.as_millis() / 1000), disk.restarts), ([20, 90, 20, 60], 2));
}

#[test]
fn storage_without_fencing_stops_before_it_starts_elsewhere() {
    let cib = with("cluster_property_set", "<nvpair id='o2' name='stonith-enabled' value='no'/>");
    assert_eq!(parsed(&cib).groups[1].guard, Guard::Stop);
    assert!(is_open(&cib, "disk"));
    let sbd = parsed(&PAIR.replace("fence_socket", "fence_sbd"));
    assert!(sbd.watchdog.is_some() && sbd.quorum_disk().is_some() && sbd.groups[1].watchdog);
}

#[test]
fn a_device_of_one_machine_is_not_given_to_two() {
    let cib = PAIR.replace("fence_socket", "fence_ipmilan");
    assert!(is_open(&cib, "socket") && parsed(&cib).nodes.iter().all(|it| it.fence.is_empty()));
    let half = PAIR.replace("devices=\"socket\"", "devices='socket,second'");
    assert!(is_open(&half, "f1") && parsed(&half).nodes[0].fence.is_empty());
}

#[test]
fn replicas_lead_their_groups_and_need_a_witness() {
    let master = |id: &str| {
        let resource = format!(
            "<master id='m{id}'><primitive id='{id}' class='ocf' provider='linbit' type='drbd'> \
             <instance_attributes><nvpair name='drbd_resource' \
             value='{id}'/></instance_attributes> </primitive></master>"
        );
        let attributes =
            format!("rsc='db' with-rsc='m{id}' with-rsc-role='Master' score='INFINITY'");
        [resource, format!("<rsc_colocation id='c{id}' {attributes}/>")]
    };
    let [[one, near_one], [two, near_two]] = ["r0", "r9"].map(master);
    let cib = with("resources", &(one + &two));
    let joined = |by: &str| cib.replace("<constraints>", &format!("<constraints>{by}"));
    let config = parsed(&joined(&near_one));
    let [_, first, second] = &config.groups[..] else { panic!("{config:?}") };
    assert!(first.has_data() && second.has_data() && first.services.len() == 2);
    assert_eq!(config.fence_delay, None);
    assert!(imported(&joined(&(near_one + &near_two))).unwrap_err().ends_with(LEAVE));
}

#[test]
fn whatever_is_added_to_any_element_is_reported() {
    let inside = PAIR.find("<configuration").unwrap()..PAIR.find("</configuration").unwrap();
    for (at, _) in PAIR.match_indices('<').filter(|it| inside.contains(&it.0)) {
        let (at, novelty) = match PAIR[at..].starts_with("</") {
            true => (at, "<novelty/>"),
            false => (at + PAIR[at..].find([' ', '>']).unwrap(), " novelty='1'"),
        };
        let cib = [&PAIR[..at], novelty, &PAIR[at..]].concat();
        assert!(is_open(&cib, "novelty") || is_open(&cib, "reach"), "{cib}");
    }
    assert!(!is_open(PAIR, "reach"));
    assert!(is_open(&PAIR.replace("\"90\"", "'INFINITY'"), "d3"));
}

#[test]
fn what_lifesign_leaves_out_is_left_on_pacemaker() {
    let primitive = |id| format!("<primitive id='p{id}' class='systemd' type='u{id}'/>");
    for cib in [
        with("resources", "<bundle id='b'/>"),
        with("resources", "<master id='h'><primitive id='j' class='ocf' type='SAPHana'/></master>"),
        with("resources", &(0..1000).map(primitive).collect::<String>()),
        with("nodes", "<node id='far' type='remote'/>"),
        with("constraints", "<rsc_ticket id='t' rsc='db' ticket='site'/>"),
    ] {
        let said = imported(&cib).unwrap_err();
        assert!(said.lines().count() == 1 && said.ends_with(LEAVE), "{said}");
    }
}

#[test]
fn bad_input_gets_one_line() {
    let circle = with("constraints", "<rsc_order id='back' first='ip' then='disk'/>");
    assert_eq!(imported(&circle).unwrap_err().lines().count(), 1);
    let rules = (0..15).map(|at| {
        format!(
            "<rule id='n{at}' score='1'>{}</rule>",
            format!("<rule id-ref='n{}'/>", at + 1).repeat(9)
        )
    });
    let rules = format!(
        "<rsc_location id='x' rsc='db'>{}</rsc_location>",
        rules.collect::<Vec<_>>().concat()
    );
    assert_eq!(imported(&with("constraints", &rules)).unwrap_err().lines().count(), 1);
    for cib in [
        format!("<!DOCTYPE cib [<!ENTITY a 'aa'><!ENTITY b '&a;&a;'>]>{PAIR}"),
        PAIR[..PAIR.len() / 2].to_owned(),
        with("resources", &"<group>".repeat(100_000)),
        "primitive ip IPaddr2 params ip=10.0.0.100".to_owned(),
    ] {
        let said = imported(&cib).unwrap_err();
        assert!(said.lines().count() == 1 && said.ends_with(input::EXPORT), "{said}");
    }
}

#[test]
fn a_password_is_in_no_result_and_no_message() {
    for (from, to) in [
        ("", ""),
        ("hunter22", "&hunter22;"),
        ("fence_socket", "null"),
        ("password", "snmp_priv_passwd"),
    ] {
        let (Ok(said) | Err(said)) = imported(&PAIR.replace(from, to));
        assert!(!said.contains("hunter22"), "{said}");
    }
}

#[test]
fn a_password_inside_a_value_is_not_copied() {
    for value in ["-e ROOT_PASSWORD=hunter22", "user=a,pass=hunter22", "http://me:hunter22@web/"] {
        let cib = PAIR.replace("password", "options").replace("hunter22", value);
        let said = imported(&cib).unwrap();
        assert!(!said.contains("hunter22") && said.contains("secrets = { options"), "{said}");
    }
}
