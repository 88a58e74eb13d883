"""The values of a column have one type, although SQL and drivers spell them in several ways."""

import math
import re
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final

from ...operation import Value
from ..predicates import NULL

_TRUTHS: Final = {"t": 1, "true": 1, "f": 0, "false": 0}


def one_type(values: Collection[Value]) -> Callable[[Value], Value] | None:
    """The function that gives the values of one column one type; None if they have it.

    SQL compares '1' and 1.0 with 1, and some drivers give every value as a text.
    """
    types = {type(each) for each in values if each != NULL}
    if len(types) <= 1 and float not in types:
        return None
    return (lambda value: as_number(_TRUTHS.get(str(value).lower(), value))) if bool in types else as_number


def as_number(value: Value) -> Value:
    """The number that a text spells, and an integer if it is whole. Any other value stays."""
    if isinstance(value, str) and re.fullmatch(r"-?(?:0|[1-9][0-9]{0,39})(?:\.[0-9]{1,40})?", value):
        whole, _, fraction = value.partition(".")
        return float(value) if fraction.strip("0") else int(whole)
    return int(value) if isinstance(value, float) and value.is_integer() else value


def loosely(value: Value) -> Value:
    """A form that stays when an engine stores a value. It may round a fraction, pad a text, or move a time's zone."""
    if isinstance(value, str):
        return "a time" if re.match(r"\d{4}-\d\d-\d\d|\d\d:\d\d", value) else re.sub(r"[\s-]", "", value.lower())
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
