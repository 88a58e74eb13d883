"""`retry=True`: a request with an unknown outcome is repeated with the same id."""

import sys
from collections.abc import Callable
from dataclasses import replace
from types import ModuleType
from typing import Any

import pytest
from retrying_store import PLAIN, RETRYING
from scripted_runs import execute, verdict_of
from store_clients import Client, Servers, site_of
from traced import needs_tracer

from splitbrain import (
    Command,
    Fault,
    Http,
    Lines,
    Process,
    Redis,
    Refused,
    Request,
    RunResult,
    Unknown,
    UsageError,
    run,
    store,
)
from splitbrain.bench.definition import catalogue
from splitbrain.support.units import SECOND
from splitbrain.systems.stores.client import MAX_UNKNOWN_RESPONSES
from splitbrain.systems.traits import could_retry_requests, retries_requests

SCRIPTED = replace(RETRYING, cas="cas {id} {key} {expected} {value}", mismatch="NO", not_leader="follower")
SERVER = f"{sys.executable} -S ../../helpers/deduplicating_server.py {{address}} {{port}}"
OK, NO, FOLLOWER, BUSY, CLOSED, HANGS = b"OK\n", b"NO\n", b"follower\n", b"BUSY\n", b"", []
Run = Callable[..., RunResult]


def scripted(servers: Servers, protocol: Any = SCRIPTED, **more: Any) -> Client:
    client = Client(protocol, servers, **more)
    client.connection.sleep = lambda seconds: None
    return client


@pytest.mark.parametrize("first", [CLOSED, HANGS, BUSY])
def test_the_same_request_is_repeated_through_rejections_and_refused_connections(first: object) -> None:
    servers = Servers(n1=[first, *[FOLLOWER] * 20, OK], n2=[FOLLOWER] * 30)
    client = scripted(servers)
    assert client("write", 7) is None
    assert set(servers.requests) == {b"set 1 1 x 7\n"}
    exchanges = client.connection.store_exchanges
    assert [exchange.server for exchange in exchanges] == servers.asked
    assert (exchanges[0].meaning, exchanges[-1].meaning) == ("unknown", "ok")


@pytest.mark.parametrize(
    ("protocol", "operation", "response", "expected"),
    [
        (replace(SCRIPTED, retry=False), ("write", 7), CLOSED, Unknown),
        (SCRIPTED, ("read",), CLOSED, Unknown),
        (SCRIPTED, ("write", 7), FOLLOWER, Refused),
        (SCRIPTED, ("cas", (6, 7)), NO, False),
        (replace(SCRIPTED, ok=None), ("write", 7), b'{"saved": true, "replicated": false}\n', Unknown),
    ],
)
def test_requests_that_are_sent_once(protocol: Lines, operation: Any, response: bytes, expected: object) -> None:
    servers = Servers(n1=[response])
    assert (scripted(servers, protocol)(*operation), servers.asked) == (expected, ["n1"])


@pytest.mark.parametrize(("response", "expected"), [(OK, True), (NO, Unknown)])
def test_a_mismatch_does_not_show_that_an_earlier_attempt_failed(response: bytes, expected: object) -> None:
    assert scripted(Servers(n1=[CLOSED], n2=[response]))("cas", (6, 7)) is expected


@pytest.mark.parametrize(
    ("before", "response", "after", "verdict"),
    [(5, NO, 5, "valid"), (6, NO, 7, "ambiguous-response"), (6, OK, 7, "valid"), (6, OK, 6, "invalid")],
)
def test_a_retry_must_not_deny_an_applied_cas(before: int, response: bytes, after: int, verdict: str) -> None:
    servers = Servers(n1=[OK, CLOSED, b"%d\n" % after], n2=[response])
    connection = scripted(servers, replace(SCRIPTED, value=None)).connection
    requests = [("write", "x", before), ("cas", "x", (6, 7)), ("read", "x")]
    assert verdict_of([execute(connection, index, *request) for index, request in enumerate(requests)]) == verdict


def test_retries_end_at_a_server_that_never_knows_the_outcome() -> None:
    servers = Servers(n1=[BUSY] * 100)
    assert scripted(servers)("write", 7) is Unknown
    assert len(servers.asked) == MAX_UNKNOWN_RESPONSES


def test_retries_go_only_to_the_primary() -> None:
    servers = Servers(n1=[OK], n2=[CLOSED, CLOSED, OK])
    assert (scripted(servers, writes_to="n2")("write", 7), servers.asked) == (None, ["n2"] * 3)


def test_a_closed_client_stops_with_an_unknown_outcome() -> None:
    servers = Servers(n1=[CLOSED, FOLLOWER, OK], n2=[FOLLOWER])
    client = scripted(servers)
    client.connection.sleep = lambda seconds: len(servers.asked) > 1 and client.close()
    assert (client("write", 7), servers.asked) == (Unknown, ["n1", "n2", "n1"])


def test_a_command_is_repeated_after_it_hangs(tmp_path: Any) -> None:
    write = f"sh -c 'mkdir {tmp_path}/{{id}} && exec sleep 60; echo OK' {{key}} {{value}}"
    system = store("kvd", port=7000, client=Command(write=write, read="echo {key}", retry=True))
    client = Client(RETRYING, None)
    client.connection = system.database.connect(replace(site_of(), timeout=1.0))
    assert client("write", 7) is None
    assert [exchange.has_response for exchange in client.connection.store_exchanges] == [False, True]


@pytest.mark.parametrize(
    ("protocol", "has_ids"),
    [
        (PLAIN, True),
        (replace(PLAIN, append="append {client} {key} {value}"), False),
        (replace(PLAIN, write="set {{id}} {key} {value}"), False),
        (replace(PLAIN, write=lambda op: f"set {op.id} {op.key} {op.value}"), True),
        (replace(PLAIN, write=lambda op: f"set {op.sequence} {op.key} {op.value}"), False),
        (Http(write='PUT /{key} {"value": "{value}", "id": {id:08d}}', read="GET /{key}"), True),
        (Http(write="PUT /{key}?n={sequence} {value}", read="GET /{key}", headers={"Client": "{client}"}), True),
        (Process(command="kvctl {client}", write="set {key} {value}", read="get {key}"), False),
        (Redis(), False),
    ],
)
def test_the_option_needs_ids(protocol: Any, has_ids: bool) -> None:
    system = store("kvd", port=7000, client=protocol)
    assert (retries_requests(system), could_retry_requests(system)) == (False, has_ids)
    if has_ids:
        system = store("kvd", port=7000, client=replace(protocol, retry=True))
        assert (retries_requests(system), could_retry_requests(system)) == (True, False)
    else:
        with pytest.raises(UsageError, match=r"^\w+\(\): retry=True, but .* `(write|append)`: put \{id\}.*$"):
            replace(protocol, retry=True)


def test_other_systems_never_retry() -> None:
    client_class = type("Own", (), {"read": print, "write": print, "retry": True})
    for system in (catalogue.system("raft"), store("kvd", port=7000, client=client_class)):
        assert (retries_requests(system), could_retry_requests(system)) == (False, False)


@pytest.fixture
def run_store(monkeypatch: pytest.MonkeyPatch) -> Run:
    module = ModuleType("declared")
    monkeypatch.setitem(sys.modules, "declared", module)

    def run_it(client: Lines, behavior: str, set_up: Any = None, **test: Any) -> RunResult:
        settings = {"port": 7000, "servers": 1, "durable": False, "liveness": "3s", "failover": 0}
        module.system = store(f"{SERVER} {behavior}", client=client, set_up=set_up, **settings)
        return run("declared:system", seed=1, clients=2, keys=1, workload="kv", trials=False, **test)

    return run_it


def has_duplicate(result: RunResult) -> bool:
    """Each appended value is unique, so this needs no checker."""
    reads = [op.output.split() for op in result.history.operations if op.f == "get" and op.output]
    return any(len(values) != len(set(values)) for values in reads)


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(
    ("client", "behavior", "grade"),
    [(RETRYING, "deduplicates", "valid"), (RETRYING, "repeats", "invalid"), (PLAIN, "repeats", "valid")],
)
def test_connection_resets_reveal_missing_deduplication(
    run_store: Run, client: Lines, behavior: str, grade: str
) -> None:
    resets = Fault(unit=0, family="packets.reset", on="n1", rate=0.2, at=0, lasts=3 * SECOND)
    result = run_store(client, behavior, schedule=[resets], time="3s", rate=50)
    assert (result.grade, has_duplicate(result)) == (grade, grade == "invalid")


@pytest.mark.slow
@pytest.mark.parametrize("loss", ["closes", "hangs"])
@pytest.mark.parametrize("mode", [pytest.param("simulated", marks=needs_tracer), "real"])
def test_a_retry_fits_into_the_timeout(run_store: Run, mode: str, loss: str) -> None:
    result = run_store(RETRYING, f"deduplicates {loss}", mode=mode, faults="none", operations=20)
    assert result.grade == "valid"
    assert {op.outcome for op in result.history.operations} == {"ok"}


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize("set_up", [None, lambda site: None], ids=["inline", "traced"])
@pytest.mark.parametrize(("timeout", "outcome", "value"), [("6s", "ok", "7 7 "), ("2s", "info", "7 ")])
def test_retries_last_until_the_runner_abandons_the_operation(
    run_store: Run, set_up: Any, timeout: str, outcome: str, value: str
) -> None:
    cut = Fault(unit=0, family="partition", shape="isolate", on="c0", reject=True, at="1008ms", lasts="3s")
    requests = [Request("append", "k", "7 ", 0, at="1s", timeout=timeout), Request("get", "k", None, 1, at="7s")]
    result = run_store(RETRYING, "repeats", set_up, schedule=[cut], requests=requests, time="8s")
    append, read = [op for op in result.history.operations if op.key == "k"][:2]
    assert (append.outcome, read.output) == (outcome, value)
