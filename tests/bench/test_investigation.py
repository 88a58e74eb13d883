"""The limits, the memory and the progress of the work after a failure. Each made-up run costs one CPU second."""

import json
import subprocess
import sys
from contextlib import suppress
from dataclasses import replace
from itertools import combinations
from pathlib import Path

import msgspec
import pytest
from made_up_runs import RUN, SITES, STORE, MadeUpRuns
from setups import hints_for
from stored_plans import stored

from splitbrain import Fault, Request, Test, run
from splitbrain.bench import time_budget
from splitbrain.bench.cli.found_failure import explain_failure
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.investigation import Investigation, NotSaved
from splitbrain.bench.search import search_run
from splitbrain.bench.secondary_failures import PARTIAL_WORKLOAD_WARNING, saved_secondary_failures
from splitbrain.bench.shrinking.drop_interval import fault_intervals, without_intervals
from splitbrain.bench.shrinking.keep_interval import late_excerpt
from splitbrain.bench.shrinking.passes import remove_by_probability
from splitbrain.bench.shrinking.stored_run import shrink_and_save
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.bench.time_budget import OutOfTime, TimeBudget, process_tree_cpu_seconds
from splitbrain.checkers.models.model import UNNAMED
from splitbrain.reports.model.record import Liveness
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.usefixtures("in_tmp_path")

TEST = [STORE, "--mode", "simulated", "--seed", "1"]


def fake_runs(monkeypatch, needs=("kill",), step=lambda phase: None):
    made = MadeUpRuns(monkeypatch, lambda had: "lost write" if had >= {*needs} else "valid", step)
    for module in (time_budget, RUN):
        monkeypatch.setattr(module, "process_tree_cpu_seconds", lambda: float(len(made.runs)))
    return made.runs


@pytest.mark.parametrize("seconds", [1, 3, 5])
def test_the_shrinking_limit_includes_the_first_and_the_last_rerun(seconds, monkeypatch, capsys):
    monkeypatch.setattr("splitbrain.bench.cli.jobs.cores", lambda: 1)
    runs = fake_runs(monkeypatch)
    command(["run", *TEST])
    assert explain_failure(Path("runs/latest"), seconds, None)[0] == 1
    spent = len(runs) - 1
    assert seconds - 1 <= spent <= seconds
    capsys.readouterr()
    assert explain_failure(Path("runs/latest"), seconds, None)[0] == 1
    assert len(runs) - 1 == spent, "the same attempt is not made again"
    assert "splitbrain shrink runs/" in capsys.readouterr().out


def test_explain_reruns_nothing(monkeypatch, capsys):
    runs = fake_runs(monkeypatch)
    command(["run", *TEST])
    capsys.readouterr()
    assert (command(["explain"]), len(runs)) == (1, 1)
    assert capsys.readouterr().out.count("Key events:") == 1


@pytest.mark.slow
def test_shrink_reruns_only_the_smallest_attempt_of_an_earlier_command(monkeypatch):
    runs = fake_runs(monkeypatch)
    command(["run", *TEST, "--shrink", "--shrink-time=4s"])
    earlier, count = {each.test for each in runs if each.test.requests}, len(runs)
    assert command(["shrink"]) == 1
    later = {each.test for each in runs[count:] if each.test.requests}
    assert len(earlier & later) == 1 < min(len(earlier), len(later))


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", "[]", '{"format": 99, "passes": 50}', '{"event_log": "other", "passes": 50}'])
def test_a_checkpoint_that_does_not_fit_is_ignored(content, monkeypatch):
    runs = fake_runs(monkeypatch)
    command(["run", *TEST])
    Path("runs/latest/shrinking.json").write_text(content)
    assert command(["shrink"]) == 1
    assert len(runs[-1].test.requests) == 1


@pytest.mark.slow
def test_after_ctrl_c_the_smallest_run_is_kept_without_a_rerun(monkeypatch, capsys):
    recorded, smaller = run(stored("stale read"), "run", trials=False), []

    said = []

    class Interrupted(Investigation):
        def attempt(self, *arguments):
            if smaller:
                monkeypatch.setattr(RUN, "execute_test", None)
                raise KeyboardInterrupt
            trial = super().attempt(*arguments)
            if self.is_reproduction(trial) and len(trial.history) < len(recorded.history) / 2:
                smaller.append(trial)
            return trial

    small, finished = shrink_and_save(recorded, Path("run"), Interrupted(TimeBudget(1000), said.append))
    assert (small.test, finished) == (smaller[0].test, False)
    assert read_record(Path("run/smallest")).command == "splitbrain replay run/smallest"
    assert said[0].phase.endswith("of at most 1000 s of CPU time; attempt 1")
    assert all("Ctrl-C keeps" in each.waits for each in said)


@pytest.mark.slow
def test_the_command_does_not_name_the_directory_of_a_killed_shrink(monkeypatch, capsys):
    fake_runs(monkeypatch)
    command(["run", *TEST])
    recorded = str(Path("runs/latest").resolve())
    command(["shrink", recorded])
    Path("runs/latest/results.json").unlink()
    capsys.readouterr()
    command(["shrink", recorded, "--json"])
    document = json.loads(capsys.readouterr().out)
    assert document["run"].endswith("-2")
    assert document["replay"] == f"splitbrain replay {document['run']}"


@pytest.mark.slow
def test_localization_stops_at_its_time_limit_and_keeps_the_failure(monkeypatch):
    def search(folder):
        runs = fake_runs(monkeypatch, needs=SITES[:2])
        assert command(["run", *TEST, "--until-failure", "--faults=kill", "--shrink", "--runs-dir", folder]) == 1
        return len(runs), " ".join(read_record(Path(folder, "latest")).warnings)

    whole, no_warning = search("whole")
    monkeypatch.setattr(search_run, "LOCALIZATION_SECONDS", 2)
    limited, warning = search("limited")
    assert limited < whole
    assert "ran out of time" in warning
    assert "ran out of time" not in no_warning


def test_the_limit_ends_a_run_in_its_middle(monkeypatch):
    seen = []
    monkeypatch.setattr(time_budget, "CHECK_INTERVAL_SECONDS", 0)
    monkeypatch.setattr(time_budget, "process_tree_cpu_seconds", lambda: len(seen))
    limit = TimeBudget(20)
    with pytest.raises(OutOfTime):
        run("raft", progress=lambda now: seen.append(now) or limit.check(now), seed=1)
    assert (len(seen), seen[-1].phase) == (21, "faults")


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_the_time_of_a_server_that_still_runs_counts():
    before, program = (
        process_tree_cpu_seconds(),
        "import time\nwhile time.process_time() < 0.2: pass\nprint(flush=True)\ninput()",
    )
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        server.stdout.readline()
        spent = process_tree_cpu_seconds() - before
        server.communicate(b"\n")
    assert spent >= 0.15


def test_a_shrink_attempt_that_only_loses_liveness_is_shown_with_its_doubt(monkeypatch):
    fake_runs(monkeypatch)
    first = run(STORE, "first", mode="simulated")
    trial = run(STORE, mode="simulated", requests=[Request("read", "x", thread=0)])
    lost = Liveness(promised=True, met=False, sentence="no read was ok")
    investigation = Investigation()
    investigation.record(replace(trial, record=msgspec.structs.replace(trial.record, grade="invalid", liveness=lost)))
    assert len(investigation.other_failures(first, first.directory)) == 1
    assert PARTIAL_WORKLOAD_WARNING in next(saved_secondary_failures(Path("first"))).text


def test_a_saving_rerun_that_fails_differently_is_reported(monkeypatch):
    fake_runs(monkeypatch)
    first = run(STORE, mode="simulated")
    lost = Liveness(promised=True, met=False, sentence="no read was ok")
    rerun = replace(first, verdicts=(), record=msgspec.structs.replace(first.record, liveness=lost))
    investigation = Investigation()
    assert isinstance(investigation.save(first, lambda: rerun), NotSaved)
    assert investigation.other_failures(first, None) == [rerun]


@pytest.mark.parametrize("count", range(4))
def test_random_removal_keeps_exactly_the_required_items(count):
    for needed in map(set, combinations(range(9), count)):
        left, proposals = set(range(9)), remove_by_probability(dict.fromkeys(range(9), 0.1), lambda kept: kept)
        with suppress(StopIteration):
            kept = next(proposals)
            while True:
                left = kept if needed <= kept else left
                kept = proposals.send(needed <= kept)
        assert left == needed


@pytest.fixture(scope="module")
def three_pauses():
    faults = [Fault(family="pause", on="s1", at=f"{at}s", lasts="1s") for at in (1, 3, 5)]
    requests = [Request("ping", input=at, thread=0, at=at * SECOND) for at in range(7)]
    return hints_for(run(Test("ping_pong", schedule=faults, requests=requests, time="7s")))


def test_a_step_is_removed_with_its_time_and_requests(three_pauses):
    test = three_pauses.run.test
    _, second, _ = fault_intervals(three_pauses, test)
    shorter = without_intervals(three_pauses, test, [second])
    assert [(each.unit, each.at // SECOND) for each in shorter.schedule] == [(0, 1), (2, 3)]
    assert {each.input: each.at // SECOND for each in shorter.requests} == {0: 0, 1: 1, 2: 2, 5: 3, 6: 4}


def test_a_failure_in_a_slow_last_request_has_no_excerpt_of_negative_length(three_pauses):
    test = msgspec.structs.replace(three_pauses.run.test, requests=[Request("ping", thread=0)], schedule=())
    assert not list(late_excerpt(replace(three_pauses, begin=30 * SECOND, end=30 * SECOND, spans={}), test))


def test_an_internal_error_after_a_failure_prints_its_traceback_on_request(monkeypatch, capsys):
    fake_runs(monkeypatch, step=lambda phase: phase == "trial" and [].pop())
    monkeypatch.setenv("SPLITBRAIN_TRACEBACK", "1")
    assert command(["run", *TEST, "--shrink"]) == 1
    assert f'File "{__file__}"' in capsys.readouterr().err


@pytest.mark.parametrize(("anomaly", "others"), [("stale read", 0), (UNNAMED, 0), ("dirty read", 1)])
def test_a_shrink_attempt_is_another_failure_only_if_its_anomaly_is_clearly_different(anomaly, others, monkeypatch):
    fake_runs(monkeypatch, needs=())
    first = run(STORE, mode="simulated", requests=[Request("read", "x", thread=0)])
    verdict, investigation = first.verdicts[0], Investigation()
    renamed = replace(verdict, evidence=(replace(verdict.evidence[0], anomaly=anomaly),))
    investigation.record(replace(first, verdicts=(renamed,)))
    assert len(investigation.other_failures(first, None)) == others
