"""Signs of the meaning of an unknown word or answer, taken from its form."""

import re
from collections.abc import Collection, Iterable
from typing import Any, Final

from ..vocabulary import INVOKE, TAKEN, is_blank, parts_of, stems

_NEGATIVE: Final = (
    r"\b(?:no|not|non|never|cannot|too|bad|wrong|invalid|only|down|full|busy|lost|hung|nack|stuck|exceeded|exhausted"
    r"|throttled|limited|dropped|discarded|expired|un(?!it|lock|set|chang|modif)\w+)\b(?! (?:change|modif|op|content))"
)


def is_negative(value: object) -> bool:
    """Whether an unknown word cannot report a success, by its parts: `NotLeader`, `quota_exceeded`, `unreachable`."""
    return isinstance(value, str) and re.search(_NEGATIVE, " ".join(parts_of(value))) is not None


def invokes(said: object) -> bool:
    """Whether this is a known word for an invocation."""
    return isinstance(said, str) and not INVOKE.isdisjoint(stems(said))


def is_taken(value: object) -> bool:
    """Whether the word says that somebody holds a lock."""
    return stems(str(value))[0] in TAKEN


def proves_answer(value: Any, written: Collection[Any]) -> bool:
    """Whether the value shows that a read was answered. Recorders write 0, -1 or a word where it was not."""
    if type(value) is str:
        return value in written and not is_blank(value)
    return bool(value) and value != -1 and value is not True


def types(values: Iterable[Any]) -> set[type]:
    """The types of the values."""
    return {*map(type, values)}


def elements(values: Iterable[Any]) -> set[Any]:
    """The values, with its elements in place of each list, and without null and truths."""
    found = (each for value in values for each in (value if type(value) is tuple else (value,)))
    return {each for each in found if each is not None and type(each) is not bool}
