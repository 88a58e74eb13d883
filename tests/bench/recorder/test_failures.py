"""The output of a failed test, its saved files, and the examples of the guide."""

import os
import re
import shlex
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Recorder, register
from splitbrain.bench.storage.recordings import find_recording

pytest_plugins = ["pytester"]
GUIDE = Path(__file__).resolve().parents[3] / "docs/how-to/threads.md"
SUITE = """
import splitbrain

CALLS = [
    {"client": 0, "op": "write", "value": 1, "start": 0, "end": 1},
    {"client": 1, "op": "read", "value": None, "start": 2, "end": 3},
]
ones = splitbrain.Model("ones", {"next"}, 0, lambda state, operation: [(1, state)])

def test_expression():
    assert splitbrain.check(CALLS)

def test_variable():
    verdict = splitbrain.check(CALLS)
    assert verdict

def test_unrelated():
    verdict = splitbrain.check(CALLS)
    assert not CALLS

def test_recorder():
    recorder = splitbrain.Recorder()
    with recorder.record("next") as call:
        call.result = 2
    recorder.verify(ones)
"""


def stale_read(model=None):
    store = Recorder(SimpleNamespace(set=lambda _value: None, get=lambda: 1))
    store.set(1)
    store.set(2)
    store.get()
    with pytest.raises(AssertionError, match=r"(?s)^INVALID.*\n> process 0  read") as caught:
        store.verify(model)
    return str(caught.value)


def command(message, name):
    return shlex.split(re.search(rf"splitbrain ({name} .*)", message)[1])


def test_the_printed_commands_work(cli, monkeypatch):
    monkeypatch.setattr("webbrowser.open", lambda _url: True)
    message = stale_read(register(0))
    assert message.endswith("--model register:0")
    assert cli(*command(message, "check")).exit_code == 1
    for arguments in (command(message, "show"), ["show"]):
        assert "recorded/test_the_printed_commands_work/report.html" in cli(*arguments).stdout


def test_show_chooses_the_newest_result():
    first, second = (Path(command(stale_read(), "show")[1]) for _ in range(2))
    latest = Path("runs/latest")
    latest.touch()
    for time, path in enumerate((latest, first, second)):
        os.utime(path, (time, time))
    assert find_recording(None, Path("runs")) == second != first
    os.utime(latest, (9, 9))
    assert find_recording(None, Path("runs")) is None


def test_a_failure_to_save_does_not_hide_the_violation():
    Path("runs").touch()
    assert "saving failed" in stale_read()


@pytest.mark.slow
@pytest.mark.parametrize("workers", ["-n0", pytest.param("-n2", marks=pytest.mark.long)])
def test_pytest_shows_counterexamples(pytester, workers):
    pytester.makepyfile(test_suite=SUITE)
    result = pytester.runpytest_subprocess(workers)
    result.assert_outcomes(failed=4)
    assert result.stdout.str().count("\n> process 1  read") == 2
    recheck = command(result.stdout.str(), "check")
    assert recheck == ["check", "runs/recorded/test_recorder", "--model", "test_suite.py:ones"]
    assert pytester.run(sys.executable, "-m", "splitbrain", *recheck).ret == 1


@pytest.mark.filterwarnings("ignore:no operations overlapped")
@pytest.mark.parametrize("test", ["test_cache", "test_queue", "test_booking"])
def test_the_examples_of_the_guide_pass(test):
    names = {"__name__": "guide"}
    exec("".join(re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)), names)
    names[test]()
