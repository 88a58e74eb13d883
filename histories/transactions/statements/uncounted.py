"""Decides whether an update or a delete found its row, if the log lacks the number of rows that it changed.

`update t set v = 5 where id = 1` succeeds even if row 1 is missing, but then writes nothing. Assuming a write could
give a false violation, so `_Rows.was_found` looks for evidence, such as a read of that 5. A statement's `steps` are its
reads and writes, as (kind, key, value) tuples.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from math import inf
from typing import Any

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...formats.inference.builder import MappingBuilder
from ...operation import Value
from ..columns import DELETE, EXISTS, SCAN
from .ambiguities import ROWS_FOUND
from .computed import OLD
from .sessions import Transaction
from .statement import READ, WRITE, Statement


def resolve_changes(transactions: Sequence[Transaction], builder: MappingBuilder, path: str) -> None:
    """Drop the steps of each uncounted change that found no row. Raises HistoryError if this cannot be determined."""
    uncounted = [
        (transaction, statement)
        for transaction in transactions
        for statement in transaction.statements
        if statement.is_uncounted
    ]
    if not uncounted or ROWS_FOUND.user_choice(builder):
        return
    rows = _Rows(transactions)
    for transaction, statement in uncounted:
        found = rows.was_found(statement, transaction)
        if found is None and transaction.outcome != "fail":
            option = spelled("answers", f"{ROWS_FOUND.name}=true")
            advice = f"record the number of rows, or pass {option} if each change found its row"
            raise HistoryError(
                f"this change has no row count, and its row may have been missing: {advice}", path, statement.line
            )
        if found is False:
            statement.steps = ()


class _Rows:
    """Evidence of when each row existed. `writes` counts the written (key, value) pairs, and `seen` has those read."""

    def __init__(self, transactions: Sequence[Transaction]) -> None:
        self.writes: Counter[tuple[Value, Value]] = Counter()
        self.seen: set[tuple[Value, Value]] = set()
        self.inserted: dict[Value, float] = {}
        """The time at which the first insert of each key was committed. It is infinite if none was."""
        self.deletes: dict[Value, list[Statement]] = defaultdict(list)
        for transaction in transactions:
            for statement in transaction.statements:
                if statement.outcome != "fail":
                    self._note(statement, transaction)
        self.keys_seen = {key for key, _ in self.seen}

    def _note(self, statement: Statement, transaction: Transaction) -> None:
        # An insert reads its key as absent before it writes.
        is_insert = statement.kind == WRITE and any(step[0] == READ and step[2] is None for step in statement.steps)
        for f, key, value in statement.steps:
            if f == WRITE:
                self.writes[key, value] += 1
            if f == WRITE and is_insert:
                end = _end(transaction.statements[-1]) if transaction.outcome == "ok" else inf
                self.inserted[key] = min(self.inserted.get(key, inf), end)
            elif f == DELETE and transaction.outcome != "fail":
                self.deletes[key].append(statement)
            elif f == SCAN:
                self.seen.update(value)
            elif f == READ and value is not None and value is not OLD:  # OLD is the unresolved read in `v = v + 1`.
                self.seen.add((key, value))

    def was_found(self, statement: Statement, transaction: Transaction) -> bool | None:
        """Whether a change of one key found its row; None if the log does not show it."""
        f, key, value = next(step for step in statement.steps if step[0] != READ)
        # Its value was read, and no other statement wrote it.
        if f == WRITE and (key, value) in self.seen and self.writes[key, value] == 1:
            return True
        if presence_in_transaction := [*_presence(key, transaction, statement)]:
            return presence_in_transaction[-1]
        other_deletes = (delete for delete in self.deletes[key] if delete is not statement)
        if any(_begin(delete) <= _end(statement) for delete in other_deletes):  # The row may have been deleted first.
            return None
        if key not in self.inserted:  # If the row was read but never inserted, it existed from the start.
            return True if key in self.keys_seen else None
        # An insert that committed after the transaction began may be missing from its snapshot.
        return True if self.inserted[key] < _begin(transaction.statements[0]) else None


def _presence(key: Value, transaction: Transaction, until: Statement) -> Iterator[bool]:
    """Whether the row was there, for each earlier step of the transaction that shows it."""
    for statement in transaction.statements:
        if statement is until:
            return
        steps: Any = statement.steps if statement.outcome == "ok" else ()
        for f, step_key, value in steps:
            if f == SCAN and key in dict(value):
                yield True
            elif f != SCAN and step_key == key:
                yield f == EXISTS or value is not None


def _begin(statement: Statement) -> float:
    """Return the statement's start time, or its line number if the log has no times."""
    return statement.line if statement.call is None else statement.call


def _end(statement: Statement) -> float:
    if statement.call is None:
        return statement.line
    return inf if statement.return_ is None else statement.return_
