r"""Rewrites string literals in standard SQL syntax: MySQL's `'it\'s'` becomes `'it''s'`."""

import re
from collections.abc import Iterator, Sequence
from typing import Any, Final

from ...formats.inference.builder import MappingBuilder
from ..predicates import constant_of, literal_of
from .ambiguities import BACKSLASH_ESCAPES
from .responses import decoded
from .statement import Statement

_TEXT: Final = re.compile(r"--[^\n]*|/\*.*?\*/|(?P<prefix>\b[eE])?(?P<text>'(?:[^'\\]|''|\\.)*')", re.DOTALL)
"""Matches a comment, or a string with backslash escapes. PostgreSQL marks such strings with the prefix `E`."""
_ESCAPED: Final = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a", "%": r"\%", "_": r"\_"}


def undo_escapes(statements: Sequence[Statement], builder: MappingBuilder) -> None:
    """Rewrite the statements' literals in place, if their backslashes are escapes."""
    escaped = [statement for statement in statements if "\\" in statement.text]
    found = (text for statement in escaped for text in _TEXT.finditer(statement.text))
    doubtful = {match["text"] for match in found if "\\" in (match["text"] or "") and not match["prefix"]}
    are_escapes = bool(doubtful) and _are_escapes(doubtful, statements, builder)

    def standard(found: re.Match[str]) -> str:
        return literal_of(_unescaped(found["text"])) if found["text"] and (are_escapes or found["prefix"]) else found[0]

    for statement in escaped:
        statement.text = _TEXT.sub(standard, statement.text)


def _are_escapes(literals: set[str], statements: Sequence[Statement], builder: MappingBuilder) -> bool:
    """Return whether backslashes are escapes. The log does not name its engine, but its results may show this."""
    if (user_choice := BACKSLASH_ESCAPES.user_choice(builder)) is not None:
        return user_choice
    results = (
        statement.response.get(f)
        for statement in statements
        if statement.response
        for f in builder.fields_for("rows", "output", "value")
    )
    returned = {text for result in results for text in _texts(decoded(result))}
    as_escapes = {*map(_unescaped, literals)}
    verbatim = {*map(constant_of, literals)}
    shows_escapes = bool(returned & (as_escapes - verbatim))
    shows_none = bool(returned & (verbatim - as_escapes))
    # Without escapes, the odd number of quotes in `'it\'s'` would leave a string unterminated.
    ends_in_a_text = any("\\'" in statement.text and statement.text.count("'") % 2 for statement in statements)
    if shows_escapes == shows_none and not ends_in_a_text:  # No evidence, or evidence for both.
        return BACKSLASH_ESCAPES.ask(builder)
    return BACKSLASH_ESCAPES.record(builder, choice=shows_escapes or ends_in_a_text)


def _unescaped(literal: str) -> str:
    return re.sub(r"(?s)\\(.)|''", lambda found: _ESCAPED.get(found[1], found[1]) if found[1] else "'", literal[1:-1])


def _texts(result: Any) -> Iterator[str]:
    if isinstance(result, str):
        yield result
    elif isinstance(result, list | tuple | dict):
        children = result.values() if isinstance(result, dict) else result
        for child in children:
            yield from _texts(child)
