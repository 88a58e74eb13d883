"""Extracts a history from a Markdown code block or Clojure code, as in `(def h (h/history [{:type :invoke …}]))`."""

import re
from collections.abc import Iterator
from typing import Final

from splitbrain.errors import HistoryError

from .excerpt import Excerpt, require_no_ellipsis

# Brackets, plus the strings, comments and character literals in which brackets do not count.
_TOKENS: Final = re.compile(r'"(?:[^"\\]|\\.)*"|;.*|\\.|[(\[{}\])]')
_FENCED: Final = re.compile(r"(?ms)^```\w*[ \t\r]*$(.*?)^```")
_REST_OF_LIST: Final = re.compile(r"[^])`]*")
# The start of a map that has an event `:type`, possibly after nested maps.
_OPERATION: Final = re.compile(r"\{(?=[\s,]*:)(?:[^{}]|\{[^{}]*\})*?:type[\s,]+:(?:invoke|ok|fail|info)\b")


def records(path: str, text: str) -> Excerpt | None:
    """Extract the operation maps, preserving line numbers, or return None. Raises `HistoryError` for two histories."""
    blocks = [match.span(1) for match in _FENCED.finditer(text)] or [(0, len(text))]
    spans = [span for block in blocks for span in _operations(text, *block)]
    if not spans:
        return None

    list_start, _, _ = spans[0]
    parts = []
    previous_end = 0
    for enclosing_start, begin, end in spans:
        if enclosing_start != list_start:
            line = text.count("\n", 0, begin) + 1
            raise HistoryError("a second list of operations begins here: save each history in its own file", path, line)
        parts.append("\n" * text.count("\n", previous_end, begin) + text[begin:end])
        previous_end = end

    rest = _REST_OF_LIST.match(text, previous_end)
    list_end = rest.end() if rest else previous_end
    require_no_ellipsis(path, text[list_start + 1 : list_end], text.count("\n", 0, list_start + 1) + 1)
    return Excerpt(" ".join(parts).encode())


def _operations(text: str, begin: int, end: int) -> Iterator[tuple[int, int, int]]:
    """Yield (start of the enclosing list, start, end) for each outermost map that is an operation."""
    open_brackets = [begin - 1]  # Offsets. The first stands for the whole block.
    for token in _TOKENS.finditer(text, begin, end):
        if token[0] in "([{":
            open_brackets.append(token.start())
        elif token[0] in ")]}" and len(open_brackets) > 1:
            start = open_brackets.pop()
            is_inner = any(text[offset] == "{" for offset in open_brackets[1:])
            is_commented_out = text.endswith("#_", 0, start)
            if not is_inner and not is_commented_out and _OPERATION.match(text, start, token.end()):
                yield open_brackets[-1], start, token.end()

    for depth, start in enumerate(open_brackets[1:]):
        if _OPERATION.match(text, start, end):
            yield open_brackets[depth], start, end  # The map is truncated, which the reader will report.
