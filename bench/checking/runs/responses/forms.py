"""The *form* of a response is the part that stays the same from one operation to the next.

For example, {"key": "x", "index": 17, "node": "n2"} has the form {"key": "#", "index": #, "node": "#"}.
"""

import json
import re
from base64 import b64encode
from typing import Final, NamedTuple

from splitbrain.systems.stores.exchange import MAX_TEXT_CHARACTERS, Exchange

# Matches `n2`, `-1` or `10.0.0.1` as one word. A trailing "…" marks text that was abbreviated.
_WORD: Final = re.compile(r"-?\w+(?:[-.]\w+)*…?")
_MASKED_SECRET: Final = re.compile(r"\*{6,}")


class Form(NamedTuple):
    """All successful statuses count as one, so `status` is None for them."""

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
    return Form(exchange.is_error, exchange.status if exchange.is_error else None, text), tuple(variables)
