"""Formats the commands and states of the store in key_value.py for invariant messages.

Details go in parentheses, because campaigns ignore those when they group failures.
"""

from collections.abc import Mapping
from json import dumps

from .key_value import Reply, Store
from .replicated import Data, Scalar


def command_in_words(command: Data) -> str:
    """`c3's request 62 (write x = 7)`, or `a no-op` for the command that fills a hole in a log."""
    match command:
        case None:
            return "a no-op"
        case (client, number, "cas", key, value, expected):
            return f"{client}'s request {number} (cas {key} from {dumps(expected)} to {dumps(value)})"
        case (client, number, f, key, value, _):
            operand = "" if value is None else f" {'+' if f == 'append' else '='} {dumps(value)}"
            return f"{client}'s request {number} ({f} {key}{operand})"
    return dumps(command)


def difference(store: Store, data: Mapping[Scalar, Scalar], replies: Mapping[str, Reply]) -> str:
    """The first difference between a store and the values and last replies of another; "" if there is none."""
    for key in (*store.data, *data):
        if store.data.get(key) != data.get(key):
            return f"{key} is {_value(store.data.get(key))} here and {_value(data.get(key))} there"
    for client in (*store.replies, *replies):
        here, there = store.replies.get(client), replies.get(client)
        if here != there:
            return f"the last reply to {client} is {_reply(here)} here and {_reply(there)} there"
    return ""


def _value(value: Scalar) -> str:
    return "missing" if value is None else dumps(value)


def _reply(reply: Reply | None) -> str:
    return "missing" if reply is None else f"number {reply.number} ({dumps(reply.output)})"
