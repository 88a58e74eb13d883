"""Parses SQL with sqlglot into `Query` (select, insert, update, delete) and `Definition` (`create table`) objects.

A query is parsed from its *shape*, which has `?` for each constant, and refers to the constants by index:

    update t set v = v + ? where id = ?
    assigned = {"v": Formula("v", "+", operand=0)}    where.tests = {"id": "{column} = {1}"}

To carry the indices through sqlglot, the `?` become `:p0`, `:p1`, and so on. Any clause that is not in `_CLAUSES` is
rejected. In sqlglot's trees, `node.this` is the main operand, and `unnest()` strips parentheses.
"""

import logging
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import accumulate, count
from typing import Any, Final

import sqlglot
from sqlglot import exp
from sqlglot.errors import SqlglotError

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...operation import Value
from ..columns import DELETE
from ..predicates import LITERAL, NULL, constant_of, literal_of
from .column_types import BOOLEAN, NUMBER, OTHER, TEXT
from .query import DEFAULT, INSERT, NULL_INDEX, SELECT, STAR, UPDATE, Definition, Formula, Opaque, Query, Term, Where
from .sql import without_comments

logging.getLogger("sqlglot").addHandler(logging.NullHandler())  # else it prints each statement that it cannot parse

_DIALECTS: Final = ("sqlite", "postgres", "mysql")
"""The dialects to try, since a log does not name its engine. SQLite's accepts all quotes and reserves few words."""

_CLAUSES: Final[dict[type, set[str]]] = {
    exp.Select: {"expressions", "from_", "where", "order", "limit", "offset", "locks", "hint"},
    exp.Insert: {"this", "expression", "returning"},
    exp.Update: {"this", "expressions", "where", "returning"},
    exp.Delete: {"this", "where", "returning"},
    exp.Table: {"this", "db", "catalog", "alias", "hints", "only", "indexed"},
}
_SIGNS: Final[dict[type, str]] = {
    exp.EQ: "=",
    exp.NullSafeEQ: "=",
    exp.NEQ: "<>",
    exp.LT: "<",
    exp.LTE: "<=",
    exp.GT: ">",
    exp.GTE: ">=",
}
_MIRRORED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_OPERATORS: Final[dict[type, str]] = {exp.Add: "+", exp.Sub: "-", exp.Mul: "*"}

_NEVER_NULL: Final = (
    exp.NotNullColumnConstraint,
    exp.PrimaryKeyColumnConstraint,
    exp.AutoIncrementColumnConstraint,
    exp.GeneratedAsIdentityColumnConstraint,
)

_USUAL_SCHEMAS: Final = ("public", "main", "dbo")
_CATALOG: Final = r"(?:information_schema|performance_schema|pg_catalog|mysql|sys)\..*|(?:pg|sqlite)_\w+|dual"
_HARMLESS: Final = (
    r"(?:pg|txid|sqlite|current|last|tidb)_\w+|\w*(?:version|timestamp|sleep)|now|connection_id|database|schema|user"
    r"|(?:total_)?changes|row_count|found_rows|(?:next|curr|last|set)val|set_config|(?:get|release)_lock|to_reg\w+"
)
"""Built-in functions that change no row, in addition to the ones that sqlglot knows."""

_Test = tuple[exp.Expression, str, Sequence[int]]
"""A comparison as (subject, operator, indices of the constants). The subject is `v` or `v % 3`, and `in` is `=`."""


def query_of(shape: str) -> Query | None:
    """Parse a statement's shape. Return None if it uses no user table. Raises HistoryError if it is unsupported."""
    indices = count()
    text = re.sub(r"\?", lambda _: f" :p{next(indices)} ", shape.replace("%%", "%"))
    tree = _tree(re.sub(r"(?i)^\s*do\b", "select", text), _DIALECTS)
    if tree is None or type(tree) not in _CLAUSES:
        raise _unsupported("it is not a single select, insert, update or delete")
    for call in tree.find_all(exp.Anonymous):  # The functions that sqlglot does not know.
        if not re.fullmatch(_HARMLESS, call.name.lower()) and not call.find_ancestor(exp.Where, exp.Values, exp.Update):
            advice = f"if it does not, leave the statement out with {spelled('f', 'STATEMENT=none')}"
            raise HistoryError(f"the function {call.name} may read or change rows: {advice}")
    if isinstance(tree, exp.Select) and all(re.fullmatch(_CATALOG, _name(t)) for t in tree.find_all(exp.Table)):
        return None
    return _query(tree)


def definition_of(text: str) -> Definition | None:
    """The table that a statement creates; None if it creates none, or if its columns cannot be read."""
    text = without_comments(text)
    if not re.match(r"(?i)\s*create\s[\w\s]*?\btable\b[^(]*\(", text):
        return None
    # Find the parenthesis that closes the column list, ignoring those in strings.
    depths = accumulate((char == "(") - (char == ")") for char in re.sub(LITERAL, lambda m: " " * len(m[0]), text))
    end = next((offset for offset, depth in enumerate(depths) if not depth and text[offset] == ")"), len(text))
    has_index = re.search(r"(?i),\s*(?:key|index)\b[\s\w`]*\(\s*[a-z`]", text)  # else `key` is the name of a column
    # Table options after the column list are engine-specific, so they are cut off.
    tree = _tree(text[: end + 1], _DIALECTS[::-1] if has_index else _DIALECTS)
    return _definition(tree.this) if tree and isinstance(tree.this, exp.Schema) else None


def emptied_by(text: str) -> list[str] | None:
    """The tables that a `drop` or a `truncate` names; None if it may empty all."""
    tree = _tree(text, _DIALECTS)
    if tree is None or re.search(r"(?i)\b(?:database|schema|cascade)\b", text):
        return None
    return [*map(_name, tree.find_all(exp.Table))]


def _tree(text: str, dialects: Sequence[str]) -> Any:
    """Parse a single statement with the first dialect that accepts it, or return None."""
    for dialect in dialects:
        with suppress(SqlglotError, RecursionError):
            trees = [*filter(None, sqlglot.parse(text, read=dialect))]
            if len(trees) == 1 and not isinstance(trees[0], exp.Command):
                return trees[0]
    return None


def _unsupported(why: str) -> HistoryError:
    return HistoryError(f"unsupported SQL ({why}): record it as a read, write, delete or scan")


def _query(tree: Any) -> Query:
    table, *other_tables = [node for node in tree.find_all(exp.Table) if not node.find_ancestor(exp.Lock)] or [None]
    if table is None or other_tables or any(select is not tree for select in tree.find_all(exp.Select)):
        raise _unsupported("it has a join or a subquery")
    for node in (tree, table):
        if unknown := [name for name, part in node.args.items() if part and name not in _CLAUSES[type(node)]]:
            raise _unsupported(f"it uses `{unknown[0].rstrip('_')}`")
    if any(lock.args.get("wait") is False for lock in tree.args.get("locks") or ()):
        raise _unsupported("it skips locked rows")

    # Remove each unary minus from the tree. Its constant is negated instead.
    negations = [node for node in tree.find_all(exp.Neg) if isinstance(node.this, exp.Placeholder)]
    negated = tuple(_required_constant_index(sign.replace(sign.this)) for sign in negations)
    returning = tree if isinstance(tree, exp.Select) else tree.args.get("returning")
    parts: dict[str, Any] = {"table": _name(table), "negated": negated, "where": _where(tree.args.get("where"))}
    parts |= _result(returning.expressions if returning else [])

    if isinstance(tree, exp.Select):
        return Query(SELECT, **parts, **_order_and_limit(tree))
    if isinstance(tree, exp.Update):
        return Query(UPDATE, **parts, assigned=_assigned(tree.expressions))
    if isinstance(tree, exp.Delete):
        return Query(DELETE, **parts)
    if not isinstance(tree.expression, exp.Values):
        raise _unsupported("it has no `values`")
    column_names = tuple(column.name.lower() for column in tree.this.expressions)
    rows = tuple(tuple(_term(cell, in_row=False) for cell in row.expressions) for row in tree.expression.expressions)
    return Query(INSERT, **parts, insert_columns=column_names, inserted=rows)


def _name(table: exp.Table) -> str:
    schema = table.db.lower()
    return table.name.lower() if schema in ("", *_USUAL_SCHEMAS) else f"{schema}.{table.name.lower()}"


def _column(node: Any) -> str | None:
    node = node.unnest()
    return node.name.lower() if isinstance(node, exp.Column) else None


def _constant_index(node: Any) -> int | None:
    """The index of a constant. A cast, as ORMs add it, only repeats the type of the column."""
    while isinstance(node, exp.Paren | exp.Cast):
        node = node.this
    return int(node.name[1:]) if isinstance(node, exp.Placeholder) and node.name[1:].isdecimal() else None


def _required_constant_index(node: Any) -> int:
    if (index := _constant_index(node)) is None:
        raise _unsupported("its limit is not a number")
    return index


def _text(node: Any) -> str:
    """An expression as messages show it."""
    return str(re.sub(r":p\d+", "?", node.sql().lower()))


def _result(items: Sequence[Any]) -> dict[str, Any]:
    """The parts of a query that describe its result."""
    nodes = [item.unalias() for item in items]
    if len(nodes) == 1 and isinstance(nodes[0], exp.Count):
        counted = nodes[0].this
        if isinstance(counted, exp.Star) or _constant_index(counted) is not None:
            return {"is_count": True}
    columns = [*map(_result_column, nodes)]
    # A star has arguments in forms such as `* except (v)`.
    if None in columns or (STAR in columns and len(columns) > 1) or any(any(n.args.values()) for n in _stars(nodes)):
        raise _unsupported("it selects something other than columns")
    return {"result_columns": tuple(columns), "labels": tuple(item.alias_or_name.lower() for item in items)}


def _result_column(node: Any) -> str | None:
    """Return `STAR`, a column's name, "" for a constant, or None for any other expression."""
    if node.is_star:
        return STAR
    return "" if _constant_index(node) is not None else _column(node)


def _stars(nodes: Sequence[Any]) -> Iterator[exp.Star]:
    return (star for node in nodes for star in node.find_all(exp.Star))


def _order_and_limit(tree: Any) -> dict[str, Any]:
    parts: dict[str, Any] = {}
    if order := tree.args.get("order"):
        first = order.expressions[0]
        aliases = {item.alias.lower(): _column(item.unalias()) for item in tree.expressions}
        name = _column(first.this)
        parts |= {"order": (name and aliases.get(name, name)) or "", "descends": bool(first.args.get("desc"))}
    for name in ("limit", "offset"):
        if clause := tree.args.get(name):
            parts[name] = _required_constant_index(clause.args.get("expression") or clause.args.get("count"))
    return parts


def _assigned(assignments: Sequence[Any]) -> dict[str, Term]:
    if not all(isinstance(assignment, exp.EQ) and _column(assignment.this) for assignment in assignments):
        raise _unsupported("it assigns several columns at once")
    terms = {assignment.this.name.lower(): _term(assignment.expression, in_row=True) for assignment in assignments}
    if any(isinstance(term, Formula) and term.column in terms.keys() - {name} for name, term in terms.items()):
        raise _unsupported("engines differ on whether an assignment sees an earlier one")
    return terms


def _term(node: Any, *, in_row: bool) -> Term:
    """Convert a written expression. With `in_row`, as in an update, it may refer to the row's old values."""
    node = node.unnest()
    if (index := _constant_index(node)) is not None:
        return index
    if isinstance(node.this if isinstance(node, exp.Cast) else node, exp.Null):
        return NULL_INDEX
    if node.sql().lower() == "default":
        return DEFAULT
    if in_row and (column := _column(node)):
        return Formula(column)
    if in_row and (operator := _OPERATORS.get(type(node))):
        for one, other in ((node.left, node.right), (node.right, node.left)):
            if (column := _column(one)) and (index := _constant_index(other)) is not None:
                return Formula(column, operator, index, is_second=one is node.right)
    return Opaque(_text(node), reads_row=node.find(exp.Column) is not None)


def _where(clause: Any) -> Where:
    """Split a condition into column tests (`v > 5`), constant parts (`1 = 1`) and an opaque rest (`a < b`)."""
    by_column: dict[str, list[_Test]] = defaultdict(list)
    opaque = []
    constant = []
    if clause:
        for part in _operands(clause.this, exp.And):
            if indices := _constants_of(part):
                constant.append(indices)
            elif (tests := _tests(part)) and (column := _column_of(tests[0][0])):
                by_column[column] += tests
            else:
                opaque.append(f"({_text(part)})")
    # (column, sign, indices) of the tests without `%`. They give `Where.listed` and `Where.compared`.
    direct_tests = [
        (name, *test[1:]) for name, column_tests in by_column.items() for test in column_tests if _column(test[0])
    ]
    return Where(
        {name: " and ".join(map(_template, column_tests)) for name, column_tests in by_column.items()},
        {name: tuple(indices) for name, sign, indices in direct_tests if sign == "=" and len(by_column[name]) == 1},
        {index: name for name, _, indices in direct_tests for index in indices if index != NULL_INDEX},
        " and ".join(opaque),
        tuple(constant),
    )


def _operands(node: Any, connector: type[exp.Connector]) -> Iterator[Any]:
    """The operands of a chain of `and` or of `or`."""
    waiting = [node]
    while waiting:
        node = waiting.pop().unnest()
        if isinstance(node, connector):
            waiting += (node.right, node.left)
        else:
            yield node


def _column_of(subject: Any) -> str | None:
    """The column of `v` or of `v % 3`."""
    is_remainder = isinstance(subject, exp.Mod) and _constant_index(subject.right) is not None
    return _column(subject.left if is_remainder else subject)


def _constants_of(node: Any) -> tuple[int, ...]:
    """The indices in `true` or `1 = 1`; none for any other condition."""
    operands = [node.left, node.right] if isinstance(node, exp.EQ) else [node]
    indices = [index for operand in operands if (index := _constant_index(operand)) is not None]
    return tuple(indices) if len(indices) == len(operands) else ()


def _tests(node: Any) -> list[_Test]:
    """Rewrite a condition as a conjunction of comparisons of one column with constants, or return [] if impossible."""
    if isinstance(node, exp.Not) or node.args.get("negate"):
        match _tests(node.this.unnest()) if isinstance(node, exp.Not) else _plain_tests(node):
            # `not v <=> 1` matches null, but `v <> 1` does not.
            case [(subject, "=", indices)] if not node.find(exp.NullSafeEQ):
                return [(subject, "<>", [index]) for index in indices]
        return []
    if isinstance(node, exp.Or):
        alternatives = [_tests(operand) for operand in _operands(node, exp.Or)]
        return _as_in_list(alternatives)
    return _plain_tests(node)


def _as_in_list(alternatives: Sequence[list[_Test]]) -> list[_Test]:
    """Rewrite `v = 1 or v = 2` as `v in (1, 2)`. Return [] for any other disjunction."""
    subjects = set()
    all_indices: list[int] = []
    for tests in alternatives:
        match tests:
            case [(subject, "=", indices)] if NULL_INDEX not in indices:
                subjects.add(subject)
                all_indices += indices
            case _:
                return []
    return [(subjects.pop(), "=", all_indices)] if len(subjects) == 1 else []


def _plain_tests(node: Any) -> list[_Test]:
    """Convert `is null`, `in`, `between` or a comparison with a constant. `5 < v` becomes `v > 5`."""
    if isinstance(node, exp.Is) and isinstance(node.expression, exp.Null):
        return [(node.this.unnest(), "=", [NULL_INDEX])] if _column(node.this) else []
    if isinstance(node, exp.In) and node.expressions:
        comparisons = [(node.this, "=", node.expressions)]
    elif isinstance(node, exp.Between) and not node.args.get("symmetric"):
        comparisons = [(node.this, ">=", [node.args["low"]]), (node.this, "<=", [node.args["high"]])]
    elif sign := _SIGNS.get(type(node)):
        is_mirrored = _constant_index(node.left) is not None
        comparisons = [
            (node.right, _MIRRORED.get(sign, sign), [node.left]) if is_mirrored else (node.left, sign, [node.right])
        ]
    else:
        return []
    tests: list[Any] = [
        (subject.unnest(), sign, [*map(_constant_index, operands)]) for subject, sign, operands in comparisons
    ]
    return [] if any(None in indices for _, _, indices in tests) else tests


def _template(test: _Test) -> str:
    """Return a format string such as `{column} > {0}`, in which numbers are the indices of constants."""
    subject, sign, indices = test
    constants = [literal_of(NULL) if index == NULL_INDEX else f"{{{index}}}" for index in indices]
    name = f"{{column}} % {{{_constant_index(subject.right)}}}" if isinstance(subject, exp.Mod) else "{column}"
    return f"{name} {sign} {constants[0]}" if len(constants) == 1 else f"{name} in ({', '.join(constants)})"


def _definition(schema: Any) -> Definition:
    columns = {
        node.name.lower(): node for node in schema.expressions if isinstance(node, exp.ColumnDef | exp.Identifier)
    }
    keys = [
        *schema.find_all(exp.PrimaryKey, exp.PrimaryKeyColumnConstraint),
        *schema.find_all(exp.UniqueColumnConstraint),
    ]
    defaults = {name: value for name, column in columns.items() if (value := _default(column)) is not None}
    generated_constraints = (exp.ComputedColumnConstraint, exp.OnUpdateColumnConstraint)
    cascades = (node for node in schema.find_all(exp.Reference) if re.search(r"(?i)\b(?:cascade|set)\b", node.sql()))
    return Definition(
        _name(schema.this),
        tuple(columns),
        _columns_of_key(keys[0]) if keys else (),
        defaults,
        frozenset(name for name, column in columns.items() if column.find(*generated_constraints)),
        frozenset(_name(table) for reference in cascades for table in reference.find_all(exp.Table)),
        {name: _kind_of_type(declared) for name, column in columns.items() if (declared := column.args.get("kind"))},
        len({*map(_columns_of_key, keys)}) > 1,
        schema.this.name,
    )


def _kind_of_type(declared: exp.DataType) -> str:
    if declared.is_type("boolean"):
        return BOOLEAN
    if declared.this in exp.DataType.NUMERIC_TYPES or "SERIAL" in declared.sql().upper():
        return OTHER if re.match("BIT|.*MONEY", declared.sql()) else NUMBER
    return TEXT if re.search("TEXT|CHAR", declared.this.name) else OTHER


def _columns_of_key(key: Any) -> tuple[str, ...]:
    if column := key.find_ancestor(exp.ColumnDef):
        return (column.name.lower(),)
    parts = key.expressions or (key.this.expressions if key.this else ())
    return tuple(name.name.lower() for part in parts if (name := part.find(exp.Identifier)))


def _default(column: Any) -> Value:
    """The value of a column that an insert leaves out; None if the engine chooses it."""
    if constraint := column.find(exp.DefaultColumnConstraint):
        text = constraint.this.unnest().sql()
        if text == "NULL":
            return NULL
        return constant_of(text) if re.fullmatch(LITERAL, text, re.IGNORECASE) else None
    type_names = (node.sql().lower() for node in column.find_all(exp.DataType))
    is_chosen = column.find(*_NEVER_NULL) or any("serial" in name for name in type_names)
    return None if is_chosen else NULL
