"""pdb and coverage.py work while a run is replayed and traced."""

import os
import shutil
import subprocess
import sys

import coverage
import forgetful_nodes
import pytest

pytestmark = pytest.mark.slow

REPLAY = ("-m", "splitbrain", "replay")
SAME = "the event logs are equal"


def python(folder, *arguments, typed="", **variables):
    environment = os.environ | variables
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=folder, env=environment, input=typed, capture_output=True, text=True)


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    shutil.copy(forgetful_nodes.__file__, folder / "kv.py")
    assert (
        python(folder, "-m", "splitbrain", "run", "kv.py", "--seed=1", "--faults=none", "--no-shrink").returncode == 1
    )
    return folder


@pytest.mark.long
def test_a_breakpoint_stops_once_and_does_not_change_the_run(project):
    typed = (
        "import sys; from splitbrain.support.debugger import is_at_breakpoint\n"
        "p ('stopped', self.writes, is_at_breakpoint(sys._getframe()))\n"
        "continue\n"
    )
    done = python(project, *REPLAY, typed=typed, STOP_IN_HANDLER="1")
    assert done.returncode == 1
    assert "('stopped', 1, True)" in done.stdout
    assert done.stdout.count("(Pdb)") == 3
    assert SAME in done.stdout


@pytest.mark.parametrize("typed", ["quit\n", ""])
def test_quitting_the_debugger_is_not_a_crash(project, typed):
    assert python(project, *REPLAY, typed=typed, STOP_IN_HANDLER="1").returncode == 2


@pytest.mark.parametrize("stop", ["", "import kv\nbreak kv.Server.start\ncontinue\n"])
def test_a_replay_started_by_pdb_is_not_restarted(project, stop):
    done = python(project, "-m", "pdb", *REPLAY, typed=stop + "continue\n", PYTHONHASHSEED="random")
    assert "PYTHONHASHSEED=0" in done.stderr
    assert done.stdout.count(")start()") == bool(stop)
    assert SAME in done.stdout


@pytest.mark.long
def test_coverage_includes_the_lines_after_a_traced_failure(project):
    script = project / "covered.py"
    script.write_text(
        "from splitbrain import run\n"
        "result = run('kv.py', 'covered', seed=1, faults='none', trials=False)\n"
        "print(result.grade)\n"
    )
    assert python(project, "-m", "coverage", "run", "--source=.", script.name).stdout == "invalid\n"
    data = coverage.CoverageData(project / ".coverage")
    data.read()
    assert sorted(data.lines(str(script))) == [1, 2, 3]


def test_the_hash_seed_note_does_not_call_coverage_a_debugger(project):
    done = python(project, "-m", "coverage", "run", *REPLAY, "--help", PYTHONHASHSEED="random", COVERAGE_CORE="ctrace")
    assert "under a coverage or tracing tool, set PYTHONHASHSEED=0" in done.stderr
