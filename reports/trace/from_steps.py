"""Builds the trace of simulated Python nodes or asyncio services from a rerun that recorded their state and code.

The simulator's event log consists of *steps*, such as deliveries and timers. Faults, violations, log lines and timeouts
are not steps, and are inserted between them. So a step's *position* in the log differs from its event id:

    event     deliver  fault  kill  timer
    position  0        -      1     2
    id        0        1      2     3

State is recorded only in some time *windows*, the `(start, end)` keys of `observed.snapshots`. The trace has every step
within them. Outside of them it keeps only the steps for operations, faults and role changes.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Any, Final, Literal

import msgspec
from msgspec.structs import replace

from splitbrain.histories.event import Invocation
from splitbrain.systems.services.segments import Datagram, Segment

from ..events.schema import (
    AFTER_SYNC,
    COMPLETES,
    FORMAT,
    PENDING_TIMERS,
    UNCAUGHT,
    Change,
    Event,
    FileCall,
    Message,
    Node,
    Send,
    Trace,
    Window,
)
from ..events.values import encode, payload_text, segment
from ..formatting.text import duration, encodable, format_value
from ..model.checked_run import CheckedRun
from ..model.server_record import ServerRecord
from ..traffic.transfer import LATE_NS
from . import steps
from .history_events import completion_event, crash_event, finding_event, invocation_event, nemesis_event
from .index import with_handlers
from .sources import Sources
from .steps import ABSENT, HANDLED, FileWrite, RecordedSteps, Step

MAX_OPERATIONS: Final = 2_000
"""For a longer history, the trace includes only the operations within its windows."""

_FAULT_EFFECTS: Final = ("kill", "pause", "resume", "start", "clock")
_time: Final = attrgetter("time")


def trace_of_steps(observed: RecordedSteps, run: CheckedRun, servers: ServerRecord) -> Trace:
    """Build the trace, without key events and conclusions."""
    return _Builder(observed, run, servers).trace()


class _Builder:
    """Merges the steps with the events that only the history and the record have."""

    def __init__(self, observed: RecordedSteps, run: CheckedRun, servers: ServerRecord) -> None:
        self._observed = observed
        self._steps = observed.steps
        self._run = run
        self._servers = servers
        self._operations = {operation.index: operation for operation in run.history.operations}
        self._sources = Sources()
        self._messages: dict[int, Message] = {}  # Encoded messages, by the `id()` of the original.
        self._receipts: defaultdict[tuple[int, str, int], list[int]] = defaultdict(list)
        """The positions of a message's receipts, by the sending step's position, the receiver and `id(message)`."""
        self._completions: dict[int, Step] = {}
        """The completion of each operation, by the position of the client's handler that made it."""
        last_handler_position: dict[str, int] = {}
        for step in self._steps:
            if step.kind in HANDLED:  # The node ran a handler.
                last_handler_position[step.node] = step.position
            elif step.kind == "complete" and self._steps[last_handler_position[step.node]].time == step.time:
                self._completions[last_handler_position[step.node]] = step
            if step.src and step.caused_by is not None:
                self._receipts[step.caused_by, step.node, id(step.subject)].append(step.position)

        # The events that are not steps, each with the position of the step that follows it.
        self._inserted = sorted(self._other_events(), key=lambda pair: (pair[0], pair[1].time))
        self._insertions = [position for position, _ in self._inserted]

    def trace(self) -> Trace:
        inserted = [
            replace(event, id=position + inserted_before)
            for inserted_before, (position, event) in enumerate(self._inserted)
        ]
        merged = sorted([*self._step_events(), *inserted], key=attrgetter("id"))
        events = tuple(with_handlers(_with_faults(merged)))
        clients = dict.fromkeys(step.node for step in self._steps if step.node not in self._servers.names)
        return Trace(
            format=FORMAT,
            nodes=(*(Node(name, "client") for name in clients), *self._servers.nodes()),
            events=events,
            total=len(self._steps) + len(inserted),
            origin=self._run.record.started_at,
            windows=tuple(self._windows(events)),
            functions=tuple(self._sources.functions),
        )

    def _id(self, position: int) -> int:
        """Return a step's event id: its position, plus the number of other events that are inserted before it."""
        return position + bisect_right(self._insertions, position)

    def _windows(self, events: Sequence[Event]) -> Iterator[Window]:
        for (start, end), states in self._observed.snapshots.items():
            inside = events[bisect_left(events, start, key=_time) : bisect_right(events, end, key=_time)]
            snapshots = {
                node: {"memory": encode(state.memory), "disk": encode(state.disk)} for node, state in states.items()
            }
            if inside:
                yield Window(inside[0].id, inside[-1].id, snapshots)

    def _other_events(self) -> Iterator[tuple[int, Event]]:
        """Yield the events that the event log lacks, each with the number of steps before it."""
        record, positions = self._run.record, self._observed.positions
        for finding in record.findings:
            yield (
                positions.get(("invariant", finding.monitor), self._steps_through(finding.time)),
                finding_event(finding),
            )
        for step in self._steps:
            for line in step.logged:
                yield step.position + 1, Event(id=0, time=step.time, kind="log", node=step.node, text=encodable(line))
        for crash in record.crashes:
            yield self._steps_through(crash.time), crash_event(crash)
        if record.liveness.is_violated:
            text = f"liveness: {record.liveness.sentence}"
            yield self._steps_before(record.ended_at), Event(id=0, time=record.ended_at, kind="violation", text=text)

        # The end of a fault repeats the detail of its start. Crashes were yielded above.
        details = {event.unit: event.detail for event in self._run.history.nemesis if event.what == "start"}
        for event in self._run.history.nemesis:
            if event.what != "crash":
                with_detail = replace(event, detail=event.detail or details.get(event.unit))
                # The recorded position orders the event among the steps of the same instant.
                recorded_position = positions.get((event.what, event.unit), 0)
                yield max(recorded_position, self._steps_before(event.time)), nemesis_event(with_detail)

        yield from self._timeouts()
        violation = self._run.violation
        if violation is not None and violation.kind == "checker" and violation.operation is None:
            text = encodable(f"{violation.heading}: {violation.sentence}")  # The checker has named no operation.
            yield len(self._steps), Event(id=0, time=record.ended_at, kind="violation", text=text)

    def _timeouts(self) -> Iterator[tuple[int, Event]]:
        """Yield completions for the operations that timed out. The runner restarts the client after a timeout."""
        clients = {step.subject.operation: step.node for step in self._steps if isinstance(step.subject, Invocation)}
        completed = {_operation_of(step) for step in self._steps if step.kind == "complete"}
        for index, operation in self._operations.items():
            if index in clients and index not in completed and (time := operation.completed) is not None:
                simultaneous = self._steps[self._steps_before(time) : self._steps_through(time)]
                restarts = (
                    step.position for step in simultaneous if (step.kind, step.node) == ("start", clients[index])
                )
                yield next(restarts, self._steps_through(time)), completion_event(self._run, operation, clients[index])

    def _steps_before(self, time: int) -> int:
        return bisect_left(self._steps, time, key=_time)

    def _steps_through(self, time: int) -> int:
        """Count the steps up to and including this time."""
        return bisect_right(self._steps, time, key=_time)

    def _step_events(self) -> Iterator[Event]:
        always_included: set[str] = {*_FAULT_EFFECTS}
        if len(self._operations) <= MAX_OPERATIONS:
            always_included |= {"invoke", "complete"}

        roles: dict[str, str] = {}
        for step in self._steps:
            previous_role = roles.get(step.node, "")
            # A handler that has crashed reports no role.
            if step.kind == "kill" or (step.kind in HANDLED and (step.role or not step.errors)):
                roles[step.node] = step.role
            role = roles.get(step.node, "")
            is_in_window = any(start <= step.time <= end for start, end in self._observed.snapshots)
            if is_in_window or step.kind in always_included or role != previous_role:
                yield self._event(step, role, None if role == previous_role else previous_role)

    def _event(self, step: Step, role: str, previous_role: str | None) -> Event:
        code = self._sources.calls(step.calls)
        operation = _operation_of(step)
        completion = self._completions.get(step.position)
        return Event(
            id=self._id(step.position),
            time=step.time,
            kind=step.kind,
            node=step.node,
            text=self._text(step),
            sender=step.src,
            message=self._message(step.subject) if step.src else None,
            sent=step.sent if step.src else None,
            cause=None if step.caused_by is None else self._id(step.caused_by),
            operation=operation if operation in self._operations else None,
            role=role,
            previous_role=previous_role,
            sends=tuple(self._sends(step)),
            changes=tuple(map(self._change, step.changes)),
            files=tuple(self._files(step)),
            synced=step.synced,
            code=code,
            errors=step.errors,
            details=_details(step) | ({COMPLETES: self._text(completion)} if completion else {}),
            position=step.position,
        )

    def _text(self, step: Step) -> str:
        subject: Any = step.subject
        operation = self._operations.get(_operation_of(step))
        match step.kind:
            case "invoke" if operation:
                return invocation_event(operation, step.node).text
            case "invoke":
                return f"{subject.f} {format_value(subject.input)}"
            case "complete" if operation and operation.completed is not None:
                return completion_event(self._run, operation, step.node).text
            case "complete":
                return f"operation ends: {subject[1]}"  # The subject is (index, outcome, output, error).
            case "deliver" if step.time - step.sent >= LATE_NS:
                return f"(sent {duration(step.time - step.sent)} earlier)"
            case "timer":
                return str(subject)
            case "start":
                return "restart" if subject else "start"  # The subject counts the node's restarts.
        return {"kill": "killed", "pause": "paused", "resume": "resumed", "sync": "sync done"}.get(step.kind, "")

    def _message(self, subject: Any) -> Message:
        if id(subject) not in self._messages:
            self._messages[id(subject)] = _message(subject)
        return self._messages[id(subject)]

    def _sends(self, step: Step) -> Iterator[Send]:
        for to, message, line in step.sends:
            receipts = self._receipts.get((step.position, to, id(message)), ())
            yield Send(to, self._message(message), tuple(map(self._id, receipts)), self._sources.location(line))

    def _change(self, change: steps.Change) -> Change:
        return Change(
            path=("disk" if change.stored else "memory", *map(segment, change.path)),
            action=_action_of(change),
            before=ABSENT if change.before is ABSENT else encode(change.before),
            after=ABSENT if change.after is ABSENT else encode(change.after),
            at=self._sources.location(change.line),
        )

    def _files(self, step: Step) -> Iterator[FileCall]:
        for file in step.files:
            yield FileCall(
                call=file.action,
                path=encodable(file.source or file.name),  # `source` is the old name in a rename.
                new_path=encodable(file.name) if file.source else "",
                offset=file.offset if file.action == "write" else None,
                size={"write": len(file.data), "truncate": file.offset}.get(file.action),
                data=payload_text(file.data),
                lost=step.kind == "kill",
                at=self._sources.location(file.line),
            )


def _action_of(change: steps.Change) -> Literal["set", "delete", "append"]:
    if change.added:
        return "append"
    return "delete" if change.after is ABSENT else "set"


def _operation_of(step: Step) -> int:
    """Return the index of the operation that a step invokes or completes, or a negative number for other steps."""
    match step.kind, step.subject:
        case ("invoke", Invocation(operation=number)) | ("complete", (int(number), *_)):
            return number
    return -1


def _message(subject: msgspec.Struct) -> Message:
    fields = msgspec.structs.asdict(subject)
    is_packet = isinstance(subject, Segment | Datagram)  # The simulated TCP and UDP of asyncio services.
    data, connection = (fields.pop("data", b""), fields.pop("connection", "")) if is_packet else (b"", "")
    encoded = {name: encode(value) for name, value in fields.items()}
    return Message(type(subject).__name__, encoded, payload_text(data), len(data) or None, connection)


def _details(step: Step) -> dict[str, str]:
    details = {
        UNCAUGHT: step.uncaught,
        AFTER_SYNC: ", ".join(step.after_sync),
        "sync covers": _file_names(step.syncs),
        "sync not finished": _file_names([file for file in step.files if file.syncing]),
    }
    if step.timers is not None:
        details[PENDING_TIMERS] = ", ".join(step.timers) or "none"
    return {label: value for label, value in details.items() if value}


def _file_names(files: Sequence[FileWrite]) -> str:
    return ", ".join(dict.fromkeys(encodable(f"{file.action} {file.name}") for file in files))


def _with_faults(events: Sequence[Event]) -> Iterator[Event]:
    """Yield the events, adding the fault id to each kill, pause, restart and resumption."""
    last_fault_on: dict[str, Event] = {}
    stopped_by: dict[str, int | None] = {}
    for event in events:
        if event.kind == "fault":
            last_fault_on |= dict.fromkeys(event.targets, event)
        if (
            event.kind in ("kill", "pause")
            and event.node in last_fault_on
            and last_fault_on[event.node].time == event.time
        ):
            stopped_by[event.node] = last_fault_on[event.node].fault
            yield replace(event, fault=last_fault_on[event.node].fault, cause=last_fault_on[event.node].id)
        elif event.kind in ("start", "resume") and event.node in stopped_by:
            yield replace(event, fault=stopped_by.pop(event.node))
        else:
            yield event
