"""Converts the steps of `txn` operations in a history to columns."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.columns import NEVER, OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.initial import of_keys
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.transactions.columns import (
    APPEND,
    DELETE,
    EXISTS,
    FAIL,
    IF_EMPTY,
    INFO,
    LIST,
    OK,
    READS,
    SCAN,
    Step,
    Transactions,
)
from splitbrain.histories.transactions.open_reads import AmbiguousRead
from splitbrain.histories.transactions.step_lists import QUERIES, STEPS, are_steps

from ..models.values import canonical, format_model_value
from ..signatures import Shape, Signature, Signatures
from .limits import until_spent

if TYPE_CHECKING:
    from splitbrain.histories.transactions.assembly import Assembly

NULL: Final = "<null>"
"""Stands for null where keys start with another value, because None always means the initial value."""
_PLAIN: Final = frozenset((int, str, type(None), AmbiguousRead))
"""The types of values that are their own canonical form."""


def are_transactions(history: History) -> bool:
    """Whether the operations of a history are transactions, and nothing else."""
    if "transactions" in vars(history):
        return True
    columns = history.columns
    if not len(columns) or not all(are_steps(columns.values[given]) for given in columns.input[:100]):
        return False
    inputs = [columns.values[given] for given in dict.fromkeys(columns.input)]
    return all(map(are_steps, inputs)) and any(columns.values[given] for given in columns.input[:1000])


def signatures_in(history: History) -> Signatures:
    """The operations that `transactions_of` takes: `txn`, and those with any other name whose inputs are steps."""
    names = {f for f, _ in history.counts}
    if names <= {"txn"}:
        return {"txn": Signature()}
    others = {each.f for each in history if are_steps(each.input)} - {"txn"}
    if not others and "txn" not in names:  # only the answers have the steps
        return dict.fromkeys(
            {"txn", *(each.f for each in history if each.output and are_steps(each.output))}, Signature()
        )
    return {"txn": Signature(), **dict.fromkeys(others, Signature(_Steps("a list of steps")))}


class _Steps(Shape):
    def fits(self, value: Value) -> bool:
        return are_steps(value)


def transactions_of(history: History, spent: Callable[[], bool] = lambda: False) -> Transactions:
    """The transactions of a history in columns; other operations are left out.

    Raises HistoryError for a transaction that is not a list of steps, and TooLongError once `spent()`.
    """
    known = vars(history).get("transactions")  # of a file, in which they were read at once
    return known if isinstance(known, Transactions) else _assembled(history, spent, phantoms=True)


def with_open_reads(history: History) -> Transactions:
    """The same, with an open read for each read of a value that was written twice to a register."""
    return _assembled(history, lambda: False, phantoms=True, expanded=True)


def _assembled(history: History, spent: Callable[[], bool], *, phantoms: bool, expanded: bool = False) -> Transactions:
    from splitbrain.histories.transactions.assembly import Assembly  # every check loads this module

    columns = history.columns
    txn = {number for number in set(columns.f) if columns.values[number] == "txn"}
    rows: Sequence[int] = range(len(columns))
    if not txn.issuperset(columns.f):
        rows = [
            row for row, f in enumerate(columns.f) if f in txn or are_steps(columns.values[columns.input[row]])
        ] or rows
    read = _Reader(columns, rows, history.initial, spent, phantoms=phantoms, expanded=expanded)
    assembly = Assembly(read.registers)
    calls, returns = _by_times(columns) if history.coarse else (columns.call, columns.return_)
    for row in rows:
        t = assembly.begin(columns.process[row], calls[row])
        assembly.end(t, columns.outcome[row], returns[row])
    for t in until_spent(_by_answers(assembly), spent):
        assembly.add(t, read.canonical_steps(t))
        if assembly.outcome[t] == OK:
            for key, value, version in read.versions(t):
                assembly.give(key, value, version)
    if not history.is_whole:  # the operations of a part keep their numbers
        rows = [each.index for each in history.at(rows)]
    given = assembly.transactions(read.steps.__getitem__, rows)
    items = (
        partial(_assembled, history, lambda: False, phantoms=False)
        if phantoms and read.kinds & {SCAN, EXISTS}
        else None
    )
    return replace(
        given, omitted=read.omitted, coarse=history.coarse, expanded=read.expanded, items=items, unsure=read.unsure
    )


def operations_at(history: History, rows: Iterable[int]) -> tuple[Operation, ...]:
    """The operations that these `rows` of the history's transactions name."""
    if history.is_whole:
        return history.at(rows)
    return tuple(map({each.index: each for each in history}.__getitem__, rows))


def orders_only(given: Transactions) -> Transactions:
    """The transactions with only the longest read of each list, without appends that are not known to be committed."""
    dirty: set[Hashable] = set()
    longest: dict[Hashable, tuple[Value, ...]] = {}
    lists = {canonical(given.key_named(k)) for k, kind in enumerate(given.ordered) if kind == LIST}
    for t in range(len(given)):
        for f, key, value, *_ in given.steps_of(t):
            if f == APPEND and given.outcome[t] != OK:
                dirty.add(canonical((key, value)))
            elif f in READS and given.outcome[t] == OK and isinstance(value, tuple):
                longest[canonical(key)] = max(longest.get(canonical(key), ()), value, key=len)

    def cleaned(steps: Sequence[Sequence[Value]]) -> Iterator[Sequence[Value]]:
        for f, key, value, *rest in steps:
            if isinstance(value, AmbiguousRead):
                continue
            if f not in READS or not isinstance(value, tuple) or canonical(key) not in lists:
                yield f, key, value, *rest
            elif value == longest.get(canonical(key)):
                yield f, key, tuple(each for each in value if canonical((key, each)) not in dirty), *rest

    history = history_with(given, lambda t: cleaned(given.steps_of(t)))
    return replace(transactions_of(history), rows=given.rows, omitted=given.omitted)


def history_with(given: Transactions, steps_of: Callable[[int], Any]) -> History:
    """The transactions as operations with these steps. Positions of events stand in for times."""

    def operation(t: int) -> Operation:
        steps, end = tuple(steps_of(t)), None if given.return_[t] == NEVER else given.return_[t]
        return Operation(
            index=t,
            process=t if given.coarse else given.process[t],
            f="txn",
            input=tuple((step[0], step[1], None) if step[0] in READS else step for step in steps),
            output=steps if given.outcome[t] == OK else None,
            outcome=OUTCOMES[given.outcome[t]],
            call=given.call[t],
            return_=end,
            invoked=given.call[t],
            completed=end,
        )

    return History().with_operations(map(operation, range(len(given))))


def _by_times(columns: Columns) -> tuple[list[int], list[int]]:
    """The positions of calls and returns, if of events with equal times the calls come first."""
    events = [(time, 0, row) for row, time in enumerate(columns.invoked)]
    events += [(time, 1, row) for row, time in enumerate(columns.completed) if columns.return_[row] != NEVER]
    positions = [NEVER] * len(columns), [NEVER] * len(columns)
    for position, (_, kind, row) in enumerate(sorted(events)):
        positions[kind][row] = position
    return positions


def _by_answers(assembly: "Assembly") -> list[int]:
    """The transactions that were ok as they were answered, then all others."""
    ok = [t for t, outcome in enumerate(assembly.outcome) if outcome == OK]
    ok.sort(key=assembly.return_.__getitem__)
    return ok + [t for t, outcome in enumerate(assembly.outcome) if outcome != OK]


class _Reader:
    """Finds the steps of each transaction: as it answered, or as it was asked if it gave no answer."""

    def __init__(
        self,
        columns: Columns,
        rows: Sequence[int],
        initial: Value,
        spent: Callable[[], bool],
        *,
        phantoms: bool,
        expanded: bool,
    ) -> None:
        self.columns, self.initial = columns, None if initial == () else initial
        self.initial_of = of_keys(initial)
        requests: Any = () if initial is None else filter(are_steps, (columns.values[columns.input[r]] for r in rows))
        self.lists = {canonical(step[1]) for steps in requests for step in steps if STEPS[step[0]] == APPEND}
        """Keys that are appended to. They are only needed with first values."""
        self.omitted = ""
        self.steps: list[Any] = [*map(self._recorded, until_spent(rows, spent))]
        self.kinds = {step[0] for steps in self.steps for step in steps}
        self.expanded = expanded or not self.kinds.isdisjoint((DELETE, SCAN, EXISTS, IF_EMPTY))
        self.unsure = [t for t, row in enumerate(rows) if columns.outcome[row] == INFO and self._has_read(t, row)]
        if self.expanded:
            from .expansion import Expansion

            outcomes = [columns.outcome[row] for row in rows]
            expansion = Expansion(self.steps, outcomes, rows, self.initial, spent, phantoms=phantoms)
            self.steps, self.omitted = expansion.steps, self.omitted or expansion.omitted
        if self.initial is not None:
            self.steps = [*map(self._from_empty, self.steps)]
        self.registers: set[Hashable] = set()
        self.repeated: dict[tuple[Hashable, Hashable], str] = {}
        """Values of registers that do not identify a writer, each with the reason. Their reads are left out."""
        self.opaque: dict[Hashable, str] = {}
        """Lists whose elements do not identify a writer, each with the reason. All their steps are left out."""
        self._classify(rows)

    def _has_read(self, t: int, row: int) -> bool:
        """Whether the history says what a transaction of unknown outcome has read if it committed."""
        answer = self.columns.values[self.columns.output[row]]
        return are_steps(answer) or any(step[0] == IF_EMPTY for step in self.steps[t])

    def _classify(self, rows: Sequence[int]) -> None:
        kinds: dict[Hashable, bool] = {}
        written: set[tuple[Hashable, Hashable]] = set()
        for row, steps in zip(rows, self.steps, strict=True):
            for f, key, value, *_ in (step for step in steps if step[0] not in READS):
                on = canonical(key)
                if kinds.setdefault(on, f == APPEND) != (f == APPEND):
                    self.opaque.setdefault(
                        on, f"key {format_model_value(key)} is both a list and a register (operation {row})"
                    )
                if self.columns.outcome[row] == FAIL:
                    continue
                if f != APPEND and value in (None, ()):
                    self.repeated.setdefault(
                        (on, None), f"operation {row} resets key {format_model_value(key)} to its initial value"
                    )
                elif (on, canonical(value)) in written:
                    why = (
                        f"operation {row} writes {format_model_value(value)} to key {format_model_value(key)} "
                        "again, but values must be unique"
                    )
                    if f == APPEND:
                        self.opaque.setdefault(on, why)
                    self.repeated.setdefault((on, canonical(value)), why)
                written.add((on, canonical(value)))
        self.registers = {on for on, is_list in kinds.items() if not is_list}

    def _recorded(self, row: int) -> Sequence[Step]:
        """The steps, with the values that the reads found if these are known."""
        columns = self.columns
        given, answer = columns.values[columns.input[row]], columns.values[columns.output[row]]
        known = columns.outcome[row] == OK and answer is not None
        steps = answer if known else given
        if not are_steps(steps):
            raise OperationError(
                f'operation {row}: a transaction must be a list of steps like ["r", "x", null] and ["append", "x", 1], '
                f"not {format_model_value(steps)[:80]}",
                row,
            )
        found = self._normal(steps)
        if columns.outcome[row] != OK or (known and (not are_steps(given) or len(cast("Any", given)) <= len(found))):
            return found
        # The answer lacks steps. If it has all reads, the request has the rest.
        asked, reads = self._normal(given), [step for step in found if known and step[0] in QUERIES]
        if [step[1] for step in reads] == [step[1] for step in asked if step[0] in QUERIES]:
            answers = iter(reads)
            return [next(answers) if step[0] in QUERIES else step for step in asked]
        self.omitted = self.omitted or f"operation {row} is ok, but lacks the results of its reads"
        return [step for step in asked if step[0] not in QUERIES]

    def _normal(self, steps: Any) -> list[Any]:
        return [s if len(s) > 2 and STEPS[s[0]] == s[0] else (STEPS[s[0]], s[1], *(s[2:] or [None])) for s in steps]

    def _from_empty(self, steps: Any) -> list[Any]:
        """The steps with None for each initial value."""
        return [(f, key, v if f == APPEND else self._since_initial(key, v), *rest) for f, key, v, *rest in steps]

    def _since_initial(self, key: Value, value: Value) -> Value:
        """The value as if the key had been empty at first. A list loses its first elements."""
        first = self.initial if self.initial_of is None else self.initial_of.get(str(key))
        if first in (None, ()):
            return value
        if canonical(value) == canonical(first):
            return None
        if not isinstance(first, tuple) or canonical(key) not in self.lists:
            return NULL if value in (None, ()) else value
        elements = value if isinstance(value, tuple) else ()
        return elements[len(first) :] if canonical(elements[: len(first)]) == canonical(first) else (NULL, *elements)

    def canonical_steps(self, t: int) -> Iterator[Sequence[object]]:
        """The steps that identify their writers, with keys and values in canonical form."""
        is_unique = not self.opaque and not self.repeated
        for step in self.steps[t]:
            f, key, value = step = step[:3]
            if is_unique and type(key) in _PLAIN and type(value) in _PLAIN and key in self.registers:
                yield step
                continue
            on, found = canonical(key), None if value == () else value
            if on in self.opaque:
                self.omitted = self.omitted or self.opaque[on]
            elif f not in READS:
                yield f, on, canonical(value)
            elif on not in self.registers and found is not None:
                yield f, on, [*map(canonical, found if isinstance(found, tuple) else (found,))]
            elif why := self.repeated.get((on, canonical(found))):
                self.omitted = self.omitted or why
            else:
                yield f, on, found if type(found) is AmbiguousRead else canonical(found)

    def versions(self, t: int) -> Iterator[tuple[Hashable, Hashable, Value]]:
        """Registers and their values, with the versions that the database gave them."""
        for _, key, *rest in (step for step in self.steps[t] if len(step) > 3):
            if None not in rest:
                on, value = canonical(key), canonical(rest[0])
                if on in self.registers and on not in self.opaque and (on, value) not in self.repeated:
                    yield on, value, rest[1]
