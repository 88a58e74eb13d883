"""From a failing run to the smallest test that fails alike, and to a test for pytest."""

import re
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace
from seed_search import first, seeds
from setups import hints_for
from stored_plans import stored

from splitbrain import Fault, Request, Test, Trigger, check, load, run
from splitbrain.bench.cli import main
from splitbrain.bench.cli.shrink import _progress
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.run import Recording, RunResult
from splitbrain.bench.pipeline.run_settings import Annotations
from splitbrain.bench.regression.code_format import Bracketed, folded
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.guided_passes import each_timed_fault
from splitbrain.bench.shrinking.passes import (
    Reduction,
    fewer_clients,
    fewer_faults,
    fewer_requests,
    shorter_texts,
    shorter_waits,
    simpler_values,
)
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.model.failure import cause, failure_of
from splitbrain.support.units import MILLISECOND

BUGS = ("sequential", "lost broadcast", "reused offset")
"""One that an invariant finds, one that shows when all servers are asked in the end, and one of whose few operations
nothing can be told without the bug."""


@pytest.fixture(scope="module")
def smallest() -> dict[str, RunResult]:
    """The smallest failures found of these bugs."""
    found = {}
    for name in BUGS:
        result = run(stored(name))
        shrunk = shrink(result)
        assert shrunk.result is not None
        assert cause(shrunk.result) == cause(result)
        found[name] = shrunk.result
    return found


def apply_reduction(step: Reduction, test: Test, fails: Callable[[Test], bool]) -> Test:
    """What a step comes to."""
    proposals = step(test)
    proposal = next(proposals, None)
    while proposal is not None:
        failed = fails(proposal)
        test = proposal if failed else test
        try:
            proposal = proposals.send(failed)
        except StopIteration:
            break
    return test


def kill(unit: int, **changes: object) -> Fault:
    return replace(Fault(unit=unit, family="kill", at=unit * MILLISECOND, lasts=MILLISECOND), **changes)


def test_only_required_faults_remain() -> None:
    needed = {3, 11}
    test = Test(system="raft", seed=1, schedule=[kill(unit) for unit in range(20)])
    found = apply_reduction(fewer_faults, test, lambda test: needed <= {fault.unit for fault in test.schedule})
    assert {fault.unit for fault in found.schedule} == needed


def test_a_fault_is_removed_with_its_predecessor() -> None:
    after = kill(1, at=Trigger(moment="start", follows=0))
    test = Test(system="raft", seed=1, schedule=[kill(0), after, kill(2)])
    tried: list[tuple[int, ...]] = []

    def passes(test: Test) -> bool:
        tried.append(tuple(fault.unit for fault in test.schedule))
        return False

    apply_reduction(fewer_faults, test, passes)
    assert tried
    assert all(0 in units for units in tried if 1 in units)


def test_only_required_requests_remain() -> None:
    requests = [Request("write", "x", number, thread=number % 3, at=number) for number in range(30)]
    test = Test(system="raft", seed=1, requests=requests)
    found = apply_reduction(fewer_requests, test, lambda test: {requests[7], requests[8]} <= {*test.requests})
    assert found.requests == (requests[7], requests[8])
    assert found.operations == 2
    found = apply_reduction(fewer_clients, found, lambda test: test.clients == 2)
    assert [request.thread for request in found.requests] == [0, 1]


def test_a_triggered_fault_becomes_a_timed_fault() -> None:
    fault = kill(4, at=Trigger(moment="after_send", n=16), on="trigger")
    result = run("raft", seed=1, schedule=[fault], operations=20)
    (effect,), (plain,) = result.record.effects, each_timed_fault(hints_for(result))
    assert plain.schedule == (replace(fault, at=effect.started, on=effect.targets[0]),)


def test_a_partition_without_its_trigger_cuts_the_same_links() -> None:
    fault = Fault(
        family="partition", shape="isolate", at=Trigger(moment="after_send", n=16), on="trigger", lasts="100ms"
    )
    result = run("raft", seed=1, schedule=[fault], operations=20)
    (plain,) = each_timed_fault(hints_for(result))
    assert run(plain).record.effects[0].detail == result.record.effects[0].detail


def test_waits_beyond_the_end_of_the_test_are_not_shortened() -> None:
    late = kill(3, at=900 * MILLISECOND)
    requests = [Request("write", "x", 1, at=5 * MILLISECOND)]
    test = Test(system="raft", seed=1, requests=requests, schedule=[late], time=6 * MILLISECOND)
    assert apply_reduction(shorter_waits, test, lambda test: True) == test


@pytest.mark.slow
@pytest.mark.long
def test_a_run_shrinks_even_if_the_end_trigger_of_a_fault_never_fired() -> None:
    loss = Fault(unit=98, family="messages.loss", rate=0.01, at=0, lasts="1s", until=Trigger(moment="stop", follows=99))
    test = stored("sequential")
    result = run(replace(test, plan=replace(test.plan, faults=(*test.plan.faults, loss))))
    shrunk = shrink(result)
    assert shrunk.result is not None
    assert failure_of(shrunk.result).anomaly == failure_of(result).anomaly
    assert len(shrunk.result.history) <= 4


def test_values_become_small_and_stay_in_order() -> None:
    requests = [Request("cas", "x", (None, 40)), Request("cas", "x", (40, 7)), Request("write", "x", -3)]
    test = Test(system="raft", seed=1, requests=requests)
    found = apply_reduction(partial(simpler_values, setup_of(test)), test, lambda test: True)
    assert [request.input for request in found.requests] == [(None, 2), (2, 1), -3]


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize("name", BUGS)
def test_a_shrunk_run_is_small_and_fails_only_with_the_bug(name: str, smallest: dict[str, RunResult]) -> None:
    result = smallest[name]
    assert len(result.history) <= 8
    assert len(result.test.schedule) <= 3
    recording = Recording(None, result.record.command, annotations=Annotations(anomaly=failure_of(result).anomaly))
    assert run(result.test, recording=recording).record == result.record
    assert run(replace(result.test, bug=None)).found_by == ()


@pytest.mark.slow
@pytest.mark.parametrize("name", BUGS)
def test_the_emitted_test_fails_until_the_bug_is_fixed(name: str, smallest: dict[str, RunResult], capsys) -> None:
    text = regression_test_source(smallest[name])
    assert "import system" in text or "as system" in text

    def test_of(text: str) -> Callable[[], None]:
        names: dict[str, Callable[[], None]] = {}
        exec(text, names)
        [found] = [value for name, value in names.items() if name.startswith("test_")]
        return found

    with pytest.raises(AssertionError, match=r"^INVALID"):
        test_of(text)()
    mended, count = re.subn(r" *bug=.*\n", "", text)
    assert count == 1
    test_of(mended)()
    assert "to confirm the fix" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("name", BUGS)
def test_the_emitted_test_passes_ruff(name: str, smallest: dict[str, RunResult], tmp_path: Path) -> None:
    pytest.importorskip("ruff")
    (tmp_path / "test_mine.py").write_text(regression_test_source(smallest[name]))
    for command in (["format", "--check"], ["check", "--select=E,F,W,I"]):
        subprocess.run([sys.executable, "-m", "ruff", *command, "--isolated", "--no-cache", str(tmp_path)], check=True)


def test_long_values_are_folded() -> None:
    values = Bracketed("f(", ("a=1", Bracketed("(", ("b" * 10, "c" * 10), ")")), ")")
    assert [*folded(values, 40)] == ["f(a=1, (bbbbbbbbbb, cccccccccc)),"]
    assert [*folded(values, 30)] == ["f(", "    a=1,", "    (bbbbbbbbbb, cccccccccc),", "),"]


def test_text_values_shrink_to_fewer_words() -> None:
    requests = [Request("map", None, (("one", "all of these words"), ("two", "more"))), Request("append", "x", "3 ")]
    found = apply_reduction(shorter_texts, Test(system="raft", seed=1, requests=requests), lambda test: True)
    assert [request.input for request in found.requests] == [(("one", "all"), ("two", "more")), "3 "]


@pytest.mark.slow
def test_a_crash_becomes_a_test_too(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(Path(__file__).parents[1] / "cli")
    result = first(seeds("faulty_systems:sometimes"), lambda result: result.grade == "crashed")
    small = shrink(result).result
    assert small is not None
    assert len(small.history) < len(result.history)
    text = regression_test_source(small)
    assert text.startswith('"""c0: Sometimes.on_invoke at ')
    assert "def test_crash() -> None:" in text


@pytest.mark.slow
@pytest.mark.sample
def test_shrink_command_saves_a_run_and_emits_a_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    run(Test(system="primary_backup", bug="no-backup-ack", seed=0), "mine")
    assert main.run(["shrink", "mine", "--emit-test", "test_mine.py"]) == 1
    said = capsys.readouterr().out
    [command] = re.findall(r"  splitbrain (replay runs/shrunk/\w+)", said)
    assert "Test: test_mine.py" in said
    assert main.run(command.split()) == 1
    assert "Same as recorded" in capsys.readouterr().out
    assert main.run(["shrink", "mine", "--emit-test", "test_mine.py"]) == BAD_INPUT
    assert "test_mine.py already exists" in capsys.readouterr().err


@pytest.mark.slow
def test_a_real_time_run_shrinks_only_its_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    run(stored("stale backup"), "mine")
    recorded = tmp_path / "mine" / "test.json"
    recorded.write_text(recorded.read_text().replace('"simulated"', '"local"'))
    assert main.run(["shrink", "mine"]) == 1
    said = capsys.readouterr().out
    assert "Only simulated runs are rerun." in said
    small = load(tmp_path / "runs" / "shrunk" / "mine.jsonl")
    assert len(small) <= 5
    assert check(small, "kv").validity == "invalid"
    assert main.run(["shrink", "mine", "--emit-test", "test_mine.py"]) == BAD_INPUT


def test_a_run_that_passes_cannot_be_shrunk(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run(Test(system="ping_pong", seed=0, operations=20, faults="none"), tmp_path / "mine")
    assert main.run(["shrink", str(tmp_path / "mine")]) == BAD_INPUT
    assert "does not fail with this code: it is valid" in capsys.readouterr().err


def test_the_progress_line_names_simulated_time() -> None:
    assert _progress(run("raft", seed=1, faults="none", time="1s")).endswith("in 1.0 s of simulated time")


@pytest.mark.slow
@pytest.mark.long
def test_shrink_does_not_announce_its_rerun_as_a_new_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    original = run(stored("sequential"), tmp_path / "mine").test
    assert main.run(["shrink", "mine", "-j", "1", "--emit-test", "test_mine.py"]) == 1
    progress = capsys.readouterr().err
    assert "analyzing it" not in progress
    has_new_seed = f"seed={original.seed}," not in Path("test_mine.py").read_text().partition("ORIGINAL = ")[0]
    assert (f"changed the seed from {original.seed} to" in progress) == has_new_seed
