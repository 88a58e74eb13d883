"""Heuristics that guess the meaning of an unknown status or response from its form."""

import re
from collections.abc import Collection, Iterable
from typing import Any, Final

from ..vocabulary import INVOKE, LOCK_HELD_TOKENS, is_blank, parts_of, stems

# The lookaheads exclude words that may report success, such as `unlocked`, `not modified` and `no content`.
_NEGATIVE: Final = (
    r"\b(?:no|not|non|never|cannot|too|bad|wrong|invalid|only|down|full|busy|lost|hung|nack|stuck|exceeded|exhausted"
    r"|throttled|limited|dropped|discarded|expired|un(?!it|lock|set|chang|modif)\w+)\b(?! (?:change|modif|op|content))"
)


def is_negative(value: object) -> bool:
    """Return whether the token contains a negative word, as in `NotLeader`, `quota_exceeded` or `unreachable`."""
    return isinstance(value, str) and re.search(_NEGATIVE, " ".join(parts_of(value))) is not None


def is_invocation_word(token: object) -> bool:
    """Whether this is a known word for an invocation."""
    return isinstance(token, str) and not INVOKE.isdisjoint(stems(token))


def only_reports_an_end(token: object) -> bool:
    """Whether this word for a completion, such as `stopped`, does not claim that the operation succeeded."""
    return isinstance(token, str) and token.lower().startswith(("stop", "exit", "end"))


def means_lock_held(value: object) -> bool:
    """Return whether the token means that a lock is held."""
    return stems(str(value))[0] in LOCK_HELD_TOKENS


def proves_success(value: Any, written: Collection[Any]) -> bool:
    """Return whether the value proves that a read succeeded. Failed reads often record 0, -1 or a status word."""
    if type(value) is str:
        return value in written and not is_blank(value)
    if type(value) is tuple and value[1:] == (None,):  # Jepsen's `[key nil]`, as in the invocation
        return False
    return bool(value) and value != -1 and value is not True


def types(values: Iterable[Any]) -> set[type]:
    return {*map(type, values)}


def elements(values: Iterable[Any]) -> set[Any]:
    """Return the values with lists flattened by one level, omitting null and booleans."""
    flattened = (element for value in values for element in (value if type(value) is tuple else (value,)))
    return {element for element in flattened if element is not None and type(element) is not bool}
