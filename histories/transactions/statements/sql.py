"""Classifies an SQL statement by its first words, and splits it into its *shape* and its constants.

    update t set v = 11 where id = ?        update t set v = ? where id = ?        11, ?

Even a long log has few shapes, so `sql_parser` runs rarely. This module inspects every file that may be a statement
log, and therefore does not import the parser.
"""

import re
from collections.abc import Iterator
from decimal import Decimal
from functools import lru_cache
from itertools import count
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...operation import Value
from ..predicates import NULL, constant_of
from .statement import AUTOCOMMIT_OFF, AUTOCOMMIT_ON, BEGIN, COMMIT, RESET, ROLLBACK, SETTING

_TEXT: Final = r"'(?:[^']|'')*'"
_COMMENT: Final = re.compile(rf"({_TEXT})|--[^\n]*|/\*.*?\*/", re.DOTALL)
_CONSTANT: Final = re.compile(
    rf"""(?=['0-9?$%:@tTfF])  # which lets the search skip all other characters quickly
        ( {_TEXT} | (?<![\w.)"`]) \d{{1,40}} (?:\.\d{{1,40}})? (?![\w.]) | \b(?i:true|false)\b
         | \?\d* | \$\d+ | %s\b | %\(\w+\)s | (?<![:@\w]) [:@]\w+ )""",
    re.VERBOSE,
)
"""Matches an unsigned literal, or a parameter placeholder in any driver's style."""

_QUERY: Final = re.compile(
    r"\s*(?:(?P<scan>select\b.*?\bfrom\b)|(?P<w>insert\b.*?\binto\b|update\b.*?\bset\b)|(?P<delete>delete\s+from\b))",
    re.IGNORECASE | re.DOTALL,
)
"""Matches the start of a statement that reads or changes rows. Each group is named after a statement kind."""
_REDEFINITION: Final = (
    r"rename|modify|change|alter (?:column )?\S+ (?:set data )?type|(?:set|drop) default|drop column"
    r"|on (?:delete|update) (?:cascade|set)|(?:drop|truncate|exchange) partition"
)
"""The forms of `alter table` that change rows, or what later statements do to them."""
# For statements that `_QUERY` does not match. A `RESET` empties tables, and a `SETTING` changes no row.
_KINDS: Final = {
    r"(?:begin|start transaction)\b[^;]*(?:; ?set transaction\b[^;]*)?": BEGIN,
    r"(?:commit|end)(?: work| transaction)?": COMMIT,
    r"(?:rollback|abort)(?: work| transaction)?": ROLLBACK,
    r"(?:drop (?:table|database|schema)|truncate|create or replace table) [^;]*": RESET,
    r"create (?:\w+ )*?(?:table|index|database|schema) (?!.*\bselect\b)[^;]*|drop index [^;]*": SETTING,
    rf"(?:alter table(?!.*\b(?:{_REDEFINITION})\b)|use|pragma|show|desc|describe|grant|comment on) [^;]*": SETTING,
    r"(?:analyze|vacuum|checkpoint)\b[^;]*|explain (?!.*\banalyze\b)[^;]*|lock [^;]* mode(?: nowait)?": SETTING,
    r"(?:select|do) [^;]*": SETTING,
    r"set (?:[^;]*=[^;]*|[^;]* to [^;]*|(?:\w+ )?(?:transaction|characteristics|names|time zone)\b[^;]*)": SETTING,
    r"set [^;]*; ?(?:begin|start transaction)\b[^;]*": BEGIN,
}
_AUTOCOMMIT: Final = (
    r"(?i)\s*set\s+(?:session\s+|@@(?:session\.)?)?autocommit\s*(?:=|to)\s*(?:(1|on|true)|0|off|false)\b"
)


def kind_of(text: str) -> str | None:
    """Return the statement's kind, or None if it is not recognized as SQL."""
    if query := _QUERY.match(without_comments(text)):
        return query.lastgroup
    shape, _ = split(text)
    kind = _kind_of_shape(shape)
    if kind == SETTING and (setting := re.match(_AUTOCOMMIT, without_comments(text))):
        return AUTOCOMMIT_ON if setting[1] else AUTOCOMMIT_OFF
    return SETTING if not shape.strip() and text.strip() else kind  # only a comment


def split(text: str) -> tuple[str, list[str]]:
    """The shape of a statement, which has a `?` for each constant, and the texts of these constants."""
    parts = _CONSTANT.split(without_comments(text))
    return "?".join(parts[::2]), parts[1::2]


def constants_of(tokens: list[str], parameters: Any) -> list[Value]:
    """Evaluate the constant tokens, substituting parameters for placeholders. Raises HistoryError."""
    if "".join(tokens).isdecimal():  # Two fast paths: only integers, and only positional placeholders.
        return [*map(int, tokens)]
    are_listed = type(parameters) is list and len(parameters) == len(tokens) and {"?", "%s"}.issuperset(tokens)
    if are_listed and {int, str}.issuperset(map(type, parameters)):
        return [*parameters]
    return [*_constants(tokens, parameters)]


def without_comments(text: str) -> str:
    return _COMMENT.sub(lambda found: found[1] or " ", text) if "--" in text or "/*" in text else text


@lru_cache(1024)
def _kind_of_shape(shape: str) -> str | None:
    plain = " ".join(shape.lower().split()).rstrip("; ")
    return next((kind for form, kind in _KINDS.items() if re.fullmatch(form, plain)), None)


def _constants(tokens: list[str], parameters: Any) -> Iterator[Value]:
    positions = count()
    is_format = any(token[0] == "%" for token in tokens)  # Such drivers spell a literal `%` as `%%`.
    for token in tokens:
        if token[0].isdecimal() and "." in token and Decimal(token) != Decimal(repr(float(token))):
            yield f"Decimal('{token}')"  # it keeps its digits until the type of its column is settled
        elif token[0] not in "?$%:@":
            yield constant_of(token.replace("%%", "%") if is_format else token)
        else:
            name = token[2:-2] if token[0] == "%" else token[1:]  # `%s` and `?` have none.
            yield _parameter(parameters, token, name or str(next(positions) + 1))


def _parameter(parameters: Any, token: str, name: str) -> Value:
    """Look up a parameter by name, or by its position from 1."""
    if isinstance(parameters, dict):  # `()` marks a missing parameter, because None is SQL's null.
        value = parameters.get(name, parameters.get(token, ()))
    elif parameters is None:
        value = ()
    else:
        listed = parameters if isinstance(parameters, list | tuple) else [parameters]
        value = listed[int(name) - 1] if name.isdecimal() and 0 < int(name) <= len(listed) else ()
    if not isinstance(value, int | float | str | None):
        option = spelled("fields", "input=FIELD")
        advice = f"record a number, a string or null for it, and specify the parameter field with {option}"
        raise HistoryError(f"the parameter {token} has no value: {advice}")
    return NULL if value is None else value
