"""Scan predicates in SQL syntax: comparisons of `key` or `value` with constants, joined by `and`.

    value % 3 = 0        key in (1, 2)        value between 10 and 20 and key <> 4

A comparison is evaluated only if all databases agree on it. Strings are not ordered, because that needs a collation.
"""

import operator
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from msgspec import Struct

from ..operation import Value

LITERAL: Final = r"-?\d{1,40}(?:\.\d{1,40})?|'(?:[^']|'')*'|true|false"
KEYS: Final = ("key", "k", "id")
VALUES: Final = ("value", "val", "v")
"""The names that a predicate may have for the key of a row, and for its value."""

NULL: Final = "<NULL>"
"""Represents SQL's null, because None means that there is no row. `value = '<NULL>'` means `is null`."""

_COMPARISONS: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "<=": operator.le,
    ">=": operator.ge,
    "<>": operator.ne,
    "!=": operator.ne,
    "<": operator.lt,
    ">": operator.gt,
}
_TERM: Final = re.compile(
    rf"""\s*(?P<name>\w+) \s*(?:%\s*(?P<modulus>[1-9]\d{{0,40}})\s*)?
        (?: (?P<sign>==?|{"|".join(_COMPARISONS)}) \s*(?P<constant>{LITERAL})
          | \bbetween \s+(?P<low>{LITERAL}) \s+and\s+ (?P<high>{LITERAL})
          | \bin \s*\((?P<listed>\s*(?:{LITERAL})(?:\s*,\s*(?:{LITERAL}))*)\s*\) )
        (?:\s+and\s+(?=\S)|\s*\Z)""",
    re.IGNORECASE | re.VERBOSE,
)


class Comparison(Struct, frozen=True):
    """Compares a value, or its remainder by `modulus`, with constants. With `=`, any one of them may match."""

    sign: str
    constants: tuple[Value, ...]
    modulus: int = 0

    def holds(self, operand: Any) -> bool | None:
        """Whether the comparison is true of a key or a value; None if databases would differ."""
        # Null passes only `is null`. Any other value passes `is not null`.
        if operand == NULL or NULL in self.constants:
            return operand in self.constants if self.sign == "=" else operand != NULL
        kinds = {_kind(operand), *map(_kind, self.constants)}
        is_ordering = self.sign not in ("=", "<>", "!=")
        if len(kinds) > 1 or (is_ordering and kinds != {float}) or (self.modulus and type(operand) is not int):
            return None
        if self.modulus:
            operand = operand % (self.modulus if operand >= 0 else -self.modulus)  # SQL keeps the sign
        return operand in self.constants if self.sign == "=" else _COMPARISONS[self.sign](operand, self.constants[0])


class Predicate(Struct, frozen=True):
    """The comparisons that the key and the value of a row must meet."""

    of_key: tuple[Comparison, ...] = ()
    of_value: tuple[Comparison, ...] = ()


def meets(comparisons: tuple[Comparison, ...], operand: Value) -> bool | None:
    """Whether all comparisons are true; None if that is not known."""
    results = [comparison.holds(operand) for comparison in comparisons]
    if False in results:
        return False
    return None if None in results else True


def parse(text: str) -> Predicate | None:
    """Parse a predicate. Return None if it contains anything but the supported comparisons."""
    of_key: list[Comparison] = []
    of_value: list[Comparison] = []
    offset = 0
    while offset < len(text):
        term = _TERM.match(text, offset)
        if term is None or term["name"].lower() not in (*KEYS, *VALUES):
            return None
        # `between` gives two comparisons. The groups of the forms that did not match are None.
        signs = {">=": term["low"], "<=": term["high"], "=": term["listed"]}
        signs[(term["sign"] or "").replace("==", "=")] = term["constant"]
        comparisons = of_key if term["name"].lower() in KEYS else of_value
        for sign, literals in signs.items():
            if literals:
                comparisons.append(Comparison(sign, constants_in(literals), int(term["modulus"] or 0)))
        offset = term.end()
    return Predicate(tuple(of_key), tuple(of_value))


def constants_in(text: str) -> tuple[Value, ...]:
    """Return the values of the SQL literals in a text."""
    return tuple(map(constant_of, re.findall(LITERAL, text, re.IGNORECASE)))


def literal_of(value: Value) -> str:
    """Format a number, boolean or string as an SQL literal."""
    return "'" + value.replace("'", "''") + "'" if isinstance(value, str) else str(value).lower()


def constant_of(literal: str) -> Value:
    """Parse an SQL literal."""
    if literal.startswith("'"):
        return literal[1:-1].replace("''", "'")
    if literal.isalpha():
        return literal.lower() == "true"
    return float(literal) if "." in literal else int(literal)


def _kind(value: object) -> type:
    return float if type(value) is int else type(value)
