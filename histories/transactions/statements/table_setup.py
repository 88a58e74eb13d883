"""The statements that prepare the tables of a test, or clean up after it.

An `Execution` is a parsed statement that accesses rows. A statement of the kind `RESET` drops or truncates tables, and
one of the kind `SETTING` is left out of the history.
"""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import count
from typing import NamedTuple

from splitbrain.errors import HistoryError

from ...formats.inference.builder import MappingBuilder
from ..columns import DELETE, SCAN
from .ambiguities import CLEANUP_LAST
from .execution import Execution
from .query import INSERT, SELECT, Definition
from .results import count_in
from .sql_parser import definition_of, emptied_by
from .statement import BEGIN, ENDS, RESET, ROLLBACK, SETTING, ErrorLocation, Statement


class Cleanup(NamedTuple):
    """A statement that removes all rows of a table, and is logged after all `uses` of that table."""

    statement: Statement
    uses: Sequence[Execution]


def without_setup(
    statements: Sequence[Statement], executions: Sequence[Execution], location: ErrorLocation
) -> tuple[list[Execution], list[Cleanup]]:
    """The executions of the test itself, and its cleanups. Raises HistoryError if a table is emptied in between."""
    position_of = dict(zip(map(id, statements), count()))
    by_table: dict[str, list[Execution]] = defaultdict(list)
    for execution in executions:
        by_table[execution.query.table].append(execution)

    # A `delete from t` before or after the test is setup or cleanup.
    cleanups = []
    for uses in by_table.values():
        while uses and _clears(uses[0]) and _precedes_test(uses, statements[position_of[id(uses[0].statement)] :]):
            uses.pop(0).statement.kind = SETTING
        if uses and _clears(uses[-1]) and uses[-1].response.count is None and not uses[-1].response.result:
            cleanup = uses.pop().statement
            cleanup.kind = SETTING
            cleanups.append(Cleanup(cleanup, uses))

    spans = {
        name: (position_of[id(uses[0].statement)], position_of[id(uses[-1].statement)])
        for name, uses in by_table.items()
        if uses
    }
    for position, statement in enumerate(statements):
        if statement.kind != RESET:
            continue
        location.statement = statement
        names = emptied_by(statement.text)  # None means all tables.
        if any(first < position < last for name, (first, last) in spans.items() if names is None or name in names):
            raise HistoryError("this statement removes all rows: use a separate file for each test")
        for name, (_, last) in spans.items():
            if last < position and (names is None or name in names):
                cleanups.append(Cleanup(statement, by_table[name]))

    for each in cleanups:
        _require_unobserved(each.statement, each.uses, location)
    return [execution for execution in executions if execution.statement.kind != SETTING], cleanups


def restore_concurrent_cleanup(cleanup: Cleanup, builder: MappingBuilder) -> None:
    """Turn a cleanup into a delete of each row if other sessions may have seen it. The `uses` must have their steps.

    Without times, the last line of a log need not be the last statement that ran.
    """
    statement = cleanup.statement
    if statement.call is not None or statement.outcome == "fail":
        return
    if all(use.statement.session == statement.session for use in cleanup.uses) or CLEANUP_LAST.ask(builder):
        return
    registers = dict.fromkeys(key for use in cleanup.uses for f, key, _ in use.statement.steps if f != SCAN)
    statement.kind = DELETE
    statement.steps += tuple((DELETE, register, None) for register in registers)


def definitions_in(
    statements: Sequence[Statement], by_table: Mapping[str, Sequence[Execution]], location: ErrorLocation
) -> dict[str, Definition]:
    """The last definition of each table before its use. Raises HistoryError if a delete may change a second table."""
    definitions = dict[str, Definition]()
    used = set()
    firsts = {id(own[0].statement): name for name, own in by_table.items()}
    for statement in statements:
        if id(statement) in firsts:
            used.add(firsts[id(statement)])
        elif statement.kind in (SETTING, RESET):
            location.statement = statement
            if re.search(r"(?i)\bon\s+conflict\s+(?:replace|ignore|rollback)\b", statement.text):
                raise HistoryError("with `on conflict`, an insert may do something else: declare the table without it")
            if (parsed := definition_of(statement.text)) is None:
                continue
            # `table` is in lowercase, and `spelling` is as written.
            if (other := definitions.get(parsed.table, parsed).spelling) != parsed.spelling:
                raise HistoryError(f"{other} and {parsed.spelling} may be one table or two: use a unique name for each")
            if parsed.table not in used:
                definitions[parsed.table] = parsed

    _require_no_cascades(definitions, by_table, location)
    return definitions


def _require_unobserved(cleanup: Statement, uses: Sequence[Execution], location: ErrorLocation) -> None:
    """Raise HistoryError if the cleanup, which the history omits, may be why a concurrent statement found no rows."""
    for use in uses:
        statement, response = use.statement, use.response
        overlaps = cleanup.call is not None and statement.return_ is not None and cleanup.call <= statement.return_
        if not overlaps or statement.session == cleanup.session or statement.outcome != "ok":
            continue
        has_empty_result = use.query.result_columns and response.result in (None, [], (), {})
        is_count = use.query.is_count or not use.query.result_columns
        if has_empty_result or response.count == 0 or (is_count and count_in(response.result) == 0):
            location.statement = cleanup
            advice = "clean up only after all sessions have finished"
            raise HistoryError(f"this statement removes all rows while line {statement.line} is running: {advice}")


def _require_no_cascades(
    definitions: Mapping[str, Definition], by_table: Mapping[str, Sequence[Execution]], location: ErrorLocation
) -> None:
    for name, definition in definitions.items():
        if name not in by_table:
            continue
        for parent in sorted(definition.cascades_from):
            key = definitions[parent].key if parent in definitions else ()
            for change in by_table.get(parent, ()):
                if change.query.verb == DELETE or not change.query.assigned.keys().isdisjoint(key):
                    location.statement = change.statement
                    raise HistoryError(f"this statement may also change {name}: declare its reference without cascade")


def _clears(execution: Execution) -> bool:
    """Whether it is a `delete from t` without a condition and without `returning`."""
    query = execution.query
    is_whole = not (query.where.tests or execution.opaque() or query.result_columns)
    return query.verb == DELETE and is_whole and execution.statement.outcome == "ok"


def _precedes_test(uses: Sequence[Execution], statements: Sequence[Statement]) -> bool:
    """Whether the first of these statements is not rolled back, and the table's next use is to clear or fill it."""
    session = statements[0].session
    kinds = (statement.kind for statement in statements if statement.session == session)
    end = next((kind for kind in kinds if kind in (BEGIN, *ENDS)), None)
    # Selects that found nothing are skipped.
    following = next((use for use in uses[1:] if use.query.verb != SELECT or use.response.result), None)
    return end != ROLLBACK and following is not None and (following.query.verb == INSERT or _clears(following))
