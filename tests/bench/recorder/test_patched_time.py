"""Tools that replace the clock or the threads change no verdict."""

import subprocess
import sys
from concurrent.futures import Future
from datetime import datetime
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from splitbrain import Recorder
from splitbrain.bench.recorder import waits

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")

GREENLETS = """
import sys

if sys.argv[1] == "import first":
    from splitbrain import Recorder

from gevent import monkey

monkey.patch_all()

import threading, time
from splitbrain import Recorder

class Counter:
    "It needs no lock, because greenlets switch only when they wait."
    total = 0

    def incr(self):
        self.total += 1
        return self.total

    def get(self):
        total = self.total
        time.sleep(0.001)
        return total

def work():
    for _ in range(30):
        counter.incr()
    with lock:
        time.sleep(0)

counter, lock = Recorder(Counter()), Recorder(threading.RLock())
threads = [threading.Thread(target=work) for _ in range(4)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert len({operation.process for operation in lock.verify("reentrant-mutex")}) == 4
threading.Thread(target=counter.get).start()
counter.verify()
"""


@pytest.fixture(params=["freezegun", "freezegun with ticks", "time-machine", "mock"])
def frozen_time(request):
    if request.param == "mock":
        return patch.multiple("time", monotonic=lambda: 0.0, sleep=lambda seconds: None)
    if request.param == "time-machine":
        return pytest.importorskip("time_machine").travel(0, tick=False)
    ticks = 1000 if request.param.endswith("ticks") else 0
    return pytest.importorskip("freezegun").freeze_time("2030-01-01", auto_tick_seconds=ticks)


def recorded_register(last_result):
    register = Recorder(SimpleNamespace(set=lambda value: None, get=lambda: last_result))
    for value in (1, 2, 1, 2):
        register.set(value)
    register.get()
    return register


@pytest.mark.slow
@pytest.mark.timeout(60)
def test_verdicts_under_frozen_time(frozen_time, monkeypatch):
    monkeypatch.setattr(waits, "GRACE_SECONDS", 0.01)
    with frozen_time:
        recorded_register(2).verify()
        with pytest.raises(AssertionError, match=r"^INVALID"):
            recorded_register(1).verify()
        with pytest.raises(AssertionError, match=r"^INCONCLUSIVE  calls never returned"):
            recorded_register(Future()).verify()


@pytest.mark.slow
def test_recording_does_not_advance_a_clock_that_ticks_when_it_is_read():
    with pytest.importorskip("freezegun").freeze_time("2030-01-01", auto_tick_seconds=1):
        recorded_register(2)
        assert datetime.now() == datetime(2030, 1, 1)


@pytest.mark.slow
@pytest.mark.parametrize("order", ["patch first", "import first"])
def test_correct_objects_pass_under_gevent(order):
    pytest.importorskip("gevent")
    result = subprocess.run([sys.executable, "-c", GREENLETS, order], capture_output=True, text=True)
    assert result.returncode == 0, result.stderr


@pytest.mark.slow
def test_freezegun_resolves_no_lazy_import():
    pytest.importorskip("freezegun")
    program = """
import sys, freezegun, splitbrain
splitbrain.Recorder, splitbrain.History, splitbrain.run
before = set(sys.modules)
with freezegun.freeze_time("2030-01-01"):
    print([name for name in sys.modules.keys() - before if name.startswith(("splitbrain", "pandas", "networkx"))])
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"
