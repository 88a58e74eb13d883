"""Groups statements into transactions: by `begin`, `commit` and `rollback` in each session, or by an id."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ..history import History
from ..labels import Labels
from ..operation import Operation, Outcome, Value
from .columns import APPEND, DELETE, SCAN
from .session_files import request_of
from .step_lists import QUERIES

BEGIN: Final = "begin"
COMMIT: Final = "commit"
ROLLBACK: Final = "rollback"
SETTING: Final = "set"
STEPS: Final = ("r", "w", APPEND, DELETE, SCAN)
"""The kinds of statements."""

_NO_ENDS: Final = "the file has no commits, so each transaction counts as committed at its last statement"
_NO_TIMES: Final = "the file lacks the starts or ends of statements, so real time orders only those of one session"


class Statement(Struct, frozen=True):
    """One statement, with the steps of a transaction that it stands for. Times are None if the file has none."""

    line: int
    session: Value
    txn: Value
    kind: str
    steps: tuple[Any, ...]
    outcome: Outcome
    call: int | None
    return_: int | None
    error: Value = None


def history_of(statements: Sequence[Statement], path: str, warnings: Sequence[str], *, unit: int) -> History:
    """The transactions that the statements form. `unit` is that of the times in the file. Raises HistoryError."""
    is_timed = statements[0].call is not None
    statements = sorted((each for each in statements if each.kind != SETTING), key=lambda each: each.call or 0)
    has_ends = any(each.kind in (BEGIN, COMMIT) for each in statements)
    groups = sorted(_groups(statements, path), key=lambda group: (group[0][0].call or 0, group[0][0].line))
    operations: list[Operation] = []
    last: dict[Value, Operation] = {}
    clients: list[tuple[int, Any]] = []
    for index, (group, is_alone) in enumerate(groups):
        outcome, session = _outcome(group, path, needs_end=has_ends and not is_alone), group[0].session
        call, end = group[0].call or 0, max(each.return_ or 0 for each in group)
        before = last.get(session)
        if before is None or before.outcome == "info" or call < (before.completed or 0):
            process = len(clients)
            clients.append((process, session if session is not None else group[0].txn))
        else:
            process = before.process
        done = [(each.outcome, step) for each in group for step in each.steps]
        steps = tuple(
            step for how, step in done if how == "ok" or (step[0] not in QUERIES and how in ("info", outcome))
        )
        operations.append(
            Operation(
                index=index,
                process=process,
                f="txn",
                input=request_of(steps),
                output=steps if outcome == "ok" else None,
                outcome=outcome,
                call=call if is_timed else 2 * index,
                return_=None if outcome == "info" else max(call, end) if is_timed else 2 * index + 1,
                invoked=call,
                completed=None if outcome == "info" else max(call, end),
                error=next((str(each.error) for each in group if each.error is not None), None),
            )
        )
        if session is not None:
            last[session] = operations[-1]
    notes = (*warnings, *[_NO_ENDS] * (not has_ends), *[_NO_TIMES] * (not is_timed))
    named = tuple((process, str(name)) for process, name in clients if name is not None)
    return History(
        operations, warnings=notes, coarse=True, labels=Labels("numbers" if is_timed else "none", unit, 0, named)
    )


def _groups(statements: Sequence[Statement], path: str) -> Iterator[tuple[list[Statement], bool]]:
    """The statements of each transaction, and whether it is a single one that committed by itself."""
    kinds = {each.kind for each in statements}
    is_implicit = BEGIN not in kinds and COMMIT in kinds  # a transaction begins with the statement after a commit
    has_ids = any(each.txn is not None for each in statements)
    ends = Counter((each.txn, each.kind == BEGIN) for each in statements if each.kind not in STEPS)
    are_ids_global = COMMIT in kinds and max(ends.values()) == 1  # else each session may count by itself
    running: dict[tuple[Value, Value], list[Statement]] = {}
    for each in statements:
        owner = None if are_ids_global and each.txn is not None else each.session, each.txn
        if owner not in running and each.txn is not None and each.kind != BEGIN and (each.session, None) in running:
            running[owner] = running.pop((each.session, None))  # the id was not known at the beginning
        if owner not in running and each.txn is None and has_ids and each.kind in (COMMIT, ROLLBACK):
            owner = next((key for key in reversed(running) if running[key][-1].session == each.session), owner)
        if each.kind == BEGIN and owner in running:
            if owner == (None, None):
                advice = "name the field of the session or transaction with --fields client=FIELD or txn=FIELD"
                raise HistoryError(f"a transaction begins inside another one: {advice}", path, each.line)
            yield running.pop(owner), False
        if owner in running or each.kind == BEGIN or each.txn is not None or (is_implicit and not has_ids):
            running.setdefault(owner, []).append(each)
        elif each.kind in STEPS:
            yield [each], True
        if each.kind in (COMMIT, ROLLBACK) and owner in running:
            yield running.pop(owner), False
    yield from ((group, False) for group in running.values())


def _outcome(group: Sequence[Statement], path: str, *, needs_end: bool) -> Outcome:
    """After an error, some databases answer a commit with success although they have rolled back."""
    last, troubled = group[-1], [each for each in group if each.outcome != "ok"]
    if last.kind == ROLLBACK or (last.outcome == "fail" and (last.kind == COMMIT or not needs_end)):
        return "fail"
    writing = [each for each in group if each.outcome != "fail" and any(s[0] not in QUERIES for s in each.steps)]
    if len(writing) > 1 and (unsure := [each for each in writing if each.outcome == "info"]) and last.kind == COMMIT:
        why = "nobody knows whether this write is part of the commit that follows: roll back after such an error"
        raise HistoryError(why, path, unsure[0].line)
    return "info" if troubled or (needs_end and last.kind != COMMIT) else "ok"
