"""Printed commands are pasted into a shell, and do what the sentence before them says."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import graded_register
import pytest

from splitbrain.bench.exit_codes import BAD_INPUT

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform == "win32", reason="the commands are for sh")]

RUN = "splitbrain run store.py --bug forgets --faults kill --seed 1"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    folder = tmp_path / "my project"
    (folder / "below").mkdir(parents=True)
    shutil.copy(graded_register.__file__, folder / "store.py")
    monkeypatch.chdir(folder)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    return folder


def run_shell(command, code=1, folder="."):
    done = subprocess.run(command, shell=True, cwd=folder, capture_output=True, text=True)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def commands_in(printed):
    found = re.findall(r"(?m)(?:^E? +|: )((?:PYTHONPATH=\S+ )?splitbrain (?:run|replay|explain|shrink) .*)$", printed)
    assert found, printed
    return found


def change(file):
    Path(file).write_text(Path(file).read_text().replace("HEALTHY = 8", "HEALTHY = 9"))


@pytest.mark.long
def test_printed_commands_quote_paths_with_spaces():
    printed = run_shell(f"{RUN} --runs-dir 'my runs'") + run_shell("splitbrain shrink --runs-dir 'my runs'")
    printed += run_shell(f"{RUN} --seeds 2 --runs-dir 'my runs'")
    for command in set(commands_in(printed)):
        run_shell(command)


@pytest.mark.long
def test_printed_commands_work_for_a_copied_run():
    assert re.search(
        r"splitbrain show (\S+)\nReproduce:  splitbrain replay \1/smallest\n", run_shell(f"{RUN} --shrink")
    )
    shutil.copytree("runs/latest", "from CI")
    shutil.rmtree("runs")
    for folder, run in ((".", "'from CI'"), ("below", "'../from CI'"), ("..", "'my project/from CI'")):
        (command,) = commands_in(run_shell(f"splitbrain explain {run}", folder=folder))
        assert "the event logs are equal" in run_shell(command, folder=folder)
    explanation = json.loads(run_shell("splitbrain explain 'from CI' --json"))["explanation"]
    assert explanation["replay"] == "splitbrain replay 'from CI/smallest'"


@pytest.mark.long
def test_printed_commands_ignore_defaults_added_later():
    first = json.loads(run_shell(f"{RUN} --json -q"))
    Path("pyproject.toml").write_text("[tool.splitbrain]\noperations = 4\n")
    (command,) = commands_in(run_shell("splitbrain explain"))
    assert json.loads(run_shell(f"{command} --json -q"))["violation"] == first["violation"]


@pytest.mark.long
def test_a_changed_file_affects_replay_but_not_explain():
    run_shell(RUN)
    explanation = run_shell("splitbrain explain")
    assert "Reproduce:" in explanation
    change("store.py")
    assert run_shell("splitbrain explain") == explanation
    assert "store.py has changed" in run_shell("splitbrain replay --exact", BAD_INPUT)
    Path("store.py").unlink()
    assert run_shell("splitbrain explain") == explanation


@pytest.mark.sample
def test_a_campaign_is_not_resumed_with_a_changed_import():
    Path("main.py").write_text("from store import system\n")
    campaign = "splitbrain campaign main.py --bug forgets --faults kill --jobs 1 --keep 0"
    run_shell(f"{campaign} --seeds 1")
    run_shell(f"{campaign} --seeds 2 --resume")
    change("store.py")
    assert "store.py has changed" in run_shell(f"{campaign} --seeds 3 --resume", BAD_INPUT)


@pytest.mark.long_except("package.store")
@pytest.mark.sample
@pytest.mark.parametrize("module", ["store", "package.store"])
def test_printed_commands_find_a_system_that_only_pytest_imports(module):
    file = Path("tests", *module.split(".")).with_suffix(".py")
    file.parent.mkdir(parents=True)
    Path("store.py").rename(file)
    Path("tests/test_store.py").write_text(
        f"import splitbrain\nfrom {module} import system\n"
        "def test():\n    splitbrain.verify(system, bug='forgets', faults='kill', seed=1)\n"
    )
    commands = set(commands_in(run_shell("pytest -q -p no:cacheprovider")))
    assert len(commands) == 3  # replay, shrink and run
    for command in commands:
        assert "INVALID" in run_shell(command)
