"""Whole runs with failed calls, Unix sockets, UDP and a `Process` client."""

import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from traced import needs_namespaces, needs_tracer

from splitbrain import ContractError, Fault, Group, Lines, Process, RunResult, UsageError, run, store

pytestmark = [needs_tracer, pytest.mark.slow]

PROGRAM = f"{sys.executable} -S {Path(__file__).parents[2] / 'helpers' / 'forwarding_server.py'}"
REQUESTS = {"write": "set {key} {value}", "read": "get {key}", "missing": "none", "unknown": "error"}
LINES = Lines(**REQUESTS, keep_alive=False)
CLERK = Process(**REQUESTS, command=f"{PROGRAM} - unix:{{endpoint}}")
COMMON = {"port": 7000, "durable": False, "failover": 0, "starts_within": "8s"}


def chain(listen: str, tail: str, client: Any = LINES) -> Any:
    commands = {"tail": f"{PROGRAM} {listen}", "head": f"{PROGRAM} unix:{{endpoint}} {tail}"}
    return store(commands, groups={"tail": Group(1, clients=False), "head": Group(1)}, client=client, **COMMON)


def single(command: str, client: Any) -> Any:
    return store(command, servers=1, client=client, **COMMON)


correct = chain("unix:{endpoint}", "unix:{tail}", CLERK)
ignores_errors = chain("unix:{endpoint}", "unix:{tail} ignores-errors")
bypassing = store(
    {"tail": f"{PROGRAM} unix:tail.sock", "head": f"{PROGRAM} tcp:{{endpoint}} unix:../tail1/tail.sock"},
    groups={"tail": Group(1, clients=False), "head": Group(1, port=7000)},
    client=LINES,
    durable=False,
)
at_fixed_path = single(f"{PROGRAM} unix:kv.sock", CLERK)
on_unix = store(f"{PROGRAM} unix:{{endpoint}}", servers=1, client=CLERK, port=7000)
on_udp = single(f"{PROGRAM} udp:{{endpoint}}", replace(CLERK, command=f"{PROGRAM} - udp:{{endpoint}}"))
udp_with_tcp_client = single(f"{PROGRAM} udp:{{endpoint}}", LINES)
udp_before_tcp = single(f"sh -c '{PROGRAM} udp:{{endpoint}} & sleep 1; {PROGRAM} tcp:{{endpoint}}'", CLERK)
silent_client = single(f"{PROGRAM} tcp:{{endpoint}}", replace(CLERK, command="sed d"))
redirected = single(f"{PROGRAM} tcp:{{endpoint}}", replace(CLERK, command=f"{PROGRAM} - tcp:{{endpoint}} 2>&1"))
two_commands = single(f"true ; {PROGRAM} tcp:{{endpoint}}", LINES)
asks_first_server = store(
    f"{PROGRAM} tcp:{{endpoint}}", servers=2, client=replace(CLERK, command=f"{PROGRAM} - tcp:{{first}}"), **COMMON
)
crashing_client = single(
    f"{PROGRAM} tcp:{{endpoint}}",
    replace(CLERK, command=f"sh -c 'sed -u 12q | {CLERK.command}; echo nil map >&2; exit 2'"),
)


@pytest.fixture(autouse=True)
def importable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(Path(__file__).parent)


def run_store(name: str, directory: Path | None = None, **options: Any) -> RunResult:
    usual = {"seed": 1, "clients": 2, "keys": 8, "time": "2s", "rate": 30, "faults": "none"}
    return run(f"{Path(__file__).stem}:{name}", directory, **usual | options)


def partition(*, reject: bool) -> list[Fault]:
    return [Fault(family="partition", shape="isolate", on="tail1", at="1500ms", lasts="500ms", reject=reject)]


def test_only_a_rejecting_partition_reveals_an_ignored_error() -> None:
    assert run_store("ignores_errors", schedule=partition(reject=False)).grade == "valid"
    first, second = (run_store("ignores_errors", schedule=partition(reject=True)) for _ in range(2))
    assert first.grade == "invalid"
    assert first.record.event_log == second.record.event_log != ""


@pytest.mark.long
def test_a_correct_store_passes_and_its_clients_survive_errors(tmp_path: Path) -> None:
    resets = Fault(family="packets.reset", at="0s", lasts="1s", rate=0.05)
    result = run_store("correct", tmp_path / "run", schedule=[resets, *partition(reject=True)])
    assert result.grade == "valid"
    assert any(op.outcome == "info" for op in result.history.operations)
    (log,) = tmp_path.rglob("adapter.log")
    assert log.read_text().count("client started") == 2


@pytest.mark.long
def test_the_error_output_of_a_client_that_exits_is_a_warning() -> None:
    result = run_store("crashing_client")
    assert result.grade == "valid"
    assert any("exited with code 2" in each and "nil map" in each for each in result.record.warnings)


def test_a_silent_client_is_told_to_flush_its_output() -> None:
    with pytest.raises(UsageError, match="flush its standard output") as raised:
        run_store("silent_client")
    assert "keep_alive" not in str(raised.value)


def test_a_client_library_need_not_read_from_every_server() -> None:
    result = run_store("asks_first_server")
    assert result.grade == "valid"
    assert not any("reads went to" in each for each in result.record.warnings)


def test_peers_that_bypass_the_network_get_a_warning() -> None:
    assert any("tail.sock), which network faults cannot" in each for each in run_store("bypassing").record.warnings)


def test_network_faults_that_peers_bypass_get_a_caveat() -> None:
    record = run_store(
        "bypassing",
        schedule=[
            Fault(unit=0, family="partition", shape="isolate", on="tail1", at="500ms", lasts="500ms"),
            Fault(unit=1, family="pause", on="tail1", at="1200ms", lasts="50ms"),
        ],
    ).record
    assert "network-bypassed" in [caveat.code for caveat in record.caveats], record.sentence


def test_a_server_at_a_fixed_path_gets_advice() -> None:
    with pytest.raises(ContractError, match=r"Unix socket kv\.sock .*\{endpoint\}"):
        run_store("at_fixed_path")


def test_a_unix_socket_at_an_endpoint_needs_the_simulator() -> None:
    with pytest.raises(ContractError, match="use --mode simulated"):
        run_store("on_unix", mode="real", network="loopback")


@needs_namespaces
def test_a_udp_port_counts_as_listening_unless_clients_need_tcp() -> None:
    assert run_store("on_udp").grade == "valid"
    with pytest.raises(ContractError, match=r"7000 \(UDP\)"):
        run_store("udp_with_tcp_client")


@needs_namespaces
def test_a_server_that_binds_udp_first_is_ready_only_with_tcp() -> None:
    assert {op.outcome for op in run_store("udp_before_tcp").history.operations} == {"ok"}


def test_shell_syntax_is_a_warning_if_the_store_works() -> None:
    result = run_store("redirected")
    assert result.grade == "valid"
    assert any("`2>&1` is passed on as text" in each for each in result.record.warnings)


def test_shell_syntax_explains_a_failed_start() -> None:
    with pytest.raises(ContractError, match="`;` is passed on as text"):
        run_store("two_commands")
