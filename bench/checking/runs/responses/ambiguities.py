"""Writes the message that asks the user to declare the meaning of an unclear response from a `store()`.

For example, a lost write may depend on whether `200 queued` is an acknowledgement. The message quotes that response,
and offers both choices: list it in the client's `ok` argument (the confirmation), or in `unknown` (the denial).

An `Exchange` is a request with its raw response. Its `meaning` is the client argument that matched, such as `ok` or
`missing`, and its `value` is the value that was written or read. `exchanges` covers the whole run.
"""

from collections.abc import Sequence
from http import HTTPStatus
from typing import Final

from splitbrain.reports.counterexample.responses import response_text
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import is_readable, quoted

from ..finished_run import AmbiguousResponse
from .suggestions import pattern_for

# Completes the sentence "If ..." for each guessed meaning.
CLAIMS: Final = {
    "ok": "the write succeeded",
    "value": "it contains the stored value",
    "missing": "the key is missing",
    "mismatch": "the comparison failed",
    "not_leader": "the request had no effect",
}


def describe_guess(guess: Exchange, exchanges: Sequence[Exchange]) -> AmbiguousResponse:
    """Tell the user how to confirm or deny a guessed meaning on which a violation depends."""
    pattern = pattern_for(guess, exchanges)
    if guess.meaning == "value":
        confirmation = "pass a `value` phrase that covers the whole response"
    # The response matched both `missing` and `value`.
    elif guess.meaning == "missing" and guess.value:
        confirmation = "pass a `value` that does not match it"
    else:
        # With 202 Accepted or a server error, a match on the text alone would remain uncertain.
        needs_status = guess.status == HTTPStatus.ACCEPTED or (guess.status or 0) >= HTTPStatus.INTERNAL_SERVER_ERROR
        patterns = f"{guess.status} and {pattern}" if needs_status or guess.by_status else pattern
        confirmation = f"list {patterns} in `{guess.meaning}`, with any other response that means this"

    denial = f"pass unknown={guess.status if guess.status == HTTPStatus.ACCEPTED and not guess.by_status else pattern}"
    if guess.meaning == "ok" and not guess.text:
        denial = "pass the usual response as `ok`"
    sentence = (
        f"a violation depends on an ambiguous response: {_described(guess)}. "
        f"If {CLAIMS[guess.meaning]}, {confirmation}; otherwise {denial}"
    )
    return AmbiguousResponse("ambiguous-response", sentence, guess)


def describe_discarded_acknowledgement(write: Exchange, exchanges: Sequence[Exchange]) -> AmbiguousResponse:
    """Describe a response that was taken for an error, but would change the verdict as an acknowledgement."""
    sentence = f"the verdict depends on an ambiguous response: {_with_write_advice(write, exchanges)}"
    return AmbiguousResponse("ambiguous-response", sentence, write)


def discarded_acknowledgement_caveat(exchanges: Sequence[Exchange]) -> str:
    """Return the caveat for successful responses to writes that were taken for errors, or ""."""
    writes = [exchange for exchange in exchanges if exchange.is_discarded_acknowledgement]
    if not writes:
        return ""
    return f"a possible acknowledgement was taken for an error: {_with_write_advice(writes[0], exchanges)}"


def describe_unrecognized_reads(reads: Sequence[Exchange], exchanges: Sequence[Exchange]) -> AmbiguousResponse:
    """Describe the last read that matched no client argument, with advice for each meaning that it may have."""
    read = reads[-1]
    pattern = pattern_for(read, exchanges)
    advice = []
    # Null bytes or invalid UTF-8 suggest corruption, not a missing key.
    if is_readable(read.text):
        statuses = {exchange.status for exchange in exchanges if exchange.meaning == "missing"}
        # An HTTP store seems to rely on the default `missing` of 404, so the new argument must include that.
        is_default = read.status and statuses <= {HTTPStatus.NOT_FOUND}
        missing = f"pass missing=(404, {pattern})" if is_default else f"add {pattern} to `missing`"
        advice.append(f"If the value is gone, {missing}")
    if read.text:
        are_values_bare = all(exchange.text == exchange.value for exchange in exchanges if exchange.meaning == "value")
        extractor = 'value="{value}"' if are_values_bare else "a `value` function that returns it"
        advice.append(f"If it is a corrupt value, pass {extractor}")
    advice.append(f"If it is an error, pass unknown={pattern}")
    problem = f"{pluralize(len(reads), 'successful read')} had an unrecognized response: {_described(read)}"
    return AmbiguousResponse("unrecognized-read", ". ".join((problem, *advice)), read)


def _with_write_advice(write: Exchange, exchanges: Sequence[Exchange]) -> str:
    pattern = pattern_for(write, exchanges)
    return (
        f"{_described(write)}. If {CLAIMS['ok']}, list {pattern} in `ok`, with any other response that means this; "
        f"otherwise pass unknown={pattern}"
    )


def _described(exchange: Exchange) -> str:
    return f"{quoted(exchange.request)} returned {response_text(exchange)}"
