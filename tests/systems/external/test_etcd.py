"""etcd: what its answers mean, and when its members differ."""

import json
import socket
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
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


def listed(revision: int, value: str) -> Answers:
    """The answers of a member that has one key with that value."""
    now = {"maintenance/status": {"header": {"revision": str(revision)}}}
    return {**now, "kv/range": {"kvs": [{"key": "eA==", "value": value}]}}


def test_members_are_compared_at_a_revision_that_all_have() -> None:
    with members(listed(12, "MQ=="), listed(11, "MQ==")) as (sites, (first, _)):
        assert Etcd().differences(sites) == ""
        everything = {"key": "AA==", "range_end": "AA==", "revision": 11, "serializable": True}
        assert first.asked[-1] == ("kv/range", everything)
    with members(listed(12, "MQ=="), listed(11, "Mg==")) as (sites, _):
        assert "members differ at revision 11" in Etcd().differences(sites)
