"""The host's side of a test with guests: what it needs, the package, the disk and the network, in
which the host is 10.77.0.9."""

import argparse
import fcntl
import os
import pathlib
import platform
import re
import shutil
import signal
import subprocess
import sys
import time

TOP = pathlib.Path(__file__).resolve().parents[2]
IMAGES = TOP / "target/machines"
# The files and logs of the test's last run.
WORK = IMAGES / pathlib.Path(sys.argv[0]).name
# The packaged program, for the quorum server.
PROGRAM = WORK / "package/usr/sbin/lifesign"
# The limit of every wait, in seconds. It only ends a test that hangs.
LIMIT = 900
BEGIN = time.monotonic()
# How many accidents a test plays that has rounds.
ROUNDS = None

# The Debian package of each program.
FOR_GUESTS = {"qemu-system-x86_64": "qemu-system-x86", "mmdebstrap": "mmdebstrap",
              "mke2fs": "e2fsprogs", "ip": "iproute2", "ping": "iputils-ping",
              "unshare": "util-linux", "dpkg-deb": "dpkg", "xz": "xz-utils", "cpio": "cpio",
              "depmod": "kmod"}
FOR_PACKING = {"git": "git", "dpkg-shlibdeps": "dpkg-dev", "strip": "binutils"}


def tell(text):
    print(f"[{time.monotonic() - BEGIN:5.1f} s] {text}", flush=True)


def fail(text):
    sys.exit(f"FAILED: {text}\nThe logs are in {WORK}.")


def demand(is_so, text):
    if not is_so:
        fail(text)


def need(is_there, what, how):
    if not is_there:
        print(f"cannot run here: {what}; {how}")
        sys.exit(77)


def need_programs(packages):
    for program, package in packages.items():
        need(shutil.which(program), f"no {program}", f"apt-get install {package}")


def wait_until(what, condition):
    """Returns the first true result of a condition."""
    until = time.monotonic() + LIMIT
    while not (result := condition()):
        demand(time.monotonic() < until, f"waited {LIMIT} s until {what}")
        time.sleep(0.5)
    return result


def run(words, *more, limit=LIMIT):
    """Runs a command on the host, and returns its output."""
    done = subprocess.run([*words.split(), *more], stdout=subprocess.PIPE, text=True, cwd=TOP,
                          timeout=limit)
    if done.returncode == 77:
        print(done.stdout, end="")
        sys.exit(77)
    demand(done.returncode == 0, f"'{words}' has ended with {done.returncode}:\n{done.stdout}")
    return done.stdout


def succeeds(words):
    done = subprocess.run(words.split(), capture_output=True, cwd=TOP, timeout=LIMIT)
    return done.returncode == 0


def recipes(page):
    """Returns the blocks of code in a page."""
    text = (TOP / "linux/docs" / page).read_text()
    return re.findall(r"^```\w*\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def pack(folder):
    """Returns the Debian package of the programs in a folder."""
    for program in ["lifesign", "lifesign-daemon", "lifesign-http", "lifesign-web"]:
        need((folder / program).is_file(), f"no {folder / program}", "cargo build --release")
    need_programs(FOR_PACKING)
    need(shutil.which("cargo"), "no cargo", "install Rust")
    need(shutil.which("cargo-deb"), "no cargo-deb", "run tests/install soak")
    need(succeeds("git rev-parse HEAD"), "no git history to name the package after",
         "use a git clone")
    need(succeeds("cargo fetch --locked"), "the crates' licences cannot be fetched",
         "connect to the network")
    run("linux/package --from", folder, "deb")
    [package] = (TOP / "target/packages").glob("lifesign_*_amd64.deb")
    return package


def prepare(source, kernel, variant, more):
    """Makes the package and the image, and starts the test again in namespaces that end with it."""
    os.environ["PATH"] = f"{TOP}/target/tools/bin:{os.environ['PATH']}:/usr/sbin:/sbin"
    need(platform.machine() == "x86_64", "the guests are x86-64", "use such a machine")
    need(os.geteuid() == 0, "guests need root", "run this as root")
    need_programs(FOR_GUESTS)
    unshare = "unshare --net --mount --pid --fork --kill-child --mount-proc"
    need(succeeds(f"{unshare} ip tuntap add mode tap"), "no namespaces with TAP interfaces",
         "use a machine or a privileged container with /dev/net/tun")
    IMAGES.mkdir(parents=True, exist_ok=True)
    # Tests share the images, so they take turns.
    lock = os.open(IMAGES, os.O_RDONLY)
    os.set_inheritable(lock, True)
    fcntl.flock(lock, fcntl.LOCK_EX)
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir()
    shutil.copy(source if source.is_file() else pack(source), WORK / "lifesign.deb")
    run("dpkg-deb -R", WORK / "lifesign.deb", WORK / "package")
    tell("the package is ready")
    run("tests/machines/image", kernel, *variant, limit=2 * LIMIT)
    tell(f"the image with {kernel} is ready")
    more(source)
    os.execvp("unshare", [*unshare.split(), sys.executable, *sys.argv, f"--begun={BEGIN}"])


def enter(description, kernel, *variant, rounds=None, more=lambda source: None):
    """Reads the command line, and returns the image of a kernel once the network is there. `more`
    prepares what needs the host's own network."""
    global BEGIN, ROUNDS
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("source", metavar="FOLDER", type=pathlib.Path,
                        help="where the programs were built, or a .deb")
    parser.add_argument("--begun", type=float, help=argparse.SUPPRESS)
    if rounds:
        parser.add_argument("--rounds", type=int, default=rounds, help="how many accidents")
    if not variant:
        parser.add_argument("--trixie", action="store_true", help="Debian 13 in place of 12")
    arguments = parser.parse_args()
    variant = ["trixie"] if vars(arguments).get("trixie") else variant
    ROUNDS = vars(arguments).get("rounds")
    if arguments.begun is None:
        prepare(arguments.source.resolve(), kernel, variant, more)
    BEGIN = arguments.begun
    # The first process of a namespace ignores the signals that it does not handle.
    signal.signal(signal.SIGTERM, lambda number, _: os._exit(128 + number))
    run("ip link set lo up")
    # Without an address of its own, a bridge has another one with each guest.
    run("ip link add lan address 52:54:00:77:00:09 type bridge mcast_snooping 0")
    run("ip address add 10.77.0.9/24 dev lan")
    run("ip link set lan up")
    return IMAGES / "+".join([kernel, *variant])


def make_disk(image, names, disk="disk"):
    """Makes the guests' disk, with these files of WORK in /root."""
    home = image / "tree/root"
    shutil.rmtree(home)
    home.mkdir()
    for name in names:
        shutil.copy(WORK / name, home)
    run("mke2fs -q -t ext4 -d", image / "tree", WORK / disk, "1G")


def make_installed_disk(image, disabled=()):
    """Makes the guests' disk with the package installed, which takes a guest 20 s, and with some
    units `disabled`."""
    tree = WORK / "tree"
    run("cp -a", image / "tree", tree)
    shutil.copy(WORK / "lifesign.deb", tree / "root")
    run("chroot", tree, "sh", "-c", "dpkg --force-unsafe-io -i /root/lifesign.deb 2>&1")
    if disabled:
        run("chroot", tree, "systemctl", "-q", "disable", *disabled)
    run("mke2fs -q -t ext4 -d", tree, WORK / "disk", "1G")
    shutil.rmtree(tree)


def start_witness():
    """Starts the quorum server with witness.toml of WORK."""
    (WORK / "state").mkdir()
    # The path of a socket has to be short, wherever the project is.
    places = ["--state-dir", WORK / "state", "--control", "/proc/self/cwd/witness"]
    with open(WORK / "witness.log", "w") as log:
        subprocess.Popen([PROGRAM, "witness", WORK / "witness.toml", *places], stderr=log, cwd=WORK)
