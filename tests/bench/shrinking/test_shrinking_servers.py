"""What exact runs of a real server are for: shrinking, stories, emitted tests and series. The server is a small one."""

import json
import runpy
from pathlib import Path

import pytest
from report_data import all_text
from setups import pinned_tests_of
from traced import needs_tracer

from splitbrain import Fault, RunResult, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.model.failure import cause
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

SERVER = Path(__file__).resolve().parents[2] / "helpers" / "single_server"
FAULTS = (
    Fault(unit=0, family="pause", at=100 * MILLISECOND, lasts=100 * MILLISECOND, on="n1"),
    Fault(unit=1, family="kill", at=SECOND, lasts=200 * MILLISECOND, on="n1"),
)


@pytest.fixture(autouse=True)
def variants(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.chdir(tmp_path)


def simulated(variant: str, directory: str | None = None, faults: tuple[Fault, ...] = FAULTS) -> RunResult:
    options = {"mode": "simulated", "seed": 1, "time": "2s", "rate": 20, "clients": 2, "keys": 1}
    return run(f"variants:{variant}", directory, schedule=faults, **options)


@pytest.mark.long
def test_the_first_shrink_attempt_repeats_the_run_although_it_has_no_warm_up() -> None:
    recorded = simulated("plain")
    repeat = run(next(pinned_tests_of(recorded)))
    assert len(repeat.history) > 20
    assert repeat.history.operations == recorded.history.operations[: len(repeat.history)]


@pytest.mark.long
def test_a_failure_shrinks_to_a_test_that_passes_with_the_correct_server(capsys: pytest.CaptureFixture[str]) -> None:
    recorded = simulated("forgetful", "recorded")
    assert recorded.grade == "invalid"
    assert command(["shrink", "recorded", "--emit-test", "test_it.py", "--json", "-j", "2"]) == 1
    printed = capsys.readouterr()
    explanation = json.loads(printed.out)["explanation"]
    assert [each["fault"] for each in explanation["needs_faults"]] == ["kill"]
    emitted = runpy.run_path("test_it.py")
    assert len(emitted["TEST"].requests) <= 10
    assert emitted["ORIGINAL"] == recorded.test
    (name,) = (name for name in emitted if name.startswith("test_"))
    with pytest.raises(AssertionError, match="splitbrain replay "):
        emitted[name]()
    Path("test_it.py").write_text(Path("test_it.py").read_text().replace("import forgetful", "import plain"))
    runpy.run_path("test_it.py")[name]()


@pytest.mark.long_except("stalling-liveness")
@pytest.mark.sample
@pytest.mark.parametrize(("variant", "found_by"), [("stalling", "liveness"), ("brittle", "crash")])
def test_a_stall_and_a_crash_shrink_to_the_fault_that_they_need(variant: str, found_by: str) -> None:
    recorded = run(f"variants:{variant}", schedule=FAULTS, mode="simulated", seed=1, time="2s", rate=1, clients=1)
    smallest = shrink(recorded).result
    assert smallest is not None
    assert smallest.found_by == recorded.found_by == (found_by,)
    assert [each.family for each in smallest.test.schedule] == ["kill"]


@pytest.mark.long
def test_the_trace_has_payloads_and_log_lines_without_time_stamps() -> None:
    story = simulated("talkative", "recorded", FAULTS[1:]).record.story
    assert story is not None
    killed, back, *_ = (each.time for each in story.events if each.kind == "fault")
    (line,) = (each for each in story.events if each.kind == "log" and each.time > killed)
    assert line.text == "n1: log starting afresh"
    assert killed < back <= line.time < back + 50 * MILLISECOND
    assert any(' → n1: ["write", "x", ' in each.text for each in story.events)
    assert "starting afresh" in all_text(Path("recorded/report.html").read_text())


@pytest.mark.long
def test_a_series_keeps_the_logs_of_failures_and_nothing_else(capsys: pytest.CaptureFixture[str]) -> None:
    Path("kill.json").write_text(json.dumps([{"family": "kill", "on": "n1", "at": SECOND, "lasts": SECOND // 2}]))
    options = ["--mode=simulated", "--seed=1", "--seeds=2", "--faults=kill.json", "--time=2s", "--rate=20", "--keys=1"]
    options += ["--clients=2"]
    assert command(["run", "variants:plain", *options]) == 0
    assert not list(Path("runs").glob("*/*/*"))
    assert command(["run", "variants:talkative", *options]) == 1
    logs = [path.read_text() for path in Path("runs/default").glob("*/nodes/n1.log")]
    assert logs
    assert all("starting afresh" in text for text in logs)


@pytest.mark.long
@pytest.mark.parametrize("variant", ["stalling", "brittle", "plain"])
def test_a_run_stopped_at_its_first_symptom_has_the_same_signature(variant: str) -> None:
    options = {"schedule": FAULTS, "mode": "simulated", "seed": 1, "time": "2s", "rate": 20, "clients": 1}
    whole, stopped = (run(f"variants:{variant}", stop_on_violation=stops, **options) for stops in (False, True))
    assert cause(stopped) == cause(whole)
    assert ("stopped at the first violation" in stopped.record.sentence) == (variant != "plain")
    # A stalled server ends the whole run at the same time.
    assert (stopped.record.ended_at < whole.record.ended_at) == (variant == "brittle")


def test_a_kill_does_not_get_longer_by_the_start_of_its_server() -> None:
    *_, with_measured_lengths = pinned_tests_of(simulated("plain"))
    assert [each.lasts for each in with_measured_lengths.schedule] == pytest.approx(
        [each.lasts for each in FAULTS], 0.01
    )
