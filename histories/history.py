"""One run's operations and nemesis events, in the order in which they happened.

A history has two views, each built on demand from the other: `operations` (objects) and `columns` (arrays). `resolve`
imports a function when it is called, which keeps pandas and the higher layers out of this module's imports.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any, cast, overload

from msgspec.structs import replace
lazy import pandas as pd
lazy from matplotlib.axes import Axes

from splitbrain.errors import HistoryError, UsageError
from splitbrain.support.loading import resolve

from .argument_errors import argument_error, conversion_advice
from .column_functions import time_range
from .columns import OUTCOMES, Columns, Lines
from .event import Event, NemesisEvent
from .field_mapping import COUNT, FieldMapping, Options, RawOption
from .labels import NO_LABELS, Labels
from .operation import Operation, Outcome, Value
from .pairing import events_of, paired
from .source import File, Source, same_part
from .value import to_value
lazy from .dataframe import from_pandas, to_pandas
lazy from .dictionaries import from_records
lazy from .validation import validated_operations


@dataclass(frozen=True, repr=False)
class History:
    """The operations and faults of one run.

    Attributes:
        operations: The operations, in invocation order.
        nemesis: The fault events, in recorded order.
        warnings: Descriptions of anything that the loader omitted or reordered.
        coarse: Whether events are ordered only by timestamp, so that ties between processes have no known order.
        initial: The initial value of each object, if recorded.
        labels: The file's client names and timestamp format, for reports.
        source: Where the history came from. Slices and filtered histories inherit it.
    """

    operations: tuple[Operation, ...] = ()
    nemesis: tuple[NemesisEvent, ...] = ()
    warnings: tuple[str, ...] = ()
    coarse: bool = False
    initial: Value = None
    labels: Labels = NO_LABELS
    source: Source[History] = field(default=Source(), compare=False)

    if TYPE_CHECKING:  # The constructor accepts wider types than the fields have.

        def __init__(
            self,
            operations: Iterable[Operation] = (),
            nemesis: Iterable[NemesisEvent] = (),
            warnings: str | Iterable[str] = (),
            coarse: bool = False,
            initial: Value = None,
            labels: Labels = ...,
            source: Source[History] = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        """Validate and normalize the fields. Operations may be in any order, with any values that `to_value` accepts.

        `call` and `return_` may be any numbers that order the events, such as timestamps. Raises UsageError for an
        argument of the wrong type, and `HistoryError` for inconsistent operations.
        """
        operations, coarse = validated_operations(_items("operations", self.operations))
        nemesis = tuple(_items("a list of nemesis events", self.nemesis))
        if not all(isinstance(event, NemesisEvent) for event in nemesis):
            raise HistoryError("nemesis must be a list of splitbrain.NemesisEvent")
        warnings = (self.warnings,) if isinstance(self.warnings, str) else tuple(self.warnings)
        _set(self, operations=operations, nemesis=nemesis, warnings=warnings, coarse=self.coarse or coarse)

    @classmethod
    def from_events(cls, events: Iterable[Event], warnings: Sequence[str] = ()) -> History:
        """Pair invocations with completions; the order of `events` is the real-time order.

        Raises `HistoryError` if the events are inconsistent: a completion without its invocation, of another process or
        earlier than it; a second completion; an operation number used twice; a process that invokes while its last
        operation is pending or after one that ended `info`, except for locks; a key that is not null, an integer, a
        string or a list of those; anything that is not a value (see `to_value`).
        """
        if not isinstance(events, Iterable):
            raise argument_error("History.from_events() takes events", events, conversion_advice(events))
        operations, nemesis = paired(events)
        return cls._unchecked(operations=operations, nemesis=nemesis, warnings=tuple(warnings))

    @classmethod
    def from_columns(
        cls,
        columns: Columns,
        nemesis: Iterable[NemesisEvent] = (),
        warnings: Sequence[str] = (),
        *,
        coarse: bool = False,
        initial: Value = None,
    ) -> History:
        """Build a history from columns. `Operation` objects are created on first access."""
        return ColumnarHistory._unchecked(
            columns=columns, nemesis=tuple(nemesis), warnings=tuple(warnings), coarse=coarse, initial=initial
        )

    @classmethod
    def _unchecked[H: History](cls: type[H], **fields: object) -> H:
        """Create a history without validation. Omitted fields have their defaults."""
        history = object.__new__(cls)
        _set(history, **fields)
        return history

    @property
    def reading(self) -> FieldMapping | None:
        """How a file in a third-party format was interpreted."""
        return self.source.reading

    @property
    def began(self) -> int | None:
        """The start time of the run, if the history comes from one. Reports show times relative to it."""
        return self.source.began

    @property
    def null_stands_for(self) -> int | None:
        """The initial value that the file format prescribes."""
        return self.source.null_stands_for

    @property
    def reread(self) -> Callable[[Options], History] | None:
        """A function that rereads the file with additional options.

        For a subset of a history, it returns that subset.
        """
        return None if self.source.file is None else self._reread

    def _reread(self, options: Options) -> History:
        """Reread the file, and repeat the changes that turned the history as `loaded` into this one."""
        file = self.source.file
        assert file is not None
        other = file.read(options)
        if self.source.unjudged != file.loaded.source.unjudged:  # The reason why it cannot be reported as valid.
            other = other.with_source(unjudged=self.source.unjudged)
        if self.source.truncation != file.loaded.source.truncation:  # It was joined from several files.
            other = other.with_source(truncation=self.source.truncation, last_line=self.source.last_line)
        if self.columns is not file.loaded.columns:  # It was sliced, filtered or translated.
            other = other.with_operations(same_part(self.operations, file.loaded.operations, other.operations))
        return other if self.initial == file.loaded.initial else other.with_initial(self.initial)

    @cached_property
    def columns(self) -> Columns:
        """The operations as arrays, for quick passes over long histories."""
        return Columns.of(self.operations)

    @cached_property
    def outline(self) -> Columns:
        """Like `columns`, but values may be read lazily from the file. For passes that need few of them."""
        return self.columns

    @cached_property
    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        """The number of operations for each function and outcome."""
        return Counter((operation.f, operation.outcome) for operation in self.operations)

    @cached_property
    def is_whole(self) -> bool:
        """Whether this is a complete history rather than a subset, so that `index` is each operation's position."""
        return all(operation.index == position for position, operation in enumerate(self.operations))

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, History):
            return NotImplemented
        return all(
            getattr(self, name) == getattr(other, name) for name in ("operations", "nemesis", "warnings", "initial")
        )

    def __len__(self) -> int:
        return len(self.operations)

    def __iter__(self) -> Iterator[Operation]:
        """The operations in the order of their invocations."""
        return iter(self.operations)

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> History: ...
    def __getitem__(self, index: int | slice) -> Operation | History:
        """Return the operation at an index, or a history for a slice."""
        if isinstance(index, slice):
            return self.with_operations(self.operations[index])
        return self.operations[index]

    def by_key(self) -> Mapping[Value, tuple[Operation, ...]]:
        """The operations of each key, in their order in the history; keys in the order of first use."""
        return self._by_key

    def by_process(self) -> Mapping[int, tuple[Operation, ...]]:
        """The operations of each process, in their order in the history; processes in the order of first use."""
        return self._by_process

    def at(self, places: Iterable[int]) -> tuple[Operation, ...]:
        """The operations at these positions, without materializing the others."""
        return tuple(map(self.operations.__getitem__, places))

    @cached_property
    def span(self) -> tuple[int, int]:
        """Earliest and latest time of any event, in nanoseconds; (0, 0) of an empty history."""
        times = [operation.invoked for operation in self.operations]
        times += [operation.completed for operation in self.operations if operation.completed is not None]
        times += [event.time for event in self.nemesis]
        return (min(times), max(times)) if times else (0, 0)

    def events(self) -> Iterator[Event]:
        """Yield the history's events in order. This is the inverse of `History.from_events`.

        Nemesis events are interleaved by time.
        """
        waiting = list(reversed(self.nemesis))
        for event in events_of(self.operations):
            while waiting and waiting[-1].time <= event.time:
                yield waiting.pop()
            yield event
        yield from reversed(waiting)

    def __repr__(self) -> str:
        """Summarize the history in one line, because it may have millions of operations."""
        outcomes: Counter[str] = Counter()
        for (_, outcome), number in self.counts.items():
            outcomes[outcome] += number
        listed = ", ".join(
            f"{outcomes[outcome]:,} {outcome}" for outcome in ("ok", "fail", "info") if outcomes[outcome]
        )
        summary = _count(len(self), "operation") + (f" ({listed})" if listed else "")
        faults = f", {_count(len(self.nemesis), 'fault event')}" if self.nemesis else ""
        return f"<History: {summary}{faults}>"

    def _repr_html_(self) -> str:
        """Render the history in a notebook."""
        return cast(str, resolve("splitbrain.reports.html.notebook:history_html")(self))

    def filter(self, keep: Callable[[Operation], bool] | None = None, /, **fields: object) -> History:
        """Return a history of the operations for which `keep` is true and whose fields have these values.

        `history.filter(key="x", f="read")`, `history.filter(lambda operation: operation.invoked < 10**9)`. A set
        matches any of several values: `history.filter(f={"read", "write"})`. Operations keep their numbers, and fault
        events are preserved. Raises UsageError for an unknown field or an impossible value.
        """
        if keep is not None and not callable(keep):
            raise argument_error("filter() takes a function of an operation, or fields, as in filter(key='x')", keep)
        criteria = [(name, _filter_values(name, value)) for name, value in fields.items()]
        selected = (
            operation
            for operation in self.operations
            if all(getattr(operation, name) in values for name, values in criteria)
            and (keep is None or keep(operation))
        )
        return self.with_operations(selected)

    def plot(self, axes: Axes | None = None) -> Axes:
        """Draw the latency of every operation over time, with faults shaded. Needs matplotlib.

        Draws on `axes`, or on new ones, and returns them.
        """
        return cast("Axes", resolve("splitbrain.reports.html.plot:latencies")(self, axes))

    def to_porcupine(self) -> list[Any]:
        """The operations for porcupine-py: inputs are `(f, key, input)`, and failed operations are omitted."""
        return cast(list[Any], resolve("splitbrain.checkers.linearizability.as_porcupine:operations")(self))

    def with_operations(self, operations: Iterable[Operation]) -> History:
        """Return a copy with a subset or a translation of its operations."""
        return History._unchecked(**self._metadata(), operations=tuple(operations))

    def with_columns(self, columns: Columns, *warnings: str) -> History:
        """Return a copy with translated operations and additional warnings."""
        return ColumnarHistory._unchecked(**self._metadata(), columns=columns).with_warnings(
            (*self.warnings, *warnings)
        )

    def with_lines(self, lines: Lines | None) -> History:
        """Return a copy with these line numbers."""
        return self._with(columns=replace(self.columns, lines=lines))

    def with_warnings(self, warnings: Iterable[str]) -> History:
        """Return a copy with its warnings replaced."""
        return self._with(warnings=tuple(warnings))

    def with_initial(self, initial: Value) -> History:
        """Return a copy with these initial values."""
        return self.with_columns(self.columns)._with(initial=initial)

    def with_labels(self, labels: Labels) -> History:
        """Return a copy with these client names and this timestamp format."""
        return self._with(labels=labels)

    def with_source(self, **facts: Any) -> History:
        """Return a copy with updated source metadata, as in `with_source(began=0)`."""
        return self._with(source=replace(self.source, **facts))

    def with_reading(self, reading: FieldMapping) -> History:
        """Return a copy with this field mapping, and a warning for each ambiguity."""
        return self.with_columns(self.columns, *map(str, reading.questions)).with_source(reading=reading)

    def with_reader(self, read: Callable[[Options], History]) -> History:
        """Return a copy with a function that rereads its file with additional options."""
        loaded = self.with_columns(self.columns)  # Its copies share one `columns` object, which `_reread` tests.
        return loaded.with_source(file=File(read, loaded))

    def for_export(self) -> History:
        """Return a copy that is marked as unresolved if it would get another verdict without its file."""
        source, reading = self.source, self.reading or FieldMapping()
        is_incomplete = source.truncation or source.unjudged or (source.last_line and not source.last_line.is_ignored)
        if source.unresolved or not (is_incomplete or reading.questions or reading.with_meaning(COUNT)):
            return self
        return self.with_source(unresolved=resolve("splitbrain.bench.checking.files.check:unresolved_reason")(self))

    def _metadata(self) -> dict[str, object]:
        """All fields but the operations."""
        return {name: getattr(self, name) for name in ("nemesis", "warnings", "coarse", "initial", "labels", "source")}

    def _with(self, **fields: object) -> History:
        """Return a copy with these fields replaced. No cached property may depend on them."""
        return self._unchecked(**{**vars(self), **fields})

    @classmethod
    def from_records(cls, records: Iterable[object], fields: RawOption = "", answers: RawOption = "") -> History:
        """Build a history from dictionaries, dataclasses or named tuples, one per operation or event.

        Example record: `{"client": 0, "op": "write", "value": 3, "start": 0.1, "end": 0.2}`. Field names are inferred
        as for files. Use `fields` to map unrecognized ones, as in `{"client": "worker"}`.
        """
        return from_records(records, fields, answers)

    @classmethod
    def from_pandas(cls, frame: pd.DataFrame, fields: RawOption = "", answers: RawOption = "") -> History:
        """Build a history from a DataFrame with one row per operation or event, such as the output of `to_pandas`.

        `fields` maps unrecognized columns, as a mapping or as in `"client=worker,input=argument"`.
        """
        return from_pandas(frame, fields, answers)

    def to_pandas(self) -> pd.DataFrame:
        """A data frame with one row per operation (columns: see `histories.dataframe`). Imports pandas."""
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


class ColumnarHistory(History):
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
        if invoked:
            first, last_invoked = time_range(invoked)
            _, last_completed = time_range(completed)  # `completed` is never the least
            times += [first, max(last_invoked, last_completed)]
        return (min(times), max(times)) if times else (0, 0)

    @cached_property
    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        return self.columns.counts()

    @cached_property
    def is_whole(self) -> bool:
        return True

    def __len__(self) -> int:
        return len(self.columns)


def _set(history: History, **fields: object) -> None:
    """Set fields of a frozen history during its construction."""
    for name, value in fields.items():
        object.__setattr__(history, name, value)


def _count(number: int, what: str) -> str:
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def _filter_values(name: str, value: object) -> Set[Value]:
    """Validate a `filter` argument, and return the set of values that it matches."""
    if name not in Operation.__struct_fields__:
        raise UsageError(f"operations have no field {name!r}: the fields are {', '.join(Operation.__struct_fields__)}")
    try:
        values = frozenset(map(to_value, value)) if isinstance(value, Set) else frozenset((to_value(value),))
    except HistoryError:
        raise argument_error(f"{name} must be a value or a set of values", value) from None
    several = next((item for item in values if isinstance(item, tuple)), ())
    if several and name not in ("key", "input", "output"):
        raise UsageError(f"{name} takes one value: to match several, pass a set, as in {name}={set(several)!r}")
    if name == "outcome" and not values <= {*OUTCOMES}:
        raise UsageError(f"outcome must be ok, fail or info, not {value!r}")
    return values


def _items(expected: str, argument: Iterable[Any]) -> Iterable[Any]:
    """Return the argument if it is a suitable iterable. Otherwise, raise UsageError with advice."""
    if (
        isinstance(argument, Iterable)
        and not isinstance(argument, str | bytes | Mapping)
        and not hasattr(argument, "itertuples")  # A DataFrame would yield its column names.
    ):
        return argument
    raise argument_error(f"History() takes {expected}", argument, conversion_advice(argument))
