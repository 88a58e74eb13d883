"""Removes the details that differ from run to run from a text, such as a log line of a system under test.

Failures are grouped by the result. `s2 lost key 'x' in term 7 (after a restart)` becomes `… lost key … in term …`.
"""

import re
from collections.abc import Iterable
from typing import Final

MAX_INPUT_CHARS: Final = 1000
"""The maximum number of input characters to process, because a message may quote a large value."""
MAX_OUTPUT_CHARS: Final = 160
"""The maximum length of a normalized message."""

_PARENTHESIZED: Final = re.compile(r"\([^()]*\)")
_TIMESTAMP: Final = re.compile(r" at (?:\d+ ns|\d+\.\d{3} s(?=: ))\b")
_VARIABLE_PART: Final = re.compile(r"'[^']*'|\"[^\"]*\"|\b(?:None|True|False)\b|\S*\d\S*")
"""Matches literals and words that contain a digit, such as numbers, times and node names."""
_GAP: Final = re.compile(r"[\s…,]*…[\s…,]*")


def normalize_message(sentence: str, names: Iterable[str] = ()) -> str:
    """Remove the parts that vary between runs: numbers, literals, the given `names` and text in parentheses."""
    sentence = sentence[:MAX_INPUT_CHARS]
    while (shorter := _PARENTHESIZED.sub("", sentence)) != sentence:  # Innermost parentheses first.
        sentence = shorter
    sentence = _TIMESTAMP.sub("", sentence)
    for name in filter(None, names):
        sentence = re.sub(rf"(?<!\w){re.escape(name)}(?!\w)", "…", sentence)
    sentence = _VARIABLE_PART.sub("…", sentence)
    sentence = _GAP.sub(" … ", sentence)  # Merge `…, …`, so that a list's length does not matter.
    return " ".join(sentence.split())[:MAX_OUTPUT_CHARS].rstrip()
