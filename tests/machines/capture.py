"""The frames that a guest sends, with the times at which the host's kernel has got them."""

import contextlib
import socket
import struct

from host import demand
from machines import ETH_P_ALL

SO_TIMESTAMP, SO_RCVBUFFORCE = 29, 33
SOL_PACKET, PACKET_STATISTICS = 263, 6
ARP, IPV4 = b"\x08\x06", b"\x08\x00"


class Capture:
    """Captures during a `with` block. The frames wait in the socket until its end."""

    def __init__(self, server):
        self.frames = []
        self.wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        self.wire.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
        self.wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 28)
        self.wire.setblocking(False)
        self.wire.bind((server.tap, ETH_P_ALL))

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        with self.wire, contextlib.suppress(BlockingIOError):
            _, dropped = struct.unpack("II", self.wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
            demand(failure or not dropped, f"the capture has lost {dropped} frames")
            while True:
                frame, [(_, _, stamp)], _, (_, _, kind, *_) = self.wire.recvmsg(2048, 64)
                seconds, micros = struct.unpack("ll", stamp)
                if kind != socket.PACKET_OUTGOING:
                    self.frames.append((1e3 * seconds + micros / 1e3, frame))
        demand(failure or self.frames, "nothing was captured")

    def times_as(self, address):
        """Returns when the guest has spoken as an IPv4 address, in ms after its first frame."""
        packed, (begin, _) = socket.inet_aton(address), self.frames[0]
        return [at - begin for at, frame in self.frames
                if (frame[12:14], packed) in [(ARP, frame[28:32]), (IPV4, frame[26:30])]]

    def announcements(self, address):
        """Returns the gratuitous ARP frames for an address."""
        packed = socket.inet_aton(address)
        return [frame for _, frame in self.frames
                if frame[12:14] == ARP and frame[28:32] == frame[38:42] == packed]
