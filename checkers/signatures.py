"""Signatures declare the operations that a checker supports, and the shapes of their inputs and outputs."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from msgspec import Struct, ValidationError, convert

from splitbrain.histories.history import History
from splitbrain.histories.operation import Value


class Shape:
    """Matches values of any of the given types, such as `tuple[int, ...]`. `words` describes it in error messages.

    There is no coercion: neither true nor "1" is an integer.
    """

    def __init__(self, words: str, *types: Any) -> None:
        self.words = words
        self._types = types

    def fits(self, value: Value) -> bool:
        for each in self._types:
            try:
                convert(value, each)
            except ValidationError:
                continue
            return True
        return False


ANYTHING: Final = Shape("any value", Any)
SOMETHING: Final = Shape("a value other than nil", bool, int, float, str, tuple)
INTEGER: Final = Shape("an integer", int)
INTEGER_OR_NIL: Final = Shape("an integer or nil", int, None)
BOOLEAN: Final = Shape("true or false", bool)
BOOLEAN_OR_NIL: Final = Shape("true or false", bool, None)
LIST_OR_NIL: Final = Shape("a list", tuple, None)


class Signature(Struct, frozen=True):
    """The shape that a checker expects of the operations with one name."""

    input: Shape = ANYTHING
    output: Shape = ANYTHING
    """Applies only to operations that were ok."""
    judged: bool = True
    """False for operations that are expected in the history, but on which the verdict does not depend."""
    mismatch: Callable[[Value, Value], str] | None = None
    """Takes the input and the output, and returns why they cannot belong together, or "" if they can."""


type Signatures = Mapping[str, Signature]
"""Signatures by operation name."""


def signatures_of(checker: object, history: History) -> Signatures | None:
    """Return `checker.signatures(history)`, or None if the checker has no such method and accepts any operation."""
    declare = getattr(checker, "signatures", None)
    declared: Signatures | None = declare(history) if callable(declare) else None
    return declared
