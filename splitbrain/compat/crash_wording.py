"""Translates current crash messages into the wording that earlier releases stored."""

import re
from typing import Final

_CRASH_PHRASES: Final = (
    (r"exited unexpectedly(?=(?: at \S+ s)?,? with code )", "ended by itself"),
    (r"before it responded to (?=\w+: )", "before it had answered "),
    (r"it did not respond(?=\. It listens at )", "it gave no answer"),
    (r"is in a restart loop(?=: )", "ends again and again"),
)


def released_wording(message: str) -> str:
    """Convert a crash message to the stable wording that histories and failure groups store.

    Only the first match is replaced, because the rest of the message quotes the server's log.
    """
    for current, released in _CRASH_PHRASES:
        message = re.sub(current, released, message, count=1)
    return message
