"""etcd: what its answers mean, and when its members differ."""

import json
import socket
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain import Invocation, Site
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.etcd.connection import Gateway
from splitbrain.systems.external.etcd.server import Etcd

WRITE = Invocation(operation=1, process=0, f="write", key="x", input=7, time=0)
Answers = Mapping[str, object]
"""What a member answers, by the method that is asked; a text is an error."""


class Member(ThreadingHTTPServer):
    """A member with these answers. `asked` is what it was asked, in turn."""

    def __init__(self, answers: Answers) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.answers = answers
        self.asked: list[tuple[str, Any]] = []


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Member

    def do_POST(self) -> None:
        method = self.path.removeprefix("/v3/")
        self.server.asked.append((method, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
        answer = self.server.answers[method]
        body = json.dumps({"message": answer} if isinstance(answer, str) else answer).encode()
        self.send_response(503 if isinstance(answer, str) else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def members(*answers: Answers) -> Iterator[tuple[Sequence[Site], list[Member]]]:
    """Members of a cluster on the loopback interface."""
    servers = [Member(each) for each in answers]
    threads = [threading.Thread(target=server.serve_forever, args=(0.01,)) for server in servers]
    addresses = {f"n{number}": f"n{number}" for number in range(1, len(servers) + 1)}

    def dial(address: str, port: int, timeout: float) -> socket.socket:
        return socket.create_connection(servers[list(addresses).index(address)].server_address, timeout)  # type: ignore[arg-type]

    for thread in threads:
        thread.start()
    first = Site("n1", addresses, Path(), {}, {}, dial, 20.0)
    try:
        yield [first, *first.others], servers
    finally:
        for server, thread in zip(servers, threads, strict=True):
            server.shutdown()
            thread.join()
            server.server_close()


@pytest.mark.parametrize(
    ("problem", "outcome"),
    [("etcdserver: server stopped", Unknown), ("etcdserver: too many requests", Refused)],
)
def test_a_server_that_stops_may_have_proposed_the_operation(problem: str, outcome: type[Exception]) -> None:
    with members({"kv/put": problem}) as ((site,), _), closing(Gateway(site)) as gateway, pytest.raises(outcome):
        gateway.invoke(WRITE)


def member_responses(revision: int, value: str) -> Answers:
    """The answers of a member that has one key with that value."""
    now = {"maintenance/status": {"header": {"revision": str(revision)}}}
    return {**now, "kv/range": {"kvs": [{"key": "eA==", "value": value}]}}


def differences(*answers: Answers) -> str:
    with members(*answers) as (sites, _):
        return Etcd().differences(sites)


@pytest.fixture
def waits(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Replace the adapter's clock. Each wait takes 10 s."""
    waits: list[float] = []
    clock = SimpleNamespace(monotonic=lambda: 10 * len(waits), sleep=waits.append)
    monkeypatch.setattr("splitbrain.systems.external.etcd.server.time", clock, raising=False)
    return waits


def test_members_are_compared_once_they_have_caught_up(waits: list[float]) -> None:
    class Lagging(dict):
        def __missing__(self, method: str) -> object:
            return member_responses(12 if waits else 11, "MQ==")[method]

    with members(member_responses(12, "MQ=="), Lagging()) as (sites, (first, _)):
        assert Etcd().differences(sites) == ""
    everything = {"key": "AA==", "range_end": "AA==", "revision": 12, "serializable": True}
    assert first.asked[-1] == ("kv/range", everything)


@pytest.mark.slow
@pytest.mark.usefixtures("waits")
def test_a_member_that_stays_behind_does_not_pass() -> None:
    assert "members differ at revision 11" in differences(member_responses(12, "MQ=="), member_responses(11, "Mg=="))
    with pytest.raises(TimeoutError, match="revision 1 of 12"):
        differences(member_responses(12, "MQ=="), member_responses(1, "MQ=="))
