"""Plays and judges one round of one row, on a new cluster. `run` starts this file in namespaces of
its own; it prints the outcome as JSON."""

import dataclasses
import itertools
import json
import os
import sys
import time

from cluster import Cluster
from hosts import NotPlayed, log
from scenes import FAILURE_WINDOW
from table import ROWS

FAULTS = ["false GOOD", "false alarm", "outage not DOWN", "disagreement", "without effect",
          "unverified not shown", "not played"]
# Seconds in which a verdict must follow a change.
PERIOD = 90
# An alarm counts once it has outlasted the memory of a failed start or a move.
STEADY = FAILURE_WINDOW + 5
# How long GOOD must last: several of the nodes' requests for a virtual IP.
WATCH = 20
# How long news may take from node to node, and the repair of what the kernel reports.
MOMENT = 5


@dataclasses.dataclass
class Outcome:
    notes: list = dataclasses.field(default_factory=list)
    # A text for each of FAULTS that was found.
    faults: dict = dataclasses.field(default_factory=dict)
    # Seconds until all nodes showed the mishap.
    shown: float = None

    @staticmethod
    def join(outcomes):
        return Outcome([note for it in outcomes for note in it.notes],
                       {kind: text for it in outcomes for kind, text in it.faults.items()},
                       outcomes[0].shown)


def wait(condition, limit, lasting=0):
    """Returns the time at which a condition became true and then lasted, or None if it has not
    begun to within the limit."""
    begin = time.monotonic()
    since = None
    while True:
        is_so = condition()
        now = time.monotonic()
        since = (since or now) if is_so else None
        if since and now - since >= lasting:
            return since
        if not since and now - begin >= limit:
            return None
        # Each look costs a process for each node, and only short times need to be exact.
        time.sleep(0.3 if not since and now - begin < MOMENT else 1)


class Round:
    def __init__(self, row, cluster, outcome, is_hurried):
        self.row = row
        self.cluster = cluster
        self.outcome = outcome
        self.note = outcome.notes.append
        self.is_hurried = is_hurried and not row.by_kernel

    def fault(self, kind, text, said=None):
        log(f"{kind}: {text}\n{json.dumps(self.cluster.statuses)}")
        self.outcome.faults.setdefault(kind, f"{text}; {said or self.cluster.said()}")

    def all_are_good(self):
        return set(self.cluster.look().values()) == {"GOOD"}

    def none_is_good(self):
        return "GOOD" not in self.cluster.look().values()

    def is_served(self):
        return not self.cluster.unserved()

    def is_down_unless_served(self):
        return (set(self.cluster.look().values()) <= {"DOWN"}
                or len(self.cluster.unserved()) < len(self.row.scene.clients))

    def all_agree(self):
        verdicts = self.cluster.look()
        return all(verdicts[one] == verdicts[other] or not self.cluster.are_in_contact(one, other)
                   for one, other in itertools.combinations(verdicts, 2))

    def begin(self):
        """Ends with alpha as the holder, GOOD on all nodes and served clients."""
        self.cluster.start()
        wait(self.cluster.is_listening, PERIOD)
        if wait(self.all_are_good, PERIOD) and self.cluster.holding()[0] != "alpha":
            self.cluster.run("alpha", "lifesign move www alpha")
            wait(self.all_are_good, PERIOD)
        if not wait(self.all_are_good, MOMENT, lasting=2):
            raise NotPlayed(f"the scene does not become GOOD; {self.cluster.said()}")
        if not wait(self.is_served, MOMENT):
            raise NotPlayed(f"the scene does not serve {self.cluster.unserved()}")

    def apply(self):
        for step in self.row.steps:
            self.cluster.run(step.host, step.do)
        self.cluster.running = [it for it in self.cluster.running if it != self.row.silences]
        applied = time.monotonic()
        wait(self.cluster.is_listening, PERIOD)
        return applied

    def observe(self, when):
        """Judges the verdicts by the clients. Returns whether any node says GOOD, and whether all
        clients are served."""
        if not wait(self.all_agree, MOMENT):
            self.fault("disagreement", when)
        earlier = self.cluster.look()
        unserved = self.cluster.unserved()
        verdicts = self.cluster.look()
        service = f"not served ({', '.join(unserved)})" if unserved else "served"
        self.note(f"{when} {'/'.join(verdicts.values()) or 'no daemon'}, {service}")
        if unserved and any(earlier[name] == it == "GOOD" for name, it in verdicts.items()):
            self.fault("false GOOD", f"{when} {service}")
        if unserved and not self.row.partly and not wait(self.is_down_unless_served, PERIOD):
            self.fault("outage not DOWN", f"{when} {service}")
        return "GOOD" in verdicts.values(), not unserved

    def crash(self, was_good):
        """Returns whether the clients are served again."""
        said = self.cluster.said()
        victim = self.row.victim or self.cluster.holding()[0] or "alpha"
        self.cluster.crash(victim)
        # Where nothing was promised, the outcome is only noted. The kernel lease of a holder
        # without a quorum must have ended before service counts.
        wait(self.is_served, PERIOD if was_good else STEADY, lasting=2)
        _, is_served = self.observe(f"without {victim}")
        if was_good and not is_served:
            self.fault("false GOOD", f"the crash of {victim} is not survived", f"before it {said}")
        return is_served

    def mishap_and_crash(self):
        holding = self.cluster.holding()
        applied = self.apply()
        if self.is_hurried:
            self.cluster.rehearse()
        if shown := wait(self.none_is_good, applied + PERIOD - time.monotonic(), STEADY):
            self.outcome.shown = shown - applied
        is_good, is_served = self.observe(f"after {shown - applied if shown else PERIOD:.1f} s")
        has_moved = self.cluster.holding() != holding
        said = self.cluster.said()
        if self.crash(is_good or not shown) and is_served and not shown and not has_moved:
            self.fault("without effect", "neither the clients nor the verdict show it", said)

    def mishap_and_undoing(self):
        self.apply()
        # The other round shows that the nodes find it unasked.
        if not wait(self.none_is_good, MOMENT):
            self.cluster.rehearse()
        wait(self.none_is_good, PERIOD, MOMENT)
        for step in reversed(self.row.steps):
            self.cluster.run(step.host, step.undo)
        undone = time.monotonic()
        self.cluster.running = list(self.row.scene.nodes)
        wait(self.cluster.is_listening, PERIOD)
        if self.is_hurried:
            self.cluster.rehearse()
        if good := wait(self.all_are_good, undone + PERIOD - time.monotonic(), MOMENT):
            self.observe(f"undone for {good - undone:.1f} s")
        else:
            self.fault("false alarm", f"{PERIOD} s after the undoing")

    def harmless_change(self):
        holding = self.cluster.holding()
        known = self.cluster.unverified() if self.row.steps else set()
        self.apply()
        patience = PERIOD if self.row.may_show else MOMENT
        wait(self.all_are_good, patience, lasting=2)
        status = self.cluster.rehearse()
        if self.row.unverified:
            if not wait(lambda: self.cluster.look() and self.cluster.unverified() - known, PERIOD):
                self.fault("unverified not shown", "no such condition is on all nodes")
        if not wait(self.all_are_good, PERIOD if self.row.may_show else 0, WATCH):
            self.fault("false alarm", "after the change")
        if self.cluster.holding() != holding:
            self.fault("false alarm", f"a needless move: {holding} to {self.cluster.holding()}")
        if status and not (self.row.may_show and status == 1):
            self.fault("false alarm", f"`lifesign rehearse` exits with {status}")
        is_good, _ = self.observe("changed")
        self.crash(is_good)


def main(programs, name, ending, pace):
    if os.getpid() != 1:
        sys.exit("a round needs namespaces of its own: use tests/sabotage/run")
    os.umask(0o022)
    row = ROWS[name]
    log(f"{name}: {row.story}")
    outcome = Outcome()
    try:
        played = Round(row, Cluster(row.scene, programs), outcome, pace == "hurried")
        played.begin()
        if ending == "undo":
            played.mishap_and_undoing()
        elif row.is_mishap:
            played.mishap_and_crash()
        else:
            played.harmless_change()
    except NotPlayed as error:
        outcome.faults["not played"] = str(error)
    print(json.dumps(dataclasses.asdict(outcome)))


if __name__ == "__main__":
    main(*sys.argv[1:])
