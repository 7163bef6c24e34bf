"""Numbered rows that a guest writes to /srv/data and syncs. None of them may be missing later."""

import itertools
import re

from host import WORK, demand, wait_until

# It acknowledges on the serial port, which the host keeps whatever happens to the guest.
WRITER = """exec 3>>/srv/data/$1 || exit
while [ ! -e /run/enough ] && echo $1-$((++n)) >&3 && sync /proc/self/fd/3; do
    echo "synced $1-$n." >/dev/ttyS0
    sleep 0.2
done
"""
NUMBERS = itertools.count()
acknowledged, given_up = set(), set()


def count_rows(server):
    said = (WORK / f"{server.name}.kernel").read_text(errors="replace")
    acknowledged.update(re.findall(r"synced (\d+-\d+)\.", said))
    return len(acknowledged)


def write(server):
    """Starts the writer unless it runs, and waits for some more rows."""
    before = count_rows(server)
    start = "rm -f /run/enough; setsid -f flock -n /run/writer bash /root/writer {} &>/dev/null"
    wait_until(f"{server.name} acknowledges rows",
               lambda: server.run(start.format(next(NUMBERS))) or count_rows(server) > before + 3)


def stop_writing(server):
    server.run("touch /run/enough; flock /run/writer true")
    count_rows(server)


def cut_power(server):
    server.cut_power()
    count_rows(server)


def wait_until_mounted(servers):
    return wait_until("the file system is mounted", lambda: next(
        (it for it in servers if it.run("findmnt -n /srv", None)), None))


def audit(server, folder="/srv"):
    rows = re.findall(r"\d+-\d+", server.run(f"set -o pipefail; cat {folder}/data/* | tr -d '\\0'"))
    missing = acknowledged - given_up - set(rows)
    demand(not missing, f"{server.name} lacks the rows {sorted(missing)}")
