"""The values of a column have one type, although SQL and drivers spell them in several ways."""

import math
import re
from collections.abc import Callable, Collection, Sequence
from decimal import Decimal
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...operation import Value
from ..predicates import NULL

NUMBER: Final = "number"
TRUTH: Final = "truth"
TEXT: Final = "text"
OTHER: Final = "other"
"""The kinds of declared types. Engines spell the values of other types, such as JSON or intervals, in their own way."""

_TRUTHS: Final = dict.fromkeys(("t", "true", "y", "yes", "on"), 1) | dict.fromkeys(("f", "false", "n", "no", "off"), 0)
_DECIMAL: Final = r"(?:Decimal\(')?([+-]?(?:\d{1,40}\.?\d{0,40}|\.\d{1,40})(?:[eE][+-]?\d\d?)?)(?:'\))?"


def one_type(values: Collection[Value], kind: str | None = None) -> Callable[[Value], Value] | None:
    """The function that gives the values of one column one type; None if they have it.

    SQL compares '1' and 1.0 with 1, and some drivers give every value as a text.
    """
    types = {type(each) for each in values if each != NULL}
    if kind == NUMBER and str in types:
        return as_decimal
    types |= {bool} if kind == TRUTH and str in types else set()
    if len(types) <= 1 and float not in types:
        return None
    return (lambda value: as_number(_TRUTHS.get(str(value).lower(), value))) if bool in types else as_number


def as_number(value: Value) -> Value:
    """The number that a text spells, and an integer if it is whole. Any other value stays."""
    if isinstance(value, str) and re.fullmatch(r"-?(?:0|[1-9][0-9]{0,39})(?:\.[0-9]{1,40})?", value):
        whole, _, fraction = value.partition(".")
        return float(value) if fraction.strip("0") else int(whole)
    return int(value) if isinstance(value, float) and value.is_integer() else value


def as_decimal(value: Value) -> Value:
    """The same as `as_number`, also for `1E+2`, `007` and `Decimal('1.50')`."""
    found = re.fullmatch(_DECIMAL, value) if isinstance(value, str) else None
    return as_number(f"{Decimal(found[1]):f}" if found else value)


def undeclared_kind(column: str, given: Collection[Value], returned: Collection[Value]) -> str | None:
    """`NUMBER` if the engine returns `100.00` where it was given `100`. Raises HistoryError if it may do so."""
    given, returned = {*given} - {NULL}, {*returned} - {NULL}
    are_fixed = all(isinstance(each, str) and re.fullmatch(r"-?\d+\.\d+", each) for each in returned)
    if not are_fixed or len({len(str(each).partition(".")[2]) for each in returned}) != 1:
        return None
    numbers = {*map(as_decimal, given)}
    if str in map(type, numbers):
        return None
    if returned - given or {*map(type, given)} != {str}:
        return NUMBER
    if len(numbers) < len(given):
        advice = "begin the log with its `create table`"
        raise HistoryError(f"the column {column} has texts that are equal as numbers, and may hold either: {advice}")
    return None


def is_printed_object(value: Value) -> bool:
    """Whether a text is how Python prints an object, as `Jsonb({})` is. The engine has got something else."""
    return (
        isinstance(value, str) and re.fullmatch(r"(?s)[A-Za-z][\w.]+\(.*\)|<\S+ .*>|b'.*'|\{'.*\}", value) is not None
    )


def is_structured(value: Value) -> bool:
    """Whether a text looks like JSON, an array or a span of time, each of which has several spellings."""
    return isinstance(value, str) and re.match(r"[\[{]|\d+:\d\d|\d+ days?\b", value) is not None


def loosely(value: Value) -> Value:
    """A form that stays when an engine stores a value. It may round a fraction, pad a text, or move a time's zone."""
    if isinstance(value, str):
        return "a time" if re.match(r"\d{4}-\d\d-\d\d|\d\d:\d\d", value) else re.sub(r"[\s%-]", "", value.lower())
    return "a fraction" if isinstance(value, float) else value


def stored_forms(value: Value) -> tuple[Value, ...]:
    """The loose forms that a written value may have in a result. A fraction may be rounded to a whole number."""
    if isinstance(value, float) and math.isfinite(value):
        return loosely(value), math.floor(value), math.ceil(value)
    return (loosely(value),)


def ascends(cells: Sequence[Any]) -> bool:
    """Whether the values are sorted. Texts may be sorted as such, without case, or as numbers."""
    cells = [each for each in cells if each != NULL]
    forms: list[Sequence[Any]] = [[*map(as_number, cells)]]
    if str in map(type, cells):
        forms += [[*map(str, cells)], [str(each).casefold() for each in cells]]
    comparable = (form for form in forms if len({type(each) is str for each in form}) <= 1)
    return any(form == sorted(form) for form in comparable)
