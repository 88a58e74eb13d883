"""Pauses reach races, have a bounded cost, and leave other tools alone. The tests choose the pauses themselves."""

import asyncio
import json
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Recorder
from splitbrain.bench.recorder import shaking
from splitbrain.bench.recorder.stepping import MAX_EVENTS, stepping

PROGRAM = """\
import sys
from splitbrain.bench.recorder.stepping import stepping
def sign(number):
    if abs(number) == number:
        return 1
    return -1

steps = []
for number in (1, -1):
    with stepping(steps.append):
        sign(number)
print("stepped:", len(steps) > 4, len(steps))
"""


class Counter:
    total = 0

    def incr(self):
        self.total += 1

    def get(self):
        return self.total


@pytest.fixture
def pool():
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        yield pool


@pytest.fixture
def pauses(monkeypatch, pool):
    """Make every location pause, and collect the pauses instead of sleeping."""
    pauses = []
    monkeypatch.setattr(shaking, "Random", lambda: SimpleNamespace(random=lambda: 0, choice=max))
    monkeypatch.setattr(shaking, "sleep", pauses.append)
    return pauses


def hooks():
    tools = [*map(sys.monitoring.get_tool, range(6))] if hasattr(sys, "monitoring") else []
    return sys.gettrace(), sys.getprofile(), tools


def python(*arguments, commands=""):
    command = [sys.executable, *arguments]
    result = subprocess.run(command, input=commands, capture_output=True, text=True, check=True)
    assert not result.stderr
    return result.stdout


@pytest.mark.parametrize("is_block", [False, True], ids=["method", "block"])
def test_a_pause_splits_an_augmented_assignment(is_block, pauses, pool, monkeypatch):
    target, first = Counter(), threading.current_thread()
    counter = Recorder(target)

    def switch(_seconds):
        if threading.current_thread() is first:
            pool.submit(counter.incr).result()

    monkeypatch.setattr(shaking, "sleep", switch)
    if is_block:
        with counter.record("incr"):
            target.total += 1
    else:
        counter.incr()
    pool.submit(counter.get).result()
    with pytest.raises(AssertionError, match=r"^INVALID"):
        counter.verify()


def test_a_hook_never_restores_a_shared_variable(pool):
    total, steps = 0, []

    def increment():
        nonlocal total
        total += 1

    with stepping(lambda _: steps.append(pool.submit(increment).result())):
        (lambda: abs(total))()
    assert total == len(steps) > 0


@pytest.mark.parametrize(("shake", "expected"), [(True, 1 + shaking.MAX_PAUSES), (False, 0)])
def test_a_call_has_few_pauses(shake, expected, pauses):
    Recorder(SimpleNamespace(get=lambda: [abs(each) for each in range(100)]), shake=shake).get()
    assert len(pauses) == expected


def test_a_long_call_loses_its_hook():
    before, steps = hooks(), []
    with stepping(steps.append):
        sum(abs(each) for each in range(3 * MAX_EVENTS))
        assert hooks() == before
    assert 0 < len(steps) <= MAX_EVENTS


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt])
def test_an_exception_leaves_no_hook(error, pauses):
    def get():
        raise error

    before = hooks()
    nested = Recorder(Recorder(SimpleNamespace(get=get)))
    with suppress(error), Recorder().record("get"):
        nested.get()
    assert pauses
    assert hooks() == before
    assert not sys._getframe().f_trace_opcodes


@pytest.mark.slow
@pytest.mark.parametrize("core", ["ctrace", "pytrace", "sysmon"])
def test_coverage_stays_complete(core, monkeypatch):
    monkeypatch.setenv("COVERAGE_CORE", core)
    Path("program.py").write_text(PROGRAM)
    output = python("-m", "coverage", "run", "--branch", "--include=program.py", "program.py")
    assert "stepped: True" in output
    if core != "sysmon":  # With that core, a line's first execution can lack a step.
        assert output == python("program.py")
    assert json.loads(python("-m", "coverage", "json", "-qo-"))["totals"]["percent_covered"] == 100


@pytest.mark.slow
def test_a_debugger_keeps_its_breakpoints():
    Path("program.py").write_text(PROGRAM)
    output = python("-m", "pdb", "program.py", commands="break 6\ncontinue\np number * 77\ncontinue\nquit\n")
    assert "-77" in output
    assert "stepped: True" in output


@pytest.mark.slow
def test_a_debugger_can_start_inside_a_call():
    Path("program.py").write_text(PROGRAM.replace("    return -1", "    breakpoint()\n    abs(1)\n    return -1"))
    output = python("program.py", commands="next\np number * 77\nbreak 14\ncontinue\np number * 88\ncontinue\n")
    assert "-77" in output
    assert "-88" in output
    assert "Unknown" not in output


def test_an_ignored_method_is_paused_too(pauses):
    Recorder(Counter(), f={"incr": None}).incr()
    assert len(pauses) > 1


def test_an_event_loop_is_paused_only_if_another_thread_uses_the_recorder(pauses, pool):
    counter = Recorder(Counter())

    async def count_pauses():
        pauses.clear()
        counter.incr()
        return len(pauses)

    assert asyncio.run(count_pauses()) == 0
    pool.submit(counter.incr).result()
    assert asyncio.run(count_pauses()) > 0
