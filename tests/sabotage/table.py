"""The mishaps and the harmless changes. A story that begins with OWNER/PROJECT#NUMBER takes its
cause from that issue or pull request on GitHub; the row chooses the scene and the node."""

import dataclasses

from hosts import LAN, SIDE, plug
from scenes import (AGENT, ALL_ARP, ANSWER_ARP, CHECKED, COMMANDS, CROWDED, FAR_VOTER, FENCED,
                    GATEWAY, GROUP_MAC, IPV6, MAC, MAC_GATEWAY, MULTICAST, NGINX, NO_ARP, OWN_AGENT,
                    PAIR, PASSWORD, PINGING, PLAIN_NGINX, POLICY, POSTGRES, REDIS, ROUTED, SCRIPTED,
                    SEPARATE, START, START_WITNESS, THREE, TWO_LINKS, VIP, VIP6, Scene)
from steps import (RELOAD, added, changed, dead_end, end_daemon, filled, firewall, frozen, ifup,
                   lossy, on, redis, removed, sql, switch_drops, sysctl, unplugged, wrong_vlan)

HOLDER, STANDBY = "alpha", "beta"
FILE, KEY, WEB = "/etc/lifesign.toml", "/etc/lifesign/key", "/usr/local/sbin/web"
ROWS = {}


@dataclasses.dataclass
class Row:
    is_mishap: bool
    name: str
    scene: Scene
    story: str
    steps: list
    # A node's kernel reports it: a change of a link, an address, a route or a rule.
    by_kernel: bool = False
    # The node whose daemon no longer answers.
    silences: str = None
    # The node that crashes, where that is worse than a crash of the holder.
    victim: str = None
    # A harmless change may raise an alarm, which must end within the period.
    may_show: bool = False
    # All nodes must show that something cannot be verified.
    unverified: bool = False
    # Other clients than those of the scene, or other requests, may still be served.
    partly: bool = False

    @property
    def endings(self):
        return ["crash", "undo"] if self.is_mishap else ["crash"]


def add(row):
    assert row.name not in ROWS, row.name
    ROWS[row.name] = row


def mishap(*values, **options):
    add(Row(True, *values, **options))


def harmless(*values, **options):
    add(Row(False, *values, **options))


# What cannot be verified, or only slowly. Slow rows come first, so that none runs alone at the end.

harmless("validation-hangs", OWN_AGENT, "an agent never returns from validate-all",
         on(STANDBY, "touch /srv/hang"), unverified=True, may_show=True)
harmless("validation-always-fails", PLAIN_NGINX,
         "an agent's validate-all fails on every node, although its start works", [])
harmless("fence-device-slow", FENCED, "each login takes 30 s",
         on("other", "echo 30 >/srv/delay"), may_show=True)
harmless("all-arp-answered", ALL_ARP, "the router answers for every address, and forwards",
         [], unverified=True, may_show=True)
harmless("all-arp-answered-later", PAIR, "the same begins under a running cluster",
         on("router", ANSWER_ARP), unverified=True, may_show=True)
harmless("no-arp-answered", NO_ARP, "the network passes no ARP, and sets all neighbours itself",
         [], unverified=True, may_show=True)
harmless("standby-in-other-subnet", ROUTED, "the virtual IP is on lo, and a route follows it",
         [], unverified=True, may_show=True)
harmless("voter-in-other-subnet", FAR_VOTER,
         "metallb/metallb#484: one node is not in the subnet of the virtual IP", [])

# Fencing

mishap("fence-device-unplugged", FENCED,
       "openshift/openshift-docs#110821: the management board cannot be reached",
       unplugged("other-eth0"))
mishap("fence-password-changed", FENCED,
       "openshift/openshift-docs#110821: the board no longer takes the cluster's login",
       changed("other", "/srv/password", "echo another >"))
mishap("fence-plug-unknown", FENCED,
       "ClusterLabs/fence-agents#302: the device answers, but has no state for the node's plug",
       removed("other", "/srv/plugs/alpha"))
mishap("fence-library-outdated", FENCED,
       "ClusterLabs/fence-agents#29: the library lacks a function that the agent calls",
       changed(STANDBY, "/usr/share/fence/fencing.py", "echo del fence_action >>"))
mishap("fence-interpreter-removed", FENCED, "an upgrade takes Python away",
       removed(STANDBY, "/usr/bin/python3"))
mishap("fence-secret-removed", FENCED, "the password file is missing on one node",
       removed(STANDBY, PASSWORD))
mishap("fence-device-bars-standby", FENCED, "the device's access list has only the holder",
       firewall("other", "ip saddr 10.77.0.2"))

# Services and their agents

mishap("nginx-file-wrong", NGINX,
       "ClusterLabs/resource-agents#978: nginx rejects its configuration on one node",
       changed(STANDBY, "/etc/nginx/nginx.conf", "sed -i s/listen/lisen/"))
mishap("nginx-removed", NGINX,
       "angristan/nginx-autoinstall#152: the program is not where it is started from",
       removed(STANDBY, "/usr/sbin/nginx"))
mishap("nginx-folder-removed", NGINX,
       "ClusterLabs/resource-agents#753: a folder that the web server's file names is missing",
       removed(STANDBY, "/var/log/nginx"))
mishap("nginx-user-removed", NGINX, "the web server's user is deleted",
       changed(STANDBY, "/etc/passwd", "sed -i /^www-data:/d"))
mishap("agent-upgrade-broken", OWN_AGENT,
       "ClusterLabs/resource-agents#1772: after an upgrade, one node's agent has a wrong path",
       changed(STANDBY, AGENT, "sed -i s,/srv/www,/srv/htdocs,"))
mishap("agent-library-removed", NGINX, "the shell functions of all agents are missing",
       removed(STANDBY, "/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs"))
mishap("agent-removed", OWN_AGENT, "a deployment deletes the agent", removed(STANDBY, AGENT))
mishap("holder-content-removed", OWN_AGENT,
       "patroni/patroni#2380: the volume of a running service goes away",
       removed(HOLDER, "/srv/www"))
mishap("command-not-executable", COMMANDS,
       "osixia/container-keepalived#27: a script is installed without the right to execute it",
       changed(STANDBY, WEB, "chmod 644"))
mishap("command-with-crlf", COMMANDS, "an editor saves a script with the line ends of Windows",
       changed(STANDBY, WEB, r"sed -i 's/$/\r/'"))
mishap("command-on-noexec", COMMANDS, "a hardening guide mounts the scripts with noexec",
       on(STANDBY, "mount --bind -o noexec /usr/local/sbin /usr/local/sbin",
          "umount /usr/local/sbin"))
mishap("holder-command-removed", COMMANDS, "a running service loses its stop and monitor commands",
       removed(HOLDER, WEB))
mishap("secret-open-to-all", COMMANDS, "a password file is copied with the wrong mode",
       changed(STANDBY, PASSWORD, "chmod 644"))
mishap("service-broken-everywhere", COMMANDS,
       "wazuh/wazuh-dashboard-plugins#3042: nginx does not start with a misplaced block",
       changed(STANDBY, "/etc/nginx/nginx.conf", "echo 'server {}' >>")
       + changed(HOLDER, "/etc/nginx/nginx.conf", "echo 'server {}' >>") + on(HOLDER, "web stop"))
harmless("command-replaced", COMMANDS, "a deployment installs a new version of the script",
         changed(STANDBY, WEB, "sed -i '2i# new'") + changed(HOLDER, WEB, "sed -i '2i# new'"))
harmless("nginx-include-empty", NGINX,
         "ClusterLabs/resource-agents#855: the agent complains of an include without files",
         changed(STANDBY, "/etc/nginx/nginx.conf", "echo 'include /srv/*.conf;' >>"))
harmless("nginx-reloaded", NGINX, "the logs are rotated, and the web server reloads",
         on(HOLDER, "mv /var/log/nginx/error.log /var/log/nginx/error.log.1; nginx -s reload"))

# Replicated data

RESTART_REPLICA = on(STANDBY, "kill -INT $(head -n 1 /srv/data/postmaster.pid)")

mishap("postgres-file-wrong", POSTGRES, "a slip in postgresql.conf waits for the next start",
       changed(STANDBY, "/srv/config/postgresql.conf", "echo 'work_mem = 4 megabytes' >>"))
mishap("postgres-hba-removed", POSTGRES, "patroni/patroni#913: pg_hba.conf is missing at a start",
       removed(STANDBY, "/srv/config/pg_hba.conf") + RESTART_REPLICA)
mishap("postgres-data-open-to-all", POSTGRES,
       "patroni/patroni#1473: a replica's data directory has mode 755 at its start",
       on(STANDBY, "chmod 755 /srv/data/", "chmod 700 /srv/data/") + RESTART_REPLICA)
mishap("postgres-disk-full", POSTGRES, "patroni/patroni#1356: the primary's disk is full",
       filled(HOLDER, "/var/lib/postgresql")
       + on(HOLDER, sql("insert into rows select generate_series(1, 100000)") + " || true"))
mishap("postgres-not-streaming", POSTGRES,
       "patroni/patroni#2072: a replica runs, but falls behind for good",
       firewall(HOLDER, "ip saddr 10.77.0.2 tcp dport 5432"))
mishap("redis-disk-full", REDIS,
       "OpenAtomFoundation/pikiwidb#1010: a primary with a full disk answers, but takes no write",
       filled(HOLDER, "/var/lib/redis") + on(HOLDER, redis("set large $(printf %09000d 0)")))
mishap("redis-needs-replicas", REDIS,
       "sidekiq/sidekiq#4940: a new primary refuses writes while it has no replica",
       on(STANDBY, *(redis(f"config set min-replicas-to-write {it}") for it in [1, 0])))
mishap("postgres-connections-used-up", POSTGRES,
       "hapostgres/pg_auto_failover#450: clients have taken all connections of ordinary users",
       on(HOLDER, f"for _ in $(seq 97); do {sql('select pg_sleep(600)')} & sleep 0.1; done",
          "pkill -f '^postgres.*SELECT'"), partly=True)
mishap("redis-out-of-memory", REDIS, "the data has grown to `maxmemory`, and nothing is evicted",
       on(HOLDER, *(redis(f"config set maxmemory {it}") for it in [1, 0])), partly=True)
mishap("redis-password-differs", REDIS,
       "bitnami/bitnami-docker-redis-sentinel#24: a replica lacks the right password",
       changed(STANDBY, PASSWORD, "echo another >"))
mishap("redis-port-closed", REDIS, "a firewall between the nodes stops the replication",
       firewall(HOLDER, "ip saddr 10.77.0.2 tcp dport 6379"))
harmless("postgres-tuned", POSTGRES, "a valid setting is added and loaded",
         changed(STANDBY, "/srv/config/postgresql.conf", "echo 'work_mem = 8MB' >>",
                 then=sql("select pg_reload_conf()")))
harmless("redis-saves", REDIS, "a backup takes a snapshot", on(HOLDER, redis("bgsave schedule")))

# The files of lifesign

mishap("file-wrong", PAIR,
       "acassen/keepalived#1660: a key has lost its value, so the next start would fail",
       changed(STANDBY, FILE, "echo 'moves =' >>"))
mishap("file-wrong-reloaded", PAIR, "acassen/keepalived#1707: a file with an error is reloaded",
       changed(HOLDER, FILE, "echo 'moves =' >>", then=RELOAD))
mishap("standby-installed-without-service", COMMANDS,
       "a standby is installed anew with a file that lacks the service",
       changed(STANDBY, FILE, "sed -i '/group.service/,$d'",
               then=f"{end_daemon('TERM')}; rm -r /var/lib/lifesign/*; {START}"))
mishap("key-removed", PAIR, "the key file is deleted under a running daemon", removed(STANDBY, KEY))
mishap("key-replaced", PAIR, "a playbook makes a new key on one node",
       changed(STANDBY, KEY, "lifesign keygen --force", then=RELOAD))
mishap("state-disk-full", REDIS, "zalando/spilo#172: a standby cannot write its own files",
       filled(STANDBY, "/var/lib/lifesign"))
mishap("state-read-only", COMMANDS, "a file system turns read-only after an error",
       on(STANDBY, "mount --bind -o ro /var/lib/lifesign /var/lib/lifesign",
          "umount /var/lib/lifesign"))
harmless("file-differs", PAIR, "acassen/keepalived#1603: only one node is given a new virtual IP",
         changed(STANDBY, FILE, """sed -i '/^addresses/s|]|, "10.77.0.101/24"]|'""", then=RELOAD))
harmless("file-reloaded", COMMANDS, "acassen/keepalived#2159: a reload must keep the virtual IPs",
         changed(HOLDER, FILE, "echo '# a remark' >>", then=RELOAD))
harmless("files-rewritten", PAIR, "a playbook writes the same configuration and key again",
         on(STANDBY, f"sed -i '' {FILE} {KEY}"))

# Settings of the kernel

mishap("holder-ignores-arp", SEPARATE, "metallb/metallb#153: arp_ignore silences a virtual IP",
       sysctl(HOLDER, "ipv4.conf.eth0.arp_ignore", 8))
mishap("standby-ignores-arp", SEPARATE, "metallb/metallb#153: the same on a standby",
       sysctl(STANDBY, "ipv4.conf.eth0.arp_ignore", 8))
mishap("standby-without-ipv6", IPV6, "acassen/keepalived#786: disable_ipv6 refuses the virtual IP",
       on(STANDBY, ":", ifup(STANDBY)) + sysctl(STANDBY, "ipv6.conf.eth0.disable_ipv6", 1))
mishap("holder-without-ipv6", IPV6,
       "cloudnativelabs/kube-router#1684: disable_ipv6 removes the addresses of a running host",
       on(HOLDER, ":", ifup(HOLDER)) + sysctl(HOLDER, "ipv6.conf.all.disable_ipv6", 1),
       by_kernel=True)
mishap("holder-stops-forwarding", GATEWAY,
       "openshift/origin#9931: a restart of the network switches forwarding off",
       sysctl(HOLDER, "ipv4.ip_forward", 0))
mishap("two-groups-stop-forwarding", MAC_GATEWAY, "the same where each side is a group",
       sysctl(HOLDER, "ipv4.ip_forward", 0))
mishap("standby-stops-forwarding", GATEWAY,
       "kairen/kubeadm-ansible#13: a reload of all sysctls switches forwarding off",
       sysctl(STANDBY, "ipv4.ip_forward", 0))
mishap("interface-stops-forwarding", GATEWAY,
       "systemd/systemd#468: forwarding is off for one interface, while ip_forward is 1",
       sysctl(STANDBY, "ipv4.conf.eth1.forwarding", 0))
harmless("strict-reverse-path", MAC, "acassen/keepalived#620: rp_filter is set beside a macvlan",
         sysctl(HOLDER, "ipv4.conf.all.rp_filter", 1)
         + sysctl(STANDBY, "ipv4.conf.all.rp_filter", 1))
harmless("strict-arp", PAIR, "metallb/metallb#153: the ARP settings for IPVS are set",
         sysctl(HOLDER, "ipv4.conf.all.arp_ignore", 1)
         + sysctl(STANDBY, "ipv4.conf.all.arp_ignore", 1)
         + sysctl(STANDBY, "ipv4.conf.all.arp_announce", 2))
harmless("arp-for-subnet-only", PAIR, "a hardening guide sets arp_ignore to 2",
         sysctl(HOLDER, "ipv4.conf.all.arp_ignore", 2)
         + sysctl(STANDBY, "ipv4.conf.all.arp_ignore", 2))
harmless("unused-ipv6-disabled", PAIR, "IPv6 is switched off where no group needs it",
         sysctl(STANDBY, "ipv6.conf.all.disable_ipv6", 1))

# The clients' network

mishap("holder-in-wrong-vlan", SEPARATE,
       "redhat-cop/keepalived-operator#78: the nodes no longer share the clients' segment",
       wrong_vlan("alpha-eth0"))
mishap("standby-in-wrong-vlan", SEPARATE,
       "metallb/metallb#484: a node that may take the virtual IP is in another VLAN",
       wrong_vlan("beta-eth0"))
mishap("standby-uplink-dead", GATEWAY, "the provider's port forwards nothing, but has a carrier",
       wrong_vlan("beta-eth1", SIDE))
mishap("client-switch-dead", PINGING, "the clients' switch forwards nothing for either node",
       wrong_vlan("alpha-eth0") + wrong_vlan("beta-eth0"))
mishap("router-unplugged", PAIR, "the router is off for all nodes", unplugged("router-eth0"))
mishap("holder-port-blocked", TWO_LINKS,
       "metallb/metallb#1239: the switch blocks the port that has announced a second address",
       wrong_vlan("alpha-eth0"))
mishap("arp-inspection", PAIR, "metallb/metallb#259: the switch drops ARP from the virtual IP",
       switch_drops(f"arp saddr ip {VIP}"))
mishap("group-mac-filtered", MAC,
       "acassen/keepalived#1503: a hypervisor does not pass the group's MAC address",
       switch_drops(f"ether saddr {GROUP_MAC}"))
mishap("holder-port-lossy", TWO_LINKS, "a bad cable loses 30 % each way",
       lossy("alpha-eth0", 30), partly=True)
mishap("standby-port-lossy", SEPARATE, "a bad cable loses 50 % each way",
       lossy("beta-eth0", 50), partly=True)
mishap("holder-filters-arp", PAIR, "a rule for direct routing is copied to the wrong host",
       firewall(HOLDER, f"arp daddr ip {VIP}", family="arp"))
mishap("standby-filters-arp", PAIR, "the same on a standby",
       firewall(STANDBY, f"arp daddr ip {VIP}", family="arp"))
mishap("holder-filters-arp-by-client", PAIR, "the rule names the clients too",
       firewall(HOLDER, f"arp daddr ip {VIP} arp saddr ip != 10.77.0.222", family="arp"))
mishap("standby-filters-arp-by-set", PAIR, "the rule names several addresses",
       firewall(STANDBY, f"arp daddr ip {{ {VIP}, 10.77.0.222 }}", family="arp"))
harmless("other-arp-filtered", PAIR, "a standby hides the address of another cluster",
         firewall(STANDBY, "arp daddr ip 10.77.0.222", family="arp"))
mishap("holder-filters-icmpv6", IPV6, "a firewall drops neighbour discovery with all of ICMPv6",
       firewall(HOLDER, "meta l4proto ipv6-icmp"))
mishap("standby-filters-icmpv6", IPV6, "the same on a standby",
       firewall(STANDBY, "meta l4proto ipv6-icmp"))
harmless("icmpv6-tightened", IPV6, "the firewalls pass only neighbour discovery from the link",
         [step for node in [HOLDER, STANDBY] for step in firewall(
             node, "icmpv6 type != { 135, 136 }", "meta l4proto ipv6-icmp ip6 hoplimit != 255")])
mishap("address-taken", CROWDED, "kube-vip/kube-vip#1579: another host still has the virtual IP",
       added("other", "address", f"{VIP}/24 dev eth0"), partly=True)
mishap("ipv6-address-taken", IPV6, "kube-vip/kube-vip#1579: the same with IPv6",
       added("other", "address", f"{VIP6}/64 dev eth0"), partly=True)
harmless("router-proxies-arp", PAIR, "the router answers ARP for other networks",
         sysctl("router", "ipv4.conf.eth0.proxy_arp", 1))
harmless("router-ignores-ping", SEPARATE, "a router that is no `ping` target stops answering it",
         sysctl("router", "ipv4.icmp_echo_ignore_all", 1))
harmless("router-replaced", SEPARATE, "the router announces a new MAC address",
         sysctl("router", "ipv4.conf.eth0.arp_notify", 1)
         + on("router", "ip link set eth0 address 02:00:00:00:77:fd"))
harmless("firewall-tightened", PAIR, "both nodes admit only heartbeats and the service",
         [step for node in [HOLDER, STANDBY] for step in
          firewall(node, "ip protocol icmp", "udp dport != 6940", "tcp dport != 80")])
harmless("firewall-flushed", PAIR, "a reload of the firewall deletes all tables",
         on(HOLDER, "nft flush ruleset") + on(STANDBY, "nft flush ruleset"))

# Routes and rules

for node, role in [(HOLDER, "holder"), (STANDBY, "standby")]:
    mishap(f"{role}-routes-asymmetrically", TWO_LINKS,
           "metallb/metallb#610: with rp_filter, the default route moves to another interface",
           sysctl(node, "ipv4.conf.all.rp_filter", 1)
           + on(node, "ip route replace default via 10.78.0.254",
                "ip route replace default via 10.77.0.254"), by_kernel=True)
mishap("virtual-ip-routed-away", IPV6,
       "tailscale/tailscale#17936: a VPN's table comes before that of the own addresses",
       dead_end(HOLDER, "tun0", "10.8.0.6/24")
       + on(HOLDER, "ip -6 rule add pref 32765 table local; ip -6 rule del pref 0; "
                    f"ip -6 rule add pref 5270 table 52; ip route add {VIP6} dev tun0 table 52"),
       by_kernel=True)
harmless("part-of-subnet-routed-away", PAIR, "a VPN gets unused addresses beside the virtual IP",
         dead_end(HOLDER, "tun0", "10.8.0.6/24") + added(HOLDER, "route", "10.77.0.96/28 dev tun0"))
mishap("holder-default-route-lost", PAIR,
       "acassen/keepalived#1078: the holder has its virtual IP, but no default route",
       on(HOLDER, "ip route del default", ifup(HOLDER)), by_kernel=True)
mishap("standby-default-route-lost", SEPARATE,
       "acassen/keepalived#1719: the kernel silently drops the route with an address",
       on(STANDBY, "ip -4 address flush dev eth0; ip address add 10.77.0.2/24 dev eth0",
          ifup(STANDBY)), by_kernel=True)
mishap("standby-ipv6-route-lost", IPV6, "a default route from a router advertisement expires",
       on(STANDBY, "ip -6 route del default", ifup(STANDBY)), by_kernel=True)
mishap("standby-router-wrong", PAIR, "the default route names a router that does not exist",
       on(STANDBY, "ip route replace default via 10.77.0.253", ifup(STANDBY)))
mishap("route-collides", GATEWAY,
       "acassen/keepalived#1900: a default route of an earlier configuration is left behind",
       added(STANDBY, "route", "default via 10.77.0.9"), by_kernel=True)
mishap("route-shadowed", GATEWAY, "a DHCP client puts its default route before the group's",
       on(HOLDER, "ip route prepend default via 10.77.0.9", "ip route del default via 10.77.0.9"),
       by_kernel=True)
mishap("vpn-takes-both-halves", GATEWAY,
       "docker/for-linux#217: a VPN covers all addresses with two routes",
       dead_end(STANDBY, "tun0", "10.8.0.6/24") + added(STANDBY, "route", "0.0.0.0/1 dev tun0")
       + added(STANDBY, "route", "128.0.0.0/1 dev tun0"), by_kernel=True)
mishap("vpn-rule-comes-first", POLICY,
       "Sanne/incus-spawn#268: a VPN's route hides in a table of its own, behind a rule",
       dead_end(HOLDER, "tun0", "10.8.0.6/24")
       + added(HOLDER, "route", "10.79.0.0/16 dev tun0 table 75")
       + added(HOLDER, "rule", "priority 100 table 75"), by_kernel=True)
mishap("vpn-takes-client-subnet", SEPARATE,
       "AdguardTeam/KnowledgeBaseVPN#350: a VPN's rule takes the answers to local clients too",
       dead_end(HOLDER, "tun0", "10.8.0.6/24") + added(HOLDER, "route", "default dev tun0 table 75")
       + added(HOLDER, "rule", "from 10.77.0.0/24 table 75"), by_kernel=True)
harmless("group-route-deleted", POLICY,
         "acassen/keepalived#478: the group's route and rule are deleted, and must return",
         on(HOLDER, "ip route flush table 7; ip rule del table 7"))
harmless("spare-default-route", GATEWAY, "the nodes get default routes with a larger metric",
         added(HOLDER, "route", "default via 10.77.0.9 metric 100")
         + added(STANDBY, "route", "default via 10.77.0.9 metric 100"))
harmless("container-bridge-added", GATEWAY, "a container engine adds an unrelated subnet",
         dead_end(HOLDER, "docker0", "172.17.0.1/16")
         + dead_end(STANDBY, "docker0", "172.17.0.1/16"))
harmless("tunnel-comes-and-goes", GATEWAY,
         "acassen/keepalived#1090: an unrelated interface goes up and down beside group routes",
         dead_end(HOLDER, "tun0", "10.8.0.6/24") + on(HOLDER, "ip link set tun0 down"))

# Interfaces and addresses

mishap("holder-unplugged", PAIR, "kube-vip/kube-vip#1385: the holder's only cable is pulled",
       unplugged("alpha-eth0"), by_kernel=True)
mishap("standby-without-carrier", SEPARATE,
       "acassen/keepalived#1110: the interface of the virtual IP has no carrier",
       unplugged("beta-eth0"), by_kernel=True)
mishap("holder-uplink-unplugged", GATEWAY, "acassen/keepalived#1110: the same on a gateway",
       unplugged("alpha-eth1"), by_kernel=True)
mishap("standby-interface-down", PAIR, "acassen/keepalived#2378: ifdown, and later ifup",
       on(STANDBY, "ip -4 address flush dev eth0; ip link set eth0 down", ifup(STANDBY)),
       by_kernel=True)
mishap("holder-interface-down", MAC, "acassen/keepalived#2564: the holder's connection is set down",
       on(HOLDER, "ip link set eth0 down", ifup(HOLDER)), by_kernel=True)
mishap("standby-interface-deleted", TWO_LINKS,
       "acassen/keepalived#1847: an interface is deleted, and later made again",
       on(STANDBY, "ip link del eth0", ifup(STANDBY))
       + on("switch", ":", plug(STANDBY, "eth0", LAN)), by_kernel=True)
mishap("standby-address-deleted", PAIR,
       "acassen/keepalived#1847: the address from which heartbeats are sent is deleted",
       on(STANDBY, "ip address del 10.77.0.2/24 dev eth0", ifup(STANDBY)), by_kernel=True)
mishap("standby-interface-renamed", GATEWAY, "the uplink returns with another name",
       on(STANDBY, "ip link set eth1 down; ip link set eth1 name ens4 up",
          "ip link set ens4 down; ip link set ens4 name eth1 up"), by_kernel=True)
mishap("standby-interface-bridged", SEPARATE,
       "the interface becomes the port of a bridge for guests, and keeps its addresses",
       on(STANDBY, "ip link add br0 up address 02:00:00:00:00:b0 type bridge; "
                   "ip link set eth0 master br0", "ip link del br0"), by_kernel=True)
mishap("standby-arp-off", SEPARATE, "ARP is switched off on the wrong interface",
       on(STANDBY, "ip link set eth0 arp off", "ip link set eth0 arp on"), by_kernel=True)
harmless("virtual-ip-deleted", PAIR, "acassen/keepalived#534: it is deleted, and must return",
         on(HOLDER, f"ip address del {VIP}/32 dev eth0"))
harmless("network-restarted", SEPARATE,
         "acassen/keepalived#836: the network service removes all addresses, and adds its own",
         on(HOLDER, f"ip address del {VIP}/32 dev eth0; ip address del 10.77.0.1/24 dev eth0; "
                    + ifup(HOLDER)))
harmless("macvlan-deleted", MAC, "acassen/keepalived#895: it is deleted, and must return",
         on(HOLDER, "cd /sys/class/net; ip link del ls-*"))
harmless("virtual-ip-on-standby", PAIR,
         "kube-vip/kube-vip#996: a standby has the virtual IP too, and must remove it",
         added(STANDBY, "address", f"{VIP}/32 dev eth0"))
harmless("second-address-added", PAIR, "both nodes get another address of their own",
         added(HOLDER, "address", "10.77.0.41/24 dev eth0")
         + added(STANDBY, "address", "10.77.0.42/24 dev eth0"))

# Members and links

mishap("witness-port-closed", PAIR, "ClusterLabs/crmsh#1780: the witness's firewall is closed",
       firewall("witness", "udp dport 6940"))
mishap("witness-bars-standby", PAIR, "ClusterLabs/crmsh#1780: the same for the standby alone",
       firewall("witness", "ip saddr 10.77.0.2"))
mishap("witness-bars-holder", PAIR, "ClusterLabs/crmsh#1780: the same for the holder alone",
       firewall("witness", "ip saddr 10.77.0.1"), victim=STANDBY)
mishap("witness-stopped", PAIR, "the witness server is not started after its upgrade",
       on("witness", end_daemon("TERM"), START_WITNESS))
mishap("standby-deaf-to-holder", PAIR, "acassen/keepalived#1440: heartbeats pass one way only",
       firewall(STANDBY, "ip saddr 10.77.0.1 udp dport 6940"))
mishap("multicast-dropped", MULTICAST, "fredbcode/Vrrpd#17: a hypervisor drops multicast",
       switch_drops("ip daddr 224.0.0.0/4"))
mishap("standbys-parted", THREE, "acassen/keepalived#1380: two of three nodes have no contact",
       firewall("gamma", "ip saddr 10.77.0.2") + firewall(STANDBY, "ip saddr 10.77.0.3"))
mishap("third-node-stopped", THREE, "acassen/keepalived#2522: a script stops the daemon",
       on("gamma", end_daemon("TERM"), START), silences="gamma")
mishap("successor-without-route", THREE, "the next of three nodes has lost its default route",
       on(STANDBY, "ip route del default", ifup(STANDBY)), by_kernel=True)
mishap("second-link-unplugged", TWO_LINKS, "the spare cable is pulled",
       unplugged("beta-eth1"), by_kernel=True)
mishap("holder-daemon-killed", PAIR, "acassen/keepalived#2361: the daemon gets SIGKILL",
       on(HOLDER, end_daemon("KILL"), START), silences=HOLDER)
mishap("holder-frozen", PAIR, "acassen/keepalived#542: a snapshot stalls the holder",
       frozen(HOLDER, "lifesign"), silences=HOLDER)
mishap("maintenance-forgotten", PAIR, "nobody ends the maintenance after the work",
       on(HOLDER, "lifesign maintenance on --for 2h", "lifesign maintenance off"))
harmless("standby-restarted", COMMANDS, "the standby's daemon is restarted",
         on(STANDBY, f"{end_daemon('TERM')}; {START}"), may_show=True)
harmless("witness-restarted", PAIR, "the witness server is restarted",
         on("witness", f"{end_daemon('TERM')}; {START_WITNESS}"), may_show=True)
harmless("link-slightly-lossy", SEPARATE, "1 % of the heartbeats are lost", lossy("beta-eth1", 1))

# Health checks

mishap("holder-server-stopped", CHECKED, "acassen/keepalived#395: nginx is stopped on the holder",
       on(HOLDER, "web stop", "web start"))
mishap("standby-server-stopped", CHECKED, "acassen/keepalived#395: the same on the standby",
       on(STANDBY, "web stop", "web start"))
mishap("holder-server-hangs", SCRIPTED, "acassen/keepalived#535: a health check gets no answer",
       frozen(HOLDER, "nginx"))
mishap("standby-port-closed", CHECKED, "a firewall closes the service's port",
       firewall(STANDBY, "tcp dport 80"))
mishap("check-lacks-program", SCRIPTED, "acassen/keepalived#1325: a health check exits with 127",
       removed(STANDBY, "/usr/bin/curl"))
mishap("check-lacks-user", SCRIPTED, "acassen/keepalived#586: a health check's user is missing",
       changed(STANDBY, "/etc/passwd", "sed -i /^daemon:/d"))

# The rows of `--part full`.
FULL = ["redis-port-closed", "validation-hangs", "fence-password-changed", "nginx-file-wrong",
        "command-not-executable", "standby-without-ipv6", "standby-in-wrong-vlan", "address-taken",
        "route-shadowed", "witness-bars-standby", "standbys-parted", "macvlan-deleted"]
