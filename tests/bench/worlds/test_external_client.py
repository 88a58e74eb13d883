"""A client of a database, and when it connects anew."""

from queue import SimpleQueue
from typing import Any

import pytest

from splitbrain import Invocation, Value
from splitbrain.bench.worlds.machine.namespace_sockets import Inside
from splitbrain.bench.worlds.machine.thread_client import Client


class Connection:
    """Answers which one it is."""

    made = 0

    def __init__(self) -> None:
        type(self).made += 1
        self.number = self.made
        self.closed = False

    def invoke(self, op: Invocation) -> Value:
        return "closed" if self.closed else self.number

    def close(self) -> None:
        self.closed = True


def test_a_connection_that_was_silent_for_long_is_made_anew(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its server may have ended it: ZooKeeper and ovsdb do so after ten seconds."""
    monkeypatch.setattr(Connection, "made", 0)
    told: SimpleQueue[Any] = SimpleQueue()
    client = Client("c0", Connection, told.put, Inside(lambda _: None, ()), longest_silence=5.0)  # type: ignore[arg-type,return-value]
    answers = []
    for operation, now in enumerate((100.0, 104.0, 108.0, 113.5, 114.0)):
        monkeypatch.setattr("splitbrain.bench.worlds.machine.thread_client.monotonic", lambda now=now: now)
        client.invoke(Invocation(operation=operation, process=0, f="read", time=0))
        answers.append(told.get(timeout=10).output)
    client.close()
    assert answers == [1, 1, 1, 2, 2]
