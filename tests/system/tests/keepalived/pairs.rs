//! Pairs of files with the common keywords. Holders, routes and calls of scripts are the same with
//! both programs, or the import has named the difference.

use super::twins::Event::{self, Break, Carrier, Crash, Mend, Start, Stop};
use super::twins::Twins;

const BEGIN: [(Event, &str); 2] = [(Start("alpha"), "alpha"), (Start("beta"), "alpha")];
const SCRIPT: &str =
    "vrrp_script up {\n script \"DIRECTORY/check up\"\n interval 1\n timeout 30\n}\n";
const FOUR: &str = "notify_master \"DIRECTORY/tell all master\"\n\
    notify_backup \"DIRECTORY/tell all backup\"\nnotify_fault \"DIRECTORY/tell all fault\"\n\
    notify_stop \"DIRECTORY/tell all stop\"\n";

/// Returns an instance for 10.77.0.`host`, with further lines `inside`.
fn instance(name: &str, host: u8, priority: u8, inside: &str) -> String {
    format!(
        "vrrp_instance {name} {{\n interface eth0\n virtual_router_id {host}\n version 3\n advert_int 0.5\n \
         priority {priority}\n virtual_ipaddress {{\n  10.77.0.{host}/24\n }}\n{inside}\n}}\n"
    )
}

/// Returns the files of two nodes that differ in nothing but their priorities.
fn pair(top: &str, priorities: [u8; 2], inside: &str) -> [String; 2] {
    priorities.map(|priority| format!("{top}{}", instance("www", 100, priority, inside)))
}

/// Starts both nodes, and goes on with `steps`.
fn played(files: &[String], steps: &[(Event, &str)]) -> Option<Twins> {
    let mut twins = Twins::build(files)?;
    twins.play(&[&BEGIN, steps].concat());
    Some(twins)
}

#[test]
fn a_master_with_a_password_and_four_scripts() {
    let inside = format!(
        "version 2\nadvert_int 1\nauthentication {{\n auth_type PASS\n auth_pass hush\n}}\n{FOUR}"
    );
    let mut files = pair("global_defs {\n router_id ha\n}\n", [150, 100], &inside);
    files[0] = files[0].replace("priority", "state MASTER\n priority");
    let steps = [(Stop("alpha"), "beta"), (Start("alpha"), "alpha"), (Crash("alpha"), "beta")];
    let Some(mut twins) = played(&files, &steps) else { return };
    assert_eq!(twins.calls("beta", "all"), ["[backup]", "[master]", "[backup]", "[master]"]);
}

#[test]
fn a_check_that_fails_on_one_node_and_on_both() {
    let files = pair(SCRIPT, [150, 100], &format!("track_script {{\n up\n}}\n{FOUR}"));
    let steps = [
        (Break("alpha", "up"), "beta"),
        (Break("beta", "up"), ""),
        (Mend("alpha", "up"), "alpha"),
        (Stop("alpha"), ""),
    ];
    let Some(mut twins) = played(&files, &steps) else { return };
    assert_eq!(twins.calls("beta", "all"), ["[backup]", "[master]", "[fault]"]);
}

#[test]
fn a_check_that_fails_from_the_start() {
    let inside = "track_script {\n up\n}\nnotify \"DIRECTORY/tell any\"";
    let Some(mut twins) = Twins::build(&pair(SCRIPT, [150, 100], inside)) else { return };
    twins.apply(Break("alpha", "up"));
    twins.play(&[(Start("alpha"), ""), (Start("beta"), "beta"), (Mend("alpha", "up"), "alpha")]);
    assert_eq!(twins.calls("alpha", "any")[0], "[INSTANCE][www][FAULT][150]");
}

#[test]
fn scripts_run_as_their_users() {
    let top = "global_defs {\n script_user nobody nogroup\n}\nvrrp_script up {\n script \"/bin/sh -c \
               'test `id -un` = daemon'\"\n user daemon\n timeout 30\n}\n";
    let inside =
        "track_script {\n up\n}\nnotify_master \"DIRECTORY/who\"\nnotify DIRECTORY/who daemon";
    let Some(mut twins) = played(&pair(top, [150, 100], inside), &[]) else { return };
    assert_eq!(twins.calls("alpha", "nobody"), ["[]"]);
    assert_eq!(twins.calls("beta", "daemon"), ["[INSTANCE][www][BACKUP][100]"]);
}

#[test]
fn nopreempt_stays() {
    let inside = format!("state BACKUP\nnopreempt\ntrack_script {{\n up\n}}\n{FOUR}");
    let steps =
        [(Break("alpha", "up"), "beta"), (Mend("alpha", "up"), "beta"), (Stop("beta"), "alpha")];
    played(&pair(SCRIPT, [150, 100], &inside), &steps);
}

#[test]
fn nopreempt_does_not_count_for_a_master() {
    let mut files = pair("", [150, 100], "nopreempt");
    files[0] = files[0].replace("priority", "state MASTER\n priority");
    played(&files, &[(Stop("alpha"), "beta"), (Start("alpha"), "alpha")]);
}

#[test]
fn equal_priorities_stay() {
    played(&pair("", [100, 100], FOUR), &[(Stop("alpha"), "beta"), (Start("alpha"), "beta")]);
}

#[test]
fn a_negative_weight_and_a_script_for_all_states() {
    let inside = "track_script {\n up weight -20\n}\nnotify \"DIRECTORY/tell any\"";
    let steps =
        [(Break("alpha", "up"), "beta"), (Break("beta", "up"), "alpha"), (Stop("alpha"), "beta")];
    let Some(mut twins) = played(&pair(SCRIPT, [110, 100], inside), &steps) else { return };
    assert_eq!(twins.calls("beta", "any").last().unwrap(), "[INSTANCE][www][MASTER][80]");
}

#[test]
fn a_positive_weight_with_rise_and_fall() {
    let script = SCRIPT.replace("interval 1", "interval 1\n weight 2\n rise 2\n fall 2");
    let files = pair(&script, [101, 100], &format!("track_script {{\n up\n}}\n{FOUR}"));
    played(&files, &[(Break("alpha", "up"), "beta"), (Mend("alpha", "up"), "alpha")]);
}

#[test]
fn a_weight_that_is_too_small_is_named() {
    let files = pair(SCRIPT, [150, 100], "track_script {\n up weight -5\n}");
    let Some(mut twins) = played(&files, &[]) else { return };
    let remark = "keepalived moves the virtual IPs from beta (healthy) to alpha (failing";
    twins.differ(Break("alpha", "up"), ["alpha", "beta"], remark);
}

#[test]
fn a_tracked_interface_and_unicast_with_a_delay() {
    let inside = format!("preempt_delay 2\ntrack_interface {{\n eth1\n}}\nPEERS\n{FOUR}");
    let [alpha, beta] = pair("", [150, 100], &inside);
    let peers =
        |own, other| format!("unicast_src_ip 10.77.0.{own}\nunicast_peer {{\n 10.77.0.{other}\n}}");
    let files = [alpha.replace("PEERS", &peers(1, 2)), beta.replace("PEERS", &peers(2, 1))];
    played(&files, &[(Carrier("alpha", false), "beta"), (Carrier("alpha", true), "alpha")]);
}

#[test]
fn routes_and_rules_leave_those_of_the_host_alone() {
    let inside = "virtual_ipaddress_excluded {\n 10.78.0.100 dev eth1\n fd77::100/64\n}\n\
        virtual_routes {\n 10.77.0.0/24 dev eth0 src 10.77.0.100\n default via 10.77.0.8\n \
        10.9.0.0/16 via 10.78.0.9 dev eth1 table 7\n blackhole 10.8.0.0/16 metric 5\n}\n\
        virtual_rules {\n from 10.78.0.100 table 7 priority 100\n}";
    let Some(mut twins) = Twins::build(&pair("", [150, 100], inside)) else { return };
    twins.run("ip route add default via 10.77.0.9");
    twins.play(&[&BEGIN[..], &[(Stop("alpha"), "beta"), (Start("alpha"), "alpha")]].concat());
}

#[test]
fn a_sync_group_moves_as_one() {
    let sync = "vrrp_sync_group both {\n group {\n  www\n  inner\n }\n track_script {\n  up\n }\n \
                notify \"DIRECTORY/tell group\"\n}\n";
    let files = [150, 100].map(|priority| {
        let inner =
            instance("inner", 101, priority, "").replace("eth0", "eth1").replace("77", "78");
        format!("{SCRIPT}{sync}{}{inner}", instance("www", 100, priority, FOUR))
    });
    let steps = [
        (Break("alpha", "up"), "beta"),
        (Mend("alpha", "up"), "alpha"),
        (Carrier("alpha", false), "beta"),
    ];
    let Some(mut twins) = played(&files, &steps) else { return };
    assert_eq!(twins.calls("beta", "group")[1], "[GROUP][both][MASTER][0]");
}

#[test]
fn two_instances_and_files_that_differ() {
    let file = |check: &str, priorities: [u8; 2], more: &str| {
        let inside = format!("track_script {{\n up\n}}\n{more}");
        let script = SCRIPT.replace("check up", &format!("check {check}"));
        script
            + &instance("www", 100, priorities[0], &inside)
            + &instance("mail", 101, priorities[1], "")
    };
    let files = [file("one", [150, 100], ""), file("two", [100, 150], FOUR)];
    let steps = [
        (Break("beta", "one"), "alpha"),
        (Break("alpha", "one"), "beta"),
        (Break("beta", "two"), ""),
    ];
    played(&files, &steps);
}

#[test]
fn one_file_with_definitions_sequences_and_quotes() {
    let file = r#"$TELL=DIRECTORY/tell
$USUAL= \
    interface eth0 \
    version 3 \
    advert_int 0.5 \
    notify_master "${TELL} all 'two words' \"and more\" a\\ b"
vrrp_script up { script "/bin/sh -c \"DIRECTORY/check up || exit 1\""
    timeout 30 }
vrrp_instance www
{
    $USUAL
    virtual_router_id 100 ! a comment
@alpha priority 150
@beta priority 100
@^alpha notify_backup DIRECTORY/tell
    virtual_ipaddress {
        ~SEQ(HOST, 100, 102) 10.77.0.${HOST}/24 dev eth0
    }
    track_script { up }
}
"#;
    let Some(mut twins) = played(&[file.to_owned()], &[(Break("alpha", "up"), "beta")]) else {
        return;
    };
    assert_eq!(twins.calls("beta", "all"), ["[two words][and more][a b]"]);
}
