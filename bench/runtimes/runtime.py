"""The contract of a world: how it is driven, and what it has seen in the end."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Protocol

from msgspec import Struct

from splitbrain.histories.operation import Value
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.fault import Effect, Trigger
from splitbrain.reports.events.schema import FinalState
from splitbrain.reports.model.assertions import Assertion
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.record import Doubt, Finding, Grade
from splitbrain.reports.model.server_record import LogLine, RoleSpan, ServerRecord
from splitbrain.reports.trace.steps import RecordedSteps
from splitbrain.reports.traffic.observations import FileCall
from splitbrain.reports.traffic.transfer import Transfer

from .actions import Action, RuntimeEvent


class RuntimeLog(Struct, frozen=True, kw_only=True):
    """The messages and other events of a run, as far as the world sees them."""

    events: Callable[[], Iterable[dict[str, Any]]] = tuple
    """Reads the events in order. There are none unless the world was opened to keep them."""
    compressed: Sequence[bytes] = ()
    """A long trace as the parts of a gzip file of JSON Lines."""
    count: int = 0
    """The number of simulated events, kept or not."""
    hash: str = ""
    """Equal for equal runs; "" in real time, and if the system sent what has no encoding."""
    unseeded: Sequence[str] = ()
    """The libraries whose random numbers the seed does not control."""
    forced: bool = False
    """Whether a program was interrupted at a moment that the seed did not choose."""
    keys: Mapping[str, Value] = {}
    """The keys of the history, by what stands for them in messages."""
    transfers: Sequence[Transfer] = ()
    """The bytes that connections carried, in a world that cannot read messages. They are kept like `events`."""
    undelivered: Sequence[Transfer] = ()
    file_calls: Sequence[FileCall] = ()
    """The same for the bytes that never arrived, and for the calls with which servers changed their files."""
    calls: Callable[[], bytes] = bytes
    """Packs the log of system calls of a traced run (tracer/call_log.py)."""
    files_read: Callable[[], tuple[str, ...]] = tuple
    """Lists the files of this machine that traced programs have read."""
    server_files: Callable[[], Sequence[str]] = tuple
    """Lists the paths that simulated servers have executed or tried to read, including those in the workspace."""
    origin: int = 0
    """The simulated time at which the history of such servers starts."""


class RuntimeRecord(Struct, frozen=True, kw_only=True):
    """A world's observations of a run, as data."""

    effects: tuple[Effect, ...]
    """What each unit that was injected did, by unit."""
    facts: tuple[tuple[str, str], ...] = ()
    """Figures of the run with their names, in display order."""
    warnings: tuple[str, ...] = ()
    """What happened that nobody asked for."""
    objection: tuple[Grade, str] | None = None
    """The grade and its reason if the run cannot pass although its answers are correct, as when a command fails."""
    doubts: tuple[Doubt, ...] = ()
    """The doubts of the run if `objection` decides its grade."""
    caveats: tuple[Caveat, ...] = ()
    """The faults that the world had to leave out."""
    remark: str = ""
    """A remark, such as the checks that passed, for the sentence of a run that found nothing wrong."""
    logs: Mapping[str, Sequence[str]] = {}
    """The lines that nodes logged, where they do not write them to files themselves."""
    servers: ServerRecord | None = None
    """The server of each operation, and the servers' roles and logs."""
    roles: tuple[RoleSpan, ...] = ()
    """The servers' roles, from a world that has no record of `servers`."""
    spans: Mapping[int, tuple[int, int]] = {}
    """When operations began and ended, by their numbers, where clients take their own times."""
    affected_messages: Sequence[AffectedMessage] = ()
    """The messages of simulated nodes that message faults have hit."""
    trace: RuntimeLog = RuntimeLog()
    assertions: tuple[Assertion, ...] = ()
    """The assertions that servers wrote. `findings` has the broken ones, and `events` the other lines."""
    findings: tuple[Finding, ...] = ()
    events: tuple[LogLine, ...] = ()
    moments: tuple[Trigger, ...] = ()
    file_operations: tuple[str, ...] = ()
    """The moments of the disks of traced servers, and their calls on files (nemesis/injection/points.py)."""
    needs_start_control: bool = False
    """Whether an application did not serve after a kill in its first start. It may not serve without faults either."""


class Runtime(Protocol):
    """Where servers and clients run. Entering starts them, and leaving ends all that was started.

    `perform`, `advance` and `findings` raise ContractError where the code of the system goes wrong.
    """

    @property
    def now(self) -> int:
        """The time since the start of the run, nanoseconds."""

    @property
    def restart(self) -> int:
        """How long a server takes to start again, nanoseconds; 0 if that is not known."""

    @property
    def has_broken_assertion(self) -> bool:
        """Whether a server has written a broken assertion by now. The record will have it."""

    def perform(self, action: Action) -> None:
        """Do what the runner decided, now. Its reports come with the next `advance`."""

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Let time pass up to the first event that is to be reported, and to `until` at most (nanoseconds)."""

    def findings(self) -> Sequence[Finding]:
        """The violations that remain after the last operation. The servers are still up."""

    def record(self) -> RuntimeRecord:
        """The world's observations. Called after leaving."""


class StoppedProcess(Struct, frozen=True):
    """`pid` is its id on this machine. `virtual_ids` maps the tracer's id of each thread to its id in the run."""

    pid: int
    virtual_ids: Mapping[int, int]


class TracedWorld(Runtime, Protocol):
    """A world whose abilities say `traced`."""

    def release(self) -> Mapping[str, Sequence[StoppedProcess]]:
        """Stop the servers for good, so that a debugger can attach. Returns the processes of each."""


class InspectedRuntime(Runtime, Protocol):
    """A repeatable world in which the bench sees each handler of each node."""

    @property
    def observed(self) -> RecordedSteps:
        """The events of an observed world in order, with what their handlers did."""

    def observe_states(self, windows: Sequence[tuple[float, float]], check: Callable[[], None]) -> None:
        """Limit the times (nanoseconds) in which an observed world records state changes. `check` may end the run."""

    def last_states(self) -> tuple[FinalState, ...]:
        """The servers of an observed world as they are now."""

    def redraw(self, seed: int) -> None:
        """Have chance decide anew from now on: how long messages and syncs take, and what nodes draw."""
