"""Finds the source lines that an external server executed for each event of a trace.

Lines and network traffic are recorded separately, and this module joins them. For example, a message occupies bytes 100
to 140 of connection 3. Its delivery gets the lines that followed the server's read of those bytes. A send or a file
call gets the lines that preceded it. `Attribution.executed` has the rule for each kind of event.

An *activity* is a server's work from a wake-up until it is idle. Each of its *steps* is one action of a *task* (a
thread or goroutine): executed lines, a read, a send or a file call. A message may arrive in several transfers, and is
represented by the last. `control` transfers carry no message. Connection 0 stands for UDP and the loopback.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from pathlib import PurePath
from typing import Final, NamedTuple

from splitbrain.nemesis.family import KILLS
from splitbrain.support.units import MILLISECOND

from ....model.origin import Origin
from ....model.record import Crash, Finding
from ....traffic.execution import Line, Step
from ....traffic.observations import FileCall
from ....traffic.transfer import Transfer
from ..faults import FaultEnd, InjectedFault
from ..refs import Ref
from .activities import Activity, activities_of
from .windows import MARGIN_NS
lazy from ..observed import ExternalTimeline

SLICE_NS: Final = 2 * MILLISECOND
"""A suspension has the time at which the server's time slice ended, up to this long after its step."""


@dataclass(frozen=True)
class Executed:
    """The lines of one event, in the order of execution.

    Attributes:
        activity: The activity that executed them.
        burst: The number of messages that the lines may belong to.
        scope: Describes the lines if they are not just the lines of the event's thread.
        ends_at_event: Whether the last line led directly to the event.
    """

    activity: Activity
    lines: Sequence[Line]
    burst: int = 1
    scope: str = ""
    ends_at_event: bool = False


class _Position(NamedTuple):
    """A step, identified by its index in `activity.steps`."""

    activity: Activity
    offset: int

    @property
    def step(self) -> Step:
        return self.activity.steps[self.offset]

    def lines_of_task(self, part: slice) -> list[Line]:
        return _lines(step for step in self.activity.steps[part] if step.task == self.step.task)

    def lines_leading_here(self) -> Executed:
        return Executed(self.activity, self.lines_of_task(slice(self.offset + 1)), ends_at_event=True)


class Attribution:
    """Indexes the servers' activities (activities.py), so that `executed` can look up the lines of any event."""

    def __init__(self, observed: ExternalTimeline) -> None:
        self.activities: list[Activity] = []
        self._observed = observed
        self._messages = observed.network.messages

        # The transfers by (receiver, connection) and by (sender, receiver), and where each ends in its byte stream.
        self._streams: defaultdict[tuple[str, int], list[Transfer]] = defaultdict(list)
        self._links: defaultdict[tuple[str, str], list[Transfer]] = defaultdict(list)
        for transfer in observed.traffic.transfers:
            self._streams[transfer.dst, transfer.connection].append(transfer)
            if transfer not in self._messages.control:
                self._links[transfer.src, transfer.dst].append(transfer)
        self._end_offsets = {
            key: list(accumulate(piece.size for piece in stream)) for key, stream in self._streams.items()
        }

        self._readers: dict[Transfer, list[Activity]] = {}  # The activities that read each message.
        self._sends: dict[tuple[str, int, int], _Position] = {}  # By server, connection and time.
        self._file_calls: dict[tuple[str, int], _Position] = {}  # By server and call number.
        self._positions: defaultdict[tuple[str, str], list[_Position]] = defaultdict(list)  # By server and step kind.
        for server, steps in observed.execution.steps.items():
            # The `dialler` of a connection is the node that opened it.
            accepted = {stream[0].connection for stream in self._streams.values() if stream[0].dialler != server}
            self.activities += activities_of(server, steps, accepted - {0})
        for activity in self.activities:
            self._index(activity)
        for positions in self._positions.values():
            positions.sort(key=lambda position: position.step.time)

    def wake_ups(self) -> Iterator[Ref]:
        """Yield the activities that sent a message or changed a file without having read a known message."""
        traffic = self._observed.traffic
        sends = filter(None, map(self._send_of, (*traffic.transfers, *traffic.undelivered)))
        # A send in `handlers` is the response to an earlier request, which already has an event.
        senders = {send.activity for send in sends if send.step not in send.activity.handlers}
        readers = {activity for activities in self._readers.values() for activity in activities}
        for activity in self.activities:
            kinds = {step.kind for step in activity.steps}
            has_effect = activity in senders or "file" in kinds
            if has_effect and "lines" in kinds and activity not in readers and not activity.is_start:
                yield Ref(activity.time, "deliver", activity)

    def sender_of(self, transfer: Transfer) -> Activity | None:
        send = self._send_of(transfer)
        return send.activity if send else None

    def executed(self, ref: Ref) -> Executed | None:
        match ref.subject:
            case Activity() as activity:
                return Executed(activity, _lines(activity.steps))
            case Transfer() as transfer if ref.stage == "deliver" and transfer.dst in self._observed.execution.steps:
                return self._after_read(transfer)
            case Transfer() as transfer:
                return self._before_send(transfer)
            case int(index):  # An operation.
                return self._of_operation(index, is_request=ref.stage == "invoke")
            case FileCall() as call if position := self._file_calls.get((call.server, call.number)):
                return position.lines_leading_here()
            case InjectedFault(family="stall", targets=(server, *_)):
                return self._leading_to(server, "suspend", ref.time, SLICE_NS)
            case FaultEnd(InjectedFault(family="stall", targets=(server, *_)) as fault):
                return self._after_suspension(server, fault.start)
            case FaultEnd(fault, servers) if fault.family in KILLS:
                return self._startup(servers, fault.start, ref.time)
            case Crash(origin=Origin(is_logged=True) as origin) as crash:
                return self._up_to_frame(crash.node, ref.time, origin)
            case Crash() as crash:
                return self._last_lines(crash.node or crash.server, ref.time)
            case Finding(is_check=False, stack=()) as finding:  # A blocked call has not run the last lines.
                return self._last_lines(finding.node, ref.time)
        return None

    def _index(self, activity: Activity) -> None:
        for message in self._messages_of(activity.server, activity.reads):
            self._readers.setdefault(message, []).append(activity)
        for offset, step in enumerate(activity.steps):
            position = _Position(activity, offset)
            self._positions[activity.server, step.kind].append(position)
            if step.kind == "send":
                self._sends[activity.server, step.connection, step.time] = position
            elif step.kind == "file":
                self._file_calls[activity.server, step.file_call] = position

    def _send_of(self, transfer: Transfer) -> _Position | None:
        is_control = transfer in self._messages.control
        return None if is_control else self._sends.get((transfer.src, transfer.connection, transfer.sent))

    def _messages_of(self, server: str, reads: Iterable[Step]) -> set[Transfer]:
        """Return the messages whose bytes overlap these reads."""
        pieces = []
        for read in reads:
            key = server, read.connection
            if read.connection and key in self._end_offsets:
                first = bisect_right(self._end_offsets[key], read.offsets.start)
                last = bisect_left(self._end_offsets[key], read.offsets.stop)
                pieces += self._streams[key][first : last + 1]
        return set(map(self._messages.last_piece, pieces)) - self._messages.control

    def _message_count(self, server: str, reads: Sequence[Step]) -> int:
        """Count the messages that these reads received. A read on connection 0 counts as one."""
        unidentified = sum(not read.connection for read in reads)
        return unidentified + sum(map(self._messages.count, self._messages_of(server, reads)))

    def _after_read(self, message: Transfer) -> Executed | None:
        """Return the lines of the reading task, and of tasks that read nothing, since it may have delegated to them."""
        if message not in self._readers:
            return None
        server = message.dst
        activities = self._readers[message]
        reads = [read for activity in activities for read in activity.reads]
        own_tasks = {read.task for read in reads if message in self._messages_of(server, [read])}
        unrelated_tasks = {read.task for read in reads if self._message_count(server, [read])} - own_tasks
        steps = []
        for activity in activities:
            after_read = activity.steps[activity.steps.index(activity.reads[0]) :]
            steps += [step for step in (*after_read, *activity.continued) if step.task not in unrelated_tasks]

        # If only the reading tasks ran, only their messages share the lines. Otherwise, all read messages do.
        if all(step.task in own_tasks for step in steps if step.lines):
            own_reads = [read for read in reads if read.task in own_tasks]
            return Executed(activities[-1], _lines(steps), self._message_count(server, own_reads))
        return Executed(activities[-1], _lines(steps), self._message_count(server, reads), "all threads after the read")

    def _before_send(self, message: Transfer) -> Executed | None:
        """Return the lines from the wake-up to the send. A response omits the tasks that read other messages."""
        send = self._send_of(message)
        if send is None:
            return None
        activity, task = send.activity, send.step.task
        steps = activity.steps[: send.offset]
        if any(read.task == task and read.connection == message.connection for read in activity.reads):
            unrelated_tasks = {read.task for read in activity.reads} - {task}
            steps = [step for step in steps if not (step.lines and step.task in unrelated_tasks)]

        # Find the reads that may have led to the send. If the sender ran alone, prefer its own.
        has_other_tasks = any(step.lines and step.task != task for step in steps)
        reads = [step for step in steps if step.kind == "read"]
        if not has_other_tasks:
            reads = [read for read in reads if read.task == task] or reads

        # If the request was read in an earlier activity, `handlers` has the task's steps since then.
        lines = _lines((*activity.handlers.get(send.step, ()), *steps))
        scope = "all threads before the send" if has_other_tasks else ""
        return Executed(activity, lines, self._message_count(activity.server, reads), scope)

    def _of_operation(self, index: int, *, is_request: bool) -> Executed | None:
        """Return the lines for the operation's request or last response. With several requests, each has its own."""
        operation = self._observed.operations[index]
        client = operation.node or ""
        server = self._observed.server_of(operation)
        start = operation.invoked
        end = operation.completed or self._observed.run.record.ended_at
        link = self._links[client, server] if is_request else self._links[server, client]
        during = link[bisect_left(link, start, key=_arrival) : bisect_right(link, end, key=_arrival)]
        messages = list(dict.fromkeys(self._messages.last_piece(piece) for piece in during if piece.sent >= start))
        if not messages or (operation.outcome == "info" and not is_request):
            return None
        if is_request and len(messages) > 1:
            return None
        executed = self._after_read(messages[-1]) if is_request else self._before_send(messages[-1])
        if executed and len(messages) > 1:
            return replace(executed, scope=f"the last of the operation's {len(messages)} messages")
        return executed

    def _last_step(self, server: str, kind: str, time: int, tolerance: int) -> _Position | None:
        """Return the server's last step of this kind, from `time - tolerance` to `time`."""
        positions = self._positions[server, kind]
        index = bisect_right(positions, time, key=lambda position: position.step.time) - 1
        return positions[index] if index >= 0 and positions[index].step.time >= time - tolerance else None

    def _leading_to(self, server: str, kind: str, time: int, tolerance: int) -> Executed | None:
        position = self._last_step(server, kind, time, tolerance)
        return position.lines_leading_here() if position else None

    def _after_suspension(self, server: str, suspended: int) -> Executed | None:
        position = self._last_step(server, "suspend", suspended, SLICE_NS)
        if position is None:
            return None
        return Executed(position.activity, position.lines_of_task(slice(position.offset, None)))

    def _last_lines(self, server: str, time: int) -> Executed | None:
        executed = self._leading_to(server, "lines", time, MARGIN_NS)
        return executed and replace(executed, scope=f"the last thread that ran on {server}")

    def _up_to_frame(self, server: str, time: int, origin: Origin) -> Executed | None:
        """A server keeps running after a logged report, so its last lines count only up to the report's frame."""
        executed = self._last_lines(server, time)
        lines = [(PurePath(file.path).name, number) for file, number in executed.lines] if executed else []
        if executed is None or (origin.file, origin.line) not in lines:
            return None
        return replace(executed, lines=executed.lines[: len(lines) - lines[::-1].index((origin.file, origin.line))])

    def _startup(self, servers: Sequence[str], killed: int, restarted: int) -> Executed | None:
        starts = [activity for activity in self.activities if activity.is_start and activity.server in servers]
        starts = [activity for activity in starts if killed <= activity.time <= restarted + MARGIN_NS]
        start = max(starts, key=lambda activity: len(activity.steps), default=None)
        return Executed(start, _lines(start.steps), scope=f"the startup of {start.server}") if start else None


def _lines(steps: Iterable[Step]) -> list[Line]:
    return [line for step in steps for line in step.lines]


def _arrival(transfer: Transfer) -> int:
    return transfer.arrived
