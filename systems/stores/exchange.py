"""The record of a request to a declared store: its raw response, and how the client interpreted it."""

import re
from typing import Final, Literal, TypeAlias

from msgspec import Struct

Meaning: TypeAlias = Literal["ok", "value", "missing", "mismatch", "not_leader", "unknown", "unrecognized"]
"""The client argument that matched. `unrecognized` is a read that reported no error, but matched nothing."""
Certainty: TypeAlias = Literal["certain", "guess", "ambiguous"]
"""Other responses of the run can confirm a `guess`. An `ambiguous` response needs a more precise declaration."""

MAX_TEXT_CHARACTERS: Final = 1000
_PADDING: Final = re.compile(r"_[0-9a-f]{100,}")


class Exchange(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A request and its complete response. An operation has several if a server rejected it.

    Attributes:
        operation: The index of the operation in the history.
        kind: The client argument that built the request, such as `write`.
        server: The server that the request was built for.
        status: The HTTP status or the exit code.
        text: The response's text. Like `request` and `value`, it is `abbreviated`.
        value: The value that a write sent, or that could be extracted from the response to a read.
    """

    operation: int
    kind: str
    key: str
    server: str
    request: str
    status: int | None = None
    text: str
    is_error: bool = False
    value: str = ""
    meaning: Meaning
    certainty: Certainty = "certain"


def abbreviated(text: str) -> str:
    """Remove the padding of large values, and limit the length."""
    text = _PADDING.sub("_…", text)
    return text if len(text) <= MAX_TEXT_CHARACTERS else f"{text[:MAX_TEXT_CHARACTERS]}…"
