# The module has these names only on Linux on x86-64. Times are nanoseconds.
from collections.abc import Callable
from typing import NoReturn, Protocol, TypeAlias, final, type_check_only

Reply: TypeAlias = tuple[int, int, int, int, bool, bool, bool, bytes, bytes]
"""The fields of `Reply` in server.hpp: time, next, status, moment, three flags, the output and the remarks."""
End: TypeAlias = tuple[int, int, int, int, int, int | None]
"""An end's number, its host and port, a descriptor that the loop takes over, its wire, and its machine."""

def serve() -> NoReturn:
    """Answer the requests on standard input until it ends, then end this process."""

@type_check_only
class InlineHooks(Protocol):
    def run(self) -> int: ...
    def establish(self, end: int, /) -> None: ...
    def fail(self, end: int, error: int, /) -> None: ...

class MachineHooks(Protocol):
    def answer(self, question: bytes, time: int, delay: int, /) -> bytes:
        """The answer to a question in the middle of a slice (points.hpp), which comes after `delay`."""
    def end_slice(self, reply: Reply, lasts: int, /) -> None:
        """A slice has run, and ends after `lasts`. `Loop.report_all` says of which slices Python is told."""
    def pass_moment(self, moment: int, /) -> None:
        """Time has reached the moment of its disk at which a slice has ended."""

@type_check_only
class WireHooks(Protocol):
    def depart(self, receiver: int, flag: int, data: bytes, sent: int, /) -> int | None:
        """If the wire `disturbs`: when the packet may leave, or None if it resets its connection."""
    def arrive(self, receiver: int, flag: int, data: bytes, sent: int, /) -> None:
        """If the wire `holds`: the packet has arrived, and waits for `Loop.deliver`."""
    def tap(self, receiver: int, flag: int, data: bytes, sent: int, is_lost: bool, /) -> None:
        """If the wire `is_tapped`: the packet is delivered. It is lost if no program can get it."""
    def signal(self, receiver: int, flag: int, /) -> None:
        """Carry a packet that TCP does not repeat, and call `Loop.deliver_signal` if it arrives."""
    def lose_unsent(self, receiver: int, /) -> None:
        """The receiver's peer has forgotten the connection."""

@final
class Loop:
    """The time, the slices and the connections of one run. Machines, wires and ends are known by numbers."""

    def __new__(cls, socket: int, replies: int, processor: Callable[[], int], fail: Callable[[], NoReturn], /) -> Loop:
        """Requests go to `socket`. `processor` is asked now and then, and `fail` is called if the tracer has ended."""
    def ask(self, command: int, node: int, time: int, wall: int, seed: int, data: bytes, /) -> Reply: ...
    def close(self) -> None:
        """Drop all events and hooks, and close all ends. Without this call the loop is never freed."""

    # Time
    def now(self) -> int: ...
    def plan(self, delay: int, function: Callable[..., object], arguments: tuple[object, ...], /) -> None: ...
    def step(self, until: int | None, /) -> bool:
        """Go on until a planned function or a machine's hook was called. Returns False if `until` comes first."""

    # Machines
    def add_machine(self, hooks: MachineHooks, is_on_network: bool, wall: int, /) -> int: ...
    def add_inline_machine(self, hooks: InlineHooks, /) -> int:
        """A running machine whose slices are calls of `hooks.run`."""
    def report_all(self, machine: int, all: bool, /) -> None:
        """Otherwise a machine on the network reports only an exit, a remark, and work on files."""
    def watch(self, machine: int, descriptor: int, hear: Callable[[], None], /) -> None:
        """Call `hear` at the end of each slice at which the descriptor is readable."""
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
        """`take_handover` is given a machine and the end of its slice. `hash` is given the arrivals in batches."""
    def close_network(self) -> None: ...
    def collect(self, machine: int, sent: int, /) -> None:
        """Take what programs have sent. The loop does it after each slice of a machine on the network."""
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
    def note(self, wire: int, datagram: bytes, /) -> None:
        """Count and hash a datagram that has arrived."""
    def count_arrivals(self) -> int:
        """The number of packets that have arrived. All of them are given to `hash` first."""
    def dial(self, near: End, far: End, filler: int, sent: int, /) -> None: ...
    def set_options(self, records: bytes, /) -> None: ...
    def deliver(self, wire: int, receiver: int, flag: int, data: bytes, sent: int, /) -> None: ...
    def deliver_signal(self, receiver: int, flag: int, /) -> None: ...
    def reset_sender(self, receiver: int, /) -> None:
        """Reset the other end of the receiver's connection at once."""
    def leave_gap(self, receiver: int, /) -> None:
        """A packet for this end is lost for good, so it takes no later data."""
    def last_contact(self, machine: int, host: int, far_host: int, port: int, /) -> int:
        """When a connection of the machine from `host` to that port was last accepted or carried data; -1 if never."""
    def is_in_use(self, host: int, port: int, /) -> bool: ...
    def cut_power(self, host: int, /) -> None: ...
    def count_ends(self) -> int:
        """The number of ends that are not freed yet."""
