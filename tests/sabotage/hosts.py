"""Hosts made of namespaces. A round's own network namespace is their switch. Each host has its own
processes, and changes /etc, /usr and /var only for itself, in memory."""

import ctypes
import os
import pathlib
import signal
import socket
import subprocess
import sys
import time

PATH = "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
# Starts a command in new namespaces, which end with the caller.
UNSHARE = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--ipc",
           "--uts", "--fork", "--kill-child", "--mount-proc"]
# The network 77 is 10.77.0.0/24 and fd00:77::/64, on the bridge net77.
LAN, SIDE, FAR = 77, 78, 79
# The last part of each host's addresses.
NUMBERS = {"alpha": 1, "beta": 2, "gamma": 3, "witness": 9, "near": 20, "far": 21, "other": 30,
           "router": 254}
BOOT = """
mount --rbind /run/shared /mnt
for folder in /run /srv; do mount -t tmpfs -o mode=755 none $folder; done
for folder in /tmp /dev/shm; do mount -t tmpfs none $folder; done
mount -t sysfs none /sys
for folder in /etc /usr /var; do
    own=/run/layers$folder
    mkdir -p $own/upper $own/work
    mount -t overlay -o lowerdir=$folder,upperdir=$own/upper,workdir=$own/work none $folder
done
hostname $0
ip link set lo up
sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv4.ip_forward=0 \
    net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0
echo up
sleep infinity & wait
"""
LIBC = ctypes.CDLL(None, use_errno=True)


class NotPlayed(Exception):
    """A round cannot go on, so it proves nothing."""


def log(text):
    now = time.time()
    clock = time.strftime("%T", time.gmtime(now))
    print(f"== {clock}.{int(now % 1 * 1000):03} {text}", file=sys.stderr, flush=True)


def address(name, network=LAN):
    return f"10.{network}.0.{NUMBERS[name]}"


def mac(name, network=LAN):
    return f"02:00:00:00:{network}:{NUMBERS[name]:02x}"


def enter(namespace):
    if LIBC.setns(namespace.fileno(), 0):
        raise NotPlayed(f"setns: {os.strerror(ctypes.get_errno())}")


class Shell:
    """A place where scripts run. Their output goes to the round's log."""

    def __init__(self, name, entry):
        self.name = name
        self.entry = entry

    def attempt(self, script, *arguments):
        command = [*self.entry, "sh", "-ec", script, "sh", *arguments]
        return subprocess.run(command, stdout=sys.stderr).returncode

    def run(self, script, *arguments):
        if status := self.attempt(script, *arguments):
            raise NotPlayed(f"exit status {status} on {self.name}: {' '.join(script.split())}")


class Switch(Shell):
    """The port of alpha's eth0 is alpha-eth0, and $alpha is a process on alpha."""

    def __init__(self, programs):
        super().__init__("switch", [])
        self.namespace = open("/proc/self/ns/net")
        self.run(f"""
            mount -t tmpfs -o mode=755 none /run
            mkdir -p /run/shared/programs
            mount --bind -o ro "$1" /run/shared/programs
            cp -r "$2" /run/shared/mocks
            sysctl -qw net.ipv6.conf.default.disable_ipv6=1
            for network in {LAN} {SIDE} {FAR}; do
                ip link add net$network up type bridge mcast_snooping 0
            done""", programs, pathlib.Path(__file__).parent / "mocks")


def plug(name, interface, network):
    """Returns the switch's script that gives a host an interface."""
    return (f"ip link add {name}-{interface} up master net{network} type veth "
            f"peer name {interface} address {mac(name, network)} netns ${name}")


def configure(name, interface, network):
    """Returns the host's script that sets this interface up."""
    return f"""
        ip link set {interface} up
        ip address replace {address(name, network)}/24 dev {interface}
        ip address replace fd00:{network}::{NUMBERS[name]}/64 dev {interface}"""


class Host(Shell):
    """It has eth0 in the first of its networks, and eth1 in the second. All hosts share /mnt."""

    def __init__(self, name, networks, switch):
        self.power = subprocess.Popen([*UNSHARE, "sh", "-ec", BOOT, name], stdout=subprocess.PIPE)
        if not self.power.stdout.readline():
            raise NotPlayed(f"{name} does not boot")
        self.pid = int(subprocess.check_output(["pgrep", "-P", str(self.power.pid)]))
        super().__init__(name, ["nsenter", "-t", str(self.pid), "-n", "-m", "-p", "-i", "-u"])
        os.environ[name] = str(self.pid)
        self.switch = switch
        self.interfaces = {f"eth{at}": network for at, network in enumerate(networks)}
        for interface, network in self.interfaces.items():
            switch.run(plug(name, interface, network))
            self.run(configure(name, interface, network))

    def write(self, path, text):
        self.run('umask 077; printf %s "$2" >"$1"', path, text)

    def socket(self, family):
        with open(f"/proc/{self.pid}/ns/net") as namespace:
            enter(namespace)
        try:
            return socket.socket(family)
        finally:
            enter(self.switch.namespace)

    def crash(self):
        """The ports go first, so that no dying process can say anything."""
        for interface in self.interfaces:
            self.switch.attempt(f"ip link set {self.name}-{interface} down")
        os.kill(self.pid, signal.SIGKILL)
        self.power.wait()
