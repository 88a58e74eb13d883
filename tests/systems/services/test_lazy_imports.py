"""A lazy import is bound at its first use. That moment must not change a simulated run."""

import subprocess
import sys
from importlib import import_module
from pathlib import Path

import called_service
import pytest
from asked_service import simulated

HELPERS = Path(__file__).parents[2] / "helpers"
LIST_IMPORTS_DURING_RUN = """
import sys, traceback
from splitbrain import run

class Spy:
    def find_spec(self, name, path, target):
        is_in_run = any(frame.f_code.co_name == "drive" for frame, _ in traceback.walk_stack(sys._getframe()))
        if is_in_run and name.startswith("splitbrain"):
            print(name)

sys.meta_path.insert(0, Spy())
result = run(sys.argv[1], seed=1, operations=30, faults="kill,partition", diagnose=False)
print(len(result.history.operations) > 0)
"""


@pytest.mark.slow
@pytest.mark.parametrize("system", ["sharded", "mvcc", "tested_services:correct"])
def test_none_of_our_modules_loads_during_a_run(system):
    output = subprocess.check_output([sys.executable, "-c", LIST_IMPORTS_DURING_RUN, system], cwd=HELPERS, text=True)
    assert output == "True\n"


@pytest.mark.parametrize("first_use", ["in_a_run", "between_runs"])
def test_a_library_s_lazy_clock_is_simulated(first_use, tmp_path, monkeypatch):
    name, folder = f"clock_used_{first_use}", tmp_path / "site-packages"
    folder.mkdir()
    (folder / f"{name}.py").write_text("lazy from time import time\ndef now(): return time()")
    monkeypatch.syspath_prepend(folder)
    library = import_module(name)
    has_simulated_time = f"abs(__import__({name!r}).now() - time.time()) < 1"

    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", has_simulated_time if first_use == "in_a_run" else "True")
    library.now()
    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", has_simulated_time)
