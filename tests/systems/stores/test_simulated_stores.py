"""Declared stores in the simulator."""

import os
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from traced import needs_tracer

from splitbrain import Fault, Http, Lines, RunResult, UsageError, run, store
from splitbrain.bench.cli.new import TEMPLATES
from splitbrain.support.units import SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

SERVER = f"{sys.executable} -S ../../helpers/joining_server.py {{address}} {{first.address}} {{port}}"
BARE = Lines(write="set {key} {value}", read="get {key}", join="join {address}", keep_alive=False)
CLIENT = replace(BARE, value="value {value}", missing="none", not_leader="follower")
LEAVES_BODY_UNREAD = """
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_PUT(self):
        self.send_response(409)
        self.send_header("Content-Length", "0")
        self.end_headers()

ThreadingHTTPServer(("", 7000), Handler).serve_forever()
"""
Run = Callable[..., RunResult]


@pytest.fixture
def run_store(monkeypatch: pytest.MonkeyPatch) -> Run:
    module = ModuleType("declared")
    monkeypatch.setitem(sys.modules, "declared", module)

    def run_it(client: Lines, test: Any = None, **more: Any) -> RunResult:
        usual = {"command": SERVER, "port": 7000, "starts_within": "3s", "liveness": "3s", "failover": 0}
        module.system = store(client=client, **usual | more)
        return run("declared:system", seed=1, clients=3, **test or {"faults": "none", "operations": 30})

    return run_it


def test_servers_join_by_a_request(run_store: Run) -> None:
    assert run_store(CLIENT).grade == "valid"


def test_servers_join_by_an_argument_after_the_first_has_elected_itself(run_store: Run) -> None:
    assert run_store(replace(CLIENT, join=None), join="join").grade == "valid"


def test_one_warm_up_shows_every_unrecognized_response(run_store: Run) -> None:
    with pytest.raises(UsageError) as raised:
        run_store(BARE)
    raised.match(r"write: unrecognized response from n2 to 'set \w+ \d+': 'follower'")
    raised.match(r"read: unrecognized response from n1 to 'get \w+': 'value \d+'")
    raised.match(r"read of a missing key: unrecognized response from n1 to 'get \w+': 'none'")


def test_a_client_that_could_not_see_a_lost_write_fails_the_warm_up(run_store: Run) -> None:
    with pytest.raises(UsageError, match="read of a missing key"):
        run_store(replace(CLIENT, missing=()))


@pytest.mark.parametrize("wrong", [{"value": "{value}"}, {"value": re.compile(r"\w+$"), "missing": ()}])
def test_text_that_is_mistaken_for_a_value_is_not_a_violation(run_store: Run, wrong: dict[str, Any]) -> None:
    with pytest.raises(UsageError, match="was parsed as"):
        run_store(replace(CLIENT, **wrong))


def test_stale_reads_workload_passes_with_localhost_ports(run_store: Run) -> None:
    command = SERVER.replace("{port}", "{port} localhost")
    result = run_store(CLIENT, command=command, port=0, localhost_ports=(7001,), workloads=["stale_reads"])
    assert (result.grade, result.test.workload) == ("valid", "stale_reads")


def test_a_correct_store_passes_with_large_values(run_store: Run) -> None:
    assert run_store(CLIENT, {"faults": "none", "operations": 30, "options": {"values": "large"}}).grade == "valid"


@pytest.mark.long
@pytest.mark.parametrize("family", ["pause", "kill"])
def test_inline_clients_see_the_same_errors_as_traced_ones(run_store: Run, family: Any) -> None:
    def errors(**more: Any) -> set[tuple[str, str]]:
        fault = Fault(unit=0, family=family, on="n2", at=SECOND, lasts=3 * SECOND)
        result = run_store(CLIENT, {"schedule": [fault], "time": "5s", "rate": 20, "timeout": "200ms"}, **more)
        assert result.grade == "valid"
        return {(op.outcome, op.error.rpartition(": ")[2]) for op in result.history.operations if op.error}

    assert errors() == errors(set_up=lambda site: None) != set()


@pytest.mark.sample
def test_the_bug_of_the_template_replays_exactly(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.syspath_prepend(TEMPLATES / "store")
    cut = Fault(unit=0, family="partition", shape="isolate", on="n3", at=0, lasts=2 * SECOND)
    test = {"schedule": [cut], "time": "2s", "seed": 1, "keys": 1, "options": {"reads": "local"}, "trials": False}
    first = run("kvstore:system", **test)
    descriptors = len(os.listdir("/proc/self/fd"))
    second = run("kvstore:system", tmp_path / "run", **test)
    assert first.grade == "invalid"
    assert first.record.event_log == second.record.event_log != ""
    assert first.history.operations == second.history.operations
    assert len(os.listdir("/proc/self/fd")) <= descriptors


def test_a_server_that_leaves_a_body_unread_gets_the_remedy(run_store: Run, tmp_path: Path) -> None:
    server = tmp_path / "server.py"
    server.write_text(LEAVES_BODY_UNREAD)
    client = Http(write="PUT /{key} {value}", read="GET /{key}", not_leader=409)
    with pytest.raises(UsageError) as raised:
        run_store(client, command=f"{sys.executable} {server}", servers=1)
    raised.match("501 .*Unsupported method")
    raised.match("read the body, or pass `keep_alive=False`")
