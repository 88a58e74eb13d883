"""The parts of an adapter that applications need: checks, restarts, steps between groups, and host names."""

import os
import shutil
import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import applications
import msgspec
import pytest
from traced import needs_tracer

from splitbrain import Adapter, Check, ContractError, Fault, Group, Request, RunResult, Test, UsageError, external, run
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.cli.recorded_runs import load_stored_test
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.model.failure import cause
from splitbrain.reports.trace.storage import read_trace

SHORT: dict[str, Any] = {"mode": "simulated", "seed": 1, "faults": "none", "time": "1s"}


def simulated(name: str, **options: Any) -> RunResult:
    return run(f"applications:{name}", **SHORT | options)


@needs_tracer
@pytest.mark.slow
class TestSimulated:
    def test_groups_start_in_steps_and_a_late_worker_passes(self, tmp_path: Path) -> None:
        result = simulated("steps", directory=tmp_path / "run")
        assert result.grade == "valid"
        assert result.record.sentence.endswith("checks passed: all_done, last")
        assert (tmp_path / "run/nodes/adapter.log").read_text().splitlines() == [
            "before api: []",
            "before worker: ['api1']",
            "198.18.0.1 198.18.0.2 198.18.0.2 198.18.0.2",
        ]

    def test_a_failed_step_ends_the_start(self) -> None:
        with pytest.raises(ContractError, match=r"^the migration ended with 1$"):
            simulated("failed_step")

    @pytest.mark.long
    def test_a_failed_check_is_named_with_its_output(self, tmp_path: Path) -> None:
        result = simulated("skips", directory=tmp_path / "run")
        assert (result.grade, result.record.sentence) == ("invalid", "check all_done failed: job 103 is not done")
        assert cause(result) == "all_done"
        assert any(each.startswith("all_done was retried for 40 s") for each in result.record.warnings)
        invoked, completed, logged, failed = read_trace(result.directory).key_events
        assert result.history.operations[invoked.operation].input == 103
        assert (completed.cause, failed.kind) == (invoked.id, "violation")
        assert (logged.node, logged.text) == ("worker1", "skips job 103")

    def test_a_slow_final_request_keeps_its_time_in_a_shrunk_test(self) -> None:
        assert run("applications:slow", mode="simulated", seed=1, requests=[Request("wait")]).found_by == ("judge",)

    def test_a_check_that_returns_false_does_not_pass(self) -> None:
        result = simulated("returns_false")
        assert result.grade == "unknown"
        assert "all_done did not finish: it returned False" in result.record.sentence

    def test_an_exit_during_the_checks_is_a_crash(self) -> None:
        result = simulated("exits")
        assert result.grade == "crashed"
        assert result.record.sentence.startswith("during the checks, worker1 exited unexpectedly, with code 3")

    def test_servers_are_restarted_as_their_groups_say(self, tmp_path: Path) -> None:
        result = simulated("restarts", directory=tmp_path / "run")
        assert result.grade == "valid"
        assert (tmp_path / "run/nodes/api1.log").read_text() == "life\nlife\n"
        assert "api1 exited with code 1 and was restarted" in result.record.warnings
        assert any(each.startswith("worker1 exited") for each in result.record.warnings)

    def test_the_assertions_of_clients_are_checked(self) -> None:
        result = simulated("asserts")
        assert result.found_by == ("small job",)
        assert '{"job": 102}' in result.record.sentence

    @pytest.mark.long
    @pytest.mark.servers
    @pytest.mark.skipif(not shutil.which("redis-server"), reason="needs Redis")
    def test_a_bundled_database_is_a_group_with_its_own_clients(self, tmp_path: Path) -> None:
        """No operation succeeds during the partition from the only database, and yet its recovery is tested."""
        cut = Fault(family="partition", shape="isolate-fully", on="cache1", at="2s", lasts="12s")
        result = run("applications:on_redis", tmp_path / "run", mode="simulated", seed=1, schedule=[cut], time="13s")
        assert result.grade == "valid"
        assert result.record.tested is not None
        assert result.record.tested.succeeded_during_faults == 0
        assert (tmp_path / "run/nodes/worker1.log").read_text() == "OK\n"


@pytest.mark.parametrize(
    ("attributes", "message"),
    [
        ({"groups": {"api": Group(1, restart="yes")}}, "api has restart='yes'"),  # type: ignore[arg-type]
        ({"groups": {"api": Group(1, hosts="web")}}, "use a tuple of host names"),
        ({"groups": {"db": Group(1), "db1": Group(1)}}, "db1 is also the name of a server"),
        ({"groups": {"db": Group(1, database=applications.Jobs())}}, "a database with its own groups"),
        ({"checks": [Check("paid", str)]}, "must be a method that returns a list"),
        ({"checks": lambda _: [Check("paid", str)] * 2}, "two checks are called paid"),
        ({"checks": lambda _: [Check("paid", str, within="soon")]}, "`within` of the check paid is 'soon'"),
    ],
)
def test_declaration_errors_are_reported(attributes: dict[str, object], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        external("shop", "a shop", type("Shop", (Adapter,), attributes)(), workloads=("register",))


def test_a_database_that_is_not_bundled_is_refused() -> None:
    with pytest.raises(UsageError, match="choose from etcd"):
        Group(1, database="oracle")


def test_servers_are_named_after_any_service() -> None:
    adapter = type("Shop", (Adapter,), {"groups": {"web-api": Group(2), "etcd1": Group(1)}})()
    system = external("shop", "a shop", adapter, workloads=("register",))
    assert list(system.deploy(3, None).servers) == ["web-api1", "web-api2", "etcd1-1"]


@pytest.mark.parametrize(("installed", "is_refused"), [("5.0.8", True), ("8.2.0", False), ("10.0.0b1", False)])
def test_a_driver_is_checked_when_its_database_is_used(
    installed: str, is_refused: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("splitbrain.systems.external.catalogue.version", lambda _: installed)
    refusal = pytest.raises(UsageError, match=rf"^redis needs redis 8\.2 or newer, not {installed}: pip install")
    with refusal if is_refused else nullcontext():
        Group(1, database="redis")


def test_a_recorded_run_brings_its_python_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    run("splitbrain.systems.ping_pong:system", tmp_path / "run", seed=1, faults="none", operations=5)
    monkeypatch.delenv("PYTHONPATH")
    load_stored_test(tmp_path / "run")
    assert os.environ["PYTHONPATH"] == sys.path[0] == str(tmp_path)


def test_an_application_rarely_gets_crash_point_runs_and_suspensions(tmp_path: Path) -> None:
    test = Test("applications:jobs", mode="simulated", seed=1)
    jobs = SearchJobs([Job(test=test)], tmp_path)
    rare = {}
    for number in range(17):
        job = jobs.planned(Job(number=number, test=test))
        sites = RunCoverage(tried=tuple(f"site {number}.{each}" for each in range(9) if job.localizes), has_sites=True)
        jobs.on_result(msgspec.structs.replace(row_without_result(job, "valid", ""), sites=sites))
        rare |= {number: job.effort.kind} if job.effort and job.localizes else {}
    assert rare == {6: "aimed", 8: "stall", 13: "stall", 16: "aimed"}
