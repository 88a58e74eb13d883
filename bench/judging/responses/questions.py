"""Describes an unclear response, and the client arguments that would declare its meaning."""

import re
from collections.abc import Sequence
from http import HTTPStatus
from typing import Final

from splitbrain.reports.responses import response_text
from splitbrain.reports.words import counted
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import is_readable, quoted

from ..played import ResponseQuestion

CLAIMS: Final = {
    "ok": "the write succeeded",
    "value": "it contains the stored value",
    "missing": "the key is missing",
    "mismatch": "the comparison failed",
    "not_leader": "the request had no effect",
}


def about_guess(guess: Exchange) -> ResponseQuestion:
    if guess.meaning == "value":
        confirmation = "pass a `value` phrase that covers the whole response"
    elif guess.meaning == "missing" and guess.value:
        confirmation = "pass a `value` that does not match it"
    elif guess.status == HTTPStatus.ACCEPTED:
        confirmation = f"add {guess.status} to `{guess.meaning}`"
    elif (guess.status or 0) >= HTTPStatus.INTERNAL_SERVER_ERROR:
        confirmation = f"add {guess.status} or a function to `{guess.meaning}`"
    else:
        confirmation = f"list {_pattern_for(guess)} in `{guess.meaning}`, beside the usual response"
    denial = f"pass unknown={guess.status if guess.status == HTTPStatus.ACCEPTED else _pattern_for(guess)}"
    if guess.meaning == "ok" and not guess.text:
        denial = "pass the usual response as `ok`"
    sentence = (
        f"a violation depends on an ambiguous response: {_described(guess)}. "
        f"If {CLAIMS[guess.meaning]}, {confirmation}; otherwise {denial}"
    )
    return ResponseQuestion("ambiguous-response", sentence, guess)


def about_reads(reads: Sequence[Exchange]) -> ResponseQuestion:
    read = reads[-1]
    pattern = _pattern_for(read)
    advice = []
    if is_readable(read.text):
        missing = f"pass missing=(404, {pattern})" if read.status else f"add {pattern} to `missing`"
        advice.append(f"If the value is gone, {missing}")
    if read.text:
        advice.append('If it is a corrupt value, pass a `value` that matches it, such as value="{value}"')
    advice.append(f"If it is an error, pass unknown={pattern}")
    problem = f"{counted(len(reads), 'successful read')} had an unrecognized response: {_described(read)}"
    return ResponseQuestion("unrecognized-read", ". ".join((problem, *advice)), read)


def _described(exchange: Exchange) -> str:
    return f"{quoted(exchange.request)} returned {response_text(exchange)}"


def _pattern_for(exchange: Exchange) -> str:
    """Return the source of a pattern for the response. It also fits other keys and values."""
    if not exchange.text:
        return '""'
    text = exchange.text
    if exchange.kind != "read" and text != exchange.value:
        text = re.sub(rf"\b{re.escape(exchange.value)}\b", "{value}", text)
    return quoted(re.sub(rf"\b{re.escape(exchange.key)}\b", "{key}", text))
