"""Rates how sure the client of a `store()` can be that it understood a response, to prevent false violations.

The user declares patterns that recognize responses. A loose match may be wrong, as when an error is taken for an
acknowledgement, and the write then appears lost:

    declaration            response                  meaning    certainty
    ok="STORED"            STORED                    ok         certain
    ok="STORED"            STORED on one replica     ok         guess
    ok="STORED"            202 STORED                ok         ambiguous
    (none)                 200 leadership lost       ok         guess
    missing="not found"    503 leader not found      missing    guess
    missing=404            404                       missing    certain
    missing=404            404 shard not found       missing    guess
    (none)                 200 saved, no replica     unknown    guess

A violation may rest on a guess only if other responses of the run confirm it, and never on an ambiguous response.
The last row is the opposite risk: if that response is an acknowledgement, its unknown outcome can hide a lost write.

`protocol` holds the declaration. A pattern is a status (int), a phrase (str), a regular expression or a function.
`affirming_patterns` is `matching_patterns` without negated matches, such as `NOT_STORED` for "STORED".
"""

import re
from http import HTTPStatus
from typing import Final

from .exchange import Certainty, Meaning
from .protocol import Kind, StoreProtocol
from .responses import Pattern, Response, affirming_patterns, is_whole_response, matching_patterns, phrase_expression
from .values import STORED_VALUE

_JSON_FIELD: Final = re.compile(r'\{?"[^"]+":\s*\S')
"""A phrase with a field's name and its value, such as `"success": true`."""


def certainty_of(protocol: StoreProtocol, kind: Kind, meaning: Meaning, response: Response) -> Certainty:
    """Return how well the declaration supports the meaning that the client gave to the response."""
    by_status = status_implies(protocol, meaning, response)
    if by_status and not response.text:  # Any body may contradict the status, so it is rated too.
        return "certain"
    match meaning:
        case "ok":
            return _acknowledgement_certainty(protocol, response, by_status=by_status)
        case "value":
            return _value_certainty(protocol, response)
        case "missing" | "mismatch":
            patterns = matching_patterns(getattr(protocol, meaning), response)
            is_definite = any(_is_definite(pattern, response, by_status=by_status) for pattern in patterns)
            return "certain" if is_definite else "guess"
        case "not_leader":
            return _rejection_certainty(protocol, response, by_status=by_status)
        case "unknown" if kind != "read" and protocol.may_be_acknowledgement(response):
            return "guess"
    return "certain"


def status_implies(protocol: StoreProtocol, meaning: Meaning, response: Response) -> bool:
    """Whether the response's status has this meaning, in the declaration or in HTTP."""
    if meaning not in ("ok", "missing", "mismatch", "not_leader"):
        return False
    if meaning == "ok" and protocol.ok is None:
        return response.status in (HTTPStatus.CREATED, HTTPStatus.NO_CONTENT)
    if meaning in ("missing", "mismatch") and response.status == HTTPStatus.NOT_FOUND:
        return True
    return response.status in matching_patterns(getattr(protocol, meaning), response)


def _acknowledgement_certainty(protocol: StoreProtocol, response: Response, *, by_status: bool) -> Certainty:
    patterns = [] if protocol.ok is None else affirming_patterns(protocol.ok, response)
    if any(map(callable, patterns)):
        return "certain"
    if response.status == HTTPStatus.ACCEPTED and not by_status:  # The write may never be applied.
        return "ambiguous"
    if (protocol.ok is None or by_status) and protocol.is_plain_acknowledgement(response):
        return "certain"
    has_field = any(isinstance(pattern, str) and _JSON_FIELD.match(pattern) for pattern in patterns)
    return "certain" if has_field or any(_covers_text(pattern, response) for pattern in patterns) else "guess"


def _value_certainty(protocol: StoreProtocol, response: Response) -> Certainty:
    """Rate a read's value. `protocol.value` extracts it, and may also match by accident inside an error message."""
    extractor = protocol.value
    if extractor is None or extractor == "{value}" or callable(extractor):
        return "certain"
    if isinstance(extractor, re.Pattern):
        return "certain" if extractor.match(response.text) else "guess"
    if "{value}" in extractor and not _JSON_FIELD.match(extractor):
        return "certain" if is_whole_response(extractor, response) else "guess"
    value = protocol.value_in(response)
    # An error may fill the JSON field with a message, or with the default 0.
    return "certain" if STORED_VALUE.fullmatch(value) and value != "0" else "guess"


def _is_definite(pattern: Pattern, response: Response, *, by_status: bool) -> bool:
    """Whether a match of `missing` or `mismatch` is certain. Text with an undeclared 5xx status may be any error."""
    if (response.status or 0) >= HTTPStatus.INTERNAL_SERVER_ERROR and not by_status:
        return callable(pattern)
    return _covers_text(pattern, response)


def _covers_text(pattern: Pattern, response: Response) -> bool:
    """Whether a matching pattern accounts for the whole text. Expressions and functions are trusted to."""
    return is_whole_response(pattern, response) if isinstance(pattern, str) else not isinstance(pattern, int)


def _rejection_certainty(protocol: StoreProtocol, response: Response, *, by_status: bool) -> Certainty:
    """A rejection usually also names the leader, so its phrase need not be the whole response."""
    patterns = matching_patterns(protocol.not_leader, response)
    if by_status:
        return "guess" if all(isinstance(pattern, int) for pattern in patterns) else "certain"
    partial_phrases = [
        pattern for pattern in patterns if isinstance(pattern, str) and not is_whole_response(pattern, response)
    ]
    # Certain if the protocol itself defines the rejection (a redirect, say), or any match is not a partial phrase.
    if not partial_phrases or partial_phrases != patterns:
        return "certain"

    # Ambiguous if the text also matches `ok`.
    acknowledgements = [] if protocol.ok is None or response.is_error else affirming_patterns(protocol.ok, response)
    if any(isinstance(pattern, str | re.Pattern) for pattern in acknowledgements):
        return "ambiguous"
    # A part of an identifier, such as "retry" in `DO_NOT_RETRY`, is only a guess.
    whole_word_patterns = (rf"(?<!_){phrase_expression(phrase).pattern}(?!_)" for phrase in partial_phrases)
    return (
        "certain"
        if any(re.search(pattern, response.text, re.IGNORECASE) for pattern in whole_word_patterns)
        else "guess"
    )
