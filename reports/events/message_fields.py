"""Chooses and orders the fields that a row shows of a message. A field appears whole or not at all."""

from typing import Final

from .row_context import RowContext
from .schema import Event, Json, Message
from .values import compact, words_in

MAX_FIELD_CHARS: Final = 60
MAX_RPC_FIELD_CHARS: Final = 160
"""The limit for an external client's messages, in which one struct may hold the whole command."""
SHORT_FIELD_CHARS: Final = 20
"""A field of up to this length in a request or response is shown at every width, and so is a null."""

_MAELSTROM_IDS: Final = ("msg_id", "in_reply_to")
"""The Maelstrom protocol reserves these names for message ids."""


def message_fields(message: Message, sender: str, receiver: str, event: Event, context: RowContext) -> list[str]:
    """Return the fields of a message that the event sent or received, the most informative first.

    A client's `Request(id=7, f="write", key="x", value=1, expected=None)` becomes `write`, `x` and `value=1`.
    In all other messages a null field stays, because it may be the result.
    """
    is_request = sender in context.clients
    is_response = receiver in context.clients
    client = sender if is_request else receiver
    limit = MAX_RPC_FIELD_CHARS if message.connection and client in context.clients else MAX_FIELD_CHARS
    informative: list[str] = []
    minor: list[str] = []
    for name, value in message.fields.items():
        if context.is_timestamp(value, event) or context.is_current_request_id(event, client, name, value):
            continue
        if (is_request and value is None) or (name in _MAELSTROM_IDS and client in context.clients):
            continue
        text = compact(value, limit)
        if text is None:  # Too long.
            if message.connection:
                minor.append(f"{name}=…")
            continue
        if is_request and _is_operation_word(value, context):
            informative.append(text)
        elif name in _MAELSTROM_IDS or (value is None and not is_response):
            minor.append(f"{name}={text}")
        else:
            informative.append(f"{name}={text}")
    # Short fields come first for clients. Between servers, fields that mention the counterexample's keys do.
    if is_request or is_response:
        informative.sort(key=lambda field: not is_short(field))
    else:
        informative.sort(key=lambda field: words_in(field).isdisjoint(context.keys))
    return informative + minor


def is_short(field: str) -> bool:
    return len(field) <= SHORT_FIELD_CHARS or field.endswith("=null")


def _is_operation_word(value: Json, context: RowContext) -> bool:
    """Return whether the value is the name or the key of an operation, which needs no label."""
    return isinstance(value, str) and value.isidentifier() and value in context.operation_words
