"""Tells a response whose meaning is declared from one whose meaning the client has to guess.

    declaration            response                  meaning    certainty
    ok="STORED"            STORED                    ok         certain
    ok="STORED"            STORED on one replica     ok         guess
    (none)                 200 leadership lost       ok         guess
    missing="not found"    503 leader not found      missing    guess
    missing=404            404 no such key           missing    certain
    (none)                 404 shard not found       missing    guess

A guess may be an error instead. bench/checking/runs/responses/review.py checks the history both ways.
"""

import re
from http import HTTPStatus
from typing import Final

from .exchange import Meaning
from .protocol import StoreProtocol
from .responses import (
    DefaultStatus,
    Pattern,
    Response,
    affirming_patterns,
    first_match,
    is_whole_response,
    matching_patterns,
)
from .values import STORED_VALUE

_JSON_FIELD: Final = re.compile(r'\{?"[^"]+":\s*\S')
"""A phrase with a field's name and its value, such as `"success": true`."""


def is_guess(protocol: StoreProtocol, meaning: Meaning, response: Response) -> bool:
    """Whether the declaration leaves room for this result to be an error message."""
    match meaning:
        case "ok":
            return not _is_certain_acknowledgement(protocol, response)
        case "value":
            return not _is_certain_value(protocol, response)
        case "missing" | "mismatch":
            return not any(_covers(each, response) for each in matching_patterns(getattr(protocol, meaning), response))
    return False


def _is_certain_acknowledgement(protocol: StoreProtocol, response: Response) -> bool:
    if protocol.ok is None:
        return protocol.is_plain_acknowledgement(response)
    patterns = affirming_patterns(protocol.ok, response)
    if response.status == HTTPStatus.ACCEPTED:  # Whatever its text says, the write may never be applied.
        patterns = [pattern for pattern in patterns if isinstance(pattern, int) or callable(pattern)]
    return any(_covers(each, response) or (isinstance(each, str) and _JSON_FIELD.match(each)) for each in patterns)


def _is_certain_value(protocol: StoreProtocol, response: Response) -> bool:
    """`protocol.value` may also match by accident inside an error message."""
    extractor = protocol.value
    if extractor is None or callable(extractor):
        return True
    if isinstance(extractor, re.Pattern) or ("{value}" in extractor and not _JSON_FIELD.match(extractor)):
        match = first_match(extractor, response)
        return match is None or match.start() == 0
    value = protocol.value_in(response)
    # An error may fill the JSON field with a message, or with the default 0.
    return bool(STORED_VALUE.fullmatch(value)) and value != "0"


def _covers(pattern: Pattern, response: Response) -> bool:
    """Whether a matching pattern declares the whole response. A status, an expression and a function always do."""
    if isinstance(pattern, DefaultStatus):
        return not response.text
    return not isinstance(pattern, str) or is_whole_response(pattern, response)
