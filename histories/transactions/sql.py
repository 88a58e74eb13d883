"""Converts simple statements of SQL to steps. They are about one table of two columns, a key and a value.

select * from t where value % 3 = 0          the result has the rows
select value from t where id = 1             … or the value
insert into t values (3, 30), (4, 42)
update t set value = 11 where id = 1         the result may be the number of rows
delete from t where value = 20               the result has the rows that were changed, as `returning *` gives them

The condition of an update or a delete is a scan too. An update does not show the values that it replaced.
"""

import re
from functools import lru_cache
from typing import Any, Final

from splitbrain.errors import HistoryError

from ..operation import Outcome, Value
from .columns import DELETE, SCAN
from .predicates import KEYS, LITERAL, VALUES, constants_in
from .sessions import BEGIN, COMMIT, ROLLBACK, SETTING

_KINDS: Final = {
    r"(?:begin|start\s+transaction)\b[^;]*(?:;\s*set\s+transaction\b[^;]*)?": BEGIN,
    r"(?:commit|end)(?:\s+(?:work|transaction))?": COMMIT,
    r"(?:rollback|abort)(?:\s+(?:work|transaction))?": ROLLBACK,
    r"set\s+(?:session\s+)?transaction\b[^;]*": SETTING,
    r"select\s.*\sfrom\s.*": SCAN,
    r"(?:insert\s+into|update)\s.*": "w",
    r"delete\s+from\s.*": DELETE,
}
_TABLE: Final = r"\s+(?P<table>[\w.]+)"
_WHERE: Final = r"(?:\s+where\s+(?P<where>(?:(?!\b(?:limit|offset|fetch|group|skip|union)\b).)+?))?"
_ROW: Final = rf"\(\s*(?:{LITERAL})\s*,\s*(?:{LITERAL})\s*\)"
_RETURNING: Final = r"(?:\s+returning\s+\*)?"
_FORMS: Final = (
    rf"select\s+(?:\*|(?:(?P<key>\w+)\s*,\s*)?(?P<column>\w+))\s+from{_TABLE}{_WHERE}"
    r"(?:\s+order\s+by\s+\w+(?:\s+asc|\s+desc)?)?(?:\s+for\s+(?:update|share))?",
    rf"insert\s+into{_TABLE}\s*(?:\((?P<key>\w+)\s*,\s*(?P<column>\w+)\))?\s*values\s*(?P<rows>{_ROW}(?:\s*,\s*{_ROW})*)",
    rf"update{_TABLE}\s+set\s+(?P<column>\w+)\s*=\s*(?P<new>[^,]+?|{LITERAL}){_WHERE}{_RETURNING}",
    rf"delete\s+from{_TABLE}{_WHERE}{_RETURNING}",
)


@lru_cache(1024)
def kind_of(text: str) -> str | None:
    """The kind of a statement; None if the text is no SQL that is known."""
    return next((kind for form, kind in _KINDS.items() if _match(form, text)), None)


class Table:
    """The table of a log. The names of its columns are learned from the statements that list them."""

    def __init__(self) -> None:
        self.name = ""
        self.columns = dict.fromkeys(KEYS, "key") | dict.fromkeys(VALUES, "value")
        self.warnings: set[str] = set()

    def steps(self, text: str, result: Any, outcome: Outcome) -> tuple[Any, ...]:
        """The steps of a statement with this result. Raises HistoryError if it does not show what was done."""
        found = next(filter(None, (_match(form, text) for form in _FORMS)), None)
        if found is None:
            raise HistoryError("this SQL is not read: record it as a read, write, delete or scan with key and value")
        parts, kind = found.groupdict(), kind_of(text)
        self._learn(parts)
        if parts.get("rows"):
            constants = constants_in(parts["rows"])
            return tuple(("w", *row) for row in zip(constants[::2], constants[1::2], strict=True))
        where = re.sub(rf"{LITERAL}|\w+", lambda word: self.columns.get(word[0].lower(), word[0]), parts["where"] or "")
        keys = constants_in(where) if _match(rf"key\s*=\s*(?:{LITERAL})", where) else ()
        if kind == SCAN:
            return (("r", keys[0], _single(result)),) if keys else ((SCAN, (None, None, where), _rows(result)),)
        new = constants_in(parts["new"]) if kind == "w" and _match(LITERAL, parts["new"]) else ()
        if keys and (new or kind == DELETE):
            return (("r", keys[0], None),) if result in (0, ()) else ((kind, keys[0], new[0] if new else None),)
        if outcome == "fail":
            return ()
        if result != 0 and not isinstance(result, tuple):
            raise HistoryError("the rows that this statement changed are not known: record those of `returning *`")
        rows = _rows(result)
        if kind == DELETE:
            return (SCAN, (None, None, where), rows), *((DELETE, key, None) for key, _ in rows)
        if rows:
            self.warnings.add("the values that updates computed from, or that met their predicates, are not judged")
        others = " and ".join(filter(None, (where, *(f"key <> {_literal(key)}" for key, _ in rows))))
        return (SCAN, (None, None, others), ()), *(("w", *row) for row in rows)

    def _learn(self, parts: dict[str, str]) -> None:
        self.name = self.name or parts["table"].lower()
        for meaning, name in (("key", parts.get("key")), ("value", parts.get("column"))):
            if name and self.columns.setdefault(name.lower(), meaning) != meaning:
                raise HistoryError(f"{name} stands in the place of the {meaning}: list the key, then the value")
        names = self.columns.keys() - {*KEYS, *VALUES}
        if self.name != parts["table"].lower() or len({self.columns[name] for name in names}) < len(names):
            raise HistoryError("SQL is read for one table of two columns: record reads and writes with key and value")


def _match(form: str, text: str) -> "re.Match[str] | None":
    return re.fullmatch(rf"\s*(?:{form})\s*;?\s*", text, re.IGNORECASE | re.DOTALL)


def _literal(key: Value) -> str:
    return "'" + key.replace("'", "''") + "'" if isinstance(key, str) else str(key)


def _rows(result: Any) -> Any:
    """The rows of a result, as pairs."""
    rows = result or ()
    if not isinstance(rows, tuple) or not all(isinstance(row, tuple) and len(row) == 2 for row in rows):
        raise HistoryError(f"the result must be rows such as [[1, 10], [2, 20]], not {str(result)[:40]}")
    return tuple(map(_pair, rows))


def _pair(row: Any) -> Any:
    """The key and the value of a row, which may have been an object."""
    if not all(isinstance(cell, tuple) and len(cell) == 2 for cell in row):
        return row
    (name, one), (_, other) = row
    if (name in KEYS) == (row[1][0] in KEYS):
        raise HistoryError("the key of a row is not known: write rows as lists of key and value")
    return (one, other) if name in KEYS else (other, one)


def _single(result: Any) -> Value:
    """The value in the result of a read of one key."""
    if not isinstance(result, tuple):
        return result  # type: ignore[no-any-return]
    if len(result) > 1 and isinstance(result[0], tuple):
        raise HistoryError("a read of one key returned several rows")
    row = result[0] if len(result) == 1 else result
    cell = _pair(row)[1] if isinstance(row, tuple) and len(row) == 2 else row
    while isinstance(cell, tuple):
        cell = cell[-1] if cell else None
    return cell  # type: ignore[no-any-return]
