"""Whole runs of services: task order, threads, readiness, endless loops, and the promise of a replay."""

import json
import sys
import threading
from pathlib import Path
from typing import Any

import pytest
import small_services
from click.testing import CliRunner

from splitbrain import ContractError, Fault, Request, RunResult, Test, UsageError, run, service
from splitbrain.bench.cli import replay
from splitbrain.bench.pipeline.run import Recording
from splitbrain.bench.pipeline.run_settings import Annotations
from splitbrain.bench.runtimes.services.machine.native_code import unseeded

LOCAL = pytest.param("local", marks=[pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="Linux")])


def run_service(name: str, directory: Path | None = None, **options: Any) -> RunResult:
    arguments: dict[str, Any] = {"seed": 1, "faults": "none", **options}
    return run(Test(system=f"small_services:{name}", **arguments), directory)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("count", [20, 200])
def test_task_delays_find_a_race_across_an_await(count: int) -> None:
    seeds = range(count)

    def found(name: str, **options: Any) -> int:
        return sum(not run_service(name, seed=seed, clients=8, keys=1, **options) for seed in seeds)

    assert found("race") >= len(seeds) / 10
    assert found("correct") == found("race", task_order="fixed") == 0


@pytest.mark.slow
def test_the_task_order_is_recorded_and_is_only_for_services(tmp_path: Path) -> None:
    assert "--task-order fixed" in run_service("correct", tmp_path, task_order="fixed").record.command
    assert json.loads((tmp_path / "test.json").read_text())["test"]["task_order"] == "fixed"
    with pytest.raises(UsageError, match="only to asyncio services"):
        run(Test(system="ping_pong", seed=1, task_order="fixed"))
    with pytest.raises(UsageError, match="varied or fixed"):
        run_service("correct", task_order="off")


@pytest.mark.slow
def test_threads_give_the_same_run_each_time_and_end_with_it() -> None:
    before = set(threading.enumerate())
    assert run_service("threads")
    assert len({run_service("threads", faults="kill,pause").record.event_log for _ in range(3)}) == 1
    assert set(threading.enumerate()) <= before


@pytest.mark.parametrize("world", ["simulated", LOCAL])
@pytest.mark.parametrize("name", ["late", "udp", "families"])
def test_no_operation_comes_before_the_service_is_ready(name: str, world: str) -> None:
    result = run_service(name, mode=world, operations=20, timeout=20 * 10**9)
    assert result
    assert {each.outcome for each in result.history.operations} == {"ok"}


def test_a_service_that_initially_refuses_requests_is_waited_for() -> None:
    assert run_service("hasty", operations=10).grade == "valid"


def test_a_run_that_cannot_wait_for_a_service_gets_a_hint_about_ready() -> None:
    record = run_service("hasty", operations=10, planner=10).record
    assert (record.grade, record.reason_code) == ("vacuous", "no-write-before-recovery")
    assert "`ready`" in record.sentence


@pytest.mark.slow
def test_a_trace_counts_time_from_readiness_and_omits_asyncio_variables(tmp_path: Path) -> None:
    kill = Fault(unit=0, family="kill", on="s1", at=10**8, lasts=10**8)
    requests = (Request("write", "x", 1, at=0), Request("read", "x", at="2s", new_client=True))
    test = Test(system="small_services:late", seed=1, schedule=(kill,), requests=requests, clients=1, time="3s")
    record = run(
        test, tmp_path, recording=Recording((kill,), "", annotations=Annotations(minimal=True)), trials=False
    ).record
    assert record.story is not None
    assert record.started_at >= 10**9
    assert ("Required faults", "kill at 100.0 ms") in record.story.conclusions
    assert {"seplen", "outcome"}.isdisjoint(change.place for each in record.story.events for change in each.changed)


@pytest.mark.slow
def test_a_server_on_its_loopback_address_is_never_ready() -> None:
    with pytest.raises(ContractError, match="s1 is not ready after 60 simulated seconds: `ready` raised ConnectionRef"):
        run_service("unreachable")


@pytest.mark.slow
def test_a_server_that_ignores_the_end_of_file_hangs_and_the_line_is_named() -> None:
    result = run_service("spinning", servers=2, schedule=Fault(unit=0, family="kill", on="s2", at=10**8, lasts=10**8))
    assert result.found_by == ("liveness",)
    assert any("s1 blocked its event loop" in each and "small_services.py:" in each for each in result.record.warnings)


def test_an_exception_that_asyncio_only_logs_is_a_crash_unless_a_connection_failed() -> None:
    record = run_service("raising").record
    assert record.grade == "crashed"
    assert {(crash.origin.reason[:8], crash.origin.file) for crash in record.crashes} == {
        ("KeyError", "small_services.py")
    }
    assert {error.reason for error in record.ignored_errors} == {"connection"}


@pytest.mark.slow
def test_no_exact_replay_is_promised_with_native_randomness() -> None:
    assert (
        run_service("native").record.again
        == "replays it, except for random numbers generated by native code (in ctypes)"
    )
    assert "except" not in run_service("correct").record.again


def test_native_randomness_is_found_in_the_libraries_of_a_library() -> None:
    pytest.importorskip("paramiko")
    assert "cryptography" in unseeded(["paramiko"])
    assert unseeded(["json", "click"]) == ()


@pytest.mark.slow
def test_a_replay_says_that_the_simulation_was_corrected(tmp_path: Path) -> None:
    run_service("correct", tmp_path / "old", task_order="fixed")
    file = tmp_path / "old" / "test.json"
    recorded = json.loads(file.read_text())
    del recorded["provenance"]["kernel"], recorded["test"]["task_order"]
    file.write_text(json.dumps(recorded))
    output = CliRunner().invoke(replay.command, [str(file.parent), "--runs-dir", str(tmp_path)]).output
    assert "The simulation was corrected after this run was recorded" in output


@pytest.mark.parametrize(("wrong", "hint"), [({"ready": print}, "async def"), ({"packages": "a-b"}, "no top-level")])
def test_wrong_arguments_are_explained(wrong: dict[str, Any], hint: str) -> None:
    with pytest.raises(UsageError, match=hint):
        service("wrong", small_services.atomic, small_services.Session, **wrong)
