"""Galera: what a client asks for, and what it makes of errors."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from pymysql import Error, IntegrityError, OperationalError, ProgrammingError

from splitbrain import Invocation, Site
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.galera import connection as galera
from splitbrain.systems.external.galera.connection import Client
from splitbrain.systems.external.galera.session import Rows, Session

Found = Rows | int | Error


class Node:
    """A session that gives these answers to statements that begin so, and an empty one to all others."""

    def __init__(self, answers: dict[str, Found]) -> None:
        self.answers = answers
        self.asked: list[str] = []

    def ask(self, statement: str, *arguments: object) -> Rows:
        self.asked.append(statement % arguments)
        found = self.answers.get(statement.partition(" ")[0], ())
        if isinstance(found, Error):
            raise found
        self.affected = found if isinstance(found, int) else len(found)
        return () if isinstance(found, int) else found

    control = ask

    def close(self) -> None:
        pass


def client(monkeypatch: pytest.MonkeyPatch, answers: dict[str, Found], **options: str) -> tuple[Client, Node]:
    node = Node(answers)
    monkeypatch.setattr(galera, "Session", lambda site, strict: node)
    return Client(Site("n1", {"n1": ""}, Path(), options, {}, lambda *_: pytest.fail("nobody is asked"), 1.0)), node


def op(f: str, value: object, key: str | None = "x") -> Invocation:
    return Invocation(operation=1, process=0, f=f, key=key, input=value, time=0)  # type: ignore[arg-type]


def test_a_duplicate_insert_has_an_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, _ = client(monkeypatch, {"insert": IntegrityError(1062, "Duplicate entry")})
    with pytest.raises(Unknown):
        asked.invoke(op("add", 3, key=None))


def test_a_cas_is_a_transaction_which_no_node_repeats(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, node = client(monkeypatch, {"update": 1, "insert": 0})
    assert asked.invoke(op("cas", (1, 2))) is True
    assert [statement.partition(" ")[0] for statement in node.asked] == ["begin", "update", "commit"]
    assert asked.invoke(op("cas", (None, 2))) is False
    asked, node = client(monkeypatch, {"update": OperationalError(1205, "Lock wait timeout exceeded")})
    with pytest.raises(Refused):
        asked.invoke(op("cas", (1, 2)))
    assert node.asked[-1] == "rollback"
    asked, _ = client(monkeypatch, {"commit": OperationalError(1180, "Got error during COMMIT")})
    with pytest.raises(Unknown):
        asked.invoke(op("cas", (1, 2)))


@pytest.mark.parametrize(("transfer", "locks"), [("locking", True), ("plain", False)])
def test_transfers_lock_what_they_read_if_that_is_chosen(
    monkeypatch: pytest.MonkeyPatch, transfer: str, locks: bool
) -> None:
    rows = ((0, 10), (1, 10))
    asked, node = client(monkeypatch, {"select": rows}, transfer=transfer)
    asked.invoke(op("transfer", (0, 1, 4), key=None))
    assert node.asked[1].endswith("for update") == locks
    assert node.asked[2:] == [
        "update splitbrain.accounts set balance = 6 where number = 0",
        "update splitbrain.accounts set balance = 14 where number = 1",
        "commit",
    ]


@pytest.mark.parametrize(("number", "expected"), [(1290, Unknown), (1205, Refused)], ids=["read-only", "lock timeout"])
def test_a_pooled_write_keeps_its_connection_only_after_a_listed_error(number, expected, monkeypatch) -> None:
    node = Node({"insert": OperationalError(number, "rejected")})
    monkeypatch.setattr(galera, "Session", lambda site, strict: node)
    with pytest.raises(expected):
        Client(Site("n1", {"n1": ""}, Path(), {}, {}, Mock(), 1.0, may_be_pooled=True)).invoke(op("write", 1))
    assert node.asked[-1] == "rollback"


def test_a_server_without_statement_settings_gets_session_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    cursor = Mock(fetchall=tuple, execute=Mock(side_effect=[ProgrammingError(1064, "syntax"), 0, 0, 0, 0]))
    monkeypatch.setattr(f"{Session.__module__}._connect", lambda *_: Mock(cursor=lambda: cursor))
    Session(Site("n1", {"n1": ""}, Path(), {}, {}, Mock(), 1.0, may_be_pooled=True)).control("begin")
    assert [call.args[0] for call in cursor.execute.call_args_list[1:]] == [
        "set session transaction isolation level repeatable read",
        "set session wsrep_sync_wait = 7",
        "set session completion_type = no_chain",
        "begin",
    ]


def test_a_connection_that_breaks_in_a_transaction_is_not_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    """After Refused the bench would go on with it, and PyMySQL never connects again."""
    asked, _ = client(monkeypatch, {"update": OperationalError(2013, "Lost connection"), "rollback": Error(0, "")})
    with pytest.raises(Unknown, match="2013 Lost connection"):
        asked.invoke(op("cas", (1, 2)))
