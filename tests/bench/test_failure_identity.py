"""Grouping, shrinking, names and exit codes follow a failure's origin. The last test reruns all others reworded."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import reworded
from made_up_runs import STORE, MadeUpRuns, _InProcess
from msgspec.structs import replace
from stored_plans import stored

from splitbrain import Fault, Request, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.storage.saved_runs import list_saved_runs
from splitbrain.reports.model.failure import failure_of, underlying_failure

pytestmark = pytest.mark.slow

SYSTEM = "two_bugs:system"
CAMPAIGN = ["campaign", SYSTEM, "--faults=kill", "--operations=20", "--seed=0", "--seeds=10", "--keep=1", "--json"]


@pytest.fixture(autouse=True)
def in_process_campaigns(monkeypatch, in_tmp_path):
    """Campaigns run in this process, whose messages may be reworded."""
    monkeypatch.setattr("splitbrain.bench.campaign.orchestration.Pool", lambda *_, early, **__: _InProcess(None, early))


@pytest.mark.parametrize("kind", ["crash", "invariant"])
def test_shrinking_keeps_its_bug_and_reports_the_other(kind, monkeypatch):
    monkeypatch.setenv("BUGS", f"{kind} restart early")
    requests = [Request("write", "x", 1, thread=0, at=0), Request("read", "x", thread=0, at="500ms")]
    kill = Fault(family="kill", on="s1", at="100ms", lasts="100ms")
    found, investigation = run(SYSTEM, seed=0, clients=1, schedule=[kill], requests=requests), Investigation()
    smallest = shrink(found, investigation).result
    assert failure_of(smallest).origin == failure_of(found).origin
    (other,) = investigation.other_failures(found, None)
    monkeypatch.setenv("BUGS", f"{kind} restart")
    assert run(smallest.test).found_by
    assert not run(other.test).found_by


@pytest.mark.long
@pytest.mark.parametrize("kind", ["crash", "invariant"])
def test_a_second_bug_in_the_same_function_is_new(kind, monkeypatch, capsys):
    def night(bugs):
        monkeypatch.setenv("BUGS", f"{kind} {bugs}")
        assert command([*CAMPAIGN, "--shrink"]) == 1
        counts = json.loads(capsys.readouterr().out)["counts"]
        return counts.get("new"), counts.get("still there")

    assert night("restart") == (1, None)
    assert night("restart early") == (1, 1)


def test_all_outputs_use_one_name(monkeypatch, capsys):
    monkeypatch.setenv("BUGS", "crash restart")
    name = "crash: AssertionError in Server.check"
    assert command([*CAMPAIGN, "--junit=junit.xml"]) == 1
    assert json.loads(capsys.readouterr().out)["causes"][0]["name"] == name
    (example,) = (each for each in list_saved_runs(Path("runs")) if each.failure == name)
    for file in (Path("junit.xml"), example.directory.parent / "index.html", example.directory / "report.html"):
        assert name.lower() in file.read_text().lower(), file
    command(["explain", str(example.directory)])
    assert name in capsys.readouterr().out


def test_an_ignored_invariant_gives_no_name():
    test = stored("sequential")
    assert underlying_failure(run(test)).name == "accepted-first"
    assert underlying_failure(run(replace(test, fail_on="linearizable"))).finder == "linearizable"


@pytest.mark.parametrize(("needs", "code"), [({"idle"}, 2), ({"idle", "kill"}, 2), ({"power"}, 1)])
def test_exit_codes_of_ignored_doubtful_and_certain_failures(needs, code, monkeypatch):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if needs <= had else "valid")
    assert command(["campaign", STORE, "--mode=simulated", "--seed=1", "--seeds=8", "--keep=1"]) == code


@pytest.mark.long
def test_rewording_changes_nothing():
    arguments = [__file__, "-n0", "-m", "", "-k", "not rewording", "-p", "no:cacheprovider", "--tb=short"]
    done = subprocess.run([sys.executable, reworded.__file__, *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
