"""With default settings, broken systems do not pass, correct ones do, and no file or secret is at risk.

Each case is a shell command in a copy of `project/`, whose files describe the systems.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

pytestmark = [pytest.mark.slow, pytest.mark.sample]

RETRIES = "--seed 0 --seeds 6 --operations 200 --rate 300 --faults packets.reset,kill"
COMMANDS = {
    "lost keys": ("pytest -q failing_tests.py::test_lost_keys", {1}),
    "outer space": ("splitbrain check spaces.tsv", {1, 2}),
    "truncated file": ("splitbrain check cut.csv", {2}),
    "saved truncated file": (
        """python -c 'import splitbrain as s; s.save(s.load("cut.csv"), "new.jsonl")' && splitbrain check new.jsonl""",
        {2},
    ),
    "skipped test": ("pytest -q failing_tests.py::test_two_systems", {1}),
    "fix that refuses requests": (
        "splitbrain run nodes.py --seed 1 --faults kill --until-failure; splitbrain shrink --emit-test test_bug.py && "
        "sed -i.old '/^system/s/amnesia/refuses/' nodes.py && pytest -q test_bug.py",
        {1},
    ),
    "misnamed group": ("splitbrain campaign nodes.py:misnamed --seeds 20", {254}),
    "dead task": ("splitbrain campaign aio.py:janitor --seeds 5", {1}),
    "secret": (
        "API_TOKEN=not-a-real-token splitbrain run aio.py:token --seed 1 --faults kill; "
        "zgrep -q not-a-real-token runs/latest/trace.json.gz runs/latest/report.html",
        {1},
    ),
    "report over a history": ("cp cut.csv mine.csv; splitbrain check --report mine.csv spaces.tsv", {254}),
    "slow restart": ("splitbrain campaign nodes.py:slow_restart --seeds 20", {0}),
}
STORE_COMMANDS = {
    "repeated cas": (f"splitbrain run stores.py:casdup {RETRIES}", {1, 2}),
    "deduplicated cas": (f"splitbrain run stores.py:deduplicates {RETRIES}", {0}),
    "retry storm": (
        "splitbrain campaign stores.py:storm --seed 11 --seeds 5 --operations 60 -o values=small --faults partition",
        {1, 2},
    ),
    "log outside": ("splitbrain run stores.py:outside --seed 1 --seeds 6 --operations 60 --faults power", {1, 2}),
    "HTTP/1.0": ("splitbrain campaign stores.py:old --seeds 6 --operations 60 -o values=small", {0}),
}


@pytest.fixture
def project(tmp_path):
    return shutil.copytree(Path(__file__).parent / "project", tmp_path / "project")


def run(command, project):
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    variables = {**os.environ, "PATH": path, "PYTHONPATH": "."}
    return subprocess.run(
        ["sh", "-c", command], cwd=project, env=variables, capture_output=True, text=True, check=False
    )


@pytest.mark.skipif(not shutil.which("zgrep"), reason="needs a Unix shell")
@pytest.mark.parametrize(("command", "exit_codes"), COMMANDS.values(), ids=COMMANDS)
def test_exit_code(command, exit_codes, project):
    result = run(command, project)
    assert result.returncode in exit_codes, result.stdout + result.stderr


@needs_tracer
@pytest.mark.skipif(not shutil.which("cc"), reason="needs a C compiler")
@pytest.mark.parametrize(("command", "exit_codes"), STORE_COMMANDS.values(), ids=STORE_COMMANDS)
def test_exit_code_for_a_store(command, exit_codes, project):
    subprocess.run(["cc", "-w", "-pthread", "-o", "kvd", "kvd.c"], cwd=project, check=True)
    result = run(command, project)
    assert result.returncode in exit_codes, result.stdout + result.stderr
