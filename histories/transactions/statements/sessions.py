"""Groups logged statements into transactions, and decides whether each one committed.

Statements are grouped by their transaction id, or else by `begin`, `commit` and `rollback` within each session:

    begin, update, commit                    ok
    begin, update, rollback                  fail
    begin, update (deadlock), commit         fail, because the error aborted the transaction
    begin, update, and then the log ends     info (unknown)

Engines differ, for example on a second `begin`. In such cases, a call such as `BEGIN_ENDS.ask` returns the user's
choice, or records an ambiguity and returns a default. `STEPS` are the kinds of statements that access rows, and `ENDS`
are commit and rollback.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import takewhile
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...formats.inference.builder import MappingBuilder
from ...formats.vocabulary import rollback_scope
from ...operation import Outcome, Value
from ..columns import SCAN
from ..step_lists import QUERIES
from . import sql
from .ambiguities import AUTOCOMMIT, AUTOCOMMIT_SESSIONS, BEGIN_COMMITS, BEGIN_ENDS, ERRORS_ABORT, SELECT_BEGINS
from .failed_commits import non_final_commits
from .statement import AUTOCOMMIT_OFF, AUTOCOMMIT_ON, BEGIN, COMMIT, ENDS, ROLLBACK, STEPS, Statement

_ROLLBACK_SCOPES: Final = ("statement", None, "until the end", "transaction")
"""How much an error rolls back, narrowest first.

None is an unknown error. `until the end` means that all further statements of the transaction fail, as in PostgreSQL.
"""

_NOT_SQLITE: Final = re.compile(r"(?i)%s\b|%\(|\$\d|\bfor (?:update|share)\b|^\s*set\s")

_Owner = tuple[Value, Value]
"""A session and the id of a transaction. Either may be None."""


class Transaction(Struct, frozen=True, gc=False):
    """The statements of one transaction, and whether it committed."""

    statements: Sequence[Statement]
    outcome: Outcome


def transactions_of(statements: Sequence[Statement], builder: MappingBuilder, path: str) -> list[Transaction]:
    """The transactions that these statements form, in the order of their calls. Raises HistoryError."""
    transactions = [*_Sessions(statements, builder, path).transactions()]
    if any(statement.is_in_batch for statement in statements):
        for transaction in transactions:
            _require_whole_batches(transaction, path)
    return sorted(transactions, key=lambda txn: (txn.statements[0].call or 0, txn.statements[0].line))


class _Sessions:
    """Groups the statements in one pass over the log.

    Attributes:
        running: The statements so far of each open transaction that has a `begin` or an id.
        loose: Each session's statements outside these. They may be autocommitted, or form an implicit transaction.
    """

    def __init__(self, statements: Sequence[Statement], builder: MappingBuilder, path: str) -> None:
        self.statements = statements
        self.builder = builder
        self.path = path

        kinds = {statement.kind for statement in statements}
        self.has_begins = BEGIN in kinds
        self.has_commits = COMMIT in kinds
        self.has_ids = any(statement.txn is not None for statement in statements)
        # Ids are global if none begins twice or ends twice. Otherwise, each session may have its own numbering.
        boundary_counts = Counter(
            (statement.txn, statement.kind == BEGIN) for statement in statements if statement.kind in (BEGIN, *ENDS)
        )
        self.are_ids_global = self.has_commits and max(boundary_counts.values()) == 1
        self.retried = non_final_commits(statements, builder)  # Failed commits that leave their transaction open.
        self.sessions_with_ends = {statement.session for statement in statements if statement.kind in ENDS}
        """The sessions that have a commit or a rollback."""

        self.running: dict[_Owner, list[Statement]] = {}
        self.loose: dict[Value, list[Statement]] = {}
        self.autocommit: dict[Value, bool] = {}
        """The sessions that have set `autocommit`."""

    @cached_property
    def may_be_sqlite(self) -> bool:
        return _may_be_sqlite(self.statements)

    def transactions(self) -> Iterator[Transaction]:
        for statement in self.statements:
            if statement.kind in (AUTOCOMMIT_ON, AUTOCOMMIT_OFF):
                yield from self._without_begin(self.loose.pop(statement.session, []))
                self.autocommit[statement.session] = statement.kind == AUTOCOMMIT_ON
            elif statement.kind in STEPS or statement.kind == BEGIN or statement.kind in ENDS:
                yield from self._process(statement)
        for group in self.running.values():
            yield from self._split(group)
        for group in self.loose.values():
            yield from self._without_begin(group)

    def _process(self, statement: Statement) -> Iterator[Transaction]:
        """Process a statement, and yield the transactions that it completes."""
        owner = self._owner(statement)
        session = statement.session
        if statement.kind == BEGIN and statement.outcome == "fail":
            return

        if statement.kind == BEGIN:
            # A `begin` first closes whatever its session has left open.
            if owner == (None, None) and owner in self.running:
                by_client, by_transaction = spelled("fields", "client=FIELD"), spelled("fields", "txn=FIELD")
                advice = f"name the field of the session or transaction with {by_client} or {by_transaction}"
                raise HistoryError(f"a transaction begins inside another one: {advice}", self.path, statement.line)
            if owner in self.running and not _is_open(self.running[owner]):
                yield from self._split(self.running.pop(owner))
            elif owner in self.running:
                if not BEGIN_ENDS.ask(self.builder):
                    return
                implied_end = replace(statement, kind=COMMIT if BEGIN_COMMITS.ask(self.builder) else ROLLBACK)
                yield from self._split([*self.running.pop(owner), implied_end])
                statement = replace(statement, call=statement.return_ or statement.call)  # it begins after that end
            if session in self.loose:
                yield from self._without_begin(self.loose.pop(session))

        # Add the statement to its group.
        ends_transaction = statement.kind in ENDS and id(statement) not in self.retried
        if owner in self.running or statement.kind == BEGIN or statement.txn is not None:
            self.running.setdefault(owner, []).append(statement)
            if ends_transaction:
                yield from self._split(self.running.pop(owner))
        elif self.has_ids:
            yield from _autocommitted([statement])
        else:
            self.loose.setdefault(session, []).append(statement)
            if ends_transaction:
                yield from self._without_begin(self.loose.pop(session))

    def _owner(self, statement: Statement) -> _Owner:
        """The transaction of a statement. Its begin and its end may lack the id that its other statements have."""
        session, running = statement.session, self.running
        owner = None if self.are_ids_global and statement.txn is not None else session, statement.txn
        if owner in running or not self.has_ids:
            return owner
        if statement.txn is not None and statement.kind != BEGIN and (session, None) in running:
            running[owner] = running.pop((session, None))  # The `begin` had no id.
        elif statement.txn is None and statement.kind in ENDS:
            return next((key for key in reversed(running) if running[key][-1].session == session), owner)
        return owner

    def _without_begin(self, group: Sequence[Statement]) -> Iterator[Transaction]:
        """Group statements that no `begin` precedes. They form one transaction, unless they are autocommitted."""
        if not any(statement.kind in STEPS for statement in group):
            return
        autocommitted_count = len(group) if self._are_autocommitted(group) else self._selects_before_begin(group)
        yield from _autocommitted(group[:autocommitted_count])
        if any(statement.kind in STEPS for statement in group[autocommitted_count:]):
            yield from self._split(group[autocommitted_count:])

    def _selects_before_begin(self, group: Sequence[Statement]) -> int:
        """How many of these statements precede their transaction. Python's sqlite3 begins one at the first change."""
        selects = len([*takewhile(lambda statement: statement.kind == SCAN, group)])
        return selects if selects and self.may_be_sqlite and not SELECT_BEGINS.ask(self.builder) else 0

    def _are_autocommitted(self, group: Sequence[Statement]) -> bool:
        """Whether these statements without a `begin` ran in autocommit mode."""
        if group[0].session in self.autocommit:
            return self.autocommit[group[0].session]
        if AUTOCOMMIT.user_choice(self.builder):
            return True
        if group[-1].kind not in ENDS:
            if self.has_begins and not any(statement.kind == COMMIT for statement in group):
                return True
            # A session that writes but never ends a transaction may be loading the initial rows.
            is_setup = group[0].session not in self.sessions_with_ends and any(map(_writes, group))
            return not self.has_commits or (is_setup and AUTOCOMMIT_SESSIONS.ask(self.builder))
        if not self.has_begins:
            return False
        done = [statement for statement in group if statement.kind in STEPS and statement.outcome != "fail"]
        # The log has begins, but this group has only an end. Ask, unless the choice makes no difference.
        is_same_either_way = not done or (len(done) == 1 and (group[-1].kind, group[-1].outcome) == (COMMIT, "ok"))
        return is_same_either_way or AUTOCOMMIT.ask(self.builder)

    def _split(self, group: Sequence[Statement]) -> Iterator[Transaction]:
        """Yield the statements as a transaction.

        If an error aborted it, the later statements are grouped separately.
        """
        error_scopes: list[str | None] = []  # Of the errors since the last statement that did not fail.
        for index, statement in enumerate(group):
            may_have_failed = statement.outcome == "info" and statement.error
            if statement.outcome == "fail" or (may_have_failed and not _writes(statement)):
                error_scopes.append(rollback_scope(statement.error or ""))
            elif error_scopes and statement.kind != ROLLBACK:
                if self._has_ended(max(error_scopes, key=_ROLLBACK_SCOPES.index), statement):
                    yield Transaction(group[:index], "fail")
                    yield from self._without_begin(group[index:])
                    return
                error_scopes.clear()
        is_aborted = "transaction" in error_scopes or "until the end" in error_scopes
        yield Transaction(group, "fail" if is_aborted else self._outcome(group))

    def _has_ended(self, scope: str | None, following: Statement) -> bool:
        """Whether an error has ended its transaction, although the following statement did not fail."""
        if scope == "statement":
            return False
        if scope == "transaction" or (scope == "until the end" and following.kind == COMMIT):
            return True  # PostgreSQL reports no error for such a commit.
        return ERRORS_ABORT.ask(self.builder)

    def _outcome(self, group: Sequence[Statement]) -> Outcome:
        last = group[-1]
        awaits_commit = last.session in self.loose and self.autocommit.get(last.session) is False
        needs_end = self.has_begins or self.has_commits or awaits_commit  # Otherwise, commits are implied.
        if last.kind == ROLLBACK or (last.outcome == "fail" and (last.kind == COMMIT or not needs_end)):
            return "fail"
        if last.kind != COMMIT and any(statement.kind == COMMIT for statement in group):
            return "fail"  # its commit was refused, and was not tried again

        unsure = [statement for statement in group if statement.outcome == "info" and statement.kind != BEGIN]
        unsure_writes = [statement for statement in unsure if _writes(statement)]
        commits_unsure_write = unsure_writes and last.kind == COMMIT
        # A transaction has one outcome, which cannot express that only some of its writes are certain.
        if commits_unsure_write and sum(statement.outcome != "fail" and _writes(statement) for statement in group) > 1:
            advice = f"roll back after such an error, or specify its meaning with {spelled('answers')}"
            why = f"cannot determine whether this write is part of the commit that follows: {advice}"
            raise HistoryError(why, self.path, unsure_writes[0].line)

        is_unknown = unsure_writes or last.outcome == "info" or (needs_end and last.kind != COMMIT)
        return "info" if is_unknown else "ok"


def _require_whole_batches(transaction: Transaction, path: str) -> None:
    """Raise HistoryError for a failed `executemany`, unless its earlier executions were definitely rolled back too."""
    if transaction.outcome == "fail" and len(transaction.statements) != 1:
        return
    for statement in transaction.statements:
        if statement.is_in_batch and statement.outcome == "fail":
            advice = "roll back after such an error, or record them one by one"
            raise HistoryError(f"cannot determine which parameter sets were applied: {advice}", path, statement.line)


def _autocommitted(group: Sequence[Statement]) -> Iterator[Transaction]:
    return (Transaction((statement,), statement.outcome) for statement in group if statement.kind in STEPS)


def _is_open(group: Sequence[Statement]) -> bool:
    """Whether a transaction has done something, and no error may have ended it or its connection."""
    troubles = (statement for statement in group if statement.outcome != "ok")
    is_intact = all(
        statement.outcome == "fail" and rollback_scope(statement.error or "") == "statement" for statement in troubles
    )
    return is_intact and any(statement.kind in STEPS for statement in group)


def _writes(statement: Statement) -> bool:
    return any(step[0] not in QUERIES for step in statement.steps)


def _may_be_sqlite(statements: Sequence[Statement]) -> bool:
    """Whether the log is in SQL, and has no tag, error, placeholder or setting that only other engines know."""
    steps = [statement for statement in statements if statement.kind in STEPS]
    has_tags = any(statement.has_tag for statement in steps)
    has_errors = any(
        rollback_scope(statement.error) not in (None, "statement") for statement in statements if statement.error
    )
    has_dialect = any(_NOT_SQLITE.search(statement.text) for statement in statements)
    is_sql = any(sql.kind_of(statement.text) in STEPS for statement in steps)
    return is_sql and not (has_tags or has_errors or has_dialect)
