"""Helps to compare the values that SQL statements wrote to a column with the values that a driver returned.

A written `100` may come back as `"100.00"`, and `true` as `"t"`. The checker would report these as values that nobody
wrote. `converter_for` removes such differences, and most other functions detect those that cannot be removed safely.

`constants` are a column's values in statements, `returned` its values in results, and `kind` its type, such as
`NUMBER`. `NULL` is the string that stands for SQL's null.
"""

import math
import re
from collections.abc import Callable, Collection, Sequence
from decimal import Decimal
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...operation import Value
from ..predicates import NULL

NUMBER: Final = "number"
BOOLEAN: Final = "truth"
TEXT: Final = "text"
OTHER: Final = "other"
"""The kinds of declared types. Engines spell the values of other types, such as JSON or intervals, in their own way."""

_BOOLEAN_SPELLINGS: Final = dict.fromkeys(("t", "true", "y", "yes", "on"), 1) | dict.fromkeys(
    ("f", "false", "n", "no", "off"), 0
)
_DECIMAL: Final = r"(?:Decimal\(')?([+-]?(?:\d{1,40}\.?\d{0,40}|\.\d{1,40})(?:[eE][+-]?\d\d?)?)(?:'\))?"


def converter_for(values: Collection[Value], kind: str | None = None) -> Callable[[Value], Value] | None:
    """Return a function that converts a column's values to one type, or None if no conversion is needed.

    SQL treats '1' and 1.0 as equal to 1, and some drivers return every value as a string.
    """
    types = {type(value) for value in values if value != NULL}
    printed_decimals = (value for value in values if type(value) is str and value.startswith("Decimal('"))
    if str in types and (kind == NUMBER or any(printed_decimals)):
        return as_decimal
    types |= {bool} if kind == BOOLEAN and str in types else set()
    if len(types) <= 1 and float not in types:
        return None
    return (lambda value: as_number(_BOOLEAN_SPELLINGS.get(str(value).lower(), value))) if bool in types else as_number


def as_number(value: Value) -> Value:
    """Convert a numeric string to a number, and a whole number to an integer. Return other values unchanged."""
    if isinstance(value, str) and re.fullmatch(r"-?(?:0|[1-9][0-9]{0,39})(?:\.[0-9]{1,40})?", value):
        whole, _, fraction = value.partition(".")
        return as_number(float(value)) if fraction.strip("0") else int(whole)
    return int(value) if isinstance(value, float) and value.is_integer() else value


def as_decimal(value: Value) -> Value:
    """The same as `as_number`, also for `1E+2`, `007` and `Decimal('1.50')`."""
    match = re.fullmatch(_DECIMAL, value) if isinstance(value, str) else None
    return as_number(f"{Decimal(match[1]):f}" if match else value)


def require_digits(column: str, values: Collection[Value]) -> None:
    """Raise HistoryError if two different decimals become equal as floats."""
    texts = {*map(str, values)} if any(type(value) is str and len(value) > 15 for value in values) else ()
    exact = {Decimal(found[1]) for text in texts if (found := re.fullmatch(_DECIMAL, text))}
    if len({as_number(f"{number:f}") for number in exact}) < len(exact):
        raise HistoryError(f"numbers in the column {column} differ only after 15 digits: use fewer, or integers")


def is_mixed(kind: str | None, constants: Collection[Value], returned: Collection[Value], *, is_ordered: bool) -> bool:
    """Return whether a column has values that contradict its declared type, which engines compare differently.

    In SQLite, '10' < 9 in a text column, and a boolean column can hold 2 or the string 'true'.
    """
    if kind == BOOLEAN:
        has_texts = any(type(value) is str and value.isalpha() for value in {*constants} & {*returned})
        has_other_integers = any(type(value) is int and value not in (0, 1) for value in constants)
        return has_other_integers or (has_texts and bool in map(type, constants))
    if kind != TEXT or {int, float}.isdisjoint(map(type, (*constants, *returned))):
        return False
    has_numbers = not {int, float}.isdisjoint(map(type, constants))
    if is_ordered and has_numbers:
        return True
    # The column will be converted with `as_number`, which misses a written '007' that may have come back as 7.
    return any(as_decimal(value) != as_number(value) for value in {*constants} - {*returned})


def undeclared_kind(column: str, constants: Collection[Value], returned: Collection[Value]) -> str | None:
    """Return `NUMBER` if the engine returns `100.00` for a written `100`. Raises HistoryError if this is ambiguous."""
    constants = {*constants} - {NULL}
    returned = {*returned} - {NULL}
    # A `decimal(10, 2)` column returns every value with the same number of decimals.
    are_fixed = all(isinstance(value, str) and re.fullmatch(r"-?\d+\.\d+", value) for value in returned)
    if not are_fixed or len({len(str(value).partition(".")[2]) for value in returned}) != 1:
        return None
    numbers = {*map(as_decimal, constants)}
    if str in map(type, numbers):
        return None
    if returned - constants or {*map(type, constants)} != {str}:  # A text column would return the same strings.
        return NUMBER
    if len(numbers) < len(constants):
        advice = "begin the log with its `create table`"
        raise HistoryError(f"the column {column} has an unknown type and strings that are equal as numbers: {advice}")
    return None


def is_printed_object(value: Value) -> bool:
    """Return whether the string is a Python repr such as `Jsonb({})`, and so not the value that the engine received."""
    return (
        isinstance(value, str) and re.fullmatch(r"(?s)[A-Za-z][\w.]+\(.*\)|<\S+ .*>|b'.*'|\{'.*\}", value) is not None
    )


def is_structured(value: Value) -> bool:
    """Whether a text looks like JSON, an array or a span of time, each of which has several spellings."""
    return isinstance(value, str) and re.match(r"[\[{]|\d+:\d\d|\d+ days?\b", value) is not None


def loose_form(value: Value) -> Value:
    """Return a coarse form of the value that is unaffected by an engine's rounding, padding or time zone conversion."""
    if isinstance(value, str):
        return "a time" if re.match(r"\d{4}-\d\d-\d\d|\d\d:\d\d", value) else re.sub(r"[\s%-]", "", value.lower())
    return "a fraction" if isinstance(value, float) else value


def stored_forms(value: Value) -> tuple[Value, ...]:
    """The loose forms that a written value may have in a result. A fraction may be rounded to a whole number."""
    if isinstance(value, float) and math.isfinite(value):
        return loose_form(value), math.floor(value), math.ceil(value)
    return (loose_form(value), loose_form(NULL)) if value == "null" else (loose_form(value),)  # drivers decode JSON


def ascends(cells: Sequence[Any]) -> bool:
    """Return whether the non-null values are sorted. Strings may be sorted exactly, without case, or numerically."""
    cells = [cell for cell in cells if cell != NULL]
    forms: list[Sequence[Any]] = [[*map(as_number, cells)]]
    if str in map(type, cells):
        forms += [[*map(str, cells)], [str(cell).casefold() for cell in cells]]
    comparable = (form for form in forms if len({type(cell) is str for cell in form}) <= 1)
    return any(form == sorted(form) for form in comparable)
