//! What is said of the keywords of keepalived 2.2.7 that are not converted.

use crate::import::account::{Remark, open, settled};

/// In which kind of block a statement stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    Top,
    Global,
    Instance,
    SyncGroup,
    Script,
    Process,
    /// Its lines are values: addresses, routes, names.
    List,
}

impl Scope {
    /// Returns the scope in the block of `keyword`.
    pub(super) fn within(self, keyword: &str) -> Self {
        match (self, keyword) {
            (Self::Top, "global_defs") => Self::Global,
            (Self::Top, "vrrp_instance") => Self::Instance,
            (Self::Top, "vrrp_sync_group") => Self::SyncGroup,
            (Self::Top, "vrrp_script") => Self::Script,
            (Self::Top, "vrrp_track_process") => Self::Process,
            _ => Self::List,
        }
    }
}

pub(super) const UNKNOWN: Remark<'_> =
    settled("keepalived 2.2.7 does not know these keywords at their place, and ignores them.");
pub(super) const UNKNOWN_BLOCK: Remark<'_> = open(
    "keepalived 2.2.7 does not know this block, and takes its closing brace for the end of the \
     block around it. The lines after it are converted here, although keepalived ignores them.",
);
pub(super) const SURPLUS: Remark<'_> =
    settled("keepalived ignores these words at the end of a line.");
pub(super) const LOST: Remark<'_> =
    open("keepalived obeys these, and lifesign has no counterpart: their effect is lost.");
pub(super) const UNMATCHED: Remark<'_> = open(
    "This matches no file here. If it does on the node, copy those files beside this one and \
     import again.",
);
pub(super) const REPEATED: Remark<'_> =
    settled("keepalived ignores these, because an earlier line defines the same.");

const VRRP: Remark<'_> =
    settled("These tune VRRP or ARP announcements. lifesign has its own protocol, key and timing.");
const OWN: Remark<'_> = settled("These concern the keepalived program itself.");
const BALANCING: Remark<'_> = settled(
    "These concern load balancing, which stays with keepalived if it has a virtual_server.",
);
const MAIL: Remark<'_> =
    settled("lifesign sends mail with this node's `sendmail`, for every event.");
const UNUSED: Remark<'_> =
    settled("Nothing tracks these, so they have no effect in keepalived either.");
const STATIC: Remark<'_> =
    open("lifesign sets up only what moves: put these into the node's network configuration.");
const FIREWALL: Remark<'_> = open(
    "With these, keepalived may drop packets to the virtual IPs. lifesign serves them: use the \
     node's firewall if they are only to be routed.",
);
const EVENTS: Remark<'_> = open(
    "lifesign does not call or feed these. `lifesign watch --json`, `[[notify]]` and \
     `[[group.action]]` have its events.",
);
const NAMESPACE: Remark<'_> = open(
    "lifesign works in the network namespace and VRF in which it is started: start it in this one.",
);
const COUNTING: Remark<'_> = open(
    "keepalived obeys these, and they are lost: the health check passes while any one process of \
     this name runs. A `command` check can count processes or match arguments.",
);

/// The keywords of each scope. One that ends with `*` stands for all that begin so.
const KNOWN: &[(Scope, Remark<'_>, &str)] = &[
    (Scope::Top, STATIC, "static_ipaddress static_routes static_rules track_group"),
    (Scope::Top, NAMESPACE, "net_namespace"),
    (Scope::Top, UNUSED, "vrrp_script vrrp_track_process track_file vrrp_track_file"),
    (Scope::Top, BALANCING, "virtual_server_group SSL net_namespace_ipvs"),
    (Scope::Top, VRRP, "garp_group"),
    (Scope::Top, LOST, "bfd_instance interface_up_down_delays"),
    (Scope::Top, OWN, "linkbeat_* namespace_with_ipsets use_pid_dir instance child_wait_time"),
    (Scope::Global, FIREWALL, "vrrp_strict"),
    (
        Scope::Global,
        EVENTS,
        "notify_fifo* vrrp_notify_* fifo_write_* startup_script* shutdown_script* enable_traps \
         enable_snmp_* snmp_socket enable_dbus dbus_service_name",
    ),
    (Scope::Global, MAIL, "notification_email_from smtp_* no_email_faults"),
    (Scope::Global, BALANCING, "lvs_* checker_* nftables_ipvs* rs_init_notifies no_checker_emails"),
    (
        Scope::Global,
        VRRP,
        "vrrp_mcast_group* vrrp_garp_* vrrp_gna_interval vrrp_min_garp vrrp_down_timer_adverts \
         vrrp_vmac_garp_intvl vrrp_lower_prio_no_advert vrrp_higher_prio_send_advert vrrp_version \
         vrrp_check_unicast_src vrrp_skip_check_adv_addr vrrp_startup_delay log_unknown_vrids \
         disable_local_igmp",
    ),
    (
        Scope::Global,
        OWN,
        "router_id process_name* vrrp_process_name bfd_* max_auto_priority min_auto_priority_delay \
         dynamic_interfaces default_interface vrrp_iptables vrrp_ipsets nftables* vrrp_priority \
         vrrp_no_swap vrrp_rt_priority vrrp_cpu_affinity vrrp_rlimit_* vrrp_netlink_* \
         process_monitor_* vrrp_rx_bufs_* vmac_prefix vmac_addr_prefix umask random_seed reload_* \
         include_check config_save_dir tmp_config_directory data_use_instance",
    ),
    (
        Scope::Instance,
        VRRP,
        "advert_int authentication check_unicast_src old_unicast_checksum native_ipv6 \
         mcast_dst_ip unicast_ttl unicast_fault_no_peer version skip_check_adv_addr strict_mode \
         garp_master_* garp_lower_prio_* garp_extra_if vmac_garp_intvl vmac_xmit_base \
         down_timer_adverts lower_prio_no_advert higher_prio_send_advert kernel_rx_buf_size accept \
         virtual_router_id",
    ),
    (Scope::Instance, OWN, "debug linkbeat_use_polling promote_secondaries"),
    (Scope::Instance, FIREWALL, "no_accept"),
    (Scope::Instance, NAMESPACE, "vrf"),
    (Scope::Instance, EVENTS, "notify_deleted notify_master_rx_lower_pri notify_priority_changes"),
    (Scope::Instance, LOST, "use_ipvlan use_vmac_addr track_src_ip lvs_sync_daemon_interface"),
    (Scope::SyncGroup, EVENTS, "notify_priority_changes"),
    (
        Scope::Script,
        settled("A health check always counts as failed until it has run."),
        "init_fail",
    ),
    (Scope::Process, COUNTING, "quorum quorum_max param_match full_command"),
    (Scope::Process, LOST, "delay terminate_delay fork_delay"),
];

/// Returns what is said of `keyword`, if keepalived knows it in `scope`.
pub(super) fn remark(scope: Scope, keyword: &str) -> Option<Remark<'static>> {
    let is_it = |known: &str| {
        known.strip_suffix('*').map_or(known == keyword, |it| keyword.starts_with(it))
    };
    let found = KNOWN.iter().find(|it| it.0 == scope && it.2.split(' ').any(is_it));
    found.map(|it| it.1).or_else(|| (scope == Scope::List).then_some(LOST))
}
