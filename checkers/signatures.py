"""Signatures say which operations a checker judges, and which shapes their inputs and outputs have."""

from collections.abc import Callable, Mapping
from typing import Any, Final, TypeAlias

from msgspec import Struct, ValidationError, convert

from splitbrain.histories.history import History
from splitbrain.histories.operation import Value


class Shape:
    """The values of one of some types, such as `tuple[int, ...]`. `words` describe them in a message.

    Nothing is converted: true is not a whole number, and "1" is not either.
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
LIST_OR_NIL: Final = Shape("a list", tuple, None)


class Signature(Struct, frozen=True):
    """The shape that a checker expects of the operations with one name."""

    input: Shape = ANYTHING
    output: Shape = ANYTHING
    """Applies only to operations that were ok."""
    judged: bool = True
    """False for operations that are expected in the history, but on which the verdict does not depend."""
    mismatch: Callable[[Value, Value], str] | None = None
    """Given the input and the output, says why the output is no answer to this input; "" if it can be one."""


Signatures: TypeAlias = Mapping[str, Signature]
"""By the name of the operation."""


def signatures_of(checker: object, history: History) -> Signatures | None:
    """The result of the checker's method `signatures(history)`. None without it: the checker takes any operation."""
    declare = getattr(checker, "signatures", None)
    declared: Signatures | None = declare(history) if callable(declare) else None
    return declared
