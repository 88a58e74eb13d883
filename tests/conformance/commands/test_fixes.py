"""After an edit, both replays, the emitted test, the search and the campaign agree on whether the failure is gone."""

import json
import os
import shlex
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.sample]

SEEDS = {"counter": "--faults kill --seeds 6", "shelf": "--seeds 29"}
"""The search's first run with more keys has the seed 20."""


def python(folder, line):
    """Run a module in a new process, which sees the edit."""
    environment = os.environ | {"PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, "-m", *shlex.split(line)]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


def campaign(system):
    return f"splitbrain campaign edited:{system} {SEEDS[system]} --no-shrink --keep 1 -j1"


@pytest.fixture(scope="module")
def failed_project(tmp_path_factory):
    """A function that lets a campaign find a system's bug. It returns the folder, and the original and shrunk run."""

    @cache
    def find(system):
        folder = tmp_path_factory.mktemp(system)
        shutil.copy(Path(__file__).with_name("edited.py"), folder)
        assert python(folder, campaign(system)).returncode == 1
        shrunk = json.loads(python(folder, "splitbrain shrink --emit-test test_bug.py --json -j1").stdout)
        return folder, shrunk["recorded"], shrunk["run"]

    return find


@pytest.mark.parametrize(
    ("system", "build", "exit_code"),
    [
        ("counter", "buggy", 1),
        ("counter", "fixed", 0),
        ("counter", "garbled", 2),
        ("counter", "dead", 2),
        ("counter", "refusing", 2),
        ("shelf", "fixed", 0),
        pytest.param("shelf", "buggy", 1, marks=pytest.mark.long),
    ],
)
def test_all_commands_agree(system, build, exit_code, failed_project, tmp_path):
    found_in, original, shrunk = failed_project(system)
    folder = shutil.copytree(found_in, tmp_path / "project", symlinks=True)
    source = folder / "edited.py"
    source.write_text(source.read_text().replace('BUILD = "buggy"', f'BUILD = "{build}"'))

    results = {
        "original": python(folder, f"splitbrain replay {original}"),
        "shrunk": python(folder, f"splitbrain replay {shrunk}"),
        "search": python(
            folder, f"splitbrain run edited:{system} --until-failure --seed 0 {SEEDS[system]} --no-shrink -j1"
        ),
    }
    assert {name: each.returncode for name, each in results.items()} == dict.fromkeys(results, exit_code)
    assert ["is gone" in results[name].stdout for name in ("original", "shrunk")] == [exit_code == 0] * 2

    tested = python(folder, "pytest -q -p no:cacheprovider test_bug.py")
    assert ("1 failed" if exit_code else "1 passed") in tested.stdout

    tracked = python(folder, campaign(system))
    _, asks_for_seeds, request = tracked.stdout.partition("Resolve:")
    if asks_for_seeds and exit_code == 0:
        tracked = python(folder, request.splitlines()[0])
    assert (tracked.returncode == 0, "resolved:" in tracked.stdout) == (exit_code == 0,) * 2, tracked.stdout
