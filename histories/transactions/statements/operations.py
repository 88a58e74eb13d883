"""Converts the transactions of a statement log to the operations of a history.

A transaction usually becomes one operation. But the checker ignores the reads of failed operations. To have them
checked (`--answers uncommitted-reads=true`), a transaction is split into several *parts*, each of them an operation:

    begin, r x 1, w y 2, rollback    becomes    fail [r x 1, w y 2]    and    ok [r x 1]

A step such as `r x 1` is a (kind, key, value) tuple. `QUERIES` are the kinds that only read.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Any

from msgspec import Struct

from ...formats.inference.builder import MappingBuilder
from ...formats.rows.time_order import in_time_order
from ...operation import Operation, Outcome, Value
from ..columns import DELETE, EXISTS
from ..session_files import request_of
from ..step_lists import QUERIES
from .ambiguities import UNCOMMITTED_READS
from .sessions import Transaction
from .statement import READ, WRITE, Statement
from .uncommitted import reads_of


class _Part(Struct, frozen=True, gc=False):
    """The steps of one operation, and the statements that they are from."""

    statements: Sequence[Statement]
    steps: tuple[Any, ...]
    outcome: Outcome
    is_outside_session: bool = False
    """Whether it is excluded from session order, because it overlaps another part."""

    @property
    def call(self) -> int:
        return self.statements[0].call or 0

    @property
    def end(self) -> int | None:
        return (
            None
            if self.outcome == "info"
            else max(self.call, *[statement.return_ or 0 for statement in self.statements])
        )


def operations_of(
    transactions: Sequence[Transaction], builder: MappingBuilder
) -> tuple[list[Operation], list[tuple[int, str]]]:
    """The operations in the order of their calls, and the name of the session or transaction of each process."""
    _drop_implied_exists(transactions)
    parts = [part for transaction in transactions for part in _parts(transaction, builder)]
    calls = [part.call for part in parts]
    ends = [part.end for part in parts]
    processes, names = _processes(parts, ends)

    # In `events`, `n` is the call of part n, and `~n` is its return. A log without times keeps its order.
    if parts and parts[0].statements[0].call is not None:
        events, _ = in_time_order(processes, calls, ends)
    else:
        events = [event for rank in range(len(parts)) for event in (rank, ~rank)]
    position = {event: rank for rank, event in enumerate(events)}

    operations = []
    call_order = [event for event in events if event >= 0]
    for index, part_index in enumerate(call_order):
        part = parts[part_index]
        # The reads of an indeterminate transaction are checked if it turns out to have committed.
        has_reads = part.outcome == "info" and any(step[0] in QUERIES for step in part.steps)
        operation = Operation(
            index=index,
            process=processes[part_index],
            f="txn",
            input=request_of(part.steps),
            output=part.steps if part.outcome == "ok" or has_reads else None,
            outcome=part.outcome,
            call=position[part_index],
            return_=None if ends[part_index] is None else position[~part_index],
            invoked=calls[part_index],
            completed=ends[part_index],
            error=next((statement.error for statement in part.statements if statement.error is not None), None),
        )
        operations.append(operation)
    return operations, names


def _drop_implied_exists(transactions: Sequence[Transaction]) -> None:
    """Drop each `exists` of a row that its transaction has read and that is never deleted. These are slow to check."""
    deleted = {
        key
        for transaction in transactions
        for member in transaction.statements
        for f, key, _ in member.steps
        if f == DELETE
    }
    for transaction in transactions:
        keys_read = set()
        for statement in transaction.statements:
            if statement.outcome != "ok":
                continue
            for f, key, value in statement.steps:
                if f == READ and value is not None:
                    keys_read.add(key)
                elif f == EXISTS and value is None and key in keys_read and key not in deleted:
                    statement.steps = tuple(step for step in statement.steps if step != (f, key, None))


def _parts(transaction: Transaction, builder: MappingBuilder) -> Iterator[_Part]:
    """Yield the transaction's operation. If uncommitted reads are checked, also yield them as read-only operations."""
    statements, outcome = transaction.statements, transaction.outcome
    steps = tuple(step for statement in statements for step in _steps(statement, outcome))
    uncommitted_steps = (
        []
        if outcome == "ok"
        else [step for statement in statements if statement.outcome == "ok" for step in statement.steps]
    )
    uncommitted_reads = reads_of(uncommitted_steps) if uncommitted_steps else ()
    # An insert that failed with a duplicate key error is a read too: it saw that the row existed.
    duplicate_inserts = [statement for statement in statements if statement.duplicate is not None]
    if not (uncommitted_reads or duplicate_inserts) or not UNCOMMITTED_READS.ask(builder):
        yield _Part(statements, steps, outcome)
        return

    # The transaction itself. If it failed, its read-only part takes its place in the session.
    if outcome == "ok":
        steps = tuple(step for statement in statements for step in _duplicate(statement) or _steps(statement, outcome))
    yield _Part(statements, steps, outcome, is_outside_session=outcome == "fail")

    # Its uncommitted reads, as successful operations.
    if outcome == "fail" and _has_seen_conflict(statements):
        before_writes = takewhile(
            _only_reads, (statement for statement in statements if statement.outcome == "ok" and statement.steps)
        )
        yield from (_Part((statement,), statement.steps, "ok") for statement in before_writes)
    elif uncommitted_reads:
        yield _Part(statements, uncommitted_reads, "ok", is_outside_session=outcome == "info")

    if outcome != "ok":
        written = {step[1] for step in uncommitted_steps if step[0] not in QUERIES}
        for insert in duplicate_inserts:
            if insert.duplicate not in written:  # Otherwise, it may have hit the transaction's own row.
                yield _Part((insert,), _duplicate(insert), "ok", is_outside_session=True)


def _has_seen_conflict(statements: Sequence[Statement]) -> bool:
    """Return whether the last step is a change that found no row, as in `update … where id = 1 and version = 4`.

    With optimistic locking, the client then rolls back because its reads are stale, so each is checked separately.
    """
    last = next((statement for statement in reversed(statements) if statement.steps), None)
    return last is not None and last.kind in (WRITE, DELETE) and last.outcome == "ok" and _only_reads(last)


def _only_reads(statement: Statement) -> bool:
    return all(step[0] in QUERIES for step in statement.steps)


def _steps(statement: Statement, outcome: Outcome) -> Sequence[Any]:
    """Return a statement's steps, given its transaction's outcome. A read without a response has none."""
    if statement.outcome == "ok":
        return statement.steps
    changes = [step for step in statement.steps if step[0] not in QUERIES]
    if statement.outcome == "info":
        return statement.steps if changes else ()
    # An aborted transaction keeps its failed writes, so that a read of one is an aborted read.
    return changes if outcome == "fail" else ()


def _duplicate(statement: Statement) -> tuple[Any, ...]:
    """Return the `exists` step that a duplicate key error implies, or no steps for any other statement."""
    return () if statement.duplicate is None else ((EXISTS, statement.duplicate, None),)


def _processes(parts: Sequence[_Part], ends: Sequence[int | None]) -> tuple[list[int], list[tuple[int, str]]]:
    """The process of each part. A session gets a new one after an unknown outcome, and if its parts overlap."""
    processes: list[int] = []
    clients: list[Value] = []
    last_of_session: dict[Value, tuple[int, int | None]] = {}  # Its process, and when its last part ended.
    for part, end in zip(parts, ends, strict=True):
        first = part.statements[0]
        is_in_session = first.session is not None and not part.is_outside_session
        process, free_at = last_of_session.get(first.session, (0, None)) if is_in_session else (0, None)
        if free_at is None or part.call < free_at:
            process = len(clients)
            clients.append(first.txn if first.session is None else first.session)
        if is_in_session:
            last_of_session[first.session] = process, end
        processes.append(process)
    return processes, [(process, str(name)) for process, name in enumerate(clients) if name is not None]
