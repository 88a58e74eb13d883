"""The outcomes of a client's operations, the lifetime of its connection, and the server that it names."""

from dataclasses import replace
from itertools import count
from pathlib import Path

import pytest

from splitbrain import Adapter, ContractError, Invocation, Refused, Site, Unknown
from splitbrain.bench.runtimes.actions import Completed
from splitbrain.bench.runtimes.processes.clients import session as sessions
from splitbrain.bench.runtimes.processes.clients.session import Session

SITE = Site("n1", {"n1": "127.0.0.1", "n2": "127.0.0.2"}, Path(), {}, {}, lambda *_: None, 1.0)


class DriverError(Exception):
    pass


class NoPrimaryError(DriverError):
    pass


class BusyError(NoPrimaryError, OSError):
    pass


class Connection:
    """Answers which one it is, or raises the operation's input."""

    def __init__(self, number, attributes):
        self.number = number
        vars(self).update(attributes)

    def invoke(self, op):
        if op.input:
            raise op.input
        return self.number


class Store(Adapter):
    refused = (NoPrimaryError,)
    unknown = (DriverError,)
    longest_silence = 5.0

    def __init__(self, **attributes):
        self.numbers, self.attributes = count(1), attributes

    def connect(self, site):
        return Connection(next(self.numbers), self.attributes)


def open_session(database, site=SITE):
    session = Session(database, database, lambda _: None)
    session.site = site
    return session


def write(session, error=None):
    return Completed(0, *session.execute(Invocation(operation=0, process=0, f="write", input=error, time=0)))


def test_a_long_idle_connection_is_reopened(monkeypatch):
    """Its server may have ended it: ZooKeeper and ovsdb do so after ten seconds."""
    session, answers = open_session(Store()), []
    for now in (100.0, 104.0, 108.0, 113.5, 114.0):
        monkeypatch.setattr(sessions.time, "monotonic_ns", lambda now=now: int(now * 1e9))
        answers.append(write(session).output)
    assert answers == [1, 1, 1, 2, 2]


@pytest.mark.parametrize("reconnects", [False, True])
@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (Refused(), "fail"),
        (NoPrimaryError(), "fail"),
        (BusyError(), "fail"),
        (DriverError(), "info"),
        (Unknown(), "info"),
        (OSError(), "info"),
    ],
)
def test_the_nearest_declared_class_decides_and_a_driver_that_reconnects_is_kept(error, outcome, reconnects):
    session = open_session(Store(reconnects=reconnects))
    assert write(session, error).outcome == outcome
    assert write(session).output == (1 if reconnects or outcome == "fail" else 2)


def test_an_error_that_is_not_declared_is_not_an_outcome():
    with pytest.raises(KeyError):
        write(open_session(Store()), KeyError("x"))


@pytest.mark.parametrize(
    ("said", "server"),
    [("n2", "n2"), ("127.0.0.2", "n2"), ("127.0.0.2:80", "n2"), (("127.0.0.2", 80), "n2"), (None, ""), ("other", "")],
)
def test_a_server_is_named_only_if_the_client_reports_it(said, server):
    session = open_session(Store(answered_by=said))
    write(session)
    assert session.server == server


def test_an_adapter_that_misses_a_variable_of_another_process_gets_advice():
    class Remembering(Store):
        def connect(self, site):
            return self.made_by_set_up

    with pytest.raises(ContractError, match=r"made_by_set_up.*set `shares_memory = True`"):
        write(open_session(Remembering()))


def test_servers_at_one_address_differ_by_their_ports():
    site = replace(SITE, addresses=dict.fromkeys(("a", "b"), "127.0.0.1"), ports={"a": 1, "b": 2}, name="a")
    for said, server in (("127.0.0.1:2", "b"), ("127.0.0.1", "")):
        session = open_session(Store(answered_by=said), site)
        write(session)
        assert session.server == server


def test_the_last_server_of_a_driver_is_not_blamed_for_an_operation_without_response():
    session = open_session(Store(answered_by="n2", reconnects=True))
    write(session, DriverError())
    assert session.server == ""
