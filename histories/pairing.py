"""Converts between events (invocations and completions) and operations. An event's *rank* is its position."""

from collections.abc import Iterable, Sequence
from heapq import heappop, heappush
from operator import itemgetter

from msgspec.structs import replace

from splitbrain.errors import HistoryError

from .event import Completion, Event, Invocation, NemesisEvent, SlowInvocation
from .operation import Operation, is_lock_operation
from .value import ATOMS, to_key, to_value


def paired(events: Iterable[Event]) -> tuple[tuple[Operation, ...], tuple[NemesisEvent, ...]]:
    """Pair the events, and return the operations and the nemesis events. Raises `HistoryError`."""
    return _Pairing().pair(events)


def events_of(operations: Iterable[Operation]) -> list[Invocation | Completion]:
    """Return the operations' events in rank order. An `info` completion has no stored rank, so it fills a gap."""
    events: list[tuple[int, Invocation | Completion]] = []
    unknown: list[Operation] = []
    for operation in operations:
        events.append((operation.call, _invocation(operation)))
        if operation.return_ is not None:
            events.append((operation.return_, _completion(operation)))
        elif operation.completed is not None:
            unknown.append(operation)
    events.sort(key=itemgetter(0))
    if not unknown:
        return [event for _, event in events]
    return _fill_gaps(events, unknown)


class _Pairing:
    """Pairs the events of one history. Raises `HistoryError` at an invalid event, before it consumes the next one."""

    def __init__(self) -> None:
        self.invocations: list[tuple[int, Invocation]] = []
        self.completions: list[tuple[int, Completion] | None] = []
        self.nemesis: list[NemesisEvent] = []
        self.position: dict[int, int] = {}
        """Operation number to position in the two lists."""
        self.busy: dict[int, int] = {}
        """Process to the number of its operation that is open, or ended `info`."""

    def pair(self, events: Iterable[Event]) -> tuple[tuple[Operation, ...], tuple[NemesisEvent, ...]]:
        rank = 0
        for event in events:
            kind = type(event)
            if kind is Invocation:
                self.invoke(rank, event)  # type: ignore[arg-type]  # `type() is` is twice as fast as isinstance here
            elif kind is Completion:
                self.complete(rank, event)  # type: ignore[arg-type]
            elif isinstance(event, SlowInvocation):
                self.invoke(rank, event)
            elif isinstance(event, NemesisEvent):
                self.nemesis.append(event)
                continue
            else:
                raise HistoryError(f"{kind.__name__} is not a history event")
            rank += 1
        pairs = zip(self.invocations, self.completions, strict=True)
        operations = tuple([_operation(index, *pair) for index, pair in enumerate(pairs)])
        return operations, tuple(self.nemesis)

    def invoke(self, rank: int, event: Invocation) -> None:
        number, process = event.operation, event.process
        if number in self.position:
            raise HistoryError(f"operation {number} is invoked a second time: every operation needs its own number")
        # A lock's holder is identified by its process, so it may continue after an unknown outcome.
        if process in self.busy and not self._is_of_lock(process, event):
            raise HistoryError(self._why_busy(event))
        if type(event.key) is not str or type(event.input) not in ATOMS:
            event = replace(event, key=to_key(event.key), input=to_value(event.input))
        self.busy[process] = number
        self.position[number] = len(self.invocations)
        self.invocations.append((rank, event))
        self.completions.append(None)

    def complete(self, rank: int, event: Completion) -> None:
        number, process = event.operation, event.process
        position = self.position.get(number)
        if position is None:
            raise HistoryError(f"operation {number} is completed ({event.outcome}) but was never invoked")
        invocation = self.invocations[position][1]
        if self.completions[position] is not None:
            raise HistoryError(f"operation {number} is completed a second time ({event.outcome})")
        if invocation.process != process:
            raise HistoryError(
                f"operation {number} is completed by process {process} but was invoked by process {invocation.process}"
            )
        if event.time < invocation.time:
            raise HistoryError(
                f"operation {number} completes at {event.time} ns, before its invocation at {invocation.time} ns"
            )
        if type(event.output) not in ATOMS:
            event = replace(event, output=to_value(event.output))
        self.completions[position] = (rank, event)
        if event.outcome != "info":
            self.busy.pop(process, None)

    def _is_of_lock(self, process: int, event: Invocation) -> bool:
        """Return whether the event and the process's unfinished operation are both lock operations."""
        last = self.position[self.busy[process]]
        return is_lock_operation(event.f) and is_lock_operation(self.invocations[last][1].f)

    def _why_busy(self, event: Invocation) -> str:
        last = self.busy[event.process]
        ended = self.completions[self.position[last]] is not None
        state = f"after its operation {last} ended info" if ended else f"while its operation {last} is open"
        return (
            f"process {event.process} invokes operation {event.operation} {state}: "
            "the client must continue with a new process number"
        )


def _operation(index: int, invoked: tuple[int, Invocation], completed: tuple[int, Completion] | None) -> Operation:
    call, invocation = invoked
    if completed is None:
        return Operation(
            index=index,
            process=invocation.process,
            f=invocation.f,
            key=invocation.key,
            input=invocation.input,
            call=call,
            invoked=invocation.time,
            node=invocation.node,
        )
    rank, completion = completed
    return Operation(
        index=index,
        process=invocation.process,
        f=invocation.f,
        key=invocation.key,
        input=invocation.input,
        output=completion.output,
        outcome=completion.outcome,
        call=call,
        return_=None if completion.outcome == "info" else rank,
        invoked=invocation.time,
        completed=completion.time,
        node=invocation.node,
        error=completion.error,
    )


def _fill_gaps(
    events: Sequence[tuple[int, Invocation | Completion]], unknown: Iterable[Operation]
) -> list[Invocation | Completion]:
    """Insert the `info` completions into gaps between the ranks, each after its invocation and earliest first."""
    filled: list[Invocation | Completion] = []
    called = {operation.call: operation for operation in unknown}
    eligible: list[tuple[int, int, Operation]] = []  # A heap of those already invoked, by completion time.
    for rank, event in events:
        while len(filled) < rank and eligible:  # Ranks 0, 1, 3 leave a gap at 2.
            filled.append(_completion(heappop(eligible)[2]))
        filled.append(event)
        if rank in called:
            operation = called[rank]
            heappush(eligible, (operation.completed or 0, operation.index, operation))
    while eligible:
        filled.append(_completion(heappop(eligible)[2]))
    return filled


def _invocation(operation: Operation) -> Invocation:
    return Invocation(
        operation=operation.index,
        process=operation.process,
        f=operation.f,
        key=operation.key,
        input=operation.input,
        time=operation.invoked,
        node=operation.node,
    )


def _completion(operation: Operation) -> Completion:
    return Completion(
        operation=operation.index,
        process=operation.process,
        outcome=operation.outcome,
        output=operation.output,
        time=operation.invoked if operation.completed is None else operation.completed,
        error=operation.error,
    )
