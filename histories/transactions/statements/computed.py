"""Finds the values of updates such as `set v = v + 1`, if the log lacks the rows of `returning`.

The old value is certain if the transaction wrote it, or reads the new one, or if the cell has had no other. Otherwise
it is guessed: under row locks, an update finds the value of the last committed write that was answered before it. The
checker judges the guess like a recorded read. So a valid verdict has its proof, but an invalid one is only a question.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from msgspec import Struct

from ...formats.inference.draft import MappingBuilder
from ...operation import Value
from ..columns import DELETE, EXISTS, SCAN
from .query import Line
from .questions import COMPUTED_IN_ORDER
from .sessions import Transaction
from .statement import READ, WRITE, Statement
from .table import PRESENT


class Computed(Struct, frozen=True):
    """Stands for a written value that is computed from the old value of a register."""

    source: Value
    line: Line


OLD: Final = Computed(None, Line())
"""Stands for that old value, in a read before the write."""


def settle(transactions: Sequence[Transaction], draft: MappingBuilder) -> None:
    """Put values in the place of all stand-ins."""
    if not any(step[2] is OLD for each in transactions for statement in each.statements for step in statement.steps):
        return
    done = [(each, place) for each in transactions for place, s in enumerate(each.statements) if s.steps]
    done.sort(key=lambda each: _answered(each[0].statements[each[1]]))
    cells = _Cells([transaction.statements[place] for transaction, place in done])
    for transaction, place in done:
        cells.follow(transaction, place)
    if cells.has_guessed:
        COMPUTED_IN_ORDER.ask(draft)


class _Cells:
    """The values of the registers, while the statements are followed in the order of their answers."""

    def __init__(self, statements: Sequence[Statement]) -> None:
        self.latest: dict[Value, Value] = {}
        self.own: dict[int, dict[Value, Value]] = defaultdict(dict)
        self.seen = {cell for each in statements for cell in _reads(each.steps)}
        self.writes: Counter[Value] = Counter()
        self.has_guessed = False
        for f, register, value in (step for each in statements if each.outcome != "fail" for step in each.steps):
            if f == WRITE:
                self.writes[register] += 1
                if not isinstance(value, Computed):
                    self.latest.setdefault(register, value)  # the answer to an insert may come late

    def follow(self, transaction: Transaction, place: int) -> None:
        """Give a statement its values, and note its writes."""
        statement, own = transaction.statements[place], self.own[id(transaction)]
        old: dict[Value, Value] = {}
        steps = []
        for f, register, value in statement.steps:
            if value is OLD:
                value, is_certain = self._old(transaction, place, register)
                old[register] = value
                self.has_guessed |= not is_certain
                if value is None or (transaction.outcome == "fail" and not is_certain):
                    f, value = EXISTS, None
            elif isinstance(value, Computed):
                value = value.line.after(old[value.source])
                value = PRESENT if value is None else value
            if f == WRITE and statement.outcome != "fail":
                own[register] = value
                if transaction.outcome == "ok" or (transaction.outcome == "info" and (register, value) in self.seen):
                    self.latest[register] = value
            steps.append((f, register, value))
        statement.steps = tuple(steps)

    def _old(self, transaction: Transaction, place: int, register: Value) -> tuple[Value, bool]:
        """The value that a statement has found in a register, and whether that is certain."""
        own, steps = self.own[id(transaction)], transaction.statements[place].steps
        writes = [(on, value.line) for f, on, value in steps if f == WRITE and _is_from(value, register)]
        is_exact = all(type(line.factor) is type(line.term) is int for _, line in writes)
        if register in own:
            return own[register], is_exact and type(own[register]) is not float
        for target, line in writes:
            if (old := line.before(_read_back(transaction.statements[place + 1 :], target))) is not None:
                return old, True
        old = self.latest.get(register)
        others = self.writes[register] - sum(target == register for target, _ in writes)
        return old, is_exact and others == 1 and type(old) in (int, str)


def _is_from(value: Any, register: Value) -> bool:
    return isinstance(value, Computed) and value.source == register


def _read_back(statements: Sequence[Statement], register: Value) -> Value:
    """The value that these statements read from a register before they change it; None if they do not."""
    for step in (step for each in statements if each.outcome == "ok" for step in each.steps):
        if step[0] in (WRITE, DELETE) and step[1] == register:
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


def _answered(statement: Statement) -> tuple[int, int]:
    return statement.return_ or statement.call or 0, statement.line
