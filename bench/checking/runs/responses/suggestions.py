"""Suggests a pattern that matches a response and its later occurrences, but no response of another kind.

The user pastes it into a client argument such as `ok=`, to declare the meaning of an unclear response.

response               other responses        pattern
no shard for x                                'no shard for {key}'
VALUE                  VALUE 7                re.compile('^VALUE$')
busy at 17             busy at 18, …          re.compile('^busy at [1-9][0-9]*$')
"""

import re
from collections.abc import Collection, Sequence
from typing import Final

from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import MAX_QUOTED_CHARACTERS, phrase_expression

from .forms import MAX_STATUS_CODES, form_of

COUNTER: Final = "{counter}"
WILDCARDS: Final = {"{key}": r"\w+", "{value}": r"\w+", COUNTER: "[1-9][0-9]*"}
"""A counter excludes 0, which may mean that the request failed."""


def pattern_for(exchange: Exchange, exchanges: Sequence[Exchange]) -> str:
    """Return the pattern as Python source. `exchanges` covers the whole run."""
    if not exchange.text:
        return '""'
    # A form is a response with its variable words masked, such as `busy at #`.
    form, _ = form_of(exchange)
    parts = _generalized(exchange, [other for other in exchanges if form_of(other)[0] == form])
    phrase = "".join(parts)
    if len(phrase) > MAX_QUOTED_CHARACTERS:
        other_texts = {other.text for other in exchanges if form_of(other)[0] != form}
        return f"re.compile({_distinctive_line(_expression_source(parts), other_texts)!r})"
    expression = phrase_expression(phrase, exchange.key)
    is_part_of_another = any(
        expression.search(other.text) and not expression.fullmatch(other.text) for other in exchanges
    )
    # A phrase is easier to read, but it also matches inside a longer response, and cannot express a counter.
    if COUNTER not in parts and not is_part_of_another:
        return repr(phrase)
    return f"re.compile({f'^{_expression_source(parts)}$'!r})"


def _expression_source(parts: Sequence[str]) -> str:
    return "".join(WILDCARDS.get(part) or re.escape(part).replace("\\ ", " ") for part in parts)


def _distinctive_line(source: str, other_texts: Collection[str]) -> str:
    """Shorten the expression for a long response, such as an HTML page, to its first line that no other text has."""
    source = source.removesuffix("…")  # The response was abbreviated.
    lines = (line.strip(" ") for line in source.split(re.escape("\n")))
    return next((line for line in lines if not any(re.search(line, text) for text in other_texts)), source)


def _generalized(exchange: Exchange, same_form: Sequence[Exchange]) -> list[str]:
    """Split the response, and replace the words that vary between responses of its form with placeholders."""
    parts = _split(exchange)
    # Align the responses in a table: one row per response, and one column per word or separator.
    rows = {other: row for other in same_form if len(row := _split(other)) == len(parts)}
    for position, part in enumerate(parts):
        column = {other: row[position] for other, row in rows.items()}
        if part == exchange.key:
            parts[position] = "{key}"
        # Every response echoes the written value here.
        elif exchange.kind != "read" and len(parts) > 1 and all(word == other.value for other, word in column.items()):
            parts[position] = "{value}"
        # A number with only a few values may be a status code, so it stays literal.
        elif re.fullmatch(WILDCARDS[COUNTER], part) and len(set(column.values())) > MAX_STATUS_CODES:
            parts[position] = COUNTER
    return parts


def _split(exchange: Exchange) -> list[str]:
    return re.findall(rf"(?<!\w){re.escape(exchange.key)}(?!\w)|\w+…?|\W", exchange.text)
