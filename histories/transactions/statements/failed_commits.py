"""Finds failed commits that leave their transaction open.

SQLite keeps a transaction open if it rejects the commit with `database is locked`. Some drivers then roll back
automatically, which the log does not show. The session's next statements (the commit's *sequel*) often reveal it:

    begin, update, commit (locked), commit    the transaction stayed open, and the commit was retried
    begin, update, commit (locked), begin     the transaction ended at the failed commit
"""

from collections.abc import Sequence

from ...formats.inference.builder import MappingBuilder
from ...formats.vocabulary import rollback_scope
from ...operation import Value
from ..step_lists import QUERIES
from .ambiguities import ERRORS_ABORT
from .statement import BEGIN, COMMIT, ENDS, STEPS, Statement


def non_final_commits(statements: Sequence[Statement], builder: MappingBuilder) -> set[int]:
    """Return the `id()` of each failed commit that leaves its transaction open."""
    sequels: list[list[Statement]] = []  # each failed commit, and its session's statements up to a begin or an end
    open_sequels: dict[Value, list[Statement]] = {}
    for statement in statements:
        is_boundary = statement.kind in ENDS or (statement.kind == BEGIN and statement.outcome != "fail")
        if statement.session in open_sequels and (is_boundary or statement.kind in STEPS):
            open_sequels[statement.session].append(statement)
            if is_boundary:
                del open_sequels[statement.session]
        if statement.kind == COMMIT and statement.outcome == "fail":
            open_sequels[statement.session] = [statement]
            sequels.append(open_sequels[statement.session])
    has_begins = any(statement.kind == BEGIN for statement in statements)
    return {
        id(commit)
        for commit, *sequel in sequels
        if _transaction_continues(commit, sequel, builder, has_begins=has_begins)
    }


def _transaction_continues(
    commit: Statement, sequel: Sequence[Statement], builder: MappingBuilder, *, has_begins: bool
) -> bool:
    """Whether the statements after a failed commit belong to its transaction."""
    if not sequel or sequel[0].txn != commit.txn or sequel[-1].kind == BEGIN:
        return False
    if sequel[0].kind == COMMIT:  # The client retries the commit.
        return True
    if sequel[0].kind in ENDS or rollback_scope(commit.error or "") != "statement":
        return False
    # If the log records begins, an end without a new `begin` must belong to the old transaction.
    only_reads = all(step[0] in QUERIES for statement in sequel for step in statement.steps)
    needs_no_question = has_begins if sequel[-1].kind in ENDS else only_reads
    # A shared transaction id settles it too. Otherwise, use the user's choice, or record an ambiguity.
    return needs_no_question or commit.txn is not None or not ERRORS_ABORT.ask(builder)
