"""Administrative operations and graceful restarts of external servers."""

import json
import re

import pytest
from traced import needs_tracer

from splitbrain import Fault, Request, Trigger, UsageError, run
from splitbrain.bench.exit_codes import INVALID
from splitbrain.bench.regression.needs import unmet_need
from splitbrain.support.units import SECOND

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

DEPLOY = Fault(family="deploy", at="1s", lasts="1ms")
WRITE_THEN_READ = [Request("write", "x", 1, 0, 0), Request("read", "x", None, 0, 4 * SECOND)]
BUGS = ("compact_race", "compact_no_sync", "shutdown_race", "shutdown_merge_order")


def admin(operation, lasts="100ms", **fields):
    return Fault(family="admin", type=operation, at="1s", lasts=lasts, **fields)


def run_with(system, *schedule, **options):
    return run(f"maintained_stores:{system}", seed=1, schedule=schedule, **{"time": "3s", "rate": 20, **options})


@pytest.mark.parametrize("system", ["log", "functions"])
def test_an_operation_counts_by_name_and_replays(system):
    result = run_with(system, admin("compact"))
    assert result
    assert result.record.tested.episodes == {"admin.compact": 1}
    assert any("log.tmp" in operation for operation in result.file_operations)
    assert run(result.test).record.event_log == result.record.event_log


def test_on_selects_the_server():
    result = run_with("handover", admin("step_down", on="n3"), admin("step_down", on="leader"))
    assert [(effect.targets, effect.count) for effect in result.record.effects] == [(("n3",), 0), (("n1",), 1)]
    assert result


def test_the_undo_step_runs_when_the_fault_ends():
    result = run_with("log", admin("read_only", lasts="1s"))
    [effect] = result.record.effects
    rejected = [op for op in result.history.operations if op.outcome == "fail"]
    assert rejected
    assert all(effect.started < op.completed < effect.stopped + SECOND // 10 for op in rejected)


@pytest.mark.parametrize("downtime", ["1s", "1h"])
def test_the_undo_step_waits_for_a_server_that_is_down(downtime):
    result = run_with("log", admin("read_only", lasts="1s"), Fault(family="kill", at="1500ms", lasts=downtime))
    assert result.record.effects[0].count == 1
    assert result.record.liveness.met


def test_the_undo_step_also_runs_at_a_later_heal():
    result = run_with("log", admin("read_only"), Fault(family="kill", at=Trigger(moment="served"), lasts="100ms"))
    assert [effect.count for effect in result.record.effects] == [1, 1]
    assert not [warning for warning in result.record.warnings if "undo step" in warning]


def test_a_failed_undo_step_is_neither_a_pass_nor_a_violation():
    record = run_with("misspelled", admin("read_only")).record
    assert (record.grade, record.reason_code) == ("unknown", "failed-undo")


def test_a_function_that_never_returns_is_a_violation():
    assert run_with("functions", admin("hang")).record.liveness.reason == "admin hang"


def test_a_refusal_is_not_a_test():
    system, operation = "misspelled", "compact"
    assert run_with(system, admin(operation)).record.grade == "inert"

    result = run_with(system, admin(operation), Fault(family="pause", at="2s", lasts="500ms"))
    assert result
    assert [(caveat.code, caveat.fault) for caveat in result.record.caveats] == [
        ("admin-never-succeeded", f"admin.{operation}")
    ]


@pytest.mark.parametrize("operation", ["divide_by_zero", "run_missing_program"])
def test_an_error_in_a_function_has_its_traceback(operation):
    with pytest.raises(UsageError, match=f"admin {operation} raised") as raised:
        run_with("functions", admin(operation))
    assert f"in {operation}" in str(raised.value)


def test_an_undeclared_operation_is_rejected():
    with pytest.raises(UsageError, match="choose from compact, read_only"):
        run_with("log", admin("compcat"))


@pytest.mark.parametrize("system", ["log", "behind_a_wrapper"])
def test_a_short_deploy_waits_for_the_shutdown(system):
    result = run_with(system, DEPLOY)
    assert result
    assert any("rename" in operation and "checkpoint" in operation for operation in result.file_operations)
    assert not [warning for warning in result.record.warnings if warning.startswith("deploy")]


@pytest.mark.parametrize(("system", "warning"), [("ignores_sigterm", "was killed"), ("fails_on_sigterm", "code 3")])
def test_an_unclean_shutdown_is_a_warning(system, warning):
    result = run_with(system, DEPLOY)
    assert result
    assert any(warning in text for text in result.record.warnings)


@pytest.mark.parametrize(
    ("system", "lasts", "signal"), [("crashes_on_sigterm", "1ms", "SIGSEGV"), ("aborts_on_sigterm", "1h", "SIGABRT")]
)
def test_a_fatal_signal_in_a_shutdown_is_a_crash(system, lasts, signal):
    record = run_with(system, Fault(family="deploy", at="1s", lasts=lasts)).record
    assert record.grade == "crashed"
    assert [crash.origin.error for crash in record.crashes] == [signal]


@pytest.mark.parametrize(
    ("system", "errors"),
    [("dies_of_sigint", []), ("exits_on_sigint", []), ("cancels_on_sigint", []), ("raises_on_sigint", ["exit code 1"])],
)
def test_a_traceback_in_a_shutdown_is_a_crash_unless_it_is_the_interruption(system, errors):
    result = run_with(system, DEPLOY, directory="run", time="1.5s", clients=1, rate=5, trials=False)
    assert "Traceback" in (result.directory / "nodes" / "n1.log").read_text()
    assert [crash.origin.error for crash in result.record.crashes] == errors


@pytest.mark.parametrize(("system", "grade"), [("log", "valid"), ("shutdown_no_sync", "invalid")])
def test_the_power_can_fail_between_a_shutdown_and_the_restart(system, grade):
    power = Fault(family="power", at="2s", lasts="100ms", delay="1ms", rate=1)
    record = run_with(
        system, Fault(family="deploy", at="1s", lasts="1h"), power, requests=WRITE_THEN_READ, time="5s"
    ).record
    assert (record.grade, record.tested.episodes) == (grade, {"deploy": 1, "power": 1})


@pytest.mark.parametrize(("system", "grade"), [("log", "valid"), ("shutdown_in_place", "invalid")])
def test_a_kill_can_interrupt_a_shutdown(system, grade):
    deploys = [DEPLOY, Fault(family="deploy", at="2s", lasts="1ms")]
    moments = run_with(system, *deploys, requests=WRITE_THEN_READ, time="5s").moments
    sites = [moment.type for moment in moments if moment.moment == "point"]
    site = next(site for site in reversed(sites) if re.search(r"(create|truncate) checkpoint\S* > write", site))
    kill = Fault(family="kill", on="trigger", at=Trigger(moment="point", type=site, after="2s"), lasts="1ms")
    record = run_with(system, *deploys, kill, requests=WRITE_THEN_READ, time="5s").record
    assert (record.grade, record.tested.episodes) == (grade, {"deploy": 2, "kill": 1})


@pytest.mark.parametrize(("system", "problem"), [("log", ""), ("misspelled", "admin compact never succeeds")])
def test_a_regression_test_needs_its_operation(system, problem):
    kill = Fault(family="kill", at="2s", lasts="1ms")
    assert unmet_need([run_with(system, admin("compact"), kill, requests=WRITE_THEN_READ, time="5s")]) == problem


@pytest.mark.real_time
def test_real_mode_undoes_an_operation_after_a_deploy():
    read_only = Fault(family="admin", type="read_only", at=Trigger(moment="complete", n=30), lasts="1ms")
    deploy = Fault(family="deploy", at=Trigger(moment="stop", follows=0), lasts="1ms")
    result = run_with("log", read_only, deploy, mode="real", network="loopback", time="60s", operations=150)
    assert result, result.record.sentence
    assert result.record.tested.episodes == {"admin.read_only": 1, "deploy": 1}


@pytest.mark.sample
@pytest.mark.parametrize(
    "bug",
    ["compact_remove_first", "serve_during_handover", *(pytest.param(bug, marks=pytest.mark.long) for bug in BUGS)],
)
def test_the_search_finds_a_planted_bug_in_ten_runs(cli, bug):
    assert cli(f"run maintained_stores:{bug} --until-failure --seeds 10 --seed 1").exit_code == INVALID


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("system", "operation"), [("log", "compact"), ("handover", "step_down")])
def test_a_correct_store_passes_the_search(cli, system, operation):
    result = cli(f"run maintained_stores:{system} --until-failure --seeds 20 --seed 1 --json")
    assert result.exit_code == 0
    assert {f"admin.{operation}", "deploy"} <= json.loads(result.stdout)["tested"]["episodes"].keys()


@pytest.mark.servers
@pytest.mark.parametrize(
    ("database", "operations"),
    [("etcd", {"defragment", "move_leader"}), ("postgres", {"checkpoint", "vacuum"}), ("redis", {"rewrite_log"})],
)
def test_the_operations_of_a_database_succeed(installed, database, operations):
    installed(database)
    schedule = [
        Fault(family="admin", type=name, on="leader", at=f"{second}s", lasts="1ms")
        for second, name in enumerate(sorted(operations), 1)
    ]
    result = run(database, seed=1, mode="simulated", schedule=schedule, time="3s", rate=20)
    assert result, result.record.sentence
    assert {effect.kind for effect in result.record.effects if effect.count} == operations
