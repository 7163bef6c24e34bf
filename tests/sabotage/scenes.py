"""The healthy clusters that rows begin with. Each has the group www, which alpha holds. The client
`near` is in the network of the virtual IP, and `far` is behind the router."""

import dataclasses
import struct

from hosts import FAR, LAN, SIDE, address, mac

VIP, VIP6, GROUP_MAC = "10.77.0.100", "fd00:77::100", "02:00:5e:10:00:01"
FAILURE_WINDOW = 10
NODES = "alpha beta"
WITNESS_FILE = """version = 1
listen = ["0.0.0.0:6940"]
[[cluster]]
name = "sabotage"
key_file = "/etc/lifesign/key"
"""


def daemon(words):
    return (f"setsid sh -c 'echo $$ >/run/daemon.pid; exec lifesign {words}' 2>&1 "
            '| sed -u "s/^/$(hostname): /" &')


START = daemon("run /etc/lifesign.toml")
START_WITNESS = daemon("witness /etc/lifesign-witness.toml")


def default_routes(network):
    return (f"ip route replace default via 10.{network}.0.254; "
            f"ip route replace default via fd00:{network}::254")


def link(name, interface, network, members, **elsewhere):
    networks = dict.fromkeys(members.split(), network) | elsewhere
    addresses = ", ".join(f'{it} = "{address(it, at)}"' for it, at in networks.items())
    return f'[[link]]\nname = "{name}"\ninterface = "{interface}"\nmembers = {{ {addresses} }}\n'


@dataclasses.dataclass(frozen=True)
class Scene:
    # The networks of each host.
    hosts: dict
    # Hosts and their scripts, before the daemons start.
    setup: list
    # Each client, with the address that it connects to.
    clients: list
    # The Debian package of each further program.
    needs: dict
    # The port, the request, and a part of the right answer.
    exchange: tuple = (80, b"GET / HTTP/1.0\r\n\r\n", b"welcome")
    # What the network does by itself when alpha is gone.
    after_crash: tuple = ()
    # Parts of the configuration. In `node`, NAME stands for each node.
    top: str = ""
    node: str = ""
    links: str = link("lan", "eth0", LAN, "alpha beta witness")
    addresses: tuple = (f"{VIP}/24",)
    group: str = ""

    @property
    def nodes(self):
        return [name for name in ["alpha", "beta", "gamma"] if name in self.hosts]

    def but(self, *setup, hosts=None, **others):
        """Returns a scene with further scripts and other hosts. One without networks is absent."""
        hosts = {name: it for name, it in (self.hosts | (hosts or {})).items() if it}
        return dataclasses.replace(self, setup=[*self.setup, *setup], hosts=hosts, **others)

    def configuration(self):
        witness = 'quorum = ["majority", "witness"]\n[[witness]]\nname = "witness"'
        nodes = (f'[[node]]\nname = "NAME"\n{self.node}'.replace("NAME", it) for it in self.nodes)
        return "\n".join([
            'version = 1\ncluster = "sabotage"\nkey_file = "/etc/lifesign/key"',
            'profile = "standard"', self.top, witness if "witness" in self.hosts else "", *nodes,
            self.links, f'[[group]]\nname = "www"\naddresses = {list(self.addresses)}',
            f'failure_window = "{FAILURE_WINDOW}s"', self.group, ""])


WIRED = Scene(
    hosts={"alpha": [LAN], "beta": [LAN], "witness": [LAN], "router": [LAN, FAR], "near": [LAN],
           "far": [FAR]},
    setup=[("router", "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"),
           ("far", default_routes(FAR))],
    clients=[("near", VIP), ("far", VIP)], needs={})
IDLE = WIRED.but((NODES, default_routes(LAN)))
TWO_PORTS = {"alpha": [LAN, SIDE], "beta": [LAN, SIDE]}

# Only virtual IPs move; a web server runs on every node.

PAIR = IDLE.but((NODES, "web start"))
CROWDED = PAIR.but(hosts={"other": [LAN]})
MULTICAST = PAIR.but(links=PAIR.links + 'multicast = "239.255.76.83"')
IPV6 = CROWDED.but(addresses=[f"{VIP6}/64"], clients=[("near", VIP6), ("far", VIP6)])
MAC = PAIR.but(group=f'mac = "{GROUP_MAC}"')
TWO_LINKS = PAIR.but(hosts=TWO_PORTS, links=PAIR.links + link("cable", "eth1", SIDE, NODES))
# No heartbeat passes the clients' network.
SEPARATE = PAIR.but(hosts=TWO_PORTS | {"witness": [SIDE]},
                    links=link("side", "eth1", SIDE, "alpha beta witness"))
PINGING = SEPARATE.but(top='ping = ["10.77.0.254"]')
THREE = PAIR.but(("gamma", f"{default_routes(LAN)}; web start"),
                 hosts={"gamma": [LAN], "witness": []},
                 links=link("lan", "eth0", LAN, "alpha beta gamma"))
CHECKED = PAIR.but(group='[[group.ready]]\nhttp = "http://127.0.0.1/"\ntimeout = "3s"')
SCRIPTED = PAIR.but(needs={"curl": "curl"}, group="""
[[group.ready]]
command = ["/usr/local/sbin/web", "monitor"]
user = "daemon"
interval = "3s"
timeout = "3s"
""")

# Networks in which a node cannot ask for a virtual IP.

ANSWER_ARP = ("sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0; "
              "/mnt/mocks/answer-arp &")
ALL_ARP = PAIR.but(("router", ANSWER_ARP))
NEIGHBOURS = {address(it): mac(it) for it in PAIR.hosts if it != "far"} | {VIP: mac("alpha")}
NO_ARP = PAIR.but(
    ("alpha beta witness router near", "\n".join(
        f"ip neighbour replace {it} lladdr {at} dev eth0" for it, at in NEIGHBOURS.items())),
    ("switch", "nft 'table bridge quiet { chain drops { type filter hook forward priority 0; "
               "arp daddr ip 10.77.0.0/24 drop; }; }'"),
    after_crash=[(it, f"ip neighbour replace {VIP} lladdr {mac('beta')} dev eth0")
                 for it in ["near", "router"]])
FAR_VOTER = PAIR.but(("gamma", default_routes(FAR)), hosts={"gamma": [FAR], "witness": []},
                     links=link("lan", "eth0", LAN, NODES, gamma=FAR),
                     group='prefer = ["alpha", "beta"]')
ROUTED = WIRED.but(
    ("alpha witness near", default_routes(LAN)), ("beta", default_routes(FAR)),
    (NODES, "web start"),
    ("near far", "sysctl -qw net.ipv4.conf.all.accept_redirects=0 "
                 "net.ipv4.conf.eth0.accept_redirects=0"),
    ("router", "ip route add 10.90.0.100 via 10.77.0.1"),
    after_crash=[("router", "ip route replace 10.90.0.100 via 10.79.0.2")],
    hosts={"beta": [FAR]}, links=link("lan", "eth0", LAN, "alpha witness", beta=FAR),
    addresses=["10.90.0.100/32@lo"], clients=[("near", "10.90.0.100"), ("far", "10.90.0.100")])

# The nodes are the gateway of `near`, and the web server is on `far`.

GATEWAY = WIRED.but(
    (NODES, "sysctl -qw net.ipv4.ip_forward=1"), ("near", f"ip route add default via {VIP}"),
    ("router", "ip route add 10.77.0.0/24 via 10.78.0.100"), ("far", "web start"),
    hosts=TWO_PORTS | {"router": [SIDE, FAR]}, clients=[("near", address("far", FAR))],
    addresses=[f"{VIP}/24@eth0", "10.78.0.100/24@eth1"],
    group='routes = ["default via 10.78.0.254 dev eth1"]')
MAC_GATEWAY = GATEWAY.but(addresses=GATEWAY.addresses[:1], group=f"""mac = "auto"
[[group]]
name = "outside"
with = "www"
addresses = {GATEWAY.addresses[1:]}
mac = "auto"
{GATEWAY.group}""")
POLICY = GATEWAY.but(group='routes = ["10.79.0.0/24 via 10.78.0.254 dev eth1 table 7"]\n'
                           'rules = ["from 10.77.0.0/24 table 7"]')

# The web server runs on the holder only.

SERVICE = '[[group.service]]\nname = "web"\n'
PASSWORD = "/etc/lifesign/password"
WRITE_PASSWORD = (NODES, f"umask 077; echo sesame >{PASSWORD}")
COMMANDS = IDLE.but(WRITE_PASSWORD, needs={"curl": "curl"}, group=SERVICE + f"""
start = ["/usr/local/sbin/web", "start"]
stop = ["/usr/local/sbin/web", "stop"]
monitor = ["/usr/local/sbin/web", "monitor"]
secrets = {{ PASSWORD = "{PASSWORD}" }}
""")
AGENT = "/usr/lib/ocf/resource.d/local/site"
OWN_AGENT = IDLE.but((NODES, f"install -D /mnt/mocks/site {AGENT}"), needs={"curl": "curl"},
                     group=SERVICE + 'agent = "ocf:local:site"')
PLAIN_NGINX = IDLE.but(needs={"/usr/lib/ocf/resource.d/heartbeat/nginx": "resource-agents"},
                       group=SERVICE + """agent = "ocf:heartbeat:nginx"
parameters.configfile = "/etc/nginx/nginx.conf"
parameters.httpd = "/usr/sbin/nginx"
""")
# The agent's validate-all rejects its own default for this parameter.
NGINX = PLAIN_NGINX.but(group=PLAIN_NGINX.group + 'parameters.status10url = "http://127.0.0.1/"')

# The host `other` is a switched power socket.

FENCED = CROWDED.but(
    WRITE_PASSWORD,
    ("other", "cd /srv; mkdir plugs; echo on >plugs/alpha; echo on >plugs/beta; echo 0 >delay; "
              "echo sesame >password; /mnt/mocks/power-socket"),
    needs={"/usr/share/fence/fencing.py": "fence-agents"}, group='guard = "fence"', node=f"""
[[node.fence]]
agent = "/usr/local/sbin/fence_mock"
parameters = {{ ip = "{address("other")}", plug = "NAME" }}
secrets = {{ password = "{PASSWORD}" }}
""")

# Replicated data. A client is served if it can write.


def postgres_message(kind, body):
    return kind + struct.pack("!I", len(body) + 4) + body


INSERT = (postgres_message(b"", b"\0\3\0\0user\0postgres\0\0")
          + postgres_message(b"Q", b"create table if not exists rows (n int); "
                                   b"insert into rows values (1)\0")
          + postgres_message(b"X", b""))
POSTGRES = IDLE.but(
    (NODES, """
        version=$(ls /usr/lib/postgresql | sort -n | tail -n 1)
        for folder in /etc /var/lib /var/log /run; do
            mkdir -p $folder/postgresql
            mount -t tmpfs -o mode=755,size=400m,uid=postgres none $folder/postgresql
        done
        pg_createcluster $version main -p 5432 --start-conf manual -o shared_buffers=8MB \
            -o ssl=off -- --no-sync --wal-segsize=1 >/dev/null
        echo 'host all postgres 10.0.0.0/8 trust' >>/etc/postgresql/$version/main/pg_hba.conf
        ln -s /etc/postgresql/$version/main /srv/config
        ln -s /var/lib/postgresql/$version/main /srv/data"""),
    needs={"/usr/lib/postgresql/*/bin/postgres": "postgresql"},
    exchange=(5432, INSERT, b"INSERT 0 1"), clients=[("near", VIP)],
    group='[[group.service]]\nname = "postgres"\nagent = "lifesign:postgres"')
REDIS = IDLE.but(
    WRITE_PASSWORD,
    (NODES, """
        mount -t tmpfs -o mode=750,size=32m,uid=redis none /var/lib/redis
        printf 'dir /var/lib/redis\\nappendonly yes\\n' >/etc/redis/redis.conf"""),
    needs={"redis-server": "redis-server"}, clients=[("near", VIP)],
    exchange=(6379, b"AUTH sesame\r\nSET row 1\r\nQUIT\r\n", b"+OK\r\n" * 3),
    group='[[group.service]]\nname = "redis"\nagent = "lifesign:redis"\n'
          f'secrets = {{ REDISCLI_AUTH = "{PASSWORD}" }}')
