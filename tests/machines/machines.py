"""Emulated servers, and what tests do with both of them."""

import base64
import contextlib
import json
import re
import signal
import socket
import subprocess
import tempfile
import time

from host import LIMIT, PROGRAM, WORK, demand, fail, run, start_witness, tell, wait_until

ETH_P_ALL = 3
# The emulator and the serial port of each architecture.
BOARDS = {
    "amd64": ("qemu-system-x86_64 -cpu qemu64,+rdrand", "ttyS0"),
    "arm64": ("qemu-system-aarch64 -machine virt -cpu cortex-a76", "ttyAMA0"),
    "armhf": ("qemu-system-arm -machine virt,highmem=off -cpu cortex-a15", "ttyAMA0"),
}
# Commands that print what lifesign has left on a machine.
LEFTOVERS = {
    "files": "find / /run /dev/shm /sys/fs/bpf -xdev -name '*lifesign*' -not -path '/root/*'",
    "drop-in folders": "find /run/systemd/system -name '*.d'",
    "units": "systemctl list-units --all --no-legend 'lifesign*'",
    "nftables tables": "nft list tables",
    "qdiscs": "tc qdisc show | sed -n '/clsact\\|ingress/p'",
    "filters": "for it in $(ls /sys/class/net); do for way in ingress egress; do "
               "tc filter show dev $it $way; done; done",
    "addresses": "ip -o address show to 10.77.0.96/27",
    "processes": "ps -eo pid,comm,args | sed -n '/[l]ifesign/p'",
}


class Machine:
    """A server that is starting. What it writes to its disk is gone after its end, unless it has
    raw `disks` of its own."""

    def __init__(self, image, name, number, disks=(), ports=1):
        self.name, self.tap, self.mac = name, f"tap{number}", f"52:54:00:77:00:0{number}"
        self.ports = [(self.tap, self.mac), (f"tap1{number}", f"52:54:00:77:01:0{number}")][:ports]
        for tap, _ in self.ports:
            run(f"ip tuntap add mode tap {tap}")
            run(f"ip link set {tap} master lan up")
        self.image = image
        # The host's cache stands for the medium: it outlasts a guest's power cut.
        self.drives = [f"{it},cache=unsafe" for it in disks] or [f"{WORK / 'disk'},snapshot=on"]
        self.transcript = open(WORK / f"{name}.log", "wb", buffering=0)
        self.power_on()

    def power_on(self):
        image, name = self.image, self.name
        emulator, serial = BOARDS[(image / "architecture").read_text().strip()]
        # The kernel's check of the timer fails if the host is busy at that moment.
        # With random addresses, the emulator translates each program again at each start.
        kernel = (f"rw console={serial} quiet net.ifnames=0 mitigations=off no_timer_check "
                  "norandmaps nokaslr init_on_alloc=0 audit=0 "
                  f"cryptomgr.notests modprobe.blacklist=cfg80211 systemd.hostname={name}")
        self.console, far = socket.socketpair()
        self.process = subprocess.Popen([
            *emulator.split(), "-accel", "tcg", "-m", "512",
            "-nodefaults", "-display", "none", "-serial", f"file:{WORK / name}.kernel",
            "-kernel", image / "vmlinux", "-initrd", image / "initrd", "-append", kernel,
            *(word for it in self.drives for word in ["-drive", f"file={it},format=raw,if=virtio"]),
            *(word for tap, mac in self.ports for word in [
                "-netdev", f"tap,id={tap},ifname={tap},script=no,downscript=no",
                "-device", f"virtio-net-pci,netdev={tap},mac={mac},romfile="]),
            "-chardev", f"socket,id=console,fd={far.fileno()}",
            "-device", "virtio-serial-pci", "-device", "virtconsole,chardev=console",
            "-monitor", "stdio"],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0, pass_fds=[far.fileno()])
        far.close()
        self.console.settimeout(LIMIT)
        self.output = self.console.makefile("rb")
        # What it is busy with, if anything.
        self.command = "boot"

    def cut_power(self):
        self.process.kill()
        self.process.wait()
        self.command = "off"

    def boot(self):
        self.power_on()
        self.wait_until_up()

    def __repr__(self):
        return self.name

    def read_line(self):
        try:
            line = self.output.readline()
        except OSError as error:
            fail(f"{self.name}: '{self.command}': {error}")
        demand(line, f"{self.name} is gone")
        self.transcript.write(line)
        return line.decode(errors="replace")

    def read_until(self, beginning):
        """Returns the next line of the running command that begins so."""
        while not (line := self.read_line()).startswith(beginning):
            demand(line[0] != "\4", f"{self.name}: '{self.command}' has not said '{beginning}'")
        return line

    def wait_until_up(self):
        """Waits until the machine has booted and has its address."""
        self.read_until("ready")
        self.run("until ip route | grep -q 10.77.0; do sleep 1; done")

    def stop(self):
        """Stops the machine and its clocks."""
        self.process.stdin.write(b"stop\n")
        self.command = "pause"

    def resume(self):
        self.process.stdin.write(b"cont\n")
        self.command = None

    def set_cable(self, port, is_plugged):
        state = "on" if is_plugged else "off"
        self.process.stdin.write(f"set_link {self.ports[port][0]} {state}\n".encode())

    def pause(self, seconds, address):
        """Stops the machine and its clocks for a while. Returns when it sent from this IPv4 address
        in the second after that, in ms."""
        self.stop()
        time.sleep(seconds)
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as wire:
            wire.settimeout(LIMIT)
            wire.bind((self.tap, ETH_P_ALL))
            self.resume()
            begin, times = time.monotonic(), []
            while time.monotonic() < begin + 1:
                frame, (_, _, kind, *_) = wire.recvfrom(2048)
                if kind != socket.PACKET_OUTGOING and frame[26:30] == socket.inet_aton(address):
                    times.append(1000 * (time.monotonic() - begin))
        return times

    def start(self, command):
        self.command = command
        self.console.sendall(command.encode() + b"\n")
        self.transcript.write(f"{time.strftime('%T')} $ {command}\n".encode())

    def finish(self, status=0):
        """Returns what the command that was started prints. Another status ends the test."""
        lines = []
        while not (line := self.read_line()).startswith("\4"):
            lines.append(line)
        text, command, self.command = "".join(lines).strip(), self.command, None
        demand(status in [None, int(line[1:])],
               f"{self.name}: '{command}' has ended with {int(line[1:])}:\n{text}")
        return text

    def run(self, command, status=0):
        self.start(command)
        return self.finish(status)

    def write(self, path, text):
        self.run(f"echo {base64.b64encode(text.encode()).decode()} | base64 -d >{path}")


def own_disk(name):
    """Returns the disks of a server that keeps what it writes through a power cut."""
    root = WORK / f"{name}.root.disk"
    run("cp --sparse=always", WORK / "disk", root)
    return [root]


@contextlib.contextmanager
def pair(image, disks=lambda name: (), ports=1, of_beta=None):
    """Boots alpha and beta, which may have another image. If the test fails, shows what lifesign
    has said on them."""
    servers = [Machine(image, "alpha", 1, disks("alpha"), ports),
               Machine(of_beta or image, "beta", 2, disks("beta"), ports)]
    try:
        for server in servers:
            server.wait_until_up()
        tell("two servers are up")
        yield servers
    except (SystemExit, Exception):
        for server in [it for it in servers if not it.command]:
            with contextlib.suppress(SystemExit):
                said = server.run(
                    "lifesign status --verbose; journalctl -n 30 -u lifesign | cat", None)
                print(f"--- {server.name}\n{said}", flush=True)
        raise
    finally:
        for disk in WORK.glob("*disk"):
            disk.unlink()


def run_on_all(servers, command, status=0):
    """Runs a command on all servers at once, and returns what each prints."""
    for server in servers:
        server.start(command)
    return [server.finish(status) for server in servers]


def play(recipe, servers):
    """Runs the lines of a page where their comments say, and returns what the last one prints."""
    for command, where in (line.split("# on ") for line in recipe.splitlines()):
        said = run_on_all([it for it in servers if where in ["both", it.name]], command)
    return said


def put(servers, text):
    """Writes a file of a page, whose first comment is its path."""
    path = re.search(r"^# (/.*)", text, re.MULTILINE)[1]
    for server in servers:
        server.run(f"mkdir -p $(dirname {path})")
        server.write(path, text)


def read_code(server):
    """Returns the code that a running `init --offer` shows."""
    return "".join(re.findall(r"\d", server.read_until("The code is ")))


def form_cluster(servers):
    """Starts lifesign with the settings of `init`, and the host as quorum server."""
    alpha, beta = servers
    alpha.start("lifesign init --peer beta=10.77.0.2 --address 10.77.0.100 --witness 10.77.0.9 "
                "--offer")
    code = read_code(alpha)
    beta.run(f"lifesign init --join 10.77.0.1 --code {code}")
    run("env", PROGRAM, "init", "--join", "10.77.0.1", "--code", code,
        "--key-file", WORK / "key", WORK / "witness.toml")
    alpha.finish()
    start_witness()
    run_on_all(servers, "systemctl enable --now lifesign")


def add_settings(servers, text):
    wait_until_good(servers)
    for server in servers:
        server.write("/root/more", f"\n{text}")
    run_on_all(servers, "cat /root/more >>/etc/lifesign.toml && systemctl reload lifesign && sync")


def status(server):
    return " ".join(server.run("lifesign status --verbose", None).split())


def tokens(servers):
    """Returns the token of the first group, as each server knows it."""
    said = run_on_all(servers, "lifesign status --json", None)
    return [json.loads(it)["groups"][0]["token"] for it in said]


def wait_until_good(servers):
    wait_until("both servers say GOOD", lambda: all(
        it.startswith("GOOD") for it in run_on_all(servers, "lifesign status", None)))


def demand_enforcer(servers, name):
    for said in run_on_all(servers, "lifesign status --json", None):
        enforcer = json.loads(said)["enforcer"]
        demand(enforcer["name"] == name, f"the enforcer is not {name}: {enforcer}")


def purge(server):
    """Purges the package, which must leave nothing."""
    server.run("apt purge -qy lifesign")
    demand_no_leftovers(server)


def demand_no_leftovers(server):
    journal = server.run("journalctl -n 30 -u lifesign -u lifesign-web | cat")
    demand("timed out" not in journal, f"systemd had to end a unit on {server.name}:\n{journal}")
    left = [f"{what}:\n{said}" for what, look in LEFTOVERS.items() if (said := server.run(look))]
    demand(not left, "\n".join([f"lifesign has left on {server.name}", *left]))


class Client:
    """Asks for an address all the time."""

    def __init__(self, address):
        self.answers = tempfile.TemporaryFile("w+")
        command = ["ping", "-D", "-i", "0.01", address]
        self.process = subprocess.Popen(command, stdout=self.answers)

    def end(self):
        """Stops asking, and returns the longest time without an answer, in ms."""
        time.sleep(0.5)
        self.process.send_signal(signal.SIGINT)
        self.process.wait()
        self.answers.seek(0)
        text = self.answers.read()
        times = [float(it) for it in re.findall(r"^\[([\d.]+)\] \d+ bytes", text, re.MULTILINE)]
        demand(len(times) >= 2, f"nobody has answered:\n{text}")
        return round(1000 * max(late - early for early, late in zip(times, times[1:])))
