"""Runs the stages that convert SQL statements and their responses to the reads and writes (*steps*) of transactions.

For example, `update t set v = 11 where id = 1` is parsed into an `Execution`: the query `update t set v = ? where id =
?` with the constants 11 and 1. All executions on `t` together show that its key is `id`, and that `v` is read
somewhere. With a row count of 1, the statement then gets the steps `exists 1, w 1 11`.

A step accesses a *register*: a whole row if `table.is_plain`, and otherwise one cell. Assigning to `location.statement`
sets the line that a HistoryError will name.
"""

from collections import defaultdict
from collections.abc import Sequence
from functools import cache
from typing import Any

from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.time_limit import with_deadline_checks

from ...formats.inference.builder import MappingBuilder
from ...operation import Value
from ..columns import DELETE, SCAN
from ..predicates import NULL, literal_of
from . import results, sql
from .ambiguities import COMPUTED_IN_ORDER
from .calls import first_field
from .change_steps import UNEVEN_BATCH, Changes
from .collations import has_collation, require_exact_comparisons
from .column_types import as_decimal
from .escapes import undo_escapes
from .execution import Execution
from .fields import is_select_without_table
from .possible_rows import PossibleRows, written_by
from .query import INSERT, SELECT, STAR, Definition, Formula, Query
from .read_steps import Reads
from .responses import ResponseReader, StatementResult, decoded
from .schema import KEYS, table_of
from .scopes import require_one_scope
from .sql_parser import query_of
from .statement import SETTING, STEPS, WRITE, ErrorLocation, Statement
from .table import Key, Table
from .table_setup import definitions_in, restore_concurrent_cleanup, without_setup


def add_steps(statements: list[Statement], builder: MappingBuilder, path: str) -> str:
    """Set each statement's outcome and steps, expanding one with several parameter sets into several statements.

    Returns a description of any omission that could hide a violation. Raises HistoryError if a statement's effect
    cannot be determined.
    """
    undo_escapes(statements, builder)
    with ErrorLocation(path) as location:
        # Parse the statements and group them by table. Each name must refer to exactly one table.
        executions = _parse_executions(statements, builder, location)
        executions, cleanups = without_setup(statements, executions, location)
        by_table: dict[str, list[Execution]] = defaultdict(list)
        for execution in executions:
            by_table[execution.query.table].append(execution)
        _require_distinct(by_table, location)
        require_one_scope(statements, by_table, location)

        # For each table, find its schema, choose the columns to check, and build the steps.
        is_collated = has_collation(statements)
        definitions = definitions_in(statements, by_table, location)
        unchecked_reason = ""
        for name, table_executions in by_table.items():
            table = _with_rows(definitions.get(name), table_executions, builder, location)
            require_exact_comparisons(table_executions, location, is_collated=is_collated)
            unchecked_reason = (
                _choose_columns(table, definitions.get(name), table_executions, builder, location) or unchecked_reason
            )
            table.is_plain = len(by_table) == len(table.key) == len(table.register_columns) == 1
            _add_steps(table, table_executions, builder, location)
    for cleanup in cleanups:
        restore_concurrent_cleanup(cleanup, builder)
    return unchecked_reason


def _parse_executions(statements: list[Statement], builder: MappingBuilder, location: ErrorLocation) -> list[Execution]:
    """Parse the statements, and read their responses."""
    parsed = cache(query_of)
    parameters = first_field(builder, "input")
    split = cache(sql.split)
    # Each statement's executions: several for `executemany`, [] for `select 1`, and None for one such as `commit`.
    batches: list[list[Execution] | None] = []
    for statement in with_deadline_checks(statements):
        if statement.kind in STEPS or is_select_without_table(statement, builder.options):
            location.statement = statement
            shape, tokens = split(statement.text)
            query = parsed(shape)
            arguments = parameters and decoded(statement.request.get(parameters))
            batches.append(_executions(statement, query, tokens, arguments) if query else [])
        else:
            batches.append(None)

    changes = (execution for batch in batches if batch for execution in batch if execution.query.verb != SELECT)
    # A written constant is never taken for a status. The last constant is only the appended NULL.
    responses = ResponseReader(
        builder, statements, {constant for change in changes for constant in change.constants[:-1]}
    )
    executions: list[Execution] = []
    expanded: list[Statement] = []
    for statement, batch in zip(statements, batches, strict=True):
        if batch == []:  # it uses no table, but an error may end its transaction
            statement.kind = SCAN if responses.has_error(statement) else SETTING
        response = responses.read(statement)
        if batch and len(batch) > 1:
            location.statement = statement
            _split_batch(batch, response)
            expanded += (execution.statement for execution in batch)
        else:
            expanded.append(statement)
            for execution in batch or ():
                execution.response = response
        executions += batch or ()

    responses.ask()
    statements[:] = expanded
    return executions


def _executions(statement: Statement, query: Query, tokens: list[str], parameters: Any) -> list[Execution]:
    """An execution for each set of parameters, of which `executemany` has several."""
    may_be_batch = parameters and query.verb != SELECT and isinstance(parameters, list | tuple)
    if may_be_batch and isinstance(parameters[0], list | tuple | dict):
        return [Execution(statement, query, _constants(query, tokens, row)) for row in parameters]
    return [Execution(statement, query, _constants(query, tokens, parameters))]


def _constants(query: Query, tokens: list[str], parameters: Any) -> list[Value]:
    constants = sql.constants_of(tokens, parameters)
    for index in query.negated:
        if not isinstance(number := as_decimal(constants[index]), int | float):
            raise HistoryError(f"{literal_of(number)} is negated but is not a number")
        constants[index] = -number
    if NULL in constants and any(constants[index] == NULL for index in query.where.compared):
        raise HistoryError("this condition compares a column with null: write `is null`")
    constants.append(NULL)  # Queries refer to a literal null by the index -1.
    return constants


def _split_batch(batch: Sequence[Execution], response: StatementResult) -> None:
    """Split an `executemany` into statements, each with its share of the response. Drivers report the total count."""
    first = batch[0]
    count = response.count
    result = response.result
    if not first.query.result_columns and results.count_in(result) is not None:
        result = None  # DuckDB's row has the count of the last execution only
    has_row_each = isinstance(result, list | tuple) and len(result) == len(batch)
    rows_per_execution = len(first.query.inserted) or 1
    divides_evenly = count in (None, 0, rows_per_execution * len(batch)) or (
        first.query.verb == INSERT and count == rows_per_execution
    )
    if first.statement.outcome == "ok" and not (divides_evenly and (has_row_each or not result)):
        raise HistoryError(UNEVEN_BATCH)
    for index, execution in enumerate(batch):
        execution.statement = replace(execution.statement, is_in_batch=True)
        # A total of None or 0 applies to each execution.
        execution.response = StatementResult(count and rows_per_execution, [result[index]] if has_row_each else None)


def _require_distinct(by_table: dict[str, list[Execution]], location: ErrorLocation) -> None:
    """Raise HistoryError if a table is named both with and without a schema."""
    for name, own in by_table.items():
        if (short := name.partition(".")[2]) in by_table:
            location.statement = own[0].statement
            raise HistoryError(f"{name} and {short} may be one table or two: name the schema in all statements")


def _with_rows(
    definition: Definition | None, executions: Sequence[Execution], builder: MappingBuilder, location: ErrorLocation
) -> Table:
    """Build the table, and set each execution's `table`, `rows` and `only_key`."""
    table = table_of(definition, executions, location)
    for execution in executions:
        location.statement, execution.table = execution.statement, table
        results.read_result(execution, builder)
    results.unify_types(executions)
    indices_by_query = {
        query: query.where.key_indices(table.key) for query in {execution.query for execution in executions}
    }
    for execution in executions:
        if (indices := indices_by_query[execution.query]) is not None:
            execution.only_key = tuple(map(execution.constants.__getitem__, indices))
    table.begins_empty = (
        bool(definition or _has_inserts(executions)) and _first_with_preexisting_row(executions, location) is None
    )
    results.require_same_spelling(executions, location)
    return table


def _has_inserts(executions: Sequence[Execution]) -> bool:
    return any(execution.query.verb == INSERT for execution in executions)


def _makes_keys(execution: Execution) -> bool:
    """Whether the statement can create a key: it is an insert, or an update of a key column."""
    return execution.query.verb == INSERT or not execution.query.assigned.keys().isdisjoint(execution.table.key)


def _first_with_preexisting_row(executions: Sequence[Execution], location: ErrorLocation) -> Execution | None:
    """The first execution that has found a row which the log does not insert."""
    table = executions[0].table
    inserted = set[Key | None]((None,))  # A row whose key is unknown (None) proves nothing.
    for execution in executions:
        if _makes_keys(execution):
            location.statement = execution.statement
            inserted.update(key for key, _, _ in written_by(execution))
    for execution in executions:
        if execution.rows or (execution.response.count and execution.query.verb != INSERT):
            keys = [execution.only_key] if execution.only_key else map(table.key_of, execution.rows or ())
            if not inserted.issuperset(keys):
                return execution
    return None


def _choose_columns(
    table: Table,
    definition: Definition | None,
    executions: Sequence[Execution],
    builder: MappingBuilder,
    location: ErrorLocation,
) -> str:
    """Set `table.observed`, the columns to check: those whose values affect some response.

    These are the columns that are returned or tested, and those from which they are computed. If some of them cannot be
    checked, return the reason, and otherwise "".
    """
    queries = {execution.query: execution for execution in executions}
    observed = {
        name for names in {tuple(execution.rows[0]) for execution in executions if execution.rows} for name in names
    }
    observed |= {name for query in queries for name in query.where.tests}
    # An update that counted no rows may have found its new values there already.
    zero_count_queries = {execution.query for execution in executions if execution.response.count == 0}
    observed |= {name for query in zero_count_queries for name, term in query.assigned.items() if type(term) is int}
    # (query, target, source) for each assignment such as `a = b + 1`.
    formulas = [
        (query, name, term.column)
        for query in queries
        for name, term in query.assigned.items()
        if isinstance(term, Formula)
    ]
    for _ in formulas:  # Enough rounds to follow the longest chain of formulas.
        observed |= {source for _, name, source in formulas if name in observed}

    if definition:
        for name in sorted(observed & definition.generated):
            first_read = next(execution for execution in executions if execution.rows or execution.query.where.tests)
            location.statement = first_read.statement
            raise HistoryError(
                f"the engine computes the column {name}, so it cannot be checked: select the other columns"
            )

    # Without `returning`, a computed value is known only if the old value is. If that cannot be determined, stop
    # checking the column, and all columns that are computed from it.
    computed = {name for query, name, _ in formulas if name in observed and not _returns(query, name)}
    unchecked_reason = ""
    if computed and (not table.begins_empty or COMPUTED_IN_ORDER.user_choice(builder) is False):
        advice = (
            "record the rows of `returning`" if table.begins_empty else "begin the log with the inserts of all rows"
        )
        unchecked_reason = (
            f"the values that updates computed for {table.name}.{min(computed)} are not checked ({advice})"
        )
        for _ in formulas:
            computed |= {name for _, name, source in formulas if source in computed}
        observed -= computed

    table.observed = tuple(name for name in table.columns if name in observed and name not in table.key)
    return unchecked_reason


def _returns(query: Query, column: str) -> bool:
    return column in query.result_columns or STAR in query.result_columns


def _add_steps(table: Table, executions: Sequence[Execution], builder: MappingBuilder, location: ErrorLocation) -> None:
    # If each cell is a register, all rows must come from the log's inserts. A row from elsewhere is a violation if the
    # log creates the table (`has_primary_key` is not None) and fills it. Otherwise, the log is incomplete.
    is_set_up = table.begins_empty or (table.has_primary_key is not None and _has_inserts(executions))
    if not table.is_plain and not is_set_up and (older := _first_with_preexisting_row(executions, location)):
        location.statement = older.statement
        advice = "begin the log with `create table` and the inserts of all rows"
        raise HistoryError(f"this statement found a row that no statement inserts: {advice}")

    possible = PossibleRows(table, executions)
    reads = Reads(table, possible)
    changes = Changes(reads, builder)
    for execution in with_deadline_checks(executions):
        location.statement = statement = execution.statement
        if execution.query.verb != SELECT:
            statement.steps = tuple(changes.steps(execution))
        elif execution.query.is_count and statement.outcome == "ok":
            keys = possible.found_by(execution, execution.response.count) if execution.response.count else []
            if keys is None:
                raise HistoryError("the rows that this statement counted are not known: select them instead")
            statement.steps = tuple(reads.steps(execution, [(key, {}) for key in keys]))
        elif execution.rows is not None:
            if execution.query.order and len(execution.rows) > 1:
                results.ask_about_order(execution, builder)
            statement.steps = tuple(reads.steps(execution, possible.with_keys(execution, execution.rows)))
    _require_key(table, executions, location)


def _require_key(table: Table, executions: Sequence[Execution], location: ErrorLocation) -> None:
    """Raise HistoryError if two rows share a value in a column that was only guessed to be the key.

    With a known key, the second insert is a violation instead. A key is known if it is declared or has a conventional
    name. So is the first of two columns, if it is used to look up single rows or if no insert lists the columns.
    """
    if table.has_primary_key is None and table.key:
        has_key_lookup = any(execution.only_key for execution in executions)
        is_usual = has_key_lookup or not any(execution.query.insert_columns for execution in executions)
        if table.key[0] in KEYS or (len(table.columns) == 2 and is_usual):
            return
    present = set()
    if table.has_primary_key:
        return
    for execution in executions:
        if execution.statement.outcome != "ok":
            continue
        for f, register, _ in execution.statement.steps:
            if f == DELETE:
                present.discard(register)
            elif f == WRITE and _makes_keys(execution):
                if register in present:
                    location.statement = execution.statement
                    advice = "list the key first, or begin the log with a `create table` that has the primary key"
                    raise HistoryError(f"two rows have the same {table.key[0]}, so it may not be the key: {advice}")
                present.add(register)
