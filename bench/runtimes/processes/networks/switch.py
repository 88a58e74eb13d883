"""A userspace switch between the nodes' network namespaces. It runs as a separate process:

    unshare --net python -m splitbrain.bench.runtimes.processes.networks.switch FILE_DESCRIPTOR

The process holds the other ends of the nodes' interfaces. It forwards all frames, and applies faults to them
(packets.py).
"""

import select
import socket
import sys
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from heapq import heappop, heappush
from pathlib import Path
from typing import Final, NamedTuple

from splitbrain.nemesis.fault import Fault
from splitbrain.systems.random_streams import stream

from .backlog import Backlog
from .channel import MAX_READ_BYTES
from .helper_process import create_network, serve_command
from .namespaces import NodeNamespaces
from .packets import PacketLink
from .pcap import Capture
from .segment import RST, Segment, is_tcp

_SOL_PACKET: Final = 263
_PACKET_IGNORE_OUTGOING: Final = 23
_ETH_P_ALL: Final = 3
_BUFFER_BYTES: Final = 4 << 20
_MAX_FRAMES_PER_TURN: Final = 64


class Route(NamedTuple):
    """One direction between two nodes: its faults, its output port, and its held segments."""

    link: PacketLink
    out: socket.socket
    backlog: Backlog


class Switch:
    """Creates the nodes' namespaces, and forwards frames between them.

    `seed` seeds the faults. Delivered frames are written to the pcap file `capture`, if any. Raises OSError if the
    network or the file cannot be created.
    """

    def __init__(self, names: Sequence[str], seed: int, capture: str | None) -> None:
        self._seed = seed
        self._capture = None if capture is None else Capture(Path(capture))
        self._spaces = NodeNamespaces(names)
        ports = {name: raw_socket(interface) for name, interface in self._spaces.interfaces.items()}
        self.ports = {port.fileno(): port for port in ports.values()}
        self._packet_links = {(src, dst): PacketLink() for src in names for dst in names if src != dst}
        addresses = {name: address.packed for name, address in self._spaces.addresses.items()}
        self._routes_by_name = {
            (src, dst): Route(link, ports[dst], Backlog()) for (src, dst), link in self._packet_links.items()
        }
        self._routes_by_addresses = {
            addresses[src] + addresses[dst]: route for (src, dst), route in self._routes_by_name.items()
        }
        self._held: set[Route] = set()
        """The routes whose frames go through their backlog: during a `links.hold` fault, and until they catch up."""
        self._delayed: list[tuple[int, int, bytes, Route]] = []
        """A heap of (due time, sequence number, frame, route)."""
        self._sequence = 0

    def locations(self) -> dict[str, tuple[str, str]]:
        """For each node its address, and the file that is its namespace."""
        return self._spaces.locations()

    def new_socket(self, name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """A socket in a node's namespace, for TCP or for UDP."""
        return self._spaces.new_socket(name, kind)

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Drop every packet from one node to the other from now on."""
        self._packet_links[src, dst].cut(unit)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Start applying the fault to packets from `src` to `dst`."""
        route = self._routes_by_name[src, dst]
        random = stream(self._seed, "packets", str(fault.unit), src, dst)
        if fault.family == "links.hold":
            route.backlog.hold(fault, random)
            self._held.add(route)
        else:
            route.link.disturb(fault, random)

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on this link."""
        self._packet_links[src, dst].restore(unit)
        self._routes_by_name[src, dst].backlog.valve.restore(unit, time.monotonic_ns())

    def take_counts(self) -> dict[int, int]:
        """Return how many packets each fault has affected since the last call."""
        counts: Counter[int] = Counter()
        for route in self._routes_by_name.values():
            counts.update(route.link.take_counts())
            counts.update(route.backlog.valve.take_counts())
        return dict(counts)

    def forward(self, port: socket.socket) -> None:
        """Forward a limited number of frames from a port, so that other ports get their turn."""
        routes = self._routes_by_addresses
        for _ in range(_MAX_FRAMES_PER_TURN):
            try:
                frame = port.recv(MAX_READ_BYTES)
            except OSError:
                return
            route = routes.get(frame[26:34])  # The source and destination IP addresses.
            if route is None:
                continue
            if route.link.rejecting and is_tcp(frame):  # A partition that resets connections.
                self._reject(Segment(frame), port, route)
            elif route not in self._held:
                self._apply_faults_and_send(frame, route)
            elif passing := route.backlog.take(frame):  # Data is queued, but its acknowledgement passes.
                self._apply_faults_and_send(passing, route)

    def release(self) -> float | None:
        """Deliver the packets that are due. Return the seconds until the next one, or None if none is scheduled."""
        now = time.monotonic_ns()
        for route in tuple(self._held):
            for frame in route.backlog.release(now):
                self._apply_faults_and_send(frame, route)
            if route.backlog.idle(now):
                self._held.remove(route)
        while self._delayed and self._delayed[0][0] <= now:
            _, _, frame, route = heappop(self._delayed)
            if not route.link.drops():  # A partition may have begun during the delay.
                self._send(frame, route.out)
        times = [due for route in self._held if (due := route.backlog.due) is not None]
        if self._delayed:
            times.append(self._delayed[0][0])
        return max(0, min(times) - now) / 1e9 if times else None

    def _reject(self, segment: Segment, source: socket.socket, route: Route) -> None:
        """Drop the segment, and reset both ends of its connection."""
        route.link.cuts[min(route.link.rejecting)] += 1  # Count the packet for one of the rejecting faults.
        self._send(segment.reset_for_receiver(), route.out)
        if not segment.flags & RST:
            self._send(segment.reset_for_sender(), source)

    def _apply_faults_and_send(self, frame: bytes, route: Route) -> None:
        if not route.link.faulty:
            self._send(frame, route.out)
            return
        now = time.monotonic_ns()
        for due, outgoing in route.link.apply_faults(frame, now):
            if due <= now:
                self._send(outgoing, route.out)
            else:
                self._sequence += 1
                heappush(self._delayed, (due, self._sequence, outgoing, route))

    def _send(self, frame: bytes, out: socket.socket) -> None:
        with suppress(OSError):  # where a queue is full packets are lost, as on any network
            out.send(frame)
        if self._capture is not None:
            try:
                self._capture.write(frame, time.time_ns())
            except OSError as error:
                sys.stderr.write(f"splitbrain: network.pcap: packet capture stopped: {error.strerror}\n")
                self._capture = None


def raw_socket(interface: str) -> socket.socket:
    """A socket for the raw frames of an interface."""
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    port.setblocking(False)
    port.setsockopt(_SOL_PACKET, _PACKET_IGNORE_OUTGOING, 1)
    for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        port.setsockopt(socket.SOL_SOCKET, option, _BUFFER_BYTES)
    port.bind((interface, _ETH_P_ALL))
    return port


def main() -> None:
    """Make the network that the bench asks for, and be its switch until the bench has ended."""
    made = create_network(Switch)
    if made is None:
        return
    control, switch = made
    assert isinstance(switch, Switch)
    poll = select.epoll()
    for number in (control.fileno(), *switch.ports):
        poll.register(number, select.EPOLLIN)
    while True:
        for number, _ in poll.poll(switch.release()):
            if number != control.fileno():
                switch.forward(switch.ports[number])
            elif not serve_command(control, switch):
                return


if __name__ == "__main__":
    main()
