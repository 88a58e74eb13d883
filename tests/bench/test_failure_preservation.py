"""Once any run has shown a violation, the command reports it, and does not pass without a declaration.

The judge knows only the made-up runs, the exit code, the output and the stored files.
"""

import errno
import json
import re
from itertools import count
from pathlib import Path
from random import Random

import pytest
from made_up_runs import SITES, STORE, MadeUpRuns, run_campaigns_in_process
from stored_plans import stored
from traced import needs_tracer

from splitbrain import Budget, Fault, Request, Test, Trigger, Validity, linearizable, run, verify
from splitbrain.bench.campaign.execution import in_process
from splitbrain.bench.campaign.execution.in_process import InProcessExecutor
from splitbrain.bench.campaign.execution.job import row_without_result
from splitbrain.bench.campaign.execution.row import NOT_STARTED
from splitbrain.bench.checking.stages import check_in_stages
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.pipeline.run_analysis import RunAnalysis
from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.reports.model.trace_summary import TraceSummary

pytestmark = pytest.mark.usefixtures("in_tmp_path")

TEST = [STORE, "--mode", "simulated", "--seed", "1"]
SEARCH = ["run", *TEST, "--until-failure", "--seeds", "8", "--shrink"]
CAMPAIGN = ["campaign", *TEST, "--seeds", "6", "--keep", "1", "--shrink"]
COMMANDS = {"run": ["run", *TEST, "--shrink"], "search": SEARCH, "campaign": CAMPAIGN}
LOCALIZE_ONLY = ["--shrink-time", "1ms"]
FAILURES = ("lost write", "value nobody wrote", "crash")
RISKY = {"idle", "large"}
ACCIDENTS = [
    KeyboardInterrupt(),
    OSError(errno.ENOSPC, "No space left on device"),
    ZeroDivisionError("ours"),
    SystemExit(0),
]


def random_server(seed):
    """Each of its flaws needs some faults, and may then show only by chance."""
    random = Random(seed)
    causes = ["idle", "idle", "large", "kill", "power", *SITES[:2]]
    flaws = [
        ({*random.sample(causes, random.choice((1, 1, 2)))}, random.choice((1, 1, 0.6)), random.choice(FAILURES))
        for _ in range(random.randint(1, 3))
    ]
    return lambda had: next(
        (name for needs, chance, name in flaws if needs <= had and random.random() < chance), "valid"
    )


def assert_failures_reported(runs, code, printed):
    failed = [each for each in runs if each.outcome != "valid"]
    plain = [each for each in failed if not each.had & RISKY]
    if not failed:
        assert code == 0
        return
    assert anomaly_name(failed[0].outcome) in printed
    if plain:
        assert code == 1
        assert all(anomaly_name(each.outcome) in printed for each in plain)
    else:
        assert code in (1, 2)


@pytest.mark.slow
@pytest.mark.parametrize("name", COMMANDS)
def test_no_failure_of_a_random_server_is_lost(name, share, monkeypatch, capsys):
    for seed in range(int(60 * share)):
        made = MadeUpRuns(monkeypatch, random_server(seed))
        code = command([*COMMANDS[name], "--runs-dir", str(seed)])
        printed = capsys.readouterr().out
        assert "internal error" not in printed
        assert_failures_reported(made.runs, code, f"server {seed}: {printed}")


@pytest.mark.slow
def test_no_failure_is_lost_in_a_test_suite(share, monkeypatch):
    for seed in range(int(100 * share)):
        server = random_server(seed)
        made = MadeUpRuns(monkeypatch, lambda had, server=server: "lost write" if had else server({*SITES, "kill"}))
        with pytest.raises(AssertionError) as failure:
            verify(STORE, mode="simulated")
        assert_failures_reported(made.runs, 1, str(failure.value))


def with_error_at_each_step(monkeypatch, accident, server):
    """Sets up the runs again and again, each time with the accident one step later after the first failure."""
    for position in count():
        steps, hit = count(), []

        def step(phase, steps=steps, hit=hit, position=position):
            if any(each.outcome != "valid" for each in made.runs) and next(steps) == position:  # noqa: B023
                hit.append(phase)
                raise accident

        made = MadeUpRuns(monkeypatch, server, step)
        yield position, hit
        if not hit:
            return


@pytest.mark.slow
@pytest.mark.parametrize("accident", ACCIDENTS, ids=lambda each: type(each).__name__)
@pytest.mark.parametrize(
    "name", ["run", *(pytest.param(each, marks=pytest.mark.long) for each in ("search", "campaign"))]
)
def test_an_error_in_any_later_phase_preserves_the_verdict(name, accident, monkeypatch, capsys):
    needed, phases = "kill" if name == "run" else SITES[1], set()
    for position, hit in with_error_at_each_step(
        monkeypatch, accident, lambda had: "lost write" if needed in had else "valid"
    ):
        code = command([*COMMANDS[name], "--runs-dir", str(position)])
        assert (code, "lost write" in capsys.readouterr().out) == (1, True), (position, hit)
        assert any('"invalid"' in file.read_text() for file in Path(str(position)).rglob("results.json*"))
        phases.update(hit)
    assert phases >= {"story", "repeat", "page", "trial"}


@pytest.mark.parametrize("accident", ACCIDENTS, ids=lambda each: type(each).__name__)
@pytest.mark.slow
def test_a_later_error_leaves_a_test_of_a_suite_failed(accident, monkeypatch):
    for _ in with_error_at_each_step(monkeypatch, accident, lambda had: "lost write" if had else "valid"):
        with pytest.raises(AssertionError, match="lost write"):
            verify(STORE, mode="simulated")


@pytest.mark.slow
@pytest.mark.parametrize("accident", ACCIDENTS, ids=lambda each: type(each).__name__)
def test_an_error_in_a_later_command_preserves_the_verdict(accident, monkeypatch):
    MadeUpRuns(monkeypatch, lambda had: "lost write")
    assert command(["run", *TEST]) == 1
    recorded = str(Path("runs/latest").resolve())
    for position, hit in with_error_at_each_step(monkeypatch, accident, lambda had: "lost write" if had else "valid"):
        assert command(["shrink", recorded]) == 1, (position, hit)


def test_the_failure_is_printed_and_stored_before_its_first_rerun(monkeypatch, capsys):
    seen = []

    def step(phase):
        if phase == "run" and len(made.runs) == 1:
            seen.extend((capsys.readouterr().err, json.loads(Path("runs/latest/results.json").read_text())["cause"]))

    made = MadeUpRuns(monkeypatch, lambda had: "lost write", step)
    assert command(SEARCH[:-1]) == 1
    assert ["lost write" in each for each in seen] == [True, True]


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [SEARCH, [*CAMPAIGN, "--seeds", "8"]], ids=["search", "campaign"])
@pytest.mark.parametrize(
    ("needs", "code", "words"),
    [
        ({"idle"}, 2, "after skipped time"),
        ({"idle", "kill"}, 2, "after skipped time"),
        ({"idle", SITES[2]}, 2, "expiry=False"),
        ({"power"}, 1, "lost write"),
    ],
    ids=["a deadline", "a deadline at the start", "a slow timer", "no sync"],
)
def test_a_failure_is_inconclusive_only_if_skipped_time_may_explain_it(
    arguments, needs, code, words, monkeypatch, capsys
):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if needs <= had else "valid")
    assert command([*arguments, *LOCALIZE_ONLY]) == code
    assert words in capsys.readouterr().out


@pytest.mark.slow
def test_the_crash_point_of_a_slow_timer_is_located_if_nothing_expires(monkeypatch, capsys):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if {"idle", SITES[2]} <= had else "valid")
    assert command(["run", "compacting_store:lasting", *SEARCH[2:], *LOCALIZE_ONLY]) == 1
    assert f"before {SITES[2]}" in capsys.readouterr().out


@pytest.mark.slow
def test_an_ignored_failure_prints_a_reproducing_command_even_when_quiet(monkeypatch, capsys):
    made = MadeUpRuns(monkeypatch, lambda had: "crash" if "idle" in had else "valid")
    assert command(["run", "compacting_store:expiring", *SEARCH[2:], "-q"]) == 0
    shown = capsys.readouterr().out.partition(". Run again: splitbrain ")[2].splitlines()[0]
    replay_number = len(made.runs)
    assert command(shown.split()) == 0
    assert made.runs[replay_number].had == {"idle", "kill"}
    assert "ignored: " in capsys.readouterr().out


def test_a_campaign_that_is_interrupted_in_a_rerun_has_stored_its_failure(monkeypatch, capsys):
    def interrupted(executor, seconds):
        wait(executor, seconds)
        raise KeyboardInterrupt  # as if the job had not ended

    wait = InProcessExecutor.wait
    MadeUpRuns(monkeypatch, lambda had: "lost write")
    monkeypatch.setattr(InProcessExecutor, "wait", interrupted)
    assert command(CAMPAIGN) == 1
    assert "\n  splitbrain show runs/" in capsys.readouterr().out
    assert command(["explain"]) == 1


@pytest.mark.slow
def test_a_known_failure_hides_no_failure_of_its_reruns(monkeypatch, capsys):
    made = MadeUpRuns(monkeypatch, lambda had: "lost write" if had else "crash")
    Path("night.toml").write_text(f'system = "{STORE}"\nmode = "simulated"\nseeds = 2\nknown = ["lost write"]\n')
    assert command(["campaign", "night.toml", "--shrink"]) == 1
    assert all(each.test.requests for each in made.runs if each.outcome == "crash"), "only trials of shrinking crash"
    assert "crash" in capsys.readouterr().out


@pytest.mark.slow
def test_an_unconfirmed_failure_hides_no_failure_of_its_rerun(monkeypatch, capsys):
    def server(had):
        if not any("idle" in each.had for each in made.runs):  # up to the campaign's last test
            return "lost write" if "idle" in had else "valid"
        return "crash" if SITES[1] in had else "valid"

    made = MadeUpRuns(monkeypatch, server)
    assert command(["campaign", *TEST, "--seeds", "7", "--shrink", *LOCALIZE_ONLY]) == 1
    printed = capsys.readouterr().out
    assert "after skipped time" in printed
    saved_run = re.search(r"a crash\n  splitbrain show (\S+)", printed)[1]
    assert json.loads(Path(saved_run, "results.json").read_text())["record"]["grade"] == "crashed"


@pytest.mark.slow
def test_a_campaign_does_not_pass_if_the_rerun_of_a_passing_test_does_not_start(monkeypatch):
    def run_job(job, *arguments):
        is_rerun = job.keep_valid and job.directory
        return row_without_result(job, NOT_STARTED, "n1 exited") if is_rerun else real_run_job(job, *arguments)

    real_run_job = in_process.run_job
    run_campaigns_in_process(monkeypatch)
    arguments = ["campaign", "ping_pong", "--faults", "none", "--operations", "10", "--seeds", "1"]
    assert command(arguments) == 0
    monkeypatch.setattr(in_process, "run_job", run_job)
    assert command([*arguments, "--runs-dir", "other"]) == 254


@pytest.mark.parametrize("flawed", [*SITES, None])
def test_a_regression_test_whose_crash_point_is_gone_tries_the_current_ones(flawed, monkeypatch, capsys):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if flawed in had else "valid")
    kill = Fault(family="kill", at=Trigger(moment="point", type="remove journal"), lasts="1s")
    kept = Test(STORE, mode="simulated", schedule=[kill], requests=[Request("read", "x", thread=0, at="1s")])
    if flawed:
        with pytest.raises(AssertionError, match="lost write"):
            verify(kept)
    else:
        verify(kept)
        assert "no server reaches 'remove journal' anymore" in capsys.readouterr().out


@pytest.mark.parametrize(("name", "finder"), [("stale backup", "linearizable"), ("sequential", "accepted-first")])
def test_a_run_that_is_interrupted_after_its_violation_has_failed(name, finder):
    def interrupt(progress):
        if progress.phase == "done":
            raise KeyboardInterrupt

    result = run(stored(name), progress=interrupt)
    assert (result.grade, result.interrupted, result.record.is_complete) == ("invalid", True, False)
    assert finder in result.found_by


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("family", "delay", "is_tolerated"), [("power", "1ms", True), ("disk.torn", 0, False)])
def test_beyond_tolerance_a_tolerated_fault_does_not_explain_a_crash(family, delay, is_tolerated):
    faults, options = [Fault(family=family, at="200ms", lasts="100ms", delay=delay)], {"flaw": "never-restarts"}
    result = run(STORE, mode="simulated", faults=faults, options=options, time="1s", beyond_tolerance=True)
    assert (result.grade == "crashed") == is_tolerated
    assert bool(result.record.ignored) != is_tolerated
    assert set(result.record.ignored) <= set(result.record.warnings)


def test_ctrl_c_in_a_later_checker_leaves_the_verdict_of_an_earlier_one():
    class Interrupted:
        name = "slow"

        def check(self, history, budget):
            raise KeyboardInterrupt

    history = run(stored("stale backup")).history
    (judged,) = check_in_stages(history, [linearizable("kv"), Interrupted()], Budget())
    assert (judged.verdicts[0].validity, judged.interrupted) == (Validity.INVALID, True)


def test_ctrl_c_in_the_rerun_of_an_explained_failure_ends_the_series(monkeypatch):
    def step(phase):
        if phase == "repeat":
            raise KeyboardInterrupt

    made = MadeUpRuns(monkeypatch, lambda had: "lost write", step)
    monkeypatch.setattr(RunAnalysis, "_trace_programs", lambda _: (TraceSummary(sentences=()), None))
    assert command(["run", *TEST, "--seeds", "3", "-j", "1", "--no-shrink"]) == 1
    assert {each.test.seed for each in made.runs} == {1}
