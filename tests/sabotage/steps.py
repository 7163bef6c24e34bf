"""What rows do to a scene. Each function returns a list of steps, so `+` joins them."""

import collections

from hosts import LAN, configure
from scenes import default_routes

# Shell scripts for a host, or for the switch.
Step = collections.namedtuple("Step", "host do undo")

RELOAD = "kill -HUP $(cat /run/daemon.pid)"


def on(host, do, undo=":"):
    return [Step(host, do, undo)]


def end_daemon(signal):
    return (f"kill -{signal} $(cat /run/daemon.pid); "
            "while pgrep lifesign >/dev/null; do sleep 0.2; done")


def ifup(host):
    return f"{configure(host, 'eth0', LAN)}; {default_routes(LAN)}"


def added(host, kind, entry):
    """An address, a route or a rule."""
    return on(host, f"ip {kind} add {entry}", f"ip {kind} del {entry}")


def sysctl(host, name, value):
    return on(host, f"sysctl net.{name} >/run/{name}; sysctl -qw net.{name}={value}",
              f"sysctl -qp /run/{name}")


def frozen(host, program):
    return on(host, f"pkill -STOP {program}", f"pkill -CONT {program} || true")


def removed(host, path):
    return on(host, f"mv {path} /run/removed", f"mv /run/removed {path}")


def changed(host, path, command, then=":"):
    """Runs a command with the file as its last argument. `then` follows that, and the undoing."""
    return on(host, f"cp -p {path} /run/original; {command} {path}; {then}",
              f"cp -p /run/original {path}; {then}")


def filled(host, folder):
    return on(host, f"mountpoint -q {folder}; ! cat /dev/zero >{folder}/filler",
              f"rm {folder}/filler")


def dropped(host, family, hook, matches):
    rules = "".join(f"{match} drop; " for match in matches)
    chain = f"chain drops {{ type filter hook {hook} priority 0; {rules}}}"
    return on(host, f"nft 'table {family} mishap {{ {chain}; }}'",
              f"nft delete table {family} mishap")


def firewall(host, *matches, family="inet"):
    return dropped(host, family, "input", matches)


def switch_drops(*matches):
    return dropped("switch", "bridge", "forward", matches)


def lossy(port, percent):
    return switch_drops(*(f"{way} {port} numgen random mod 100 < {percent}"
                          for way in ["iifname", "oifname"]))


def unplugged(port):
    return on("switch", f"ip link set {port} down", f"ip link set {port} up")


def wrong_vlan(port, network=LAN):
    """The port keeps its carrier."""
    return on("switch", f"ip link set {port} nomaster", f"ip link set {port} master net{network}")


def dead_end(host, interface, address):
    """An interface that leads nowhere, as a bridge for containers or a tunnel does for clients."""
    return on(host, f"ip link add {interface} up type veth peer name end0; ip link set end0 up; "
                    f"ip address add {address} dev {interface}", f"ip link del {interface}")


def sql(*statements):
    return ("setpriv --reuid postgres --regid postgres --init-groups psql -Xqt "
            + " ".join(f'-c "{it}"' for it in statements))


def redis(command):
    return f"REDISCLI_AUTH=sesame redis-cli -e {command}"
