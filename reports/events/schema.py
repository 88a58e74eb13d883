"""The event schema of every mode: the content of `trace.json.gz`.

Each `Event` is one thing that was recorded. Heuristics may select events (`Event.key`), but never add claims. Results
of reruns and analyses are labelled fields of `Conclusions`. Times are nanoseconds on the history's clock.
"""

from typing import Any, Final, Literal

import msgspec
from msgspec import UNSET

FORMAT: Final = 1

Json = Any
"""A recorded value, encoded as `values.py` describes."""

Kind = Literal[
    "invoke",  # A client starts `operation`.
    "complete",  # The operation ends, with a response or a timeout.
    "send",  # Only if no handler is known. Otherwise a message is among the `sends` of its handler's event.
    "deliver",
    "drop",
    "hold",  # The network holds a message back.
    "disconnect",  # A connection is refused or reset, or is closed without a response.
    "timer",
    "start",
    "kill",
    "pause",
    "resume",
    "sync",  # A simulated disk completes a sync.
    "clock",
    "fault",  # The nemesis starts a fault.
    "heal",  # The nemesis ends a fault, or all faults.
    "role",  # A server reports a new role outside of a known handler.
    "file",  # A file system call.
    "stall",  # A thread is suspended or resumed.
    "log",
    "event",  # A server reports an event through an assertion library.
    "violation",  # An invariant, an assertion, a check or the liveness deadline fails.
    "crash",
]

ESSENTIAL: Final = 0
IMPORTANT: Final = 1
RELEVANT: Final = 2
CONTEXT: Final = 3
"""The ranks of key events. An output with little room omits the highest ranks first."""

COMPLETES: Final = "completes"
CLIENT_ERROR: Final = "error"
UNCAUGHT: Final = "uncaught"
AFTER_SYNC: Final = "written after the sync"
PENDING_TIMERS: Final = "pending timers"
"""Labels in `Event.details`: the operation that a client's handler completed, an exception that ended a task, the
storage keys that a handler's sync does not cover, and the timers of a client whose operation is still open."""
STILL_RUNS: Final = "still running"
"""The label in `Event.details` of a `crash` that is only a report in the log."""
TRACEBACK: Final = "traceback"
"""The label in `Event.details` for the stack of a crash or a blocked call."""


class _Record(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """Fields that have their default values are not stored."""


class Node(_Record, frozen=True):
    """A lane of the trace. `group` is set only if the system has several replica groups."""

    name: str
    kind: Literal["server", "client"]
    group: str = ""


class Location(_Record, frozen=True):
    """A line of the function `Trace.functions[function]`."""

    function: int
    line: int


class Function(_Record, frozen=True):
    """A function of the system under test. `source` has its lines from `first_line` on, if they are available."""

    file: str
    name: str
    first_line: int
    source: tuple[str, ...] = ()


class Call(_Record, frozen=True):
    """The lines of `Trace.functions[function]` that an event executed. The handler has `depth` 0.

    `entry` is the line at which the function was entered, or at which a coroutine resumed. For an external program, it
    is the line that led to the event, or else the most distinctive one.
    """

    function: int
    lines: tuple[int, ...]
    depth: int = 0
    entry: int = 0
    is_minor: bool = False
    """Whether the viewer collapses it, as it does for dispatch code and small functions of external programs."""


class Message(_Record, frozen=True):
    """A message with decoded `fields`, or with a payload of `size` bytes whose printable form is `data`."""

    type: str = ""
    fields: dict[str, Json] = {}
    data: str = ""
    size: int | None = None
    connection: str = ""
    is_decoded: bool = False
    """Whether `data` is a request or a response of a known protocol, such as an SQL statement."""


class Send(_Record, frozen=True):
    """A message that an event sent. `receipts` are the ids of the events that delivered, dropped or held it."""

    to: str
    message: Message
    receipts: tuple[int, ...] = ()
    at: Location | None = None


class Change(_Record, frozen=True):
    """A change of a node's state, at a path such as `("memory", ".store", ".x")` or `("disk", ".log")`.

    `set` has no `before` if the field is new, and `delete` has no `after`. For `append`, `after` is the list of the
    elements that were added to a list or a set.

    A kill changes only the disk. The restart's changes lead from the memory before the kill to the recovered memory,
    so they show what the node has lost.
    """

    path: tuple[str, ...]
    action: Literal["set", "delete", "append"]
    before: Json = UNSET
    after: Json = UNSET
    at: Location | None = None

    @property
    def is_on_disk(self) -> bool:
        return self.path[0] == "disk"

    @property
    def variable(self) -> tuple[str, ...]:
        """The path of the variable or its attribute: `store.data` for `store.data.x`, but `log` for `log[3]`."""
        return (*self.path[:2], *(segment for segment in self.path[2:3] if segment.startswith(".")))

    @property
    def is_in_subnode(self) -> bool:
        """Whether the variable belongs to an embedded node, as `log/votes` does."""
        return "/" in "".join(self.path[:2])

    @property
    def appended(self) -> Json:
        """The elements or the text that the change added at the end, or UNSET for any other change."""
        if self.action == "append":
            return self.after
        are_strings = isinstance(self.before, str) and isinstance(self.after, str)
        if are_strings and self.before and self.after.startswith(self.before):
            return self.after.removeprefix(self.before)
        return UNSET


class FileCall(_Record, frozen=True):
    """A file system call: `write`, `sync`, `create`, `extend`, `truncate`, `rename` or `remove`.

    `lost` marks an earlier call whose effect this event, a kill, has undone.
    """

    call: str
    path: str
    new_path: str = ""
    offset: int | None = None
    size: int | None = None
    data: str = ""
    lost: bool = False
    at: Location | None = None
    interrupted: bool = False
    """Whether a fault stopped the program just before or during the call."""


class KeyEventReason(_Record, frozen=True):
    """Why an event was selected as a key event."""

    reason: str
    rank: int


class Event(_Record, frozen=True, kw_only=True):
    """One recorded event. Ids increase in the order of events; a gap stands for events that the trace omits."""

    id: int
    time: int
    kind: Kind
    node: str = ""
    """Where it happened: the receiver of a message, the client of an operation, or "" for the nemesis."""
    text: str = ""
    """The operation, the timer's name, the fault, the log line, or the violation."""
    sender: str = ""
    message: Message | None = None
    sent: int | None = None
    """When the message was sent."""
    server: str = ""
    """The server that the client of an operation contacted."""
    cause: int | None = None
    """The id of the event that sent the message, set the timer, or triggered this event in another recorded way."""
    operation: int | None = None
    """The index of an operation in the history."""
    fault: int | None = None
    """The fault's id (`unit` in `RunRecord.effects`)."""
    targets: tuple[str, ...] = ()
    role: str = ""
    """The node's role after the event."""
    previous_role: str | None = None
    """Set if the event changed the role."""
    sends: tuple[Send, ...] = ()
    changes: tuple[Change, ...] = ()
    files: tuple[FileCall, ...] = ()
    synced: bool = False
    """Whether the handler asked for a sync."""
    code: tuple[Call, ...] = ()
    """In the order of the first calls. For an external program, the most distinctive function comes first."""
    executed_by: str = ""
    """The external server that ran the `code`."""
    repeats_code: bool = False
    """Whether another event shows the same execution, as a delivery does for its invocation. It counts only once."""
    errors: tuple[str, ...] = ()
    """The exceptions that the code raised, caught or not."""
    details: dict[str, str] = {}
    """Other recorded data by label, such as `{"duration": "2 ms"}`."""
    approximate_time: bool = False
    """Whether the time comes from polling or from a log's timestamp."""
    is_inferred: bool = False
    """Whether a role comes from the server's responses, instead of its own report."""
    position: int | None = None
    """The event's line in `messages.jsonl`, counted from 0."""
    key: KeyEventReason | None = None  # Set for a *key event*, one of the few that explain the failure.
    nearby: bool = False
    """Whether detailed text outputs list the event beside the key events, because no state or code is recorded."""

    @property
    def is_first_start(self) -> bool:
        """Whether the node starts for the first time, so that its changes are only its initial state."""
        return self.kind == "start" and self.fault is None and all(change.before is UNSET for change in self.changes)


class Window(_Record, frozen=True):
    """The trace has every event with an id from `first` to `last`. Outside of windows, no state or code is recorded.

    `snapshots` has the state of each node before the event `first`, as `{"memory": {…}, "disk": {…}}`. It is empty if
    the mode records no state.
    """

    first: int
    last: int
    snapshots: dict[str, dict[str, Json]] = {}


class Ownership(_Record, frozen=True):
    """From `start` to `end`, the state of a server in `group` said that the group serves `key`."""

    key: str
    group: str
    start: int
    end: int


class Field(_Record, frozen=True):
    """A labelled conclusion, such as `Field("Crash point", "before rename data.tmp")`, and the event it refers to."""

    label: str
    value: str
    event: int | None = None


class Conclusions(_Record, frozen=True, kw_only=True):
    """The results of reruns and analyses. Outputs show `fields`; programs read the other attributes."""

    fields: tuple[Field, ...] = ()
    required_faults: tuple[int, ...] = ()
    needs_no_fault: bool = False
    point_of_no_return: int | None = None
    """The id of the event after which nearly every rerun fails, regardless of message delays."""
    undone_change: int | None = None
    """The id of the call whose directory change was lost for lack of a sync."""
    executed_twice: tuple[tuple[int, int], ...] = ()
    """Pairs of an operation and the id of the event that executed it again."""
    look_at: tuple[int, ...] = ()
    """The ids of up to three events whose code to read first."""


class FinalState(_Record, frozen=True):
    """A server's pending timers, in-flight messages and suspended tasks at the end of a liveness failure."""

    node: str
    is_up: bool
    timers: tuple[str, ...] = ()
    in_flight: int = 0
    tasks: tuple[str, ...] = ()


class Trace(_Record, frozen=True, kw_only=True):
    """The events of a run. `total` counts all recorded events, including the omitted ones."""

    format: int
    nodes: tuple[Node, ...]
    events: tuple[Event, ...]
    total: int
    origin: int = 0
    """The time that is shown as 0."""
    failure: int | None = None
    """The id of the event at which the failure was observed."""
    suspect_read: int | None = None
    """The id of the completion of a read that returned a vanished write."""
    stall_start: int | None = None
    """In a liveness failure, the id of the event from which a client waited."""
    keys: tuple[str, ...] = ()
    """The keys of the counterexample."""
    windows: tuple[Window, ...] = ()
    functions: tuple[Function, ...] = ()
    ownership: tuple[Ownership, ...] = ()
    final_states: tuple[FinalState, ...] = ()
    conclusions: Conclusions = Conclusions()
    can_stop: bool = False
    """Whether `replay --stop-at` applies to the run."""
    is_short: bool = False
    """Whether the windows were kept short, because a shrunk run was expected to explain the failure."""

    @property
    def marked(self) -> int | None:
        """The id of the event that tables mark with `>`."""
        return self.failure if self.suspect_read is None else self.suspect_read

    @property
    def key_events(self) -> list[Event]:
        return [event for event in self.events if event.key is not None]
