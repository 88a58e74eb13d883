"""Writes the message that asks the user to declare the meaning of an unclear response from a `store()`.

For example, a lost write may depend on whether `200 queued` is an acknowledgement. The message quotes that response,
and offers both choices: list it in the client's `ok` argument (the confirmation), or in `unknown` (the denial).

An `Exchange` is a request with its raw response. Its `meaning` is the client argument that matched, such as `ok` or
`missing`, and its `value` is the value that was written or read. `exchanges` covers the whole run.
"""

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Final

from splitbrain.reports.counterexample.responses import response_text
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.stores.exchange import Ambiguity, Exchange
from splitbrain.systems.stores.responses import is_readable, quoted

from ..finished_run import AmbiguousResponse
from .suggestions import pattern_for

# Completes the sentence "If ..." for each guessed meaning.
CLAIMS: Final = {
    "ok": "the write succeeded",
    "value": "it contains the stored value",
    "missing": "the key is missing",
    "mismatch": "the comparison failed",
}
# How to declare the text that came with a read's value.
EXTRA_TEXT_ADVICE: Final[Mapping[Ambiguity | None, str]] = {
    "extra-text": "pass a `value` function, or an expression that matches all of it, such as "
    're.compile(r"^VALUE (\\S+) rev=\\d+$")',
    "padding": "pass a `value` function",
    "surplus": "declare where a response ends: with `until` for Lines, or with the right length for HTTP and Redis",
}


def describe_guess(guess: Exchange, exchanges: Sequence[Exchange]) -> AmbiguousResponse:
    """Tell the user how to confirm or deny a guessed meaning on which a violation depends."""
    pattern = str(guess.status) if guess.status == HTTPStatus.ACCEPTED else pattern_for(guess, exchanges)
    if guess.meaning == "value":
        confirmation = "pass a `value` phrase that covers the whole response"
    # The response matched both `missing` and `value`.
    elif guess.meaning == "missing" and guess.value:
        confirmation = "pass a `value` that does not match it"
    else:
        confirmation = f"list {pattern} in `{guess.meaning}`, with any other response that means this"

    denial = f"pass unknown={pattern}"
    if guess.meaning == "ok" and not guess.text:
        denial = "pass the usual response as `ok`"
    sentence = (
        f"a violation depends on an ambiguous response: {_described(guess)}. "
        f"If {CLAIMS[guess.meaning]}, {confirmation}; otherwise {denial}"
    )
    return AmbiguousResponse("ambiguous-response", sentence, guess, explains_violation=True)


def describe_open_outcome(write: Exchange, exchanges: Sequence[Exchange]) -> AmbiguousResponse:
    """Describe a response that left an outcome unknown, but would change the verdict as a result."""
    if write.ambiguity == "retried-mismatch":
        advice = (
            "That was a retry, and the history is invalid if the comparison really failed. With retry=True, the "
            "store must repeat its first response to a duplicate: fix that, or pass retry=False"
        )
    else:
        pattern = pattern_for(write, exchanges)
        advice = (
            f"If {CLAIMS['ok']}, list {pattern} in `ok`, with any other response that means this; "
            f"otherwise pass unknown={pattern}"
        )
    sentence = f"the verdict depends on an ambiguous response: {_described(write)}. {advice}"
    return AmbiguousResponse("ambiguous-response", sentence, write)


def describe_extra_text(reads: Sequence[Exchange]) -> AmbiguousResponse:
    """Describe the last read with undeclared text, which is either harmless or part of a corrupt value."""
    read = reads[-1]
    sentence = (
        f"{pluralize(len(reads), 'successful read')} had undeclared text: {_described(read)}. If it belongs to the "
        f"value, the store has corrupted that value. Otherwise {EXTRA_TEXT_ADVICE[read.ambiguity]}"
    )
    return AmbiguousResponse("unrecognized-read", sentence, read)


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


def _described(exchange: Exchange) -> str:
    return f"{quoted(exchange.request)} returned {response_text(exchange)}"
