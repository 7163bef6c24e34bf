//! What is said of the elements, attributes and options that nothing has taken.

use super::value;
use super::xml::Element;
use crate::import::account::{Remark, open, settled};

/// Options with the values that ask for nothing but what lifesign does anyway.
const NEUTRAL: &str = "target-role=started target-role=master target-role=promoted is-managed=true \
    is-managed-default=true maintenance=false maintenance-mode=false standby=false on-fail=restart \
    enabled=true start-delay=0 start-delay=0s depth=0 symmetrical=true require-all=true priority=0 \
    allow-migrate=false stop-all-resources=false no-quorum-policy=stop startup-fencing=true \
    placement-strategy=default start-failure-is-fatal=true multiple-active=stop_start \
    master-max=1 promoted-max=1 master-node-max=1 promoted-node-max=1 clone-node-max=1 \
    interleave=true ordered=false notify=false globally-unique=false enable-acl=false \
    stop-orphan-resources=true stop-orphan-actions=true node-health-strategy=none sequential=true \
    critical=true influence=true provides=unfencing";

/// Options that are translated wherever they apply and can be read.
const NUMBERS: &str =
    "timeout migration-threshold failure-timeout resource-stickiness default-action-timeout";

/// Remarks with the options that they are about. A star stands for any ending.
const OPTIONS: [(Remark<'_>, &str); 15] = [
    (
        settled("These describe or tune Pacemaker itself, and need nothing here."),
        "dc-version dc-deadtime cluster-infrastructure last-lrm-refresh have-watchdog pe-* \
         expected-quorum-votes cluster-recheck-interval cluster-delay batch-limit record-pending \
         node-action-limit load-threshold election-timeout shutdown-escalation crmd-* join-* \
         concurrent-fencing transition-delay resource-discovery description cluster-ipc-limit",
    ),
    (
        settled(
            "These apply to no service: each has its own value, or they stand where Pacemaker \
             ignores them.",
        ),
        NUMBERS,
    ),
    (
        settled(
            "Only a node with a quorum fences, and a fenced pair takes turns by `fence_delay`.",
        ),
        "delay pcmk_delay_* priority-fencing-delay",
    ),
    (
        settled("lifesign repeats a fence agent until it succeeds, and asks it once a minute."),
        "pcmk_monitor_* pcmk_status_* pcmk_list_* pcmk_reboot_retries pcmk_off_retries \
         pcmk_action_limit stonith-max-attempts fencing-max-attempts",
    ),
    (
        settled(
            "A node without a quorum stops its groups, and none starts before its guard allows. \
             See `quorum`.",
        ),
        "no-quorum-policy requires startup-fencing",
    ),
    (settled("A group always stops in the reverse order of its start."), "symmetrical"),
    (
        settled(
            "The instances of a clone do not wait for each other, and only replicas hear of the \
             others.",
        ),
        "interleave ordered notify clone-min",
    ),
    (
        settled(
            "lifesign announces addresses by itself, and gives them no label. See addresses.md.",
        ),
        "iflabel broadcast arp_* send_arp_opts flush_routes run_arping",
    ),
    (
        open(
            "lifesign will run and manage these. To prevent that, use its commands `standby`, \
             `maintenance` or `disable`.",
        ),
        "standby maintenance maintenance-mode is-managed* stop-all-resources target-role",
    ),
    (
        open(
            "A failed monitor restarts its service, and a failed start moves the group. See \
             `restarts`.",
        ),
        "on-fail start-failure-is-fatal critical influence",
    ),
    (
        open("A service has `monitor_interval` to get ready: raise that if it needs longer."),
        "start-delay interval-origin",
    ),
    (
        open("lifesign does not migrate: it stops a guest, and starts it on the next node."),
        "allow-migrate",
    ),
    (
        open(
            "lifesign weighs no load or priority. Place the groups by `prefer`, `apart` and \
             `avoid`.",
        ),
        "placement-strategy priority utilization node-health-*",
    ),
    (open("Write a `[[notify]]` for these: see notifications.md."), "alert notification-*"),
    (
        open("Only root commands lifesign. Give others `sudo` rules, or its web page."),
        "acl_* enable-acl",
    ),
];

const UNKNOWN: Remark<'_> = open(
    "lifesign has nothing like these, or cannot read their values, and they are left out. Look up \
     whether you rely on them; settings.md lists what can be written instead.",
);

/// Remarks on all that is left of `element`.
pub(super) fn report(element: Element<'_>) {
    let name = element.peek("name").unwrap_or_default();
    match element.tag() {
        _ if element.is_taken() => {
            element.left().for_each(|(name, value)| report_option(element, name, value));
            element.children().for_each(report);
        }
        "nvpair" => report_option(element, name, element.peek("value").unwrap_or_default()),
        "op" if name == "monitor" => element.note(open(
            "A service has one monitor, the most frequent. To have another in its place, change \
             `monitor_interval` and `check_level`.",
        )),
        // `pcs` adds these to each resource. They count only with `allow-migrate` or in a reload.
        "op" if name.starts_with("migrate_") || name.starts_with("reload") => {}
        "op" => element.note(settled("lifesign calls none of these operations.")),
        "template" => element.note(settled("No resource uses these templates.")),
        _ if element.named("rule").next().is_some() => element.note(open(
            "These sets count only under a rule, and are left out. Write their values where they \
             should always count.",
        )),
        "alerts"
        | "acls"
        | "op_defaults"
        | "rsc_defaults"
        | "meta_attributes"
        | "instance_attributes"
        | "operations" => {
            report(element.take());
        }
        "utilization" if element.children().next().is_none() => {}
        tag => report_option(element, tag, ""),
    }
}

fn report_option(element: Element<'_>, name: &str, text: &str) {
    let is_same = |usual: &str| {
        usual.eq_ignore_ascii_case(text)
            || value::boolean(usual).is_some_and(|it| value::boolean(text) == Some(it))
    };
    let mut neutral = NEUTRAL.split_whitespace().filter_map(|it| it.split_once('='));
    if neutral.any(|(known, usual)| known == name && is_same(usual)) {
        return;
    }
    let is_meant =
        |known: &str| known.strip_suffix('*').map_or(known == name, |it| name.starts_with(it));
    let is_number = match name.ends_with("timeout") {
        true => value::duration(text).is_some(),
        false => value::score(text).is_some(),
    };
    let is_unread = NUMBERS.split(' ').any(is_meant) && !is_number;
    let known = OPTIONS.iter().find(|it| it.1.split_whitespace().any(is_meant) && !is_unread);
    element.note_option(name, known.map_or(UNKNOWN, |it| it.0));
}
