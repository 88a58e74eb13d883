"""Recognizes traffic on keys other than the failing one, so that text outputs can omit it.

Suppose that the failure is on x, and a client wrote 7 to y. The protocol is unknown, so data is compared as sets of
words. `SET y 7` and `{"key": "y"}` are on another key, and so are that client's messages during the write. Data that
also has the word x, such as a batch, never counts.
"""

import re

from splitbrain.checkers.linearizability.counterexample.other_keys import ANOTHER_KEY

from ...formatting.operation_values import written
from ...traffic.observations import FileCall
from ...traffic.transfer import Transfer
from .observed import ExternalTimeline


class OtherKeys:
    """The traffic on other keys. It is empty unless the failure concerns exactly one key."""

    def __init__(self, observed: ExternalTimeline) -> None:
        evidence = observed.failure.evidence if observed.failure else None
        # If a read returned the value of another key, the traffic on other keys is relevant too.
        key = None if evidence is None or evidence.anomaly == ANOTHER_KEY else evidence.key
        self._key = _words(str(key))
        operations = () if key is None else observed.operations.values()
        self._operations = [op for op in operations if op.key not in (key, None)]
        writes = (_words(f"{op.key} {written(op)}") for op in self._operations if written(op) is not None)
        self._writes = set(filter(None, writes))
        # A bare key such as x, or a numeric one, could also be a part of an unrelated message.
        names = {op.key for op in self._operations if isinstance(op.key, str) and op.key[:1].isalpha()}
        self._quoted_keys = [f'"{name}"' for name in names]

    def has(self, subject: object) -> bool:
        """Return whether this is a request or response on another key, or has such a key in quotes or with a value."""
        if not isinstance(subject, Transfer | FileCall):
            return False
        text = subject.data.decode(errors="replace")
        words = _words(text)
        if self._key <= words:  # The data also names the failing key.
            return False
        if isinstance(subject, Transfer) and (
            self._is_pending(subject.src, subject.sent) or self._is_pending(subject.dst, subject.arrived - 1)
        ):
            return True
        return any(key in text for key in self._quoted_keys) or any(write <= words for write in self._writes)

    def _is_pending(self, client: str, time: int) -> bool:
        """Return whether the client was running an operation on another key, and had not yet completed it."""
        return any(op.node == client and op.invoked <= time < (op.completed or 0) for op in self._operations)


def _words(text: str) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", text))
