"""Detects JSON that a crash or a full disk cut off. It uses the text, not the error message of a decoder."""

import json
import re
from typing import Final

_OPEN_STRING: Final = re.compile(r'"(?:[^"\\]|\\.)*\\?', re.DOTALL)
_PART_OF_A_WORD: Final = re.compile(r"t(r(u)?)?|f(a(l(s)?)?)?|n(u(l)?)?|-|\.|(\.\d+)?[eE][+-]?")


def is_cut_off(text: str) -> bool:
    """Whether this is the beginning of a JSON document, and more could follow that makes it whole."""
    try:
        json.loads(text)
    except json.JSONDecodeError as error:
        rest = text[error.pos :].rstrip()
        return not rest or bool(_OPEN_STRING.fullmatch(rest) or _PART_OF_A_WORD.fullmatch(rest))
    except (RecursionError, ValueError):  # nested too deeply, or a number of thousands of digits
        return False
    return False
