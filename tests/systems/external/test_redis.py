"""Redis: the meaning of redis-py's answers and errors, and its retries."""

import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import redis
from canned import Canned
from compose_project import own_address, until

from splitbrain import Invocation, Site
from splitbrain.systems.database import Refused, Unknown, dial
from splitbrain.systems.external.redis import server
from splitbrain.systems.external.redis.connection import Client, call_on_new_connection
from splitbrain.systems.external.redis.link import open_driver
from splitbrain.systems.external.redis.server import Redis, _sentinel_id

HOST, PORT = own_address(22), 17000
READONLY = redis.ReadOnlyError(status_code="READONLY")
LOADING = redis.BusyLoadingError(status_code="LOADING")


class Scripted:
    """A link that gives these answers in turn, and raises those that are errors."""

    connection_pool = SimpleNamespace()

    def __init__(self, *answers: object) -> None:
        self.answers = list(answers)
        self.asked: list[tuple[object, ...]] = []

    def __getattr__(self, command: str) -> Callable[..., object]:
        def ask(*arguments: object) -> object:
            self.asked.append((command, *arguments))
            answer = self.answers.pop(0)
            if isinstance(answer, Exception):
                raise answer
            return answer

        return ask

    def close(self) -> None:
        pass


def op(f: str, value: object = None, key: str | None = "x") -> Invocation:
    return Invocation(operation=1, process=0, f=f, key=key, input=value, time=0)  # type: ignore[arg-type]


def client(*links: Scripted, guarantee: str = "default") -> Client:
    """A client that finds these primaries in turn, and then none."""
    left = list(links)

    def find(site: Site) -> Scripted:
        if not left:
            raise ConnectionRefusedError("nobody")
        return left.pop(0)

    return Client(Canned().site({"guarantee": guarantee}), find)


def test_operations_and_their_responses() -> None:
    primary = Scripted(True, "7", None, 1, 0, 1, {"12", "3"})
    asked = client(primary)
    assert asked.invoke(op("write", 7)) is None
    assert asked.invoke(op("read")) == 7
    assert asked.invoke(op("read")) is None
    assert asked.invoke(op("cas", (7, 8))) is True
    assert asked.invoke(op("cas", (7, 9))) is False
    assert asked.invoke(op("add", 3, key=None)) is None
    assert asked.invoke(op("read", key=None)) == (3, 12)
    assert primary.asked[0] == ("set", "x", "7")


@pytest.mark.parametrize("error", [READONLY, LOADING, redis.ResponseError("NOREPLICAS")])
def test_a_listed_error_is_a_refusal_and_another_primary_is_looked_for(error: Exception) -> None:
    asked = client(Scripted(error), Scripted(True))
    with pytest.raises(Refused):
        asked.invoke(op("write", 1))
    assert asked.invoke(op("write", 2)) is None


@pytest.mark.parametrize("error", [redis.ConnectionError(), redis.TimeoutError()])
def test_a_request_without_a_response_is_indeterminate(error: Exception) -> None:
    with pytest.raises(Unknown):
        client(Scripted(error)).invoke(op("write", 1))


@pytest.mark.parametrize("answer", [0, redis.ResponseError("UNBLOCKED instance state changed")])
def test_a_write_that_replicas_have_not_acknowledged_may_have_happened(answer: object) -> None:
    with pytest.raises(Unknown):
        client(Scripted(True, answer), guarantee="wait").invoke(op("write", 1))


def test_a_write_that_a_replica_has_acknowledged_is_done() -> None:
    primary = Scripted(True, 1)
    assert client(primary, guarantee="wait").invoke(op("write", 1)) is None
    assert primary.asked[1][:2] == ("wait", 1)


def test_nothing_has_happened_if_no_primary_is_found() -> None:
    asked = client(Scripted(READONLY))
    with pytest.raises(Refused):
        asked.invoke(op("write", 1))
    with pytest.raises(Refused, match="no connection"):
        asked.invoke(op("write", 2))


def test_servers_know_each_other_before_they_start(tmp_path: Path) -> None:
    site = Canned().site({"guarantee": "min-replicas"}, tmp_path)
    Redis().prepare(site)
    server, sentinel = (tmp_path / "redis.conf").read_text(), (tmp_path / "sentinel.conf").read_text()
    assert "replicaof" not in server
    assert "min-replicas-to-write 1\n" in server
    assert f"sentinel known-sentinel splitbrain 127.0.0.3 26379 {_sentinel_id(site.others[1])}\n" in sentinel
    assert sentinel.count("known-replica") == 2


def replica_differences(monkeypatch: pytest.MonkeyPatch, *links: Scripted) -> str:
    """The differences of three servers, of which the first is the primary."""
    left = list(links)
    monkeypatch.setattr(server, "open_driver", lambda site, port: left.pop(0))
    monkeypatch.setattr(server, "_call", lambda *_: ["master"])
    return Redis().differences(replace(Canned().site({}), keys=["x"]).servers())


@pytest.mark.parametrize(
    ("third", "difference"),
    [
        (({"3"}, "7"), ""),
        (({"3"}, "8"), "n3 has 8 for x, the primary n1 7"),
        ((set(), "7"), "n3 has None for element 3, the primary n1 it"),
    ],
)
def test_replicas_are_compared_with_the_primary(monkeypatch: pytest.MonkeyPatch, third: Any, difference: str) -> None:
    same = [Scripted({"3"}, "7") for _ in range(3)]
    assert replica_differences(monkeypatch, Scripted(True, 2), *same, Scripted(*third)) == difference


def test_replicas_that_have_not_caught_up_are_not_compared(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(OSError, match="not all"):
        replica_differences(monkeypatch, Scripted(True, 1))


@pytest.fixture
def site(installed: Callable[[str], dict[str, str]], tmp_path: Path) -> Iterator[Site]:
    """A real server. The connection breaks when the answer to the first cas or add has arrived, before it is read."""
    command = [installed("redis")["redis-server"], "--bind", HOST, "--port", str(PORT), "--dir", str(tmp_path)]
    scripts = []

    class Lossy(socket.socket):
        def sendall(self, data: Any, *_: Any) -> None:
            super().sendall(data)
            if b"EVAL" in data or b"SADD" in data:
                scripts.append(data)
                if len(scripts) == 1:
                    self.recv(100)
                    self.shutdown(socket.SHUT_RDWR)

    def lossy(host: str, port: int, timeout: float) -> socket.socket:
        return Lossy(fileno=dial(host, port, timeout).detach())

    def answers() -> bool:
        with suppress(OSError):
            return bool(call_on_new_connection(site, PORT, "ping"))
        return False

    site = Site("n1", {"n1": HOST}, tmp_path, {}, {}, lossy, 30.0, ports={"n1": PORT})
    with subprocess.Popen([*command, "--protected-mode", "no"], stdout=subprocess.DEVNULL) as process:
        try:
            until(answers)
            yield site
        finally:
            process.kill()


@pytest.mark.servers
def test_a_strict_driver_sends_a_command_once(site: Site) -> None:
    with closing(Client(site, open_driver)) as asked, pytest.raises(Unknown):
        asked.invoke(op("cas", (None, 1)))


@pytest.mark.servers
def test_an_error_after_a_retry_is_not_a_refusal(site: Site) -> None:
    def refusing_later(host: str, port: int, timeout: float) -> socket.socket:
        """The server takes no more writes once the driver connects again."""
        if call_on_new_connection(site, PORT, "exists", "elements"):
            call_on_new_connection(site, PORT, "config_set", "min-replicas-to-write", 1)
        return site.dial(host, port, timeout)

    with closing(Client(replace(site, dial=refusing_later), lambda site: open_driver(site, strict=False))) as asked:
        with pytest.raises(Unknown, match="after a retry"):
            asked.invoke(op("add", 1, None))
        assert asked.invoke(op("read", None, None)) == (1,)
        with pytest.raises(Refused):
            asked.invoke(op("write", 2))


@pytest.mark.servers
@pytest.mark.parametrize(
    "command",
    ["CONFIG SET maxmemory 1", "CONFIG SET min-replicas-to-write 1", f"REPLICAOF {HOST} {PORT}"],
    ids=["OOM", "NOREPLICAS", "READONLY"],
)
def test_a_real_rejection_is_definite_even_within_a_script(site: Site, command: str) -> None:
    call_on_new_connection(site, PORT, "execute_command", *command.split())
    with closing(Client(replace(site, dial=dial), open_driver)) as asked:
        for write in (op("write", 1), op("cas", (None, 1))):
            with pytest.raises(Refused):
                asked.invoke(write)
        assert asked.invoke(op("read")) is None


@pytest.mark.servers
def test_the_default_driver_retries_and_reports_an_applied_command_as_failed(site: Site) -> None:
    with closing(Client(site, lambda site: open_driver(site, strict=False))) as asked:
        assert asked.invoke(op("cas", (None, 1))) is False
        assert asked.invoke(op("read")) == 1
