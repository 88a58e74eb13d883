# The module has these names only on supported platforms. Times are nanoseconds.
from collections.abc import Callable
from typing import NoReturn, Protocol, final, type_check_only

from ..tracer import Reply

type End = tuple[int, int, int, int, int, int | None]
"""A connection end: its number, host, port, descriptor (which the loop takes over), wire and machine."""

def serve() -> NoReturn:
    """Serve requests from standard input until it closes, then exit this process."""

@type_check_only
class InlineHooks(Protocol):
    def run(self) -> int: ...
    def establish(self, end: int, /) -> None: ...
    def fail(self, end: int, error: int, /) -> None: ...

class MachineHooks(Protocol):
    def on_query(self, query: bytes, time: int, delay: int, /) -> bytes:
        """Reply to a query that the tracer makes `delay` into the current slice (points.hpp)."""
    def end_slice(self, reply: Reply, lasts: int, /) -> None:
        """Handle a slice that has run and ends `lasts` from now. `Loop.report_all` selects the reported slices."""
    def on_disk_event(self, event: int, /) -> None:
        """Handle the disk event that ended a slice, once virtual time has reached it."""

@type_check_only
class WireHooks(Protocol):
    def depart(self, receiver: int, flag: int, data: bytes, sent: int, /) -> int | None:
        """Return the packet's departure time, or None to reset its connection. Called if the wire `disturbs`."""
    def arrive(self, receiver: int, flag: int, data: bytes, sent: int, /) -> None:
        """Take an arriving packet, which then waits for `Loop.deliver`. Called if the wire `holds`."""
    def tap(self, receiver: int, flag: int, data: bytes, sent: int, is_lost: bool, /) -> None:
        """Observe a delivery, which `is_lost` if no program can receive it. Called if the wire `is_tapped`."""
    def signal(self, receiver: int, flag: int, /) -> None:
        """Send a packet that TCP does not retransmit, and call `Loop.deliver_signal` if it arrives."""
    def lose_unsent(self, receiver: int, /) -> None:
        """Drop the unsent data for this receiver, because its peer has lost the connection's state."""

@final
class Loop:
    """The event loop of one run. Machines, wires and connection ends are identified by numbers."""

    def __new__(
        cls, socket: int, replies: int, processor: Callable[[], int], fail: Callable[[bool], NoReturn], /
    ) -> Loop:
        """Send requests to `socket`. Call `processor` periodically to pick a CPU, and `fail(has_exited)` on errors."""
    def query(self, command: int, node: int, time: int, wall: int, seed: int, data: bytes, /) -> Reply: ...
    def close(self) -> None:
        """Drop all events and hooks, and close all ends. Without this call the loop is never freed."""

    # Time
    def now(self) -> int: ...
    def schedule(self, delay: int, function: Callable[..., object], arguments: tuple[object, ...], /) -> None: ...
    def step(self, until: int | None, /) -> bool:
        """Run until a scheduled function or a machine hook is called. Return False if `until` comes first."""

    # Machines
    def add_machine(self, hooks: MachineHooks, is_on_network: bool, wall: int, /) -> int: ...
    def add_inline_machine(self, hooks: InlineHooks, /) -> int:
        """A running machine whose slices are calls of `hooks.run`."""
    def count_slices(self, machine: int, /) -> int: ...
    def report_all(self, machine: int, all: bool, /) -> None:
        """Set whether to report every slice. By default, networked machines report exits, remarks and file I/O."""
    def watch(self, machine: int, descriptor: int, on_readable: Callable[[], None], /) -> None:
        """Call `on_readable` at the end of each slice at which the descriptor is readable."""
    def start(self, machine: int, lead: int, /) -> None: ...
    def kill(self, machine: int, /) -> None: ...
    def set_paused(self, machine: int, is_paused: bool, /) -> None: ...
    def wake(self, machine: int, /) -> None: ...
    def drift(self, machine: int, gain: int, /) -> None: ...
    def time_of(self, machine: int, /) -> int: ...
    def skip(self, machine: int, time: int, /) -> None: ...
    def jump(self, machine: int, step: int, /) -> None: ...
    def run(self, machine: int, input: bytes, /) -> None: ...

    # The network
    def open_network(self, take_handover: Callable[[int, int], None], hash: Callable[[bytes], None], /) -> None:
        """Start the network. `take_handover` receives a machine and its slice's end time; `hash` receives batches of
        arrivals.
        """
    def close_network(self) -> None: ...
    def collect(self, machine: int, sent: int, /) -> None:
        """Collect the data that programs have sent. The loop does this after each slice of a networked machine."""
    def add_wire(
        self,
        hooks: WireHooks,
        label: bytes,
        random: Callable[[], float] | None,
        fastest: int,
        slowest: int,
        is_tapped: bool,
        /,
    ) -> int: ...
    def set_faults(self, wire: int, is_blocked: bool, disturbs: bool, holds: bool, /) -> None: ...
    def latency(self, wire: int, /) -> int: ...
    def record(self, wire: int, datagram: bytes, /) -> None:
        """Count and hash a datagram that has arrived."""
    def count_packets(self, wire: int, /) -> int: ...
    def count_arrivals(self) -> int:
        """Flush pending arrivals to `hash`, and return the total number of packets that have arrived."""
    def dial(self, near: End, far: End, filler: int, sent: int, /) -> None: ...
    def set_options(self, records: bytes, /) -> None: ...
    def deliver(self, wire: int, receiver: int, flag: int, data: bytes, sent: int, /) -> None: ...
    def deliver_signal(self, receiver: int, flag: int, /) -> None: ...
    def reset_sender(self, receiver: int, /) -> None:
        """Reset the other end of the receiver's connection at once."""
    def leave_gap(self, receiver: int, /) -> None:
        """Record that a packet for this end is permanently lost, so that the end accepts no later data."""
    def last_contact(self, machine: int, host: int, far_host: int, port: int, /) -> int:
        """When a connection of the machine from `host` to that port was last accepted or carried data; -1 if never."""
    def connection_loss(self, machine: int, /) -> int:
        """Return the value of the machine's `ConnectionLoss`."""
    def is_in_use(self, host: int, port: int, /) -> bool: ...
    def cut_power(self, host: int, /) -> None: ...
    def count_ends(self) -> int:
        """The number of ends that are not freed yet."""
