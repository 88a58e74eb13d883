"""Parses simple statements of SQL. They are about one table of two columns, a key and a value.

    select * from t where value % 3 = 0
    select value from t where id = ?
    insert into t values (3, 30), (4, 42)
    update t set value = value + 1 where id = 1 returning *
    delete from t where value = 20

A statement is split into its constants and its shape, which has a `?` for each constant. A long log has few shapes,
and each is parsed once. Whatever does not have one of these forms as a whole is refused.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import count
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...operation import Value
from ..columns import DELETE
from ..predicates import constant_of
from .statement import AUTOCOMMIT_OFF, AUTOCOMMIT_ON, BEGIN, COMMIT, RESET, ROLLBACK, SETTING

SELECT: Final = "select"
INSERT: Final = "insert"
UPDATE: Final = "update"

_TEXT: Final = r"'(?:[^']|'')*'"
_COMMENT: Final = re.compile(rf"({_TEXT})|--[^\n]*|/\*.*?\*/", re.DOTALL)
_CONSTANT: Final = re.compile(
    rf"""(?=[-'0-9?$%:@tTfF])  # which lets the search skip all other characters quickly
        ( {_TEXT} | (?<![\w.)]) -?\d{{1,40}} (?:\.\d{{1,40}})? (?![\w.]) | \b(?i:true|false)\b
         | \?\d* | \$\d+ | %s\b | %\(\w+\)s | (?<![:@\w]) [:@]\w+ )""",
    re.VERBOSE,
)
"""A literal, or the placeholder of a parameter in one of the styles of drivers."""

_QUERY: Final = re.compile(
    r"\s*(?:(?P<scan>select\b.*\bfrom\s)|(?P<w>insert\b.*\binto\s|update\s.*\sset\s)|(?P<delete>delete\s+from\s))",
    re.IGNORECASE | re.DOTALL,
)
"""The beginning of a statement that reads or changes rows. The groups have the names of its kinds."""
_KINDS: Final = {
    r"(?:begin|start transaction)\b[^;]*(?:; ?set transaction\b[^;]*)?": BEGIN,
    r"(?:commit|end)(?: work| transaction)?": COMMIT,
    r"(?:rollback|abort)(?: work| transaction)?": ROLLBACK,
    r"(?:drop (?:table|database|schema)|truncate|create or replace table) [^;]*": RESET,
    r"create (?:\w+ )*?(?:table|index|database|schema) (?!.*\bselect\b)[^;]*|drop index [^;]*": SETTING,
    r"(?:alter table|use|pragma|show) [^;]*|(?:analyze|vacuum)\b[^;]*": SETTING,
    r"set (?:[^;]*=[^;]*|[^;]* to [^;]*|(?:\w+ )?(?:transaction|characteristics|names|time zone)\b[^;]*)": SETTING,
    r"set [^;]*; ?(?:begin|start transaction)\b[^;]*": BEGIN,
}
_AUTOCOMMIT: Final = (
    r"(?i)\s*set\s+(?:session\s+|@@(?:session\.)?)?autocommit\s*(?:=|to)\s*(?:(1|on|true)|0|off|false)\b"
)

_TABLE: Final = r"(?P<table>[\w.]+)"
_WHERE: Final = r"(?: where (?P<where>(?:(?!\b(?:limit|offset|fetch|group|order|skip|union|returning|for)\b|;).)+?))?"
_COLUMNS: Final = r"\*|(?:(?P<key>\w+) ?, ?)?(?P<value>\w+)"
_RETURNING: Final = rf"(?P<returning> returning (?:{_COLUMNS}))?"
_ROW: Final = r"\( ?\? ?, ?\? ?\)"
_FORMS: Final = {
    SELECT: rf"select (?:{_COLUMNS}) from {_TABLE}{_WHERE}(?: order by (?P<order>\w+)(?: asc|(?P<desc> desc))?)?"
    r"(?: for update| for share| lock in share mode)?",
    INSERT: rf"insert into {_TABLE} ?(?:\( ?(?P<key>\w+) ?, ?(?P<value>\w+) ?\))? ?values ?{_ROW}(?: ?, ?{_ROW})*"
    r"(?P<returning> returning \*)?",
    UPDATE: rf"update {_TABLE} set (?P<column>\w+) ?= ?(?P<new>(?:(?!\b(?:where|returning|from|limit)\b)[^,;])+?)"
    rf"{_WHERE}{_RETURNING}",
    DELETE: rf"delete from {_TABLE}{_WHERE}{_RETURNING}",
}


class Query(Struct, frozen=True):
    """The shape of a statement that reads or changes rows. `where` and `new` have a `?` for each constant."""

    verb: str
    table: str
    key: str
    """The name in the place of the key, if the statement lists columns."""
    values: tuple[str, ...]
    """The names in the place of the value."""
    where: str
    new: str
    """The expression that an update assigns."""
    returns: int
    """How many columns the rows of its result have; 0 if it has no result."""
    order: str
    """The column of `order by`."""
    descends: bool


def kind_of(text: str) -> str | None:
    """The kind of a statement; None if the text is no SQL that is known."""
    if query := _QUERY.match(_without_comments(text)):
        return query.lastgroup
    shape, _ = _split(text)
    kind = _kind_of_shape(shape)
    if kind == SETTING and (setting := re.match(_AUTOCOMMIT, text)):
        return AUTOCOMMIT_ON if setting[1] else AUTOCOMMIT_OFF
    return SETTING if not shape.strip() and text.strip() else kind  # only a comment


def parse(text: str, parameters: Any) -> tuple[Query, list[Value]]:
    """The shape of a statement and its constants, with the parameters in their places. Raises HistoryError."""
    shape, tokens = _split(text)
    if "".join(tokens).isdecimal():
        return _query(shape), [*map(int, tokens)]
    return _query(shape), [*_constants(tokens, parameters)]


def created(text: str) -> tuple[str, list[str], list[str]] | None:
    """The table that a statement creates, the names of its columns, and those of its primary key."""
    found = re.fullmatch(
        rf"create (?:\w+ )*?table (?:if not exists )?{_TABLE} ?\((.*)\)[^()]*", _plain(_split(text)[0])
    )
    if found is None:
        return None
    parts = [each.strip() for each in re.split(r",(?![^()]*\))", found[2]) if each.strip()]
    columns = [
        each for each in parts if not re.match(r"(?:primary key|constraint|unique|check|index)\b|key \w* ?\(", each)
    ]
    listed = re.search(r"primary key ?\(([^)]*)\)", found[2])
    primary = re.findall(r"\w+", listed[1]) if listed else [c.split()[0] for c in columns if "primary key" in c]
    return found["table"], [each.split()[0] for each in columns], primary


def _split(text: str) -> tuple[str, list[str]]:
    """The shape of a statement, and the texts of its constants."""
    parts = _CONSTANT.split(_without_comments(text))
    return "?".join(parts[::2]), parts[1::2]


def _without_comments(text: str) -> str:
    return _COMMENT.sub(lambda found: found[1] or " ", text) if "--" in text or "/*" in text else text


def _plain(shape: str) -> str:
    """The shape in small letters, with single spaces, and without quotes around names."""
    return " ".join(re.sub(r'`|"(?=\w+")|(?<=\w)"(?!\w)', "", shape).lower().replace("%%", "%").split()).rstrip("; ")


@lru_cache(1024)
def _kind_of_shape(shape: str) -> str | None:
    plain = _plain(shape)
    return next((kind for form, kind in _KINDS.items() if re.fullmatch(form, plain)), None)


@lru_cache(1024)
def _query(shape: str) -> Query:
    plain = _plain(shape)
    verb = plain.partition(" ")[0]
    found = re.fullmatch(_FORMS[verb], plain) if verb in _FORMS else None
    if found is None or re.search(r'(?i)(?:[=<>]|\bin ?\()\s*"', shape):  # MariaDB takes "a" for a text
        raise HistoryError("this SQL is not read: record it as a read, write, delete or scan with key and value")
    parts = found.groupdict("")
    has_result = verb == SELECT or bool(parts["returning"])
    is_one_column = verb != INSERT and parts["value"] and not parts["key"]
    values = tuple(filter(None, (parts["value"], parts.get("column"))))
    returns = 0 if not has_result else 1 if is_one_column else 2
    where, new, order = (parts.get(name, "") for name in ("where", "new", "order"))
    return Query(verb, parts["table"], parts["key"], values, where, new, returns, order, bool(parts.get("desc")))


def _constants(tokens: list[str], parameters: Any) -> Iterator[Value]:
    places = count()
    for token in tokens:
        if token[0] not in "?$%:@":
            yield constant_of(token)
        else:
            name = "" if token == "%s" else token[2:-2] if token[0] == "%" else token[1:]
            yield _parameter(parameters, token, name or str(next(places) + 1))


def _parameter(parameters: Any, token: str, name: str) -> Value:
    """The parameter of this name, or of this number from 1."""
    if not isinstance(parameters, dict):
        listed = parameters if isinstance(parameters, list | tuple) else [parameters]
        parameters = {str(number): value for number, value in enumerate(listed, 1)}
    value = parameters.get(name, parameters.get(token))
    if not isinstance(value, int | float | str):
        advice = "record a number or a text for it, and name their field with --fields input=FIELD"
        raise HistoryError(f"the parameter {token} has no value: {advice}")
    return value
