"""Emulated servers on a network of their own, with the test's side at 10.77.0.9."""

import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

TOP = pathlib.Path(__file__).resolve().parents[2]
WORK = TOP / "target/machines"
ETH_P_ALL = 3


def run(command):
    """Runs a command of this side, and returns what it prints."""
    return subprocess.run(command.split(), check=True, stdout=subprocess.PIPE, text=True).stdout


def enter_network():
    """Goes on in namespaces of its own, which end with the test, and lays out the network."""
    if "--inside" not in sys.argv:
        for program in ["qemu-system-x86_64", "mke2fs", "ip", "ping", "unshare"]:
            if not shutil.which(program):
                sys.exit(f"no {program}: install qemu-system-x86, e2fsprogs, iproute2, "
                         "iputils-ping and util-linux")
        if os.geteuid() != 0:
            sys.exit("run this as root: machines need a network")
        own = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvp(own[0], [*own, sys.executable, "-u", *sys.argv, "--inside"])
    run("ip link set lo up")
    # Without an address of its own, a bridge has another one with each machine.
    run("ip link add lan address 52:54:00:77:00:09 type bridge mcast_snooping 0")
    run("ip address add 10.77.0.9/24 dev lan")
    run("ip link set lan up")


def make_image(files):
    """Makes a disk from the tree of `image` with these files besides, by their places in it."""
    tree = WORK / "tree"
    if not tree.exists():
        sys.exit("run tests/machines/image first")
    for place, content in files.items():
        target = tree / place
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)
        target.chmod(0o600)
    disk = WORK / "disk"
    disk.unlink(missing_ok=True)
    run(f"mke2fs -q -t ext4 -O ^has_journal -d {tree} {disk} 800M")


class Machine:
    """A server that is starting. What it writes to its disk is gone after its end."""

    def __init__(self, name, number):
        tap, console = f"tap{number}", WORK / f"{name}.socket"
        console.unlink(missing_ok=True)
        run(f"ip tuntap add mode tap {tap}")
        run(f"ip link set {tap} master lan up")
        kernel = ("root=/dev/nvme0n1 rw console=ttyS0 quiet net.ifnames=0 mitigations=off "
                  f"systemd.hostname={name}")
        self.name, self.tap = name, tap
        self.transcript = open(WORK / f"{name}.log", "wb", buffering=0)
        self.process = subprocess.Popen([
            "qemu-system-x86_64", "-accel", "tcg,thread=multi", "-cpu", "max", "-m", "512",
            "-nodefaults", "-display", "none", "-serial", f"file:{WORK / name}.kernel",
            "-kernel", WORK / "vmlinuz", "-append", kernel,
            "-drive", f"file={WORK / 'disk'},format=raw,if=none,id=disk,snapshot=on",
            "-device", "nvme,drive=disk,serial=disk",
            "-netdev", f"tap,id=lan,ifname={tap},script=no,downscript=no",
            "-device", f"virtio-net-pci,netdev=lan,mac=52:54:00:77:00:0{number}",
            "-chardev", f"socket,id=console,path={console},server=on,wait=off",
            "-device", "virtio-serial-pci", "-device", "virtconsole,chardev=console",
            "-monitor", "stdio"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0)
        while not console.exists():
            if self.process.poll() is not None:
                sys.exit(f"{name} does not start")
            time.sleep(0.01)
        connection = socket.socket(socket.AF_UNIX)
        connection.connect(str(console))
        self.console = connection.makefile("rwb", buffering=0)

    def wait_until_up(self):
        """Waits until the machine has booted."""
        while (line := self.console.readline()).strip() != b"ready":
            if not line:
                sys.exit(f"{self.name} is gone: see {WORK / self.name}.kernel")

    def pause(self, seconds, address):
        """Stops the machine and its clocks for a while. Returns when it sent from this IPv4 address
        in the second after that, in ms."""
        self.process.stdin.write(b"stop\n")
        time.sleep(seconds)
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as wire:
            wire.bind((self.tap, ETH_P_ALL))
            self.process.stdin.write(b"cont\n")
            begin, times = time.monotonic(), []
            while time.monotonic() < begin + 1:
                frame, (_, _, kind, *_) = wire.recvfrom(2048)
                if kind != socket.PACKET_OUTGOING and frame[26:30] == socket.inet_aton(address):
                    times.append(1000 * (time.monotonic() - begin))
        return times

    def run(self, command, status=0):
        """Runs a command there, and returns what it prints. Another status ends the test."""
        self.console.write(command.encode() + b"\n")
        self.transcript.write(f"$ {command}\n".encode())
        lines = []
        while not (line := self.console.readline()).startswith(b"\4"):
            if not line:
                sys.exit(f"{self.name} is gone")
            lines.append(line.decode(errors="replace"))
            self.transcript.write(line)
        text = "".join(lines).strip()
        if status is not None and int(line[1:]) != status:
            sys.exit(f"{self.name}: '{command}' has ended with {int(line[1:])}:\n{text}")
        return text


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
        if len(times) < 2:
            sys.exit(f"nobody has answered:\n{text}")
        return round(1000 * max(late - early for early, late in zip(times, times[1:])))
