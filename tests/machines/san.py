"""A third guest that offers disks by iSCSI, with the target of Linux, and the two servers on it."""

import contextlib

import host
import machines
from machines import play, read_code, run_on_all, wait_until_good

# The disk of the pages, another one, and one without reservations.
SERIALS = ["a1b2c3d4e5f60718293a4b5c6", "2" * 25, "3" * 25]
DISK, OTHER_DISK, PLAIN_DISK = (f"/dev/disk/by-id/wwn-0x6001405{it}" for it in SERIALS)
MULTIPATH = DISK.replace("wwn-0x", "dm-uuid-mpath-3")
# Its arguments are ports. Each is a portal group of its own, which has its own registrations.
TARGET = f"""set -e
modprobe -a configfs target_core_file iscsi_target_mod
mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
mkdir -p /var/target/pr
cd /sys/kernel/config/target
number=0
for serial in {" ".join(SERIALS)}; do
    disk=core/fileio_0/disk$number
    mkdir -p $disk
    echo fd_dev_name=/root/disk$number,fd_dev_size=67108864 >$disk/control
    echo 1 >$disk/enable
    echo $serial >$disk/wwn/vpd_unit_serial
    [ $((number++)) != 2 ] || echo 0 >$disk/attrib/emulate_pr
done
for port; do
    portal=iscsi/iqn.2026-12.lab:san/tpgt_$port
    mkdir -p $portal/lun/lun_{{0,1,2}} $portal/np/10.77.0.3:$port
    for number in 0 1 2; do
        ln -s $PWD/core/fileio_0/disk$number $portal/lun/lun_$number/disk
    done
    echo 0 | tee $portal/attrib/{{authentication,demo_mode_write_protect}}
    echo 1 | tee $portal/attrib/{{generate_node_acls,cache_dynamic_acls}} $portal/enable
done
"""
WAIT = f"udevadm wait {DISK} {OTHER_DISK} {PLAIN_DISK}"
# The units of the image that only the page on NFS needs.
NFS = ["nfs-server", "nfs-client.target", "rpcbind"]
ROUTER = "10.77.0.254"


def discover(servers):
    """From now on Debian's units log in at each boot, and out at each shutdown."""
    run_on_all(servers, "echo InitiatorName=iqn.2026-12.lab:$(uname -n) "
                        ">/etc/iscsi/initiatorname.iscsi && systemctl restart iscsid && "
                        "iscsiadm -m discovery -t sendtargets -p 10.77.0.3 && "
                        "iscsiadm -m node -o update -n node.startup -v automatic && sync && "
                        f"systemctl start open-iscsi && {WAIT}")


def log_in(servers):
    run_on_all(servers, f"iscsiadm -m node --login && {WAIT}")


def boot(server):
    server.boot()
    server.run(WAIT)


def form_with_quorum_disk(servers, profile="standard"):
    """Follows linux/docs/quorum-disk.md."""
    init, ping, start, _ = host.recipes("quorum-disk.md")
    alpha, beta = servers
    host.run(f"ip address add {ROUTER}/24 dev lan")
    offer, join = init.splitlines()
    alpha.start(offer)
    play(join.replace("CODE", read_code(alpha)), [beta])
    alpha.finish()
    run_on_all(servers, f"sed -i -e '1i {ping.strip()}' -e '/^profile/s/standard/{profile}/' "
                        "/etc/lifesign.toml && sync")
    play(start, servers)
    wait_until_good(servers)
    host.tell("the servers are a cluster with the disk as their witness")


@contextlib.contextmanager
def cluster(image, *disabled, form=machines.form_cluster, is_multipath=False):
    """Returns the array and two servers that have its disks, once `form` has started lifesign on
    them. Some units are `disabled`."""
    host.make_installed_disk(image, disabled if is_multipath else ["multipathd", *disabled])
    array = machines.Machine(image, "array", 3)
    with machines.pair(image, machines.own_disk) as servers:
        array.wait_until_up()
        array.write("/root/target", TARGET)
        array.run(f"bash /root/target 3260 {3261 if is_multipath else ''}")
        discover(servers)
        form(servers)
        yield array, servers
