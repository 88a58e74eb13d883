"""The *form* of a response is the part that stays the same from one operation to the next.

For example, {"key": "x", "index": 17, "node": "n2"} has the form {"key": "#", "index": #, "node": "#"}.
"""

import json
import re
from base64 import b64encode
from collections import defaultdict
from collections.abc import Sequence
from http import HTTPStatus
from typing import Final, NamedTuple

from splitbrain.systems.stores.exchange import MAX_TEXT_CHARACTERS, Exchange

USUAL_STATUS_CODES: Final = frozenset({"0", "1", "200", "201", "404", "409"})
MAX_STATUS_CODES: Final = 5
"""A number in a response that takes more distinct values is not a status code, but a version or a length."""
SENTINELS: Final = frozenset({"0", "-1"})
"""Values that may signal a failure where a version is expected, as in `{"index": -1}`."""
# Matches `n2`, `-1` or `10.0.0.1` as one word. A trailing "…" marks text that was abbreviated.
_WORD: Final = re.compile(r"-?\w+(?:[-.]\w+)*…?")
_MASKED_SECRET: Final = re.compile(r"\*\*[*%+^]{4,}")


class Form(NamedTuple):
    """The successful statuses other than 202 Accepted count as one, so `status` is None for them."""

    is_error: bool
    status: int | None
    text: str
    codes: tuple[str, ...] = ()
    """The variables that may be status codes. Only a comparison of many responses shows them."""


def form_of(exchange: Exchange) -> tuple[Form, tuple[str, ...]]:
    """Return the form of the response, and its variables: the key, the value, and all other words with a digit."""
    variables: list[str] = []
    # A response may repeat the key, or contain the key or value in Base64, where it need not have a digit.
    echoes = {exchange.key, *(b64encode(text.encode()).decode().rstrip("=") for text in (exchange.key, exchange.value))}

    def mask(word: re.Match[str]) -> str:
        if word[0] not in echoes and not any(map(str.isdigit, word[0])):
            return word[0]
        variables.append(word[0])
        return "#"

    text = exchange.text
    if not _WORD.fullmatch(exchange.key):  # A key such as `user#1` is one variable too.
        text = text.replace(exchange.key, "key1")
    if exchange.meaning == "value":  # A corrupt value does not change the form.
        escaped = json.dumps(exchange.value)[1:-1]
        text = text.replace(exchange.value, "0").replace(escaped, "0")
    # If `set_up` returned one server's address, responses with that address must keep the form of the others.
    text = _MASKED_SECRET.sub("secret1", text)
    # Remove any literal "#", so that each one in the form stands for a variable.
    text = _WORD.sub(mask, text.replace("#", " "))
    text = text.replace("=", "")  # The padding of Base64 varies with the length.
    if len(exchange.text) > MAX_TEXT_CHARACTERS:  # Where it was cut off depends on the lengths of its variables.
        text = text[: MAX_TEXT_CHARACTERS // 2]
        del variables[text.count("#") :]
    status = exchange.status if exchange.is_error or exchange.status == HTTPStatus.ACCEPTED else None
    return Form(exchange.is_error, status, text), tuple(variables)


def forms_with_codes(exchanges: Sequence[Exchange]) -> dict[Exchange, Form]:
    """Return each response's form, with the variables that may be status codes.

    Masking gives `{"ok": 1, "index": 17}` and `{"ok": 0, "index": 18}` the same form. Their `Form.codes` become
    `("1", "")` and `("0", "")`: one entry per variable, "" if it is no code.
    """
    variables_by_form: defaultdict[Form, dict[Exchange, tuple[str, ...]]] = defaultdict(dict)
    for exchange in exchanges:
        form, variables = form_of(exchange)
        variables_by_form[form][exchange] = variables
    forms = {}
    for form, rows in variables_by_form.items():
        columns = [_codes([*rows], column) for column in zip(*rows.values(), strict=True)]
        for index, exchange in enumerate(rows):
            forms[exchange] = form._replace(codes=tuple(column[index] for column in columns))
    return forms


def _codes(exchanges: Sequence[Exchange], column: Sequence[str]) -> Sequence[str]:
    """Take one variable's value in each exchange. Return those that may be a status code or a sentinel, or else ""."""
    values = set(column)
    is_echo = all(word in (each.value, each.key) for word, each in zip(column, exchanges, strict=True))
    is_code = len(values) <= MAX_STATUS_CODES and not values.isdisjoint(USUAL_STATUS_CODES)
    if is_code and not is_echo and not _is_counter(exchanges, column):
        return column
    # A 0 in the first response alone may be the start of a counter.
    sentinels = SENTINELS if "0" in column[1:] else SENTINELS - {"0"}
    return [word if word in sentinels and not is_echo else "" for word in column]


def _is_counter(exchanges: Sequence[Exchange], column: Sequence[str]) -> bool:
    """An election term, or a key's version, starts at 1 and never decreases for one server and key."""
    latest: dict[tuple[str, str], str] = {}
    for exchange, word in zip(exchanges, column, strict=True):
        if word < latest.get((exchange.server, exchange.key), "1"):
            return False
        latest[exchange.server, exchange.key] = word
    return "1" in column and all(len(word) == 1 for word in column)
