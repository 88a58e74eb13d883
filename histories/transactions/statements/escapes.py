r"""Rewrites string literals in standard SQL syntax: MySQL's `'it\'s'` becomes `'it''s'`."""

import re
from collections.abc import Iterator, Sequence
from typing import Any, Final

from ...formats.inference.draft import MappingBuilder
from ..predicates import constant_of, literal_of
from .questions import BACKSLASH_ESCAPES
from .responses import decoded
from .statement import Statement

_TEXT: Final = re.compile(r"--[^\n]*|/\*.*?\*/|(?P<prefix>\b[eE])?(?P<text>'(?:[^'\\]|''|\\.)*')", re.DOTALL)
"""Matches a comment, or a string with backslash escapes. PostgreSQL marks such strings with the prefix `E`."""
_ESCAPED: Final = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a", "%": r"\%", "_": r"\_"}


def undo_escapes(statements: Sequence[Statement], draft: MappingBuilder) -> None:
    """Rewrite the statements' literals in place, if their backslashes are escapes."""
    escaped = [each for each in statements if "\\" in each.text]
    found = (text for each in escaped for text in _TEXT.finditer(each.text))
    doubtful = {each["text"] for each in found if "\\" in (each["text"] or "") and not each["prefix"]}
    are_escapes = bool(doubtful) and _are_escapes(doubtful, statements, draft)

    def standard(found: re.Match[str]) -> str:
        return literal_of(_unescaped(found["text"])) if found["text"] and (are_escapes or found["prefix"]) else found[0]

    for each in escaped:
        each.text = _TEXT.sub(standard, each.text)


def _are_escapes(literals: set[str], statements: Sequence[Statement], draft: MappingBuilder) -> bool:
    """Return whether backslashes are escapes. The log does not name its engine, but its results may show this."""
    if (user_choice := BACKSLASH_ESCAPES.given(draft)) is not None:
        return user_choice
    results = (
        each.response.get(f) for each in statements if each.response for f in draft.having("rows", "output", "value")
    )
    returned = {text for result in results for text in _texts(decoded(result))}
    as_escapes = {*map(_unescaped, literals)}
    verbatim = {*map(constant_of, literals)}
    shows_escapes = bool(returned & (as_escapes - verbatim))
    shows_none = bool(returned & (verbatim - as_escapes))
    ends_in_a_text = any("\\'" in each.text and each.text.count("'") % 2 for each in statements)
    if shows_escapes == shows_none and not ends_in_a_text:
        return BACKSLASH_ESCAPES.ask(draft)
    return BACKSLASH_ESCAPES.settle(draft, answer=shows_escapes or ends_in_a_text)


def _unescaped(literal: str) -> str:
    return re.sub(r"(?s)\\(.)|''", lambda found: _ESCAPED.get(found[1], found[1]) if found[1] else "'", literal[1:-1])


def _texts(result: Any) -> Iterator[str]:
    if isinstance(result, str):
        yield result
    elif isinstance(result, list | tuple | dict):
        children = result.values() if isinstance(result, dict) else result
        for each in children:
            yield from _texts(each)
