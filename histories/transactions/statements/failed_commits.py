"""Finds failed commits that leave their transaction open.

SQLite keeps a transaction open if it rejects the commit with `database is locked`. Some drivers then roll back
automatically, which the log does not show.
"""

from collections.abc import Sequence

from ...formats.inference.draft import MappingBuilder
from ...formats.vocabulary import rollback_scope
from ...operation import Value
from ..step_lists import QUERIES
from .questions import ERRORS_ABORT
from .statement import BEGIN, COMMIT, ENDS, STEPS, Statement


def commits_that_end_nothing(statements: Sequence[Statement], draft: MappingBuilder) -> set[int]:
    """Return the `id()` of each failed commit that leaves its transaction open."""
    sequels: list[list[Statement]] = []  # each failed commit, and its session's statements up to a begin or an end
    growing: dict[Value, list[Statement]] = {}
    for each in statements:
        is_boundary = each.kind in ENDS or (each.kind == BEGIN and each.outcome != "fail")
        if each.session in growing and (is_boundary or each.kind in STEPS):
            (growing.pop(each.session) if is_boundary else growing[each.session]).append(each)
        if each.kind == COMMIT and each.outcome == "fail":
            growing[each.session] = [each]
            sequels.append(growing[each.session])
    has_begins = any(each.kind == BEGIN for each in statements)
    return {id(commit) for commit, *sequel in sequels if _goes_on(commit, sequel, draft, has_begins=has_begins)}


def _goes_on(commit: Statement, sequel: Sequence[Statement], draft: MappingBuilder, *, has_begins: bool) -> bool:
    """Whether the statements after a failed commit belong to its transaction."""
    if not sequel or sequel[0].txn != commit.txn or sequel[-1].kind == BEGIN:
        return False
    if sequel[0].kind == COMMIT:
        return True
    if sequel[0].kind in ENDS or rollback_scope(commit.error or "") != "statement":
        return False
    only_reads = all(step[0] in QUERIES for each in sequel for step in each.steps)
    is_evident = has_begins if sequel[-1].kind in ENDS else only_reads
    return is_evident or commit.txn is not None or not ERRORS_ABORT.ask(draft)
