"""Removes the details that differ from run to run from a text, such as a log line of a system under test."""

import re
from collections.abc import Iterable
from typing import Final

LOOKED_AT: Final = 1000
"""How many characters of a sentence are looked at: it may quote a large value."""
LONGEST: Final = 160
"""How many of them are kept, once what differs from run to run is left out."""

_INSIDE: Final = re.compile(r"\([^()]*\)")
_WHEN: Final = re.compile(r" at (?:\d+ ns|\d+\.\d{3} s(?=: ))\b")
_PARTICULAR: Final = re.compile(r"'[^']*'|\"[^\"]*\"|\b(?:None|True|False)\b|\S*\d\S*")
"""Values, and whatever has a digit in it: numbers, times, names of nodes."""
_GAP: Final = re.compile(r"[\s…,]*…[\s…,]*")


def normalize_message(sentence: str, names: Iterable[str] = ()) -> str:
    """The sentence without what differs from run to run: numbers, values, these names, what stands in brackets."""
    sentence = sentence[:LOOKED_AT]
    while (shorter := _INSIDE.sub("", sentence)) != sentence:
        sentence = shorter
    sentence = _WHEN.sub("", sentence)
    for name in filter(None, names):
        sentence = re.sub(rf"(?<!\w){re.escape(name)}(?!\w)", "…", sentence)
    return " ".join(_GAP.sub(" … ", _PARTICULAR.sub("…", sentence)).split())[:LONGEST].rstrip()
