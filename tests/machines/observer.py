"""Who answers for the virtual IPs, judged by order alone.

The observer broadcasts numbered ARP requests. A guest may answer late, so an answer only proves
that it held the address at some moment between request and answer. A guest that answers a run of
requests without a gap held it from its first answer until the last of those requests. Two such
terms must not overlap.
"""

import contextlib
import dataclasses
import itertools
import math
import select
import socket
import threading
import time

import host

ETH_P_ARP = 0x0806
# The EtherType, and the ARP header for Ethernet and IPv4.
REQUEST = bytes.fromhex("0806 0001 0800 06 04 0001")
REPLY = bytes.fromhex("0806 0001 0800 06 04 0002")
# The sender's MAC address is this prefix and the request's number, which an answer repeats.
PREFIX = b"\x02\x77"
SENDER = socket.inet_aton("10.77.0.50")
PERIOD = 0.02


@dataclasses.dataclass
class Term:
    """Requests that a guest has answered without a gap."""
    server: object
    since: int  # the latest request when its first answer arrived
    until: int  # the last request that it has answered

    def overlaps(self, other):
        return (self.server is not other.server
                and self.since < other.until and other.since < self.until)


class Observer:
    """Asks for addresses until the test ends."""

    def __init__(self, servers, addresses):
        self.servers = {bytes.fromhex(it.mac.replace(":", "")): it for it in servers}
        self.terms = {address: [] for address in addresses}
        self.number = 0
        # For a guest, the last request whose answer does not count.
        self.ignored = {}
        host.run("ip link set lan promisc on")
        self.wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        self.wire.bind(("lan", ETH_P_ARP))
        self.thread = threading.Thread(target=self.watch, daemon=True)
        self.thread.start()

    def watch(self):
        header = b"\xff" * 6 + self.wire.getsockname()[4] + REQUEST
        while True:
            self.number += 1
            sender = PREFIX + self.number.to_bytes(4, "big") + SENDER
            for address in self.terms:
                self.wire.send(header + sender + bytes(6) + socket.inet_aton(address))
            time.sleep(PERIOD)
            while select.select([self.wire], [], [], 0)[0]:
                self.note(self.wire.recv(128))

    def note(self, frame):
        if frame[12:22] != REPLY or frame[32:34] != PREFIX:
            return
        server, terms = self.servers[frame[22:28]], self.terms[socket.inet_ntoa(frame[28:32])]
        number = int.from_bytes(frame[34:38], "big")
        if number <= self.ignored.get(server, 0):
            return
        last = next((it for it in reversed(terms) if it.server is server), None)
        if last and last.until + 1 == number:
            last.until = number
        else:
            terms.append(Term(server, self.number, number))

    @contextlib.contextmanager
    def ignoring(self, server):
        """Does not count what a guest answers to the requests until the end of the block."""
        self.ignored[server] = math.inf
        yield
        self.ignored[server] = self.number

    def answering(self, address, after):
        """Returns the guests that have answered a later request than this one."""
        return [it.server for it in self.terms[address] if it.until > after]

    def holder(self, address):
        """Waits for an answer to a new request, and returns who has sent it."""
        now = self.number
        return host.wait_until(f"{address} answers", lambda: self.answering(address, now))[-1]

    def held_twice(self):
        """Returns the addresses that have ever had two holders."""
        host.demand(self.thread.is_alive(), "the observer has ended")
        return [address for address, terms in self.terms.items()
                if any(one.overlaps(other) for one, other in itertools.combinations(terms, 2))]
