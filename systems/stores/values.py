"""Converts between the values of a history and the strings that a store holds.

    history    7      "7 8 "     "7 f0a9…" (a large value)
    store      "7"    "7_8_"     "7_f0a9…"

So a value needs no escaping in a URL, in JSON, in a line or in a command.
"""

import re
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.histories.operation import Value

from ..large_values import PADDING_CHARACTERS, damaged

STORED_VALUE: Final = re.compile(r"[0-9]++(_[0-9a-f]*+)*+")
"""The format of every stored value, including the result of appends."""
_NUMBER: Final = re.compile(r"0|[1-9][0-9]{0,17}")  # At most 18 digits, which fit in 64 bits.
_MAX_WRITE_CHARACTERS: Final = 2 * PADDING_CHARACTERS
"""No single write is this long."""


def to_store(value: Value) -> str:
    """Encode a value for the store. Raise ContractError if it would not decode to the same value."""
    text = str(value).replace(" ", "_")
    if not STORED_VALUE.fullmatch(text) or from_store(text) != value:
        raise ContractError(f"a declared store cannot hold {value!r:.80}: let the workload write integers from 0")
    return text


def from_store(text: str) -> int | str:
    """Decode a value. Text that no client can have written never decodes to a written value, nor to a huge one."""
    if _NUMBER.fullmatch(text):
        return int(text)
    if STORED_VALUE.fullmatch(text) and max(map(len, text.split("_"))) <= _MAX_WRITE_CHARACTERS:
        return text.replace("_", " ")
    if len(text) > _MAX_WRITE_CHARACTERS:
        return damaged(text)
    is_confusable = STORED_VALUE.fullmatch(text.replace(" ", "_"))  # "7 8 " is how "7_8_" is decoded.
    return f"{text} (damaged)" if is_confusable else text
