"""Translates an SQL condition and the rows that it matched into read steps for the checker.

The steps assert that these rows met the condition, and that no other row did:

    statement                       result       steps
    select * from t where id = 1    [[1, 10]]    r 1 10
    select * from t where v > 5     [[1, 10]]    scan "value > 5" [[1, 10]]
    select id from t where v > 5    [[1]]        exists 1 "value > 5", scan "value > 5 and key <> 1" []

The checker knows only keys with one value each (*registers*). If `table.is_plain`, as above, each row is a register.
Otherwise, each cell is one. A scan step is `(SCAN, (low, high, predicate), rows)`, with None for no bound.

`tests` maps each column to its part of the condition, as in `{"v": "value > 5"}`. The *opaque* part is the rest, such
as `(a < b)`. The checker cannot parse it, and so cannot report the history as valid.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...operation import Value
from ..columns import EXISTS, SCAN
from ..predicates import Comparison, literal_of
from .execution import Execution, all_of, holds, predicate_of
from .possible_rows import PossibleRows
from .statement import READ
from .table import PRESENT, Key, Row, Table

MAX_COVERED_ROWS: Final = 2_000_000
"""The most rows that all conditions on one table may cover, if each cell is a register."""

MatchedRows = Sequence[tuple[Key, Row]]
"""The rows that a statement has found, each with the cells that the log shows."""


class Reads:
    """Makes the steps that read one table."""

    def __init__(self, table: Table, possible: PossibleRows) -> None:
        self.table = table
        self.possible = possible
        self.covered = 0

    def steps(
        self, execution: Execution, found: MatchedRows, more: Mapping[str, str] = {}, opaque: str = ""
    ) -> list[Any]:
        """Return the steps which assert that the statement matched exactly the `found` rows.

        `more` (tests by column) and `opaque` are added to the statement's own condition.
        """
        table, key = self.table, execution.only_key
        if key is not None and not more and not opaque:  # A lookup by key needs no scan.
            if not found:
                return [(READ, table.register(key, self._column(execution)), None)]
            found_key, found_row = found[0]
            if len(found) == 1 and found_key == key:
                return self._row_steps(execution, key, found_row, {})

        names = dict.fromkeys((*execution.query.where.tests, *more))
        tests = {name: all_of(execution.test(name), more.get(name, "")) for name in names if name not in table.key}
        # The values of unobserved columns are not tracked, so their tests become opaque.
        ignored = [f"({tests.pop(name)})" for name in [*tests] if name not in table.observed]
        opaque = all_of(execution.opaque(), opaque, *ignored)
        # One scan suffices if each row shows its value, or if the table has only a key (its register column is "").
        if table.is_plain and all(not table.register_columns[0] or row.keys() & table.observed for _, row in found):
            rows = tuple((key[0], row.get(table.register_columns[0], PRESENT)) for key, row in found)
            return [(SCAN, (None, None, all_of(execution.test(table.key[0], "key"), *tests.values(), opaque)), rows)]

        if malformed := self._malformed(execution, found, tests):
            return [malformed]
        steps = [step for key, row in found for step in self._row_steps(execution, key, row, tests)]
        if opaque:
            return [*steps, _uncheckable_scan(opaque)]
        return [*steps, *self._exclusion_steps(execution, [key for key, _ in found], tests)]

    def _column(self, execution: Execution) -> str:
        """Choose the column that represents a row's existence. Any works, but one that the query uses is clearest."""
        columns, query = self.table.register_columns, execution.query
        return (
            columns[0]
            if len(columns) == 1
            else next((n for n in (*query.assigned, *query.result_columns) if n in columns), columns[0])
        )

    def _row_steps(self, execution: Execution, key: Key, row: Row, tests: Mapping[str, str]) -> list[Any]:
        """Assert that one row matched: read its returned cells, and require its other cells to pass their tests."""
        table = self.table
        steps = [(READ, table.register(key, name), row[name]) for name in table.observed if name in row]
        if tests:
            steps += [_passing_step(table.register(key, name), test) for name, test in tests.items() if name not in row]
        return steps or [(EXISTS, table.register(key, self._column(execution)), None)]

    def _malformed(self, execution: Execution, found: MatchedRows, tests: Mapping[str, str]) -> Any:
        """If a row is duplicated or fails the condition, return a scan that shows this to the checker, or else None."""
        table = self.table
        seen = set[Key]()
        all_tests = {**tests, **{name: execution.test(name) for name in table.key}}
        for key, row in found:
            cells = row | dict(zip(table.key, key, strict=True))
            cell = table.register(key, table.register_columns[0]), row.get(table.register_columns[0], PRESENT)
            if key in seen:
                return SCAN, (None, None, ""), (cell, cell)
            if any(holds(test, cells.get(name)) is False for name, test in all_tests.items()):
                # Build a predicate that this row certainly fails.
                return SCAN, (None, None, f"value <> {literal_of(cell[1])}"), (cell,)
            seen.add(key)
        return None

    def _exclusion_steps(
        self, execution: Execution, matched_keys: Sequence[Key], tests: Mapping[str, str]
    ) -> Iterator[Any]:
        """Yield the steps which assert that no other row met the condition.

        If each cell is a register, a scan can test only one cell, so each other row gets its own empty scan. Suppose
        that `a > 5 and b > 5` did not match row 2, and every value ever written to its `a` exceeds 5. Then the row was
        absent or its `b` failed, which an empty scan of that cell with `value > 5` asserts.
        """
        table = self.table
        listed = execution.listed_keys()
        matched = {*matched_keys}
        if listed is not None and matched.issuperset(listed):
            return
        if table.is_plain:
            others = (f"key <> {literal_of(key[0])}" for key in matched_keys)
            yield SCAN, (None, None, all_of(execution.test(table.key[0], "key"), *tests.values(), *others)), ()
            return

        key_tests = [*map(execution.test, table.key)]
        for key in self.possible.keys_for(execution):
            self.covered += 1
            possible_results = (
                {} if key in matched else {n: self.possible.results(key, n, test) for n, test in tests.items()}
            )
            # `{False}` means that every value ever written to a cell fails its test, so the row needs no step.
            if key in matched or {False} in possible_results.values():
                continue
            may_fail = [name for name in tests if possible_results[name] != {True}]
            # Steps cannot express that one of several cells failed its test.
            if len(may_fail) > 1 or None in map(holds, key_tests, key, strict=False):
                yield _uncheckable_scan(
                    all_of(*(f"({execution.test(name, name)})" for name in execution.query.where.tests))
                )
                return
            column = may_fail[0] if may_fail else self._column(execution)
            register: Any = table.register(key, column)
            # The upper bound sorts directly after the register, so the range holds only this cell.
            yield SCAN, (register, (*register, 0), tests[column] if may_fail else ""), ()
        if self.covered > MAX_COVERED_ROWS:
            raise HistoryError(
                f"the predicates up to this line cover more than {MAX_COVERED_ROWS:,} rows: check a shorter log"
            )


def _passing_step(register: Value, test: str) -> Any:
    """Return a step which asserts that a cell passes the test. For `value = 5`, this is a read of 5."""
    predicate = predicate_of(test)
    match predicate and predicate.of_value:
        case [Comparison(sign="=", constants=[value], modulus=0)]:
            return READ, register, value
    return EXISTS, register, test


def _uncheckable_scan(condition: str) -> Any:
    """A scan whose predicate the checker does not understand, so that the verdict cannot be valid."""
    return SCAN, (None, None, condition), ()
