"""The interface of a runtime, and the record of its observations.

A runtime implements a mode for one type of system. The runner alternates between `perform`, as to invoke an operation
or inject a fault, and `advance`, which returns events such as completions and crashes. *Traced* programs are external
ones in simulated mode.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Protocol

from msgspec import Struct

from splitbrain.histories.operation import Value
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.fault import Effect, Trigger
from splitbrain.reports.events.schema import FinalState
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.assertions import Assertion
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.ignored_error import IgnoredError
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.reports.model.record import Doubt, Finding, Liveness
from splitbrain.reports.model.server_record import LogLine, RoleSpan, ServerRecord
from splitbrain.reports.trace.steps import RecordedSteps
from splitbrain.reports.traffic.observations import FileCall
from splitbrain.reports.traffic.transfer import Disconnect, Transfer

from .actions import Action, Crashed, RuntimeEvent
from .activity import Activity
from .file_usage import FileUsage


class RuntimeLog(Struct, frozen=True, kw_only=True):
    """The messages and other events of a run that are visible to the runtime."""

    events: Callable[[], Iterable[dict[str, Any]]] = tuple
    """Returns the events in order. There are none unless the runtime was configured to keep them."""
    compressed: Sequence[bytes] = ()
    """A long trace as the parts of a gzip file of JSON Lines."""
    count: int = 0
    """The number of simulated events, kept or not."""
    hash: str = ""
    """Equal for identical runs. It is "" in real time, or if the system sent an unencodable value."""
    unseeded: Sequence[str] = ()
    """The libraries whose random numbers the seed does not control."""
    forced: bool = False
    """Whether a program was interrupted at a moment that the seed did not choose."""
    inherits_environment: bool = False
    """Whether simulated clients saw the caller's environment variables, which differ between shells."""
    heap_dependent_client: str = ""
    """A library of those clients whose behavior is known to depend on heap addresses, which the variables shift."""
    keys: Mapping[str, Value] = {}
    """Maps each key's text in messages to the key in the history."""
    transfers: Sequence[Transfer] = ()
    """The bytes sent over connections, for a runtime that cannot decode messages. They are kept like `events`."""
    undelivered: Sequence[Transfer] = ()
    """The bytes that were sent but never arrived."""
    disconnects: Sequence[Disconnect] = ()
    """The resets, refusals and closes of connections."""
    file_calls: Sequence[FileCall] = ()
    """The system calls that changed the servers' files."""
    calls: Callable[[], bytes] = bytes
    """Serializes the system call log of a traced run (tracer/call_log.py)."""
    files_read: Callable[[], tuple[str, ...]] = tuple
    """Lists the files of this machine that traced programs have read."""
    server_files: Callable[[], Sequence[str]] = tuple
    """Lists the paths that simulated servers have executed or tried to read, including those in the workspace."""
    origin: int = 0
    """The simulated time at which the history of traced servers starts."""


class RuntimeRecord(Struct, frozen=True, kw_only=True):
    """A runtime's observations of a run, as data."""

    effects: tuple[Effect, ...]
    """The effect of each injected fault, ordered by fault ID."""
    facts: tuple[tuple[str, str], ...] = ()
    """Figures of the run with their names, in display order."""
    warnings: tuple[str, ...] = ()
    """Unexpected conditions to report to the user."""
    ignored_errors: tuple[IgnoredError, ...] = ()
    inconclusive_reason: InconclusiveReason | None = None
    """Why the run cannot pass despite correct responses, as when a command fails."""
    doubts: tuple[Doubt, ...] = ()
    """Codes such as "lost-assertions", which apply to the run if its verdict is unknown."""
    caveats: tuple[Caveat, ...] = ()
    """The faults and checks that the runtime had to omit."""
    reached: tuple[str, ...] = ()
    """The subjects that make up for such caveats in other runs."""
    evaluated_invariants: tuple[str, ...] | None = None
    """The monitors that have observed an event. None if the mode cannot run monitors."""
    remark: str = ""
    """An addition to the summary of a run without violations, such as the checks that passed."""
    logs: Mapping[str, Sequence[str]] = {}
    """The lines that nodes logged, unless they have written them to the run directory themselves."""
    servers: ServerRecord | None = None
    """The server of each operation, and the servers' roles and logs."""
    read_contacts: Mapping[int, Sequence[str]] = {}
    """The servers that each successful read after the faults has contacted, most recent last, if these are visible."""
    roles: tuple[RoleSpan, ...] = ()
    """The servers' roles, from a runtime that does not fill in `servers`."""
    spans: Mapping[int, tuple[int, int]] = {}
    """The start and end time of each operation by ID, if the clients measure these themselves."""
    affected_messages: Sequence[AffectedMessage] = ()
    """The messages of simulated nodes that message faults have hit."""
    trace: RuntimeLog = RuntimeLog()
    assertions: tuple[Assertion, ...] = ()
    """The assertions that servers wrote. `findings` has the broken ones, and `events` the other lines."""
    findings: tuple[Finding, ...] = ()
    events: tuple[LogLine, ...] = ()
    moments: tuple[Trigger, ...] = ()
    """The disk events of traced servers, as triggers that could start a fault (nemesis/injection/points.py)."""
    file_operations: tuple[str, ...] = ()
    """The file system calls of traced servers."""
    handlers: HandlerCoverage | None = None
    """The message handlers of simulated Python nodes."""
    files: FileUsage = FileUsage()
    network_bypass: str = ""
    """The warning about servers that communicate outside the simulated network, if they do."""
    failed_undo: str = ""
    """The warning about an administrative operation that could not be undone, if there is one."""
    unfinished_operation: Liveness | None = None
    """The violation of an administrative operation that has not finished after the faults, if there is one."""
    failed_after_start: str = ""
    """The description of an `after_start` step that did not succeed after the faults, if there is one."""
    shutdown_crashes: int = 0
    unclean_shutdowns: int = 0
    """These two are as in `RunCounts`."""
    needs_control_run: bool = False
    """Whether an application failed to serve after a kill during its first start. It may fail without faults too."""


class ServerStatus(Struct, frozen=True):
    """The aftermath of faults that have ended.

    Attributes:
        unavailable: The servers that are down, or may refuse requests until they restart after their disk errors.
        is_settling: Whether a server is starting, or a connection or an administrative operation may be in the way.
        is_administering: Whether an administrative operation, or its undo step, is unfinished.
        roles: Returns the role of each running server.
    """

    unavailable: frozenset[str] = frozenset()
    is_settling: bool = False
    is_administering: bool = False
    roles: Callable[[], Mapping[str, str]] = dict


class Runtime(Protocol):
    """Runs servers and clients. Entering its context starts them, and exiting stops them.

    `perform`, `advance` and `findings` raise ContractError if the system's code fails.
    """

    @property
    def now(self) -> int:
        """The time since the start of the run, nanoseconds."""

    @property
    def restart(self) -> int:
        """How long a server takes to start again, nanoseconds; 0 if that is not known."""

    @property
    def first_start(self) -> int:
        """How long the servers took to become ready before the clock's 0, nanoseconds; 0 if that is not known."""

    @property
    def has_broken_assertion(self) -> bool:
        """Whether a server has reported a failed assertion so far. The record will include it."""

    @property
    def retried_steps(self) -> str:
        """Describes the steps that are being retried in the background, with their last errors. Usually ""."""

    def perform(self, action: Action) -> None:
        """Execute an action now. The next `advance` returns any resulting events."""

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Run until there are events to report, or until the time `until` (nanoseconds), and return those events."""

    def activity(self) -> Activity:
        """Return the counters so far. Another thread calls this, so it must copy each dictionary before iterating."""

    def status(self) -> ServerStatus: ...

    def differences(self) -> Sequence[Finding]:
        """Return a violation if the replicas do not converge. `findings` compares them again."""

    def findings(self) -> Sequence[Finding]:
        """Return the violations that remain after the final requests. Liveness probes may still follow."""

    def last_crashes(self) -> Sequence[Crashed]:
        """Return the crashes that `advance` has not returned. Called once, at the end: servers may stop responding."""

    def record(self) -> RuntimeRecord:
        """Return the runtime's observations. Called after its context has exited."""


class StoppedProcess(Struct, frozen=True):
    """`pid` is its id on this machine. `virtual_ids` maps the tracer's id of each thread to its id in the run."""

    pid: int
    virtual_ids: Mapping[int, int]


class FatalSignal(Struct, frozen=True):
    """A signal, such as SIGSEGV, that is about to end a process of `node`. `thread` is an id in the run."""

    node: str
    name: str
    thread: int


class StoppedAtSignal(BaseException):
    """Abandons a run at a signal. It is no `Exception`, which could be taken for an error of the user's code."""

    def __init__(self, signal: FatalSignal) -> None:
        self.signal = signal


class TracedRuntime(Runtime, Protocol):
    """A runtime whose servers run under the tracer."""

    def watch_signals(self, should_stop: Callable[[FatalSignal], bool]) -> None:
        """Ask before each fatal signal. After True, the runtime raises StoppedAtSignal, and the process still lives."""

    def release(self) -> Mapping[str, Sequence[StoppedProcess]]:
        """Stop the servers permanently, so that a debugger can attach. Return each server's processes."""


class InspectedRuntime(Runtime, Protocol):
    """A deterministic runtime that can observe every handler of every node."""

    @property
    def observed(self) -> RecordedSteps:
        """The events of an observed run in order, with their handlers' effects."""

    def observe_states(self, windows: Sequence[tuple[float, float]], check: Callable[[], None]) -> None:
        """Record state changes only within these time windows (nanoseconds). `check` may raise to end the run."""

    def last_states(self) -> tuple[FinalState, ...]:
        """Return the current state of each server in an observed run."""

    def reseed(self, seed: int) -> None:
        """Reseed the message delays, sync durations and the nodes' random generators."""
