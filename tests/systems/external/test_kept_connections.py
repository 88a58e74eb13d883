"""Looks at a server share a connection while it works."""

from pathlib import Path

import pytest

from splitbrain.systems.database import Site, dial
from splitbrain.systems.external import kept_connections
from splitbrain.systems.external.kept_connections import query_on_cached_connection

SITE = Site("n1", {"n1": "127.0.0.1"}, Path("n1"), {}, {}, dial, timeout=1.0)


class Connection:
    def __init__(self) -> None:
        self.error: OSError | None = None
        self.is_closed = False

    def ask(self) -> Connection:
        if self.error:
            raise self.error
        return self

    def close(self) -> None:
        self.is_closed = True


@pytest.fixture(autouse=True)
def new_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kept_connections, "_idle", {})


def query(port: int = 7000) -> Connection:
    return query_on_cached_connection(SITE, port, Connection, Connection.ask)


def test_each_port_keeps_its_connection() -> None:
    assert query() is query() is not query(7001)


def test_a_server_that_has_restarted_is_asked_on_a_new_connection() -> None:
    first = query()
    first.error = ConnectionResetError()
    assert query() is not first
    assert first.is_closed


def test_a_server_that_is_silent_is_not_asked_twice_and_its_late_response_is_not_read() -> None:
    first = query()
    first.error = TimeoutError()
    with pytest.raises(TimeoutError):
        query()
    first.error = None
    assert query() is not first
