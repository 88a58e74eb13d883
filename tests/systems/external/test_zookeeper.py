"""ZooKeeper: the requests of a client, and the meaning of their answers."""

import struct
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest
from canned import Canned
from kazoo.exceptions import BadVersionError, ConnectionLoss, NodeExistsError, NoNodeError

from splitbrain import Invocation
from splitbrain.systems.database import Unknown
from splitbrain.systems.external.zookeeper import connection, server
from splitbrain.systems.external.zookeeper.connection import Client
from splitbrain.systems.external.zookeeper.server import ZooKeeper
from splitbrain.systems.external.zookeeper.session import Session


class Scripted:
    """A session that gives these answers in turn, and raises those that are errors."""

    def __init__(self, *answers: object) -> None:
        self.answers = list(answers)
        self.asked: list[str] = []

    def ask(self, request: str, *_: object) -> object:
        self.asked.append(request)
        answer = self.answers.pop(0)
        if isinstance(answer, type):
            raise answer
        return answer

    def close(self) -> None:
        pass


Make = Callable[..., tuple[Client, Scripted]]


def node(data: bytes, version: int) -> object:
    return data, SimpleNamespace(czxid=1, mzxid=2, version=version)


def op(f: str, value: object = None, key: str | None = "x") -> Invocation:
    return Invocation(operation=1, process=0, f=f, key=key, input=value, time=0)  # type: ignore[arg-type]


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> Make:
    def make(*answers: object, reads: str = "plain") -> tuple[Client, Scripted]:
        session = Scripted(*answers)
        monkeypatch.setattr(connection, "Session", lambda site, strict: session)
        return Client(Canned().site({"reads": reads})), session

    return make


def test_operations_and_their_responses(client: Make) -> None:
    asked, session = client(NoNodeError, NoNodeError, "", "", node(b"7", 4), "", ["12", "3"])
    assert asked.invoke(op("read")) is None
    assert asked.invoke(op("write", 6)) is None  # there was nothing: it was made
    assert asked.invoke(op("write", 7)) is None
    assert asked.invoke(op("cas", (7, 8))) is True
    assert asked.invoke(op("read", key=None)) == (3, 12)
    assert session.asked == ["get", "set", "create", "set", "get", "set", "get_children"]


def test_compare_and_set_detects_a_mismatch(client: Make) -> None:
    asked, _ = client(node(b"7", 4), node(b"8", 5), BadVersionError, NoNodeError, NodeExistsError)
    assert asked.invoke(op("cas", (8, 9))) is False
    assert asked.invoke(op("cas", (8, 9))) is False  # it had the version, until it was written
    assert asked.invoke(op("cas", (None, 9))) is False


def test_a_concurrently_created_node_is_set(client: Make) -> None:
    asked, session = client(NoNodeError, NodeExistsError, "")
    assert asked.invoke(op("write", 7)) is None
    assert session.asked == ["set", "create", "set"]


@pytest.mark.parametrize(("reads", "first"), [("sync", "sync"), ("with-write", "set")])
def test_each_read_is_preceded_by_the_chosen_request(client: Make, reads: str, first: str) -> None:
    asked, session = client("", node(b"7", 4), "", node(b"7", 4), "", ["3"], reads=reads)
    assert asked.invoke(op("read")) == 7
    assert asked.invoke(op("cas", (8, 9))) is False
    assert asked.invoke(op("read", key=None)) == (3,)
    assert session.asked == [first, "get", first, "get", first, "get_children"]


def test_a_read_with_a_write_shows_the_loss_of_all_znodes(client: Make) -> None:
    asked, _ = client(NoNodeError, NoNodeError, reads="with-write")
    assert asked.invoke(op("read")) is None


def test_only_a_read_with_a_write_needs_a_quorum() -> None:
    choices = ("plain", "sync", "with-write")
    assert [ZooKeeper().reads_by_quorum(Canned().site({"reads": reads})) for reads in choices] == [False, False, True]


def test_other_write_errors_are_indeterminate(client: Make) -> None:
    asked, _ = client(ConnectionLoss)
    with pytest.raises(ConnectionLoss) as raised:
        asked.invoke(op("write", 1))
    assert isinstance(ZooKeeper().translated(raised.value), Unknown)


@pytest.mark.parametrize("answer", [b"", struct.pack(">iiiqi", 37, 0, 0, 0, 16) + bytes(17)])
def test_a_missing_session_is_a_connection_failure_without_retries(answer: bytes) -> None:
    with Canned(port2181=iter([answer, answer])) as canned:
        with pytest.raises(OSError, match="grants no session"):
            Session(canned.site({}, port=2181))
        assert canned.dialled == [("127.0.0.1", 2181)]


def test_servers_know_each_other(tmp_path: Path) -> None:
    ZooKeeper().prepare(Canned().site({}, tmp_path))
    assert (tmp_path / "data/myid").read_text() == "1\n"
    assert "server.3=127.0.0.3:2888:3888\n" in (tmp_path / "zoo.cfg").read_text()


@pytest.mark.parametrize(
    ("third", "difference"),
    [
        (("", ["x"], [], node(b"7", 4)), False),
        (("", ["x"], [], node(b"7", 5)), True),
        (("", ["x"], ["3"], node(b"7", 4), node(b"", 0)), True),
    ],
)
def test_server_contents_are_compared(
    third: tuple[object, ...], difference: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    same = ("", ["x"], [], node(b"7", 4))
    monkeypatch.setattr(server, "Session", lambda site: Scripted(*(third if site.name == "n3" else same)))
    assert ZooKeeper().differences(Canned().site({}).servers()).startswith("n3 has") is difference


@pytest.mark.parametrize(("fields", "is_ready"), [({"Mode": "standalone"}, True), ({}, False)])
def test_a_single_server_is_ready_once_it_serves(fields, is_ready, monkeypatch):
    monkeypatch.setattr(server, "statistics", lambda site: fields)
    assert ZooKeeper().ready(SimpleNamespace()) is is_ready
