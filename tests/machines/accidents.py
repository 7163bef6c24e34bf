"""Accidents of a server that writes rows to the reserved disk of linux/docs/shared-disks.md."""

import re

import host
import rows
import san
from host import tell, wait_until
from machines import add_settings, play, run_on_all, wait_until_good
from rows import audit, stop_writing, wait_until_mounted, write
from san import DISK

FORMAT, GROUP, *_ = host.recipes("shared-disks.md")
# Drops heartbeats, and nothing else.
CUT = ("nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "
       "add rule ip cut in udp dport 6940 drop; "
       "add chain ip cut out { type filter hook output priority 0; }; "
       "add rule ip cut out udp sport 6940 drop'")


def add_file_system(servers, disk=DISK):
    """Returns the holder and the standby of the new group."""
    play(FORMAT.replace(DISK, disk), servers)
    # A paused holder may miss its reservation before it hears of its successor, and counts that.
    group = GROUP.replace("fence_if_stuck", 'failure_window = "30s"\nfence_if_stuck')
    add_settings(servers, group.replace(DISK, disk))
    holder, standby = settle(servers)
    holder.run("mkdir /srv/data && sync")
    for server in servers:
        server.write("/root/writer", rows.WRITER)
    run_on_all(servers, "sync")
    return holder, standby


def settle(servers):
    """Returns the holder and the standby once all is well."""
    wait_until_good(servers)
    holder = wait_until_mounted(servers)
    return sorted(servers, key=lambda it: it is not holder)


def await_failure(loser):
    """Nothing but a write that fails ends the writer."""
    loser.run("flock /run/writer true")
    rows.count_rows(loser)


def crash(holder, standby):
    rows.cut_power(holder)
    wait_until_mounted([standby])
    san.boot(holder)


def freeze(holder, standby):
    holder.run("pkill -STOP lifesign")
    wait_until_mounted([standby])
    await_failure(holder)
    holder.run("findmnt /srv && pkill -CONT lifesign")


def pause(holder, standby):
    holder.stop()
    write(wait_until_mounted([standby]))
    holder.resume()
    await_failure(holder)


def split(holder, standby):
    """The holder keeps its way to the disk, and its writer keeps it from unmounting."""
    holder.run(CUT)
    wait_until_mounted([standby])
    await_failure(holder)
    holder.run("nft delete table ip cut")


def time_to_fence(winner):
    """Returns the seconds from the last grant until the disk was reserved and mounted."""
    journal = winner.run("journalctl -u lifesign -o cat --grep files | tail -n 30")
    times = [re.findall(rf"\[([\d.]+)\].* {it}", journal)[-1] for it in
             ["starts files ", "holds files "]]
    return float(times[1]) - float(times[0])


def play_rounds(servers, accidents, after=lambda winner: None):
    for accident in accidents:
        holder, standby = settle(servers)
        write(holder)
        accident(holder, standby)
        wait_until("the loser has unmounted", lambda: not holder.run("findmnt -n /srv", None))
        holder.run(f"! dd if={DISK} of={DISK} bs=4k count=1 iflag=direct oflag=direct")
        audit(standby)
        after(standby)
        tell(f"{accident.__name__}: {standby.name} has all rows, and {holder.name} cannot write")


def check_file_system(servers):
    holder, _ = settle(servers)
    stop_writing(holder)
    audit(holder)
    holder.run("lifesign disable files")
    wait_until("it is unmounted", lambda: not holder.run("findmnt -n /srv", None))
    holder.run(f"e2fsck -fn {DISK}")
    tell(f"the file system is sound, with all {len(rows.acknowledged)} rows")
