"""The simulated network between traced programs. It sets up TCP connections, delivers datagrams and applies faults.

For example, when a program on n1 connects to n2:

1. The tracer intercepts the call, and sends a *handover* message with two sockets (`_take_handover`). They are the
   connection's numbered *ends*: `near` leads to the caller, and `far` to the listener.
2. `_connect` finds the `Wire` for each direction between n1 and n2. A wire applies latency and faults.
3. The native event loop copies data between the ends, over those wires, in virtual time.

A *node* has a name and an address. A *machine* is a numbered group of programs; a server's and a client worker's may
share an address. `unit` is a fault id.
"""

import hashlib
import os
import socket
from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial
from struct import Struct
from typing import Final, NamedTuple

from splitbrain.nemesis.fault import Fault
from splitbrain.reports.traffic.transfer import Disconnect, Transfer
from splitbrain.systems.random_streams import stream

from ..crashes.connection_loss import ConnectionLoss
from .capture import PacketCapture
from .contacts import Contacts, Route
from .icmp import port_unreachable
from .machine import Machine
from .name_server import DNS_ENDPOINT, NameServer
from .simulation import Simulation
from .traffic_log import TrafficLog, WireTap
from .wire import Wire
lazy from .interceptor import Interceptor

OWN_UNIT: Final = -2
"""The id of a delay that is not a fault of the run (storms.py)."""
_HANDOVER: Final = Struct("=c4s2s4s2sII")
_CONNECTION, _DATAGRAM, _PORT_QUERY = b"C", b"D", b"Q"
_LOOPBACK_OCTET: Final = 127


class _Handover(NamedTuple):
    """A message of the tracer (_native/handover.hpp), about traffic from `host:own_port` to `address:port`.

    `size` counts the bytes that follow or, for a connection, the filler that blocks its socket until the handshake.
    """

    kind: bytes
    host: bytes
    own_port: bytes
    address: bytes
    port: bytes
    end: int
    size: int


class Relay:
    """The network between the nodes in `addresses`. Entries may be added to `machines` later.

    With `trace`, it records the data sent between nodes. A `capture` receives every packet that arrives.
    """

    def __init__(
        self,
        simulation: Simulation,
        addresses: Mapping[str, str],
        machines: Mapping[str, Machine],
        trace: bool = False,
        capture: PacketCapture | None = None,
    ) -> None:
        self._traffic = TrafficLog(simulation)
        self.connection_of = self._traffic.connection_of
        self._trace = trace
        self._capture = capture
        self._digest = hashlib.blake2b(digest_size=16)

        self._simulation = simulation
        self._loop = simulation.loop
        self._timers = simulation.timers
        self._seed = simulation.seed
        self._tracer = simulation.tracer
        self._handover_socket = simulation.tracer.handover_socket

        self._addresses = {name: socket.inet_aton(address) for name, address in addresses.items()}
        self._names = {address: name for name, address in self._addresses.items()}
        self._machines = machines
        self._wires: dict[tuple[str, str], Wire] = {}
        self._senders: dict[tuple[bytes, bytes], int] = {}
        """The machine of each socket that has sent a datagram. A worker may have the address of a server."""
        self._without_power: set[str] = set()
        self._refused_senders: set[str] = set()
        """The nodes that have sent a datagram to a closed port."""
        self._localhost_owners: dict[bytes, str] = {}  # nodes by packed port

        self.contacts = Contacts(
            self._loop, {name: int.from_bytes(address) for name, address in self._addresses.items()}
        )
        self.outside: dict[str, str] = {}
        """The first address outside the run that each node has tried to connect to."""
        self.backs_off = False
        """Whether TCP resumes only at its next retransmission after a long partition, instead of immediately."""
        self.backoff_end = 0
        """The start and the end of each retransmission backoff."""
        self.interceptor: Interceptor | None = None
        """It must be set before the first connection."""
        self.name_server: NameServer | None = None
        self._loop.open_network(self._take_handover, self._digest.update)

    @property
    def arrivals(self) -> tuple[int, str]:
        """The number of packets that have arrived, and the hash of all of them with their wires and times."""
        return self._loop.count_arrivals(), self._digest.hexdigest()

    @property
    def transfers(self) -> list[Transfer]:
        """The data that has arrived at other nodes, in the order of arrival."""
        return self._traffic.transfers

    @property
    def undelivered(self) -> list[Transfer]:
        """The data that was lost, or is still held by a fault."""
        if not self._trace:
            return []
        waiting = ((src, dst, packet) for (src, dst), wire in self._wires.items() for packet in wire.queued_packets)
        return self._traffic.undelivered(waiting)

    @property
    def disconnects(self) -> list[Disconnect]:
        return self._traffic.disconnects

    def packet_counts(self) -> Counter[tuple[str, str]]:
        """Count the packets that have arrived, by sender and receiver."""
        return Counter({link: self._loop.count_packets(wire.number) for link, wire in self._wires.copy().items()})

    def connection_loss(self, node: str) -> ConnectionLoss:
        """Return how the node's connections have ended. A refused datagram or an unknown host is an earlier failure."""
        loss = ConnectionLoss(self._loop.connection_loss(self._machines[node].number))
        has_unknown_host = self.name_server is not None and node in self.name_server.unknown
        return max(loss, ConnectionLoss.EARLIER) if has_unknown_host or node in self._refused_senders else loss

    def route_localhost(self, port: int, node: str) -> None:
        """Route `localhost:port` on every node to this node, over the simulated network."""
        self._localhost_owners[port.to_bytes(2)] = node
        self._tracer.route_localhost(port, socket.inet_ntoa(self._addresses[node]))

    def collect(self, machine: Machine) -> None:
        """Detect the sockets that closed when a machine was killed."""
        self._loop.collect(machine.number, self._timers.now)

    def dial(self, machine: int, host: str, target: tuple[str, int], near: int) -> int:
        """Connect an inline machine from `host` to `target`. Take over descriptor `near`, and return its end number."""
        self._tracer.dial(host, *target)
        message, (far,), _, _ = socket.recv_fds(self._handover_socket, _HANDOVER.size, 1)
        handover = _Handover(*_HANDOVER.unpack(message))
        self._connect(handover, [near, far], machine, self._timers.now)
        return handover.end

    def listen(self, src: str, dst: str, listener: Callable[[int, bool], None]) -> None:
        self._wire(src, dst).listen(listener)

    def cut(self, src: str, dst: str, unit: int) -> None:
        self._wire(src, dst).cut(unit)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        self._wire(src, dst).disturb(fault, stream(self._seed, "packets", str(fault.unit), src, dst))

    def restore(self, src: str, dst: str, unit: int) -> None:
        wire = self._wire(src, dst)
        was_cut = unit in wire.cuts
        wire.restore(unit, self._timers.now)
        if was_cut and self.backs_off:
            self.backoff_end = max(self.backoff_end, wire.back_off())

    def cut_power(self, node: str) -> None:
        """Make a node silent. Call it after its programs are killed, and before `collect` sees their sockets close."""
        self._loop.cut_power(int.from_bytes(self._addresses[node]))
        self._tracer.clear_memory(socket.inet_ntoa(self._addresses[node]))
        self._without_power.add(node)
        for (src, dst), wire in sorted(self._wires.items()):  # A walk creates them in another order.
            if src == node != dst:
                wire.lose_unsent()
            elif dst == node != src:
                wire.set_power(False)

    def restore_power(self, node: str) -> None:
        """Make a powered-off node reachable again. It has no state for its earlier connections."""
        if node in self._without_power:
            self._without_power.remove(node)
            for (_, dst), wire in sorted(self._wires.items()):
                if dst == node:
                    wire.set_power(True)

    def take_counts(self) -> Mapping[int, int]:
        """Return how many packets each fault has affected since the last call."""
        counts = sum((wire.take_counts() for wire in self._wires.values()), Counter[int]())
        del counts[OWN_UNIT]
        return counts

    def close(self) -> None:
        self._loop.close_network()

    def _wire(self, src: str, dst: str) -> Wire:
        """Return the wire from `src` to `dst`, creating it on first use."""
        if (src, dst) not in self._wires:
            latencies = None if src == dst else stream(self._seed, "latency", src, dst)
            traffic = self._traffic if self._trace and src != dst else None
            tap = WireTap(src, dst, traffic, self._capture) if traffic or self._capture else None
            self._wires[src, dst] = Wire(self._simulation, f"{src} {dst}", latencies, tap)
            if self.interceptor is not None:
                self._wires[src, dst].intercept(self.interceptor.passes)
            if dst in self._without_power and src != dst:
                self._wires[src, dst].set_power(False)
        return self._wires[src, dst]

    def _take_handover(self, machine: int, sent_at: int) -> None:
        """Receive and handle one message that the tracer has sent for this machine."""
        message, descriptors, _, _ = socket.recv_fds(self._handover_socket, _HANDOVER.size, 2)
        handover = _Handover(*_HANDOVER.unpack(message))
        if handover.kind == _CONNECTION:
            self._connect(handover, descriptors, machine, sent_at)
        elif handover.kind == _PORT_QUERY:  # Does a connection still use `own_port`? Any byte means yes.
            if self._loop.is_in_use(int.from_bytes(handover.host), int.from_bytes(handover.own_port)):
                os.write(descriptors[0], b"!")
            os.close(descriptors[0])
            self._loop.wake(machine)
        elif handover.kind == _DATAGRAM:
            self._send_datagram(
                handover, self._handover_socket.recv(handover.size, socket.MSG_WAITALL), machine, sent_at
            )
        else:
            self._loop.set_options(self._handover_socket.recv(handover.size, socket.MSG_WAITALL))

    def _nodes_of(self, handover: _Handover) -> tuple[str, str]:
        """Return the sending and receiving nodes. The receiver is "" if its address is outside the run."""
        src = self._names[handover.host]
        if handover.address[0] == _LOOPBACK_OCTET:
            return src, self._localhost_owners.get(handover.port, src)
        return src, self._names.get(handover.address, "")

    def _connect(self, handover: _Handover, descriptors: list[int], machine: int, sent_at: int) -> None:
        """Register a connection and start its handshake. Connections to addresses outside the run are refused."""
        src, dst = self._nodes_of(handover)
        near, far = handover.end, handover.end + 1
        src_port, dst_port = int.from_bytes(handover.own_port), int.from_bytes(handover.port)
        self.contacts.record_attempt(src, Route(machine, dst, socket.inet_ntoa(handover.address), dst_port))
        if not dst:
            self.outside.setdefault(src, f"{socket.inet_ntoa(handover.address)}:{dst_port}")

        if self._trace and src != dst:
            self._traffic.connect((near, far), src, dst_port)
        if self.interceptor is not None and handover.address[0] != _LOOPBACK_OCTET:
            self.interceptor.connect((near, far), src, dst, machine, dst_port)
        if self._capture is not None:
            source = handover.host if handover.address[0] != _LOOPBACK_OCTET else socket.inet_aton("127.0.0.1")
            self._capture.connect((near, source, src_port), (far, handover.address, dst_port))

        near_host = int.from_bytes(handover.host)
        far_host = int.from_bytes(self._addresses.get(dst, b""))
        far_machine = self._machines[dst].number if dst in self._machines else None
        # Each end is (number, address, port, descriptor, outgoing wire, machine).
        self._loop.dial(
            (near, near_host, src_port, descriptors[0], self._wire(src, dst).number, machine),
            (far, far_host, dst_port, descriptors[1], self._wire(dst, src).number, far_machine),
            handover.size,
            sent_at,
        )

    def _send_datagram(self, handover: _Handover, packet: bytes, machine: int, sent_at: int) -> None:
        """Schedule a datagram's delivery. If no socket accepts it, send back an ICMP error."""
        src, dst = self._nodes_of(handover)
        self._senders[handover.host, handover.own_port] = machine
        route = Route(machine, dst, socket.inet_ntoa(handover.address), int.from_bytes(handover.port))
        self.contacts.record_attempt(src, route)
        is_traced = self._trace and dst not in ("", src)
        log_number = self._traffic.datagram_sent(src, dst, packet, sent_at) if is_traced else None

        def deliver() -> None:
            if self._capture is not None:
                self._capture.datagram(packet)
            if self._tracer.deliver(self._addresses[dst], packet):
                if log_number is not None:
                    self._traffic.datagram_delivered(log_number)
                self.contacts.record_datagram(src, route)
                self._machines[dst].wake()
                # The receiving socket may belong to a worker at the server's address.
                self._loop.wake(self._senders.get((self._addresses[dst], handover.port), machine))
            else:
                self._refused_senders.add(src)
                error = port_unreachable(packet)
                self._wire(dst, src).send_datagram(error, self._timers.now, partial(report, error))

        def report(response: bytes) -> None:
            """Deliver an ICMP error or a DNS response to the sender."""
            if self._capture is not None:
                self._capture.datagram(response)
            self._tracer.deliver(handover.host, response)
            self._loop.wake(machine)

        if self.name_server is not None and (handover.address, handover.port) == DNS_ENDPOINT:
            self._wire(src, src).send_datagram(packet, sent_at, partial(report, self.name_server.respond(src, packet)))
        elif dst:
            self._wire(src, dst).send_datagram(packet, sent_at, deliver)
