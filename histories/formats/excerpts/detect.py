"""Recognizes an excerpt by the marks of its notation."""

import re
from typing import Final

from splitbrain.support.loading import resolve

from .excerpt import Excerpt

SIZE: Final = 1 << 16
"""In how many bytes at the beginning the marks must stand."""

_NOTATIONS: Final = (
    (b"<", rb"(?i)\A\s*<(?:!doctype html|html)", ".porcupine_pages:records"),
    (b"Let:", rb"Let:\s+T\d+ = (?:#[\w.]+)?\{", ".elle_explanations:records"),
    (
        b"{",
        rb"(?m)\A(?:\s|;.*$)*(?:\([A-Za-z]|'[(\[])|^```(?:clojure|clj|edn)?\s*$(?=\s*[(\[{#;'])",
        ".clojure_forms:records",
    ),
)
"""For each notation: bytes that are quick to look for, its marks, and the function that rewrites it."""


def unwrapped(path: str, data: bytes) -> Excerpt:
    """The records of an excerpt; other bytes as they are. Raises `HistoryError`."""
    begin = data[:SIZE]
    for sign, marks, home in _NOTATIONS:
        if sign in begin and re.search(marks, begin):
            found: Excerpt | None = resolve(home, __package__)(path, data.decode(errors="replace"))
            return found or Excerpt(data)
    return Excerpt(data)
