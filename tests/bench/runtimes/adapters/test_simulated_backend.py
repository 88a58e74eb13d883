"""A small server in Python with its adapter, in simulated mode. tests/systems/external has real databases."""

import json
import sys
from pathlib import Path
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace as changed
from traced import needs_tracer

from splitbrain import ContractError, Fault, RunResult, Test, UsageError, run
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.cli.simulator_hint import simulator_hint
from splitbrain.bench.diagnosis import rerun
from splitbrain.bench.runner import replay_command
from splitbrain.bench.workloads.maelstrom import G_SET
from splitbrain.reports.model.record import EXACT_REPLAY
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = needs_tracer

SERVER = Path(__file__).resolve().parents[3] / "helpers" / "single_server"
SHORT: dict[str, Any] = {"mode": "simulated", "seed": 1, "faults": "none", "time": "1s", "rate": 20}


@pytest.fixture(autouse=True)
def variants(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.chdir(tmp_path)


def simulated(variant: str, **options: Any) -> RunResult:
    return run(f"variants:{variant}", **SHORT | options)


@pytest.mark.slow
def test_a_seed_gives_one_run_under_all_kinds_of_faults() -> None:
    short = 300 * MILLISECOND
    kinds: list[dict[str, Any]] = [
        {"family": "kill", "on": "n1"},
        {"family": "pause", "on": "n1"},
        {"family": "clock.jump", "on": "n1", "delay": SECOND},
        {"family": "clock.drift", "on": "n1", "rate": 0.1},
        {"family": "packets.delay", "on": "n1", "delay": 20 * MILLISECOND},
        {"family": "links.hold", "on": "n1"},
    ]
    schedule = [Fault(unit=unit, at=(2 * unit + 1) * short, lasts=short, **kind) for unit, kind in enumerate(kinds)]
    given = {"schedule": schedule, "time": "4s", "beyond_tolerance": True}
    first, again, other = (simulated("plain", seed=seed, **given) for seed in (1, 1, 2))
    assert first, first.record.sentence
    assert all(effect.count for effect in first.record.effects)
    assert first.history.operations == again.history.operations
    assert first.record.event_log == again.record.event_log != other.record.event_log


@pytest.mark.slow
@pytest.mark.sample
def test_a_failure_from_python_replays_on_the_command_line(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    kill = Fault(unit=0, family="kill", at=SECOND, lasts=SECOND, on="n1")
    result = simulated("forgetful", schedule=[kill], time="3s", directory=tmp_path / "run")
    assert (result.grade, result.record.again) == ("invalid", EXACT_REPLAY)
    assert "--network" not in result.record.command
    sys.path.insert(0, str(tmp_path))  # workers look for their modules in other places now
    monkeypatch.setattr(rerun, "rerun_differences", lambda *_: pytest.fail("a replay needs no further repeat"))
    assert command(["replay", str(result.directory)]) == 1
    printed = capsys.readouterr().out
    assert "the event logs are equal" in printed
    assert "Reproduce:" in printed


@pytest.mark.slow
def test_a_run_that_stops_at_a_violation_counts_the_packets_of_its_faults() -> None:
    ended = Fault(unit=0, family="packets.delay", at=0, lasts=SECOND // 2, on="n1", delay=MILLISECOND)
    kill = Fault(unit=1, family="kill", at=SECOND, lasts=SECOND // 2, on="n1")
    schedule = [ended, kill, changed(ended, unit=2, at=SECOND, lasts=60 * SECOND)]
    record = simulated("forgetful", schedule=schedule, time="60s", stop_on_violation=True).record
    assert record.grade == "invalid"
    assert [(effect.count > 0, effect.stopped is None) for effect in record.effects[::2]] == [
        (True, False),
        (True, True),
    ]


def in_series(test: Test) -> Test:
    return CampaignPlan(tests=(Job(test=test),)).job(0).test


@pytest.mark.slow
@pytest.mark.long
def test_a_run_of_a_series_is_healed_at_its_first_violation(tmp_path: Path) -> None:
    kill = Fault(unit=0, family="kill", at=SECOND, lasts=SECOND, on="n1")
    test = Test("variants:forgetful", **SHORT | {"schedule": [kill], "time": "8s"})
    whole, early = run(test), run(in_series(test), tmp_path / "run")
    assert early.record.ended_at < 4 * SECOND < whole.record.ended_at
    assert early.verdicts[0].evidence[0].anomaly == whole.verdicts[0].evidence[0].anomaly == "lost write"
    assert early.record.again == EXACT_REPLAY


@pytest.mark.slow
def test_a_run_of_a_series_that_passes_is_the_whole_run() -> None:
    test = Test("variants:plain", **SHORT)
    whole, watched = run(test), run(in_series(test))
    assert watched.record.event_log == whole.record.event_log
    assert "--heal-on-violation" in watched.record.command


@pytest.mark.parametrize(
    ("system", "given"),
    [("raft", {}), ("etcd", {"mode": "real"}), ("etcd", {"mode": "simulated", "workload": "set"})],
)
def test_a_series_changes_no_test_that_is_cheap_or_in_real_time_or_checked_only_at_its_end(
    system: str, given: dict[str, Any]
) -> None:
    test = Test(system, seed=1, **given)
    assert in_series(test) == test


@pytest.mark.slow
def test_a_server_may_go_into_the_background_and_use_its_directory_environment_and_host_name(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("REGISTERS_PORT", "7000")
    kill = Fault(unit=0, family="kill", at=SECOND, lasts=SECOND, on="n1")
    result = simulated("daemon", schedule=[kill], time="3s")
    assert result, result.record.sentence


@pytest.mark.slow
def test_messages_between_bench_and_worker_may_be_larger_than_a_socket_holds() -> None:
    result = simulated("wordy", options={"padding": "x" * 1_000_000})
    assert [finding.sentence for finding in result.record.findings] == ["X" * 1_000_000]


@pytest.mark.slow
def test_a_server_that_ends_is_a_crash() -> None:
    result = simulated("mortal", time="5s")
    assert result.grade == "crashed"
    assert result.record.crashes[0].node == "n1"
    assert result.record.crashes[0].origin.error.startswith("exit code ")
    assert "panic: no index | … | 11" in result.record.sentence  # the error, although a long trace follows it


@pytest.mark.slow
def test_the_adapter_prepares_a_server_in_that_server_s_own_temporary_folder() -> None:
    assert simulated("temporary")
    assert not Path("/tmp/registerd.prepared").exists()


@pytest.mark.slow
def test_the_limit_that_stopped_a_server_is_reported() -> None:
    with pytest.raises(ContractError) as raised:
        simulated("with_message_queue")
    assert "called mq_open, which is not simulated" in str(raised.value)
    assert raised.value.__notes__[0].startswith("this simulator limitation may be the cause")


@pytest.mark.slow
def test_a_wrong_listening_address_is_reported() -> None:
    with pytest.raises(ContractError, match=r"127\.0\.0\.1:7000"):
        simulated("misplaced")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["real", "simulated"])
def test_an_error_in_prepare_is_an_adapter_error(mode: str) -> None:
    with pytest.raises(ContractError, match="prepare for n1: ValueError: no settings"):
        simulated("unprepared", mode=mode, network="loopback")


@pytest.mark.slow
@pytest.mark.long
def test_a_storm_ends_its_run_at_a_counted_moment_without_a_verdict_on_liveness() -> None:
    first, repeat = (simulated("storming", time="60s", rate=10) for _ in range(2))
    assert (first.grade, first.record.doubts, first.was_stopped) == ("unknown", ("overloaded",), False)
    assert "n1" in first.record.sentence
    assert len(first.history) > 0
    assert repeat.record.ended_at == first.record.ended_at


@pytest.mark.slow
@pytest.mark.long
def test_a_run_with_a_program_that_spins_says_that_it_is_not_exact() -> None:
    record = simulated("spinning").record
    assert "not exactly, because a program had to be preempted" in record.again
    assert any(warning.startswith("n1 ") for warning in record.warnings)


@pytest.mark.slow
@pytest.mark.parametrize(("faults", "is_suggested"), [("kill", True), ("kill,cpu.slow", False)])
def test_a_failure_in_real_time_suggests_the_simulator_if_that_has_its_faults(faults: str, is_suggested: bool) -> None:
    record = changed(simulated("plain", time="100ms").record, grade="invalid")
    test = Test("variants:plain", seed=7, faults=faults, network="proxies", beyond_tolerance=True)
    hints = [line.text for line in simulator_hint(test, record)]
    assert len(hints) == is_suggested
    assert all("--faults kill --mode simulated --seed 7" in hint for hint in hints)
    assert not any("--rate" in hint for hint in hints)


@pytest.mark.parametrize(
    ("system", "given", "rate"),
    [("etcd", {}, 50), ("etcd", {"mode": "real"}, 300), ("etcd", {"rate": 300}, 300), ("s3", {}, 30)],
)
def test_a_simulated_database_has_a_lower_default_rate(system: str, given: dict[str, Any], rate: int) -> None:
    test = Test(system, **{"mode": "simulated", "network": "loopback", **given})
    assert test.rate == rate
    assert eval(repr(test)) == test


@pytest.mark.slow
def test_a_plan_with_a_fault_that_the_system_does_not_tolerate_says_what_to_change() -> None:
    result = simulated("plain", schedule=[Fault(family="power", on="n1", at="100ms", delay="10ms", lasts="100ms")])
    assert result.grade == "inert"
    assert result.record.sentence.endswith(
        "`Tolerance` has power=0: raise that, or use --beyond-tolerance; "
        "to allow power, declare `tolerance=Tolerance(kill=1, pause=1, power=1)`"
    )


@pytest.mark.parametrize(
    ("variant", "options", "error"),
    [
        ("sharing", {}, "shares memory with Splitbrain, so it cannot be simulated: use --mode real"),
        ("plain", {"faults": "files.limit", "beyond_tolerance": True}, "files.limit: not supported in simulated mode"),
        ("plain", {"faults": "packets.corrupt", "beyond_tolerance": True}, "use --mode real --network namespaces"),
        ("plain", {"network": "proxies"}, "--network proxies requires --mode real"),
    ],
)
def test_unsimulated_features_are_rejected(variant: str, options: dict[str, Any], error: str) -> None:
    with pytest.raises(UsageError, match=error):
        simulated(variant, **options)


@pytest.mark.slow
def test_a_crash_quotes_only_the_lines_of_the_last_start() -> None:
    """Older lines would give one crash as many causes as there can be restarts before it."""
    kill = Fault(family="kill", at=500 * MILLISECOND, lasts=100 * MILLISECOND, on="n1")
    crashes = simulated("ailing", schedule=[kill]).record.crashes
    assert {crash.sentence.partition(", with ")[2] for crash in crashes} == {"code 3: no index"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("driver", "serves_again"),
    [("plain", True), ("deaf", True), ("pool", False), ("thread", False), ("child", False), ("reconnects", False)],
)
def test_a_worker_serves_again_only_if_no_late_response_can_reach_it(driver: str, serves_again: bool) -> None:
    given = {"options": {"driver": driver}, "clients": 1, "timeout": "300ms", "time": "3s"}
    history = run("echoes:system", **SHORT | given).history
    answered = [op for op in history if op.outcome == "ok"]
    assert all(op.output[0] == op.index for op in answered)
    processes, workers = {op.process for op in answered}, {op.output[1] for op in answered}
    assert len(processes) > 4
    assert len(workers) == (1 if serves_again else len(processes))


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["plain", "thread"])
def test_an_operation_may_time_out_while_its_worker_is_recalled(driver: str) -> None:
    given = {"options": {"driver": driver}, "clients": 1, "timeout": "8ms", "rate": 1000}
    answered = [op for op in run("echoes:system", **SHORT | given).history if op.outcome == "ok"]
    assert all(op.output[0] == op.index for op in answered)
    assert len({op.process for op in answered}) > 4


def test_a_test_of_an_own_server_keeps_the_date_on_which_it_was_made(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPLITBRAIN_DATE", "2040-02-03")
    test = Test("variants:plain", mode="simulated")
    assert "--date 2040-02-03" in replay_command.command(test)
    assert "date='2040-02-03'" in repr(test)
    others = Test("etcd", mode="simulated"), Test("raft")
    assert {each.date for each in others} == {"seeded"}
    with pytest.raises(UsageError, match="date is '2040-02-30': expected a date"):
        Test("variants:plain", date="2040-02-30")


def test_the_last_reads_of_a_growing_set_go_to_each_server() -> None:
    final = G_SET.calls(Test("etcd", mode="simulated", workload="g_set"), Random(1)).final
    assert [(each.input, each.thread) for each in final] == [("n1", 0), ("n2", 1), ("n3", 2)]


@pytest.mark.slow
def test_replicas_are_compared_before_the_final_writes_can_repair_them() -> None:
    options = {"keys": 20, "clients": 1}
    passed = simulated("plain", **options)
    operations = passed.history.operations
    assert passed.grade == "valid"
    assert operations[-1].f == "write"

    dumped = simulated("dumping", **options)
    assert dumped.timing.first_final_write is not None
    final_reads = dumped.history.operations[dumped.timing.first_final : dumped.timing.first_final_write]
    (finding,) = dumped.record.findings
    compared = {key: int(value) for key, value in json.loads(finding.sentence).items()}
    assert compared == {read.key: read.output for read in final_reads if read.output is not None}
