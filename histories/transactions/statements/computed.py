"""Determines the values of updates such as `set v = v + 1` when the log has no `returning` rows.

The old value is certain if the transaction wrote it or reads the new one back, or if the cell had only one value.
Otherwise it is guessed: under row locks, an update sees the last committed write that completed before it. The checker
treats the guess as a recorded read, so a valid verdict is sound, but an invalid one is reported as an ambiguity.

For example, `set v = v + 1` arrives as the steps `r v OLD, w v Computed`. After a write of 10, they become `r v 10, w v
11`. A *register* is the checker's key for a row or a cell.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from msgspec import Struct

from ...formats.inference.builder import MappingBuilder
from ...operation import Value
from ..columns import DELETE, EXISTS, SCAN
from .ambiguities import COMPUTED_IN_ORDER
from .query import LinearFunction
from .sessions import Transaction
from .statement import READ, WRITE, Statement
from .table import PRESENT


class Computed(Struct, frozen=True):
    """A placeholder for a written value that is computed from the old value of the register `source`."""

    source: Value
    line: LinearFunction


OLD: Final = Computed(None, LinearFunction())
"""A placeholder for that old value, in the read that precedes the write."""


def resolve_placeholders(transactions: Sequence[Transaction], builder: MappingBuilder) -> None:
    """Replace all `Computed` placeholders with values."""
    statements = (statement for transaction in transactions for statement in transaction.statements)
    if not any(value is OLD for statement in statements for _, _, value in statement.steps):
        return

    entries = [
        (statement, transaction, index)
        for transaction in transactions
        for index, statement in enumerate(transaction.statements)
        if statement.steps
    ]
    entries.sort(key=lambda entry: _completion_order(entry[0]))
    registers = _Registers([statement for statement, _, _ in entries])
    for _, transaction, index in entries:
        registers.replay(transaction, index)
    if registers.has_guessed:
        COMPUTED_IN_ORDER.ask(builder)


class _Registers:
    """Tracks register values while the statements are replayed in completion order.

    Attributes:
        latest: Each register's last committed value so far. It starts as the first constant that is written.
        own: Each transaction's writes so far, by its `id()`.
        seen: The (register, value) pairs that were read anywhere in the log.
        writes: The number of writes to each register, in statements that did not fail.
    """

    def __init__(self, statements: Sequence[Statement]) -> None:
        self.latest: dict[Value, Value] = {}
        self.own: dict[int, dict[Value, Value]] = defaultdict(dict)
        self.seen = {cell for statement in statements for cell in _reads(statement.steps)}
        self.writes: Counter[Value] = Counter()
        self.has_guessed = False
        steps = (step for statement in statements if statement.outcome != "fail" for step in statement.steps)
        for f, register, value in steps:
            if f == WRITE:
                self.writes[register] += 1
                if not isinstance(value, Computed):
                    self.latest.setdefault(register, value)  # The response to an insert may arrive late.

    def replay(self, transaction: Transaction, index: int) -> None:
        """Resolve the placeholders of the transaction's statement at this index, and record its writes."""
        statement = transaction.statements[index]
        own = self.own[id(transaction)]
        old: dict[Value, Value] = {}
        steps = []
        for f, register, value in statement.steps:
            if value is OLD:
                value, is_certain = self._old_value(transaction, index, register)
                old[register] = value
                self.has_guessed |= not is_certain
                if value is None or (transaction.outcome == "fail" and not is_certain):
                    f, value = EXISTS, None  # Assert only that the row existed.
            elif isinstance(value, Computed):
                value = value.line.apply(old[value.source])
                value = PRESENT if value is None else value  # The row exists, but its value is unknown.
            if f == WRITE and statement.outcome != "fail":
                own[register] = value
                # An indeterminate transaction counts as committed if its value was read.
                if transaction.outcome == "ok" or (transaction.outcome == "info" and (register, value) in self.seen):
                    self.latest[register] = value
            steps.append((f, register, value))
        statement.steps = tuple(steps)

    def _old_value(self, transaction: Transaction, index: int, register: Value) -> tuple[Value, bool]:
        """Return the value that a statement saw in a register, and whether it is certain."""
        own = self.own[id(transaction)]
        steps = transaction.statements[index].steps
        writes = [(on, value.line) for f, on, value in steps if f == WRITE and _is_from(value, register)]
        # The engine may round fractions differently.
        is_exact = all(type(line.factor) is type(line.term) is int for _, line in writes)
        if register in own:
            return own[register], is_exact and type(own[register]) is not float
        for target, line in writes:
            if (old := line.invert(_read_back(transaction.statements[index + 1 :], target))) is not None:
                return old, True
        old = self.latest.get(register)
        # With only one other write in the whole log, the old value can only be that one.
        others = self.writes[register] - sum(target == register for target, _ in writes)
        return old, is_exact and others == 1 and type(old) in (int, str)


def _is_from(value: Any, register: Value) -> bool:
    return isinstance(value, Computed) and value.source == register


def _read_back(statements: Sequence[Statement], register: Value) -> Value:
    """The value that these statements read from a register before they change it; None if they do not."""
    steps = (step for statement in statements if statement.outcome == "ok" for step in statement.steps)
    for step in steps:
        f, key, _ = step
        if f in (WRITE, DELETE) and key == register:
            break
        if (value := dict(_reads([step])).get(register)) is not None:
            return value
    return None


def _reads(steps: Sequence[Any]) -> Iterator[tuple[Value, Value]]:
    for f, register, value in steps:
        if f == SCAN:
            yield from value
        elif f == READ and value is not OLD:
            yield register, value


def _completion_order(statement: Statement) -> tuple[int, int]:
    return statement.return_ or statement.call or 0, statement.line
