"""Detects the notation of an excerpt.

An excerpt is a history inside other text: Porcupine's HTML page, Elle's explanation of a cycle, or a Clojure form or
Markdown code block. Its converter extracts records that the ordinary readers understand.
"""

import re
from typing import Final

from splitbrain.support.loading import resolve

from .excerpt import Excerpt

HEAD_BYTES: Final = 1 << 16
"""The number of leading bytes to search."""

_NOTATIONS: Final = (
    (b"<", rb"(?i)\A\s*<(?:!doctype html|html)", ".porcupine_pages:records"),
    (b"Let:", rb"Let:\s+T\d+ = (?:#[\w.]+)?\{", ".elle_explanations:records"),
    (
        b"{",
        rb"(?m)\A(?:\s|;.*$)*(?:\([A-Za-z]|'[(\[])|^```(?:clojure|clj|edn)?\s*$(?=\s*[(\[{#;'])",
        ".clojure_forms:records",
    ),
)
"""For each notation: a substring for a fast first test, a pattern, and the converter function."""


def extract_excerpt(path: str, data: bytes) -> Excerpt:
    """Convert an excerpt to records. Other data is passed through unchanged. Raises `HistoryError`."""
    head = data[:HEAD_BYTES]
    for substring, pattern, converter in _NOTATIONS:
        if substring in head and re.search(pattern, head):
            excerpt: Excerpt | None = resolve(converter, __package__)(path, data.decode(errors="replace"))
            return excerpt or Excerpt(data)
    return Excerpt(data)
