"""Converts a history's `txn` operations to `Transactions`: the integer arrays (columns) that the checker works on.

A transaction is a list of steps (f, key, value), each optionally followed by the database's version. For example,
`["r", "x", [5, 8]]` is stored as a read of version 2 of the key number for x. `_Reader` normalizes the steps, and
`Assembly` assigns the numbers. Steps that do not identify a writer are left out. `omitted` then has the reason, and no
isolation level can be shown to hold.

`t` is a transaction number, and `rows[t]` its row in `history.columns`, whose names, inputs and outputs are indexes
into `columns.values`. An *open read* is one that several writes could explain.
"""

from array import array
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.errors import InvalidResponseError, OperationError
from splitbrain.histories.column_functions import first_overlap
from splitbrain.histories.columns import NEVER, OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.initial import values_by_key
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.transactions.columns import (
    APPEND,
    DELETE,
    EXISTS,
    FAIL,
    IF_EMPTY,
    INFO,
    OK,
    READS,
    SCAN,
    Step,
    Transactions,
)
from splitbrain.histories.transactions.open_reads import AmbiguousRead
from splitbrain.histories.transactions.step_lists import QUERIES, STEPS, are_steps, has_lazy_steps
from splitbrain.support.time_limit import in_time, time_limit
lazy from splitbrain.histories.transactions.assembly import Assembly
lazy from splitbrain.histories.transactions.reader import from_columns

from ..models.transaction_responses import step_mismatch
from ..models.values import canonical, format_model_value
from ..signatures import Shape, Signature, Signatures
from ..ties import overlapping_positions
lazy from .expansion import Expansion

NULL: Final = "<null>"
"""Stands for null where keys start with another value, because None always means the initial value."""
_PLAIN: Final = frozenset((int, str, type(None), AmbiguousRead))
"""The types of values that are their own canonical form."""


def signatures_in(history: History) -> Signatures:
    """Return the signatures that `transactions_of` accepts: `txn`, and other operations whose inputs are steps."""
    names = {f for f, _ in history.counts}
    if names <= {"txn"}:
        return {"txn": Signature()}
    others = {operation.f for operation in history if are_steps(operation.input)} - {"txn"}
    if not others and "txn" not in names:  # Only the responses contain the steps.
        return dict.fromkeys(
            {"txn", *(each.f for each in history if each.output and are_steps(each.output))}, Signature()
        )
    return {"txn": Signature(), **dict.fromkeys(others, Signature(_Steps("a list of steps")))}


class _Steps(Shape):
    def fits(self, value: Value) -> bool:
        return are_steps(value)


def transactions_of(history: History, spent: Callable[[], bool] = lambda: False) -> Transactions:
    """The transactions of a history in columns; other operations are left out.

    Raises HistoryError for a transaction that is not a list of steps, InvalidResponseError for a response that does
    not repeat its request, and OutOfTimeError once `spent()`.
    """
    known = vars(history).get("transactions")  # Set if the loader built the columns directly.
    if isinstance(known, Transactions):
        return known
    with time_limit(spent):
        return _assembled_natively(history) or _assembled(history, phantoms=True)


def with_open_reads(history: History) -> Transactions:
    """Like `transactions_of`, but turn reads of repeated register values into open reads."""
    return _assembled(history, phantoms=True, expanded=True)


def _assembled_natively(history: History) -> Transactions | None:
    """Return the result of `_assembled` if the loader left the steps undecoded and they are plain, or else None."""
    if history.initial is not None or not has_lazy_steps(history) or not history.is_whole:
        return None
    columns = history.columns
    calls, returns = overlapping_positions(columns) if history.coarse else (columns.call, columns.return_)
    transactions = from_columns(columns, array("i", calls), array("i", returns))
    if transactions is None:
        return None
    has_overlap = first_overlap(columns.process, columns.call, columns.return_) is not None
    unawaited = frozenset(_unawaited(columns, transactions.rows) if has_overlap else ())
    return replace(transactions, coarse=history.coarse, unawaited=unawaited)


def _assembled(history: History, *, phantoms: bool, expanded: bool = False) -> Transactions:
    """Build the columns. With `phantoms`, scans also read absent keys. `expanded` forces the use of expansion.py."""
    columns = history.columns
    # Select the transactions. If there are none, keep all rows: their responses may have the steps.
    txn_name_ids = {number for number in set(columns.f) if columns.values[number] == "txn"}
    rows: Sequence[int] = range(len(columns))
    if not txn_name_ids.issuperset(columns.f):
        rows = [
            row for row, f in enumerate(columns.f) if f in txn_name_ids or are_steps(columns.values[columns.input[row]])
        ] or rows
    reader = _Reader(history, rows, phantoms=phantoms, expanded=expanded)

    # Register all transactions, and then add their steps. With `coarse` times, equal timestamps are concurrent.
    assembly = Assembly(reader.registers)
    calls, returns = overlapping_positions(columns) if history.coarse else (columns.call, columns.return_)
    for row in in_time(rows):
        t = assembly.begin(columns.process[row], calls[row])
        assembly.end(t, columns.outcome[row], returns[row])
    for t in in_time(_in_response_order(assembly)):
        assembly.add(t, reader.canonical_steps(t))
        if assembly.outcome[t] == OK:
            for key, value, version in reader.versions(t):
                assembly.set_revision(key, value, version)
    unawaited = frozenset(_unawaited(columns, rows))
    if not history.is_whole:  # A partial history keeps its original operation indexes.
        rows = [operation.index for operation in history.at(rows)]
    transactions = assembly.transactions(reader.steps.__getitem__, rows)
    has_predicates = phantoms and reader.kinds & {SCAN, EXISTS}
    # Levels that allow phantoms build this second set of columns on demand.
    items = partial(_assembled, history, phantoms=False) if has_predicates else None
    return replace(
        transactions,
        omitted=reader.omitted,
        coarse=history.coarse,
        expanded=reader.expanded,
        items=items,
        unsure=reader.unsure,
        unawaited=unawaited,
    )


def _unawaited(columns: Columns, rows: Sequence[int]) -> Iterator[int]:
    """Yield the transactions that had not returned when their process called its next one."""
    latest: dict[int, int] = {}
    for t, row in enumerate(rows):
        process = columns.process[row]
        previous = latest.get(process)
        if previous is not None:
            end = columns.return_[rows[previous]]
            if end == NEVER or end > columns.call[row]:
                yield previous
        latest[process] = t


def operations_at(history: History, rows: Iterable[int]) -> tuple[Operation, ...]:
    """Return the operations for entries of `Transactions.rows`."""
    if history.is_whole:
        return history.at(rows)
    return tuple(map({operation.index: operation for operation in history}.__getitem__, rows))


def history_with(transactions: Transactions, steps_of: Callable[[int], Any]) -> History:
    """Convert the transactions to a history with the steps from `steps_of`. Event positions serve as times."""

    def operation(t: int) -> Operation:
        steps = tuple(steps_of(t))
        end = None if transactions.return_[t] == NEVER else transactions.return_[t]
        return Operation(
            index=t,
            process=t if transactions.coarse else transactions.process[t],
            f="txn",
            input=tuple((step[0], step[1], None) if step[0] in READS else step for step in steps),
            output=steps if transactions.outcome[t] == OK else None,
            outcome=OUTCOMES[transactions.outcome[t]],
            call=transactions.call[t],
            return_=end,
            invoked=transactions.call[t],
            completed=end,
        )

    return History().with_operations(map(operation, in_time(range(len(transactions)))))


def _in_response_order(assembly: Assembly) -> list[int]:
    """Return the committed transactions in response order, followed by all others."""
    ok = [t for t, outcome in enumerate(assembly.outcome) if outcome == OK]
    ok.sort(key=assembly.return_.__getitem__)
    return ok + [t for t, outcome in enumerate(assembly.outcome) if outcome != OK]


class _Reader:
    """Extracts each transaction's steps from its response, or from its request if there is no response."""

    def __init__(self, history: History, rows: Sequence[int], *, phantoms: bool, expanded: bool) -> None:
        self.columns = columns = history.columns
        self._mismatch = step_mismatch(history)
        self._indexes = range(len(columns)) if history.is_whole else [operation.index for operation in history]
        initial = history.initial
        self.initial = None if initial == () else initial
        self.initial_of = values_by_key(initial)
        requests: Any = () if initial is None else filter(are_steps, (columns.values[columns.input[r]] for r in rows))
        self.lists = {canonical(step[1]) for steps in requests for step in steps if STEPS[step[0]] == APPEND}
        """The keys that are appended to. Computed only if there are initial values."""
        self.omitted = ""
        self.steps: list[Any] = [*map(self._recorded, in_time(rows))]
        self.kinds = {step[0] for steps in self.steps for step in steps}
        self.expanded = expanded or not self.kinds.isdisjoint((DELETE, SCAN, EXISTS, IF_EMPTY))
        self.unsure = [t for t, row in enumerate(rows) if columns.outcome[row] == INFO and self._has_read(t, row)]
        if self.expanded:
            outcomes = [columns.outcome[row] for row in rows]
            indexes = [self._indexes[row] for row in rows]
            expansion = Expansion(self.steps, outcomes, indexes, self.initial, phantoms=phantoms)
            self.steps, self.omitted = expansion.steps, self.omitted or expansion.omitted
        if self.initial is not None:
            self.steps = [*map(self._relative_steps, in_time(self.steps))]
        self.registers: set[Hashable] = set()
        self.repeated: dict[tuple[Hashable, Hashable], str] = {}
        """Values of registers that do not identify a writer, each with the reason. Their reads are left out."""
        self.opaque: dict[Hashable, str] = {}
        """Lists whose elements do not identify a writer, each with the reason. All their steps are left out."""
        self._classify(rows)

    def _has_read(self, t: int, row: int) -> bool:
        """Whether the history says what a transaction of unknown outcome has read if it committed."""
        response = self.columns.values[self.columns.output[row]]
        return are_steps(response) or any(step[0] == IF_EMPTY for step in self.steps[t])

    def _classify(self, rows: Sequence[int]) -> None:
        """Fill `registers`, `repeated` and `opaque` from the writes."""
        is_list_by_key: dict[Hashable, bool] = {}
        written: set[tuple[Hashable, Hashable]] = set()
        for row, steps in zip(in_time(rows), self.steps, strict=True):
            writes = (step for step in steps if step[0] not in READS)
            for f, key, value, *_ in writes:
                key_id = canonical(key)
                if is_list_by_key.setdefault(key_id, f == APPEND) != (f == APPEND):
                    self.opaque.setdefault(
                        key_id, f"key {format_model_value(key)} is both a list and a register (operation {row})"
                    )
                if self.columns.outcome[row] == FAIL:
                    continue
                if f != APPEND and value in (None, ()):
                    self.repeated.setdefault(
                        (key_id, None), f"operation {row} resets key {format_model_value(key)} to its initial value"
                    )
                elif (key_id, canonical(value)) in written:
                    why = (
                        f"operation {row} writes {format_model_value(value)} to key {format_model_value(key)} "
                        "again, but values must be unique"
                    )
                    if f == APPEND:
                        self.opaque.setdefault(key_id, why)
                    self.repeated.setdefault((key_id, canonical(value)), why)
                written.add((key_id, canonical(value)))
        self.registers = {key_id for key_id, is_list in is_list_by_key.items() if not is_list}

    def _recorded(self, row: int) -> Sequence[Step]:
        """Return a transaction's normalized steps, with the read results if they are known."""
        columns = self.columns
        request = columns.values[columns.input[row]]
        response = columns.values[columns.output[row]]
        if columns.outcome[row] == OK and (mismatch := self._mismatch(request, response)):
            raise InvalidResponseError(f"operation {self._indexes[row]}: {mismatch}", self._indexes[row])
        has_response = columns.outcome[row] == OK and isinstance(response, tuple)
        if not has_response and not are_steps(request):
            raise OperationError(
                f'operation {row}: a transaction must be a list of steps like ["r", "x", null] and ["append", "x", 1], '
                f"not {format_model_value(request)[:80]}",
                row,
            )
        steps = self._normalized(response if has_response else request)
        if columns.outcome[row] != OK:
            return steps
        if not has_response:
            if any(step[0] in QUERIES for step in steps):
                self.omitted = self.omitted or f"operation {row} is ok, but lacks the results of its reads"
            return [step for step in steps if step[0] not in QUERIES]
        if not isinstance(request, tuple) or len(request) <= len(steps) or not are_steps(request):
            return steps
        # The response has only the reads, so the writes come from the request.
        results = iter(steps)
        return [next(results) if step[0] in QUERIES else step for step in self._normalized(request)]

    def _normalized(self, steps: Any) -> list[Any]:
        """Give each step its standard name, and None as its value if it has none."""
        return [s if len(s) > 2 and STEPS[s[0]] == s[0] else (STEPS[s[0]], s[1], *(s[2:] or [None])) for s in steps]

    def _relative_steps(self, steps: Any) -> list[Any]:
        """The steps with None for each initial value."""
        return [(f, key, v if f == APPEND else self._relative_value(key, v), *rest) for f, key, v, *rest in steps]

    def _relative_value(self, key: Value, value: Value) -> Value:
        """Express the value relative to an initially empty key. A list loses its initial prefix."""
        initial = self.initial if self.initial_of is None else self.initial_of.get(str(key))
        if initial in (None, ()):
            return value
        if canonical(value) == canonical(initial):
            return None
        if not isinstance(initial, tuple) or canonical(key) not in self.lists:
            return NULL if value in (None, ()) else value
        # A list that lacks its initial prefix gets NULL as an element, which no transaction wrote: a violation.
        elements = value if isinstance(value, tuple) else ()
        return (
            elements[len(initial) :] if canonical(elements[: len(initial)]) == canonical(initial) else (NULL, *elements)
        )

    def canonical_steps(self, t: int) -> Iterator[Sequence[object]]:
        """The steps that identify their writers, with keys and values in canonical form."""
        is_unique = not self.opaque and not self.repeated
        for step in self.steps[t]:
            f, key, value = step = step[:3]
            # Fast path: a register step that is already canonical.
            if is_unique and type(key) in _PLAIN and type(value) in _PLAIN and key in self.registers:
                yield step
                continue
            key_id = canonical(key)
            result = None if value == () else value
            if key_id in self.opaque:
                self.omitted = self.omitted or self.opaque[key_id]
            elif f not in READS:
                yield f, key_id, canonical(value)
            elif key_id not in self.registers and result is not None:
                # A read of a list.
                yield f, key_id, [*map(canonical, result if isinstance(result, tuple) else (result,))]
            elif why := self.repeated.get((key_id, canonical(result))):
                self.omitted = self.omitted or why
            else:
                yield f, key_id, result if type(result) is AmbiguousRead else canonical(result)

    def versions(self, t: int) -> Iterator[tuple[Hashable, Hashable, Value]]:
        """Registers and their values, with the versions that the database gave them."""
        versioned_steps = (step for step in self.steps[t] if len(step) > 3)
        for _, key, *rest in versioned_steps:
            # `rest` is [value, version].
            if None not in rest:
                key_id, value = canonical(key), canonical(rest[0])
                if key_id in self.registers and key_id not in self.opaque and (key_id, value) not in self.repeated:
                    yield key_id, value, rest[1]
