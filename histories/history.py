"""One run's operations and nemesis events, in the order in which they happened."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property, partial
from heapq import heappop, heappush
from operator import itemgetter
from typing import TYPE_CHECKING, Any, ClassVar, cast, overload

from msgspec.structs import replace

from splitbrain.errors import HistoryError, UsageError
from splitbrain.support.loading import resolve

from .argument_errors import as_history, mistaken
from .columns import OUTCOMES, Columns
from .event import Completion, Event, Invocation, NemesisEvent
from .labels import NO_LABELS, Labels
from .operation import Operation, Outcome, Value, is_of_lock
from .value import ATOMS, to_key, to_value

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from .reading import Reading, Spelled


@dataclass(frozen=True, repr=False)
class History:
    """The operations and faults of one run.

    `operations` are in the order of their invocations, `nemesis` in the order of the journal. `warnings` are sentences
    about what a loader had to leave out or to rearrange. Where `coarse`, events are in the order of their times, and
    nobody knows the order of those of different processes at one time. `initial` is what each object held at first, if
    the recorder says so. `labels` has the names of clients and the kind of times in the file, for reports.
    """

    operations: tuple[Operation, ...] = ()
    nemesis: tuple[NemesisEvent, ...] = ()
    warnings: tuple[str, ...] = ()
    coarse: bool = False
    initial: Value = None
    labels: Labels = NO_LABELS
    reading: "ClassVar[Reading | None]" = None
    """How the file of another recorder was read."""
    began: ClassVar[int | None] = None
    """When its run began, if it comes from one. Reports count times from there."""
    null_stands_for: ClassVar[int | None] = None
    """The first value that the format of the file prescribes. Reads of it were loaded as reads of null."""
    reread: "ClassVar[partial[History] | None]" = None
    """Reads that file again with further options."""

    if TYPE_CHECKING:  # what may be given, of which the fields are made

        def __init__(
            self,
            operations: Iterable[Operation] = (),
            nemesis: Iterable[NemesisEvent] = (),
            warnings: str | Iterable[str] = (),
            coarse: bool = False,
            initial: Value = None,
            labels: Labels = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        """Take operations in any order and any iterable, with any values that `to_value` takes.

        `call` and `return_` may be any numbers that tell what came before what, such as times. Raises UsageError for
        what holds no operations, `HistoryError` for those that cannot have happened.
        """
        from .validation import built  # a loaded history does without it

        operations, coarse = built(_items("operations", self.operations))
        nemesis = tuple(_items("what the nemesis did in a list", self.nemesis))
        if not all(isinstance(event, NemesisEvent) for event in nemesis):
            raise HistoryError("what the nemesis did is a list of splitbrain.NemesisEvent")
        warnings = (self.warnings,) if isinstance(self.warnings, str) else tuple(self.warnings)
        vars(self).update(operations=operations, nemesis=nemesis, warnings=warnings, coarse=self.coarse or coarse)

    @classmethod
    def from_events(cls, events: Iterable[Event], warnings: Sequence[str] = ()) -> "History":
        """Pair invocations with completions; the order of `events` is the real-time order.

        Raises `HistoryError` where the events cannot have been recorded by one recorder: a completion without its
        invocation, of another process or earlier than it; a second completion; an operation number used twice; a
        process that invokes while its last operation is open or after one that ended `info`, but for locks; a key
        that is not null, an integer, a string or a list of those; anything that is not a value (see `to_value`).
        """
        if not isinstance(events, Iterable):
            raise mistaken("History.from_events() takes events", events, as_history(events))
        operations, nemesis = _Pairing().pair(events)
        history = cls.__new__(cls)  # whose values were looked at already
        vars(history).update(operations=operations, nemesis=nemesis, warnings=tuple(warnings))
        return history

    @classmethod
    def from_columns(
        cls,
        columns: Columns,
        nemesis: Iterable[NemesisEvent] = (),
        warnings: Sequence[str] = (),
        *,
        coarse: bool = False,
        initial: Value = None,
    ) -> "History":
        """A history of operations in columns, which become `Operation` objects only when they are first asked for."""
        history = InColumns.__new__(InColumns)
        vars(history).update(columns=columns, nemesis=tuple(nemesis), warnings=tuple(warnings))
        vars(history).update(coarse=coarse, initial=initial)
        return history

    @cached_property
    def columns(self) -> Columns:
        """The operations as arrays, for quick passes over long histories."""
        return Columns.of(self.operations)

    @cached_property
    def outline(self) -> Columns:
        """The same, for passes that ask for few values: these may be read from a file one by one."""
        return self.columns

    @cached_property
    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        """The number of operations for each function and outcome."""
        return Counter((operation.f, operation.outcome) for operation in self.operations)

    @cached_property
    def is_whole(self) -> bool:
        """Whether this is no part of another history: then `index` is each operation's place in this one."""
        return all(operation.index == place for place, operation in enumerate(self.operations))

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, History):
            return NotImplemented
        return all(
            getattr(self, name) == getattr(other, name) for name in ("operations", "nemesis", "warnings", "initial")
        )

    def __len__(self) -> int:
        """How many operations there are."""
        return len(self.operations)

    def __iter__(self) -> Iterator[Operation]:
        """The operations in the order of their invocations."""
        return iter(self.operations)

    @overload
    def __getitem__(self, place: int) -> Operation: ...
    @overload
    def __getitem__(self, place: slice) -> "History": ...
    def __getitem__(self, place: int | slice) -> "Operation | History":
        """The operation at that place, or the history of some in a row."""
        if isinstance(place, slice):
            return self.with_operations(self.operations[place])
        return self.operations[place]

    def by_key(self) -> Mapping[Value, tuple[Operation, ...]]:
        """The operations of each key, in their order in the history; keys in the order of first use."""
        return self._by_key

    def by_process(self) -> Mapping[int, tuple[Operation, ...]]:
        """The operations of each process, in their order in the history; processes in the order of first use."""
        return self._by_process

    def at(self, places: Iterable[int]) -> tuple[Operation, ...]:
        """The operations at these places; where the history is in columns, no others are made."""
        return tuple(map(self.operations.__getitem__, places))

    @cached_property
    def span(self) -> tuple[int, int]:
        """Earliest and latest time of any event, in nanoseconds; (0, 0) of an empty history."""
        times = [operation.invoked for operation in self.operations]
        times += [operation.completed for operation in self.operations if operation.completed is not None]
        times += [event.time for event in self.nemesis]
        return (min(times), max(times)) if times else (0, 0)

    def events(self) -> Iterator[Event]:
        """The events that the history was made from, in order; `History.from_events` of them gives it back.

        Nemesis events are put among the others by their time.
        """
        waiting = list(reversed(self.nemesis))
        for event in _in_order(self.operations):
            while waiting and waiting[-1].time <= event.time:
                yield waiting.pop()
            yield event
        yield from reversed(waiting)

    def __repr__(self) -> str:
        """How many operations there are, in a line: there may be millions."""
        outcomes: Counter[str] = Counter()
        for (_, outcome), number in self.counts.items():
            outcomes[outcome] += number
        listed = ", ".join(f"{outcomes[each]:,} {each}" for each in ("ok", "fail", "info") if outcomes[each])
        found = _count(len(self), "operation") + (f" ({listed})" if listed else "")
        faults = f", {_count(len(self.nemesis), 'fault event')}" if self.nemesis else ""
        return f"<History: {found}{faults}>"

    def _repr_html_(self) -> str:
        """What a notebook shows."""
        return cast(str, resolve("splitbrain.reports.notebook:history_html")(self))

    def filter(self, keep: Callable[[Operation], bool] | None = None, /, **fields: object) -> "History":
        """The history of some operations only: those of which `keep` is true, and whose fields have these values.

        `history.filter(key="x", f="read")`, `history.filter(lambda operation: operation.invoked < 10**9)`. A set stands
        for any of several values: `history.filter(f={"read", "write"})`. Operations keep their numbers, and what the
        nemesis did stays. Raises UsageError for a field that operations do not have, or a value that it never has.
        """
        if keep is not None and not callable(keep):
            raise mistaken("filter() takes a function of an operation, or fields, as in filter(key='x')", keep)
        wanted = [(name, _wanted(name, value)) for name, value in fields.items()]
        kept = (
            operation
            for operation in self.operations
            if all(getattr(operation, name) in values for name, values in wanted) and (keep is None or keep(operation))
        )
        return self.with_operations(kept)

    def plot(self, axes: "Axes | None" = None) -> "Axes":
        """Draw the latency of every operation over time, with faults shaded. Needs matplotlib.

        Draws on `axes`, or on new ones, and returns them.
        """
        return cast("Axes", resolve("splitbrain.reports.plot:latencies")(self, axes))

    def to_porcupine(self) -> list[Any]:
        """The operations for porcupine-py: inputs are `(f, key, input)`, and refused operations are left out."""
        return cast(list[Any], resolve("splitbrain.checkers.linearizability.as_porcupine:operations")(self))

    def with_operations(self, operations: Iterable[Operation]) -> "History":
        """The same history of other operations: some of its own, or its own in other words."""
        history = History.__new__(History)  # whose values were looked at already
        kept = {name: getattr(self, name) for name in ("nemesis", "warnings", "coarse", "initial", "labels")}
        vars(history).update(kept, operations=tuple(operations))
        return history

    def with_columns(self, columns: Columns, *warnings: str) -> "History":
        """The same history of operations in other words, with further warnings."""
        warnings = (*self.warnings, *warnings)
        history = History.from_columns(columns, self.nemesis, warnings, coarse=self.coarse, initial=self.initial)
        vars(history).update(labels=self.labels)
        return history

    def with_labels(self, labels: Labels) -> "History":
        """The same history, with the names of clients and the kind of times that its file has."""
        history = self.with_columns(self.columns)
        vars(history).update(labels=labels)
        return history

    def with_reading(self, reading: "Reading") -> "History":
        """The same history with the reading that gave it, and with a warning for each open question."""
        history = self.with_columns(self.columns, *map(str, reading.questions))
        vars(history).update(reading=reading)
        return history

    @classmethod
    def from_records(cls, records: Iterable[object], fields: "Spelled" = "", answers: "Spelled" = "") -> "History":
        """The history in a list of dictionaries, dataclasses or named tuples, one for each operation or event.

        `{"client": 0, "op": "write", "value": 3, "start": 0.1, "end": 0.2}`: their fields may have any names that those
        of files may have, and `fields` says what is not understood, as in `{"client": "worker"}`.
        """
        from .dictionaries import from_records  # which imports this module

        return from_records(records, fields, answers)

    @classmethod
    def from_pandas(cls, frame: "pd.DataFrame", fields: "Spelled" = "", answers: "Spelled" = "") -> "History":
        """The history in a data frame: one of `to_pandas`, or a row for each operation or event of any recorder.

        `fields` says what columns mean that are not understood, as in `"client=worker,input=argument"`, or a mapping.
        """
        from .table import from_pandas  # which imports this module

        return from_pandas(frame, fields, answers)

    def to_pandas(self) -> "pd.DataFrame":
        """A data frame with one row per operation (columns: see `histories.table`). Imports pandas."""
        from .table import to_pandas  # which imports this module

        return to_pandas(self)

    @cached_property
    def _by_key(self) -> dict[Value, tuple[Operation, ...]]:
        views: dict[Value, list[Operation]] = {}
        for operation in self.operations:
            views.setdefault(operation.key, []).append(operation)
        return {key: tuple(view) for key, view in views.items()}

    @cached_property
    def _by_process(self) -> dict[int, tuple[Operation, ...]]:
        views: dict[int, list[Operation]] = {}
        for operation in self.operations:
            views.setdefault(operation.process, []).append(operation)
        return {process: tuple(view) for process, view in views.items()}


class InColumns(History):
    """A history that was loaded into columns."""

    @cached_property
    def operations(self) -> tuple[Operation, ...]:
        return tuple(self.columns.operations())

    def at(self, places: Iterable[int]) -> tuple[Operation, ...]:
        return super().at(places) if "operations" in vars(self) else tuple(self.outline.operations(places))

    @cached_property
    def span(self) -> tuple[int, int]:
        invoked, completed = self.outline.invoked, self.outline.completed
        times = [event.time for event in self.nemesis]
        times += [min(invoked), max(max(invoked), max(completed))] if invoked else []  # `completed` is never the least
        return (min(times), max(times)) if times else (0, 0)

    @cached_property
    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        return self.columns.counts()

    @cached_property
    def is_whole(self) -> bool:
        return True

    def __len__(self) -> int:
        return len(self.columns)


class _Pairing:
    """Pairs the events of one history. Raises `HistoryError` while it stands at the event that breaks a rule."""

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
            elif isinstance(event, NemesisEvent):
                self.nemesis.append(event)
                continue
            else:
                raise HistoryError(f"{kind.__name__} is not an event of a history")
            rank += 1
        pairs = zip(self.invocations, self.completions, strict=True)
        operations = tuple([_operation(index, *pair) for index, pair in enumerate(pairs)])
        return operations, tuple(self.nemesis)

    def invoke(self, rank: int, event: Invocation) -> None:
        number, process = event.operation, event.process
        if number in self.position:
            raise HistoryError(f"operation {number} is invoked a second time: every operation needs its own number")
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
        """Whether both this and the last operation of the process are of locks, and that was not answered."""
        last = self.position[self.busy[process]]
        return is_of_lock(event.f) and is_of_lock(self.invocations[last][1].f)

    def _why_busy(self, event: Invocation) -> str:
        last = self.busy[event.process]
        ended = self.completions[self.position[last]] is not None
        state = f"after its operation {last} ended info" if ended else f"while its operation {last} is open"
        return (
            f"process {event.process} invokes operation {event.operation} {state}: "
            "its thread must go on under a fresh process number"
        )


def _count(number: int, what: str) -> str:
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def _wanted(name: str, value: object) -> Set[Value]:
    """The values that an operation may have in that field."""
    if name not in Operation.__struct_fields__:
        raise UsageError(f"operations have no {name!r}: they have {', '.join(Operation.__struct_fields__)}")
    try:
        values = frozenset(map(to_value, value)) if isinstance(value, Set) else frozenset((to_value(value),))
    except HistoryError:
        raise mistaken(f"{name} is compared with a value, or a set of values", value) from None
    several = next((each for each in values if isinstance(each, tuple)), ())
    if several and name not in ("key", "input", "output"):
        raise UsageError(f"{name} is one value: for any of several give a set, as in {name}={set(several)!r}")
    if name == "outcome" and not values <= {*OUTCOMES}:
        raise UsageError(f"outcome is ok, fail or info, not {value!r}")
    return values


def _items(what: str, given: Iterable[Any]) -> Iterable[Any]:
    """The argument, if it can hold several. Raises UsageError that says what to write instead."""
    if (
        isinstance(given, Iterable)
        and not isinstance(given, str | bytes | Mapping)
        and not hasattr(given, "itertuples")
    ):
        return given
    raise mistaken(f"History() takes {what}", given, as_history(given))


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


def _in_order(operations: Iterable[Operation]) -> list[Invocation | Completion]:
    """The events of the operations by rank. A completion `info` has no rank of its own: it fills one left over."""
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


def _fill_gaps(
    events: Sequence[tuple[int, Invocation | Completion]], unknown: Iterable[Operation]
) -> list[Invocation | Completion]:
    """The events with the completions `info` of the operations in the gaps of the ranks, earliest completed first."""
    filled: list[Invocation | Completion] = []
    called = {operation.call: operation for operation in unknown}
    eligible: list[tuple[int, int, Operation]] = []
    for rank, event in events:
        while len(filled) < rank and eligible:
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
