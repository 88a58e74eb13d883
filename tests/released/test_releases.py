"""What was written against a released version goes on working, and what one stored opens.

The folder of a release holds a program with what it prints, run directories, and command lines with their exit codes.
These files were written with that release and never change. Pages and most logs of the runs are left out.
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from shutil import copytree

import pytest
from traced import needs_tracer

pytestmark = pytest.mark.slow

CORRECTED = {
    "06-lock_service-valid 26 9 unknown 26 13": "06-lock_service-valid 26 9 valid 26 13",
    "12-raft-local-interrupted 10 5 valid 10 13": "12-raft-local-interrupted 10 5 unknown 10 13",
    "evidence True lost write k 1": "evidence True stale read or lost write k 1",
}
"""Lines that were wrong: no model knew what an `increment` is, a history without one answer was valid, and one old
read was taken to prove a loss."""
NOW_READ = {'splitbrain check "$U/histories/worker.json"': 0}
"""Files that a release refused, with the exit code that the release gave them once their fields were named."""
NOW_CRASHES = '"$U/tested_ledger.py" --mode simulated --faults "$U/plan.json"'
"""This server appends behind the zeros that ext4 can leave in its log, and then cannot read the log. It passes only on
the former disk, which left none."""
READS_LATEST = re.compile(" latest|replay --")
IN_ONE_FOLDER = ["0.6", "0.7", "0.7-failures", "0.8", "0.9", "0.10", "0.11", "0.12", "0.13"]
"""The releases whose command lines build on each other."""
RELEASES = sorted(path.parent for path in Path(__file__).parent.glob("*/commands.txt"))


def commands() -> Iterator[object]:
    """Each command line of each release, with its exit code. One that reads `latest` follows the line before it."""
    for release in (each for each in RELEASES if each.name not in IN_ONE_FOLDER):
        before = ""
        for line in (release / "commands.txt").read_text().splitlines():
            code, _, command = line.partition(" ")
            if code != "#":
                script = f"{before}; {command}" if READS_LATEST.search(command) and "&&" not in command else command
                marks = [needs_tracer] if "--mode simulated" in script else []
                expected = NOW_READ.get(command, int(code))
                if NOW_CRASHES in command and code == "0":
                    yield pytest.param(release, script, 1, id=f"{release.name} with zeros {command}", marks=marks)
                    script += " --planner 4"
                yield pytest.param(release, script, expected, id=f"{release.name} {command}", marks=marks)
                before = command


def environment(release: Path, out: Path) -> dict[str, str]:
    """`$U` is the folder of the release, `$OUT` an empty one, and the command is that of this Python."""
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    return {**os.environ, "PATH": path, "U": str(release), "OUT": str(out), "PYTHONPATH": str(release)}


@pytest.mark.sample
@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_released_programs_keep_their_output(release: Path, tmp_path: Path) -> None:
    program = [sys.executable, str(release / "program.py")]
    done = subprocess.run(program, cwd=tmp_path, env=environment(release, tmp_path), capture_output=True, text=True)
    expected = (release / "expected.txt").read_text().splitlines()
    assert done.stdout.splitlines() == [CORRECTED.get(line, line) for line in expected], done.stderr
    assert done.returncode == 0, done.stderr


@pytest.mark.sample
@pytest.mark.parametrize(("release", "command", "code"), list(commands()))
def test_released_commands_keep_their_exit_codes(release: Path, command: str, code: int, tmp_path: Path) -> None:
    require_code(release, command, code, tmp_path)


@pytest.mark.sample
@needs_tracer
@pytest.mark.parametrize("name", IN_ONE_FOLDER)
def test_released_command_sequences_keep_their_exit_codes(name: str, tmp_path: Path) -> None:
    release = Path(__file__).parent / name
    for line in (release / "commands.txt").read_text().splitlines()[1:]:
        code, _, command = line.partition(" ")
        require_code(release, command, int(code), tmp_path)


def require_code(release: Path, command: str, code: int, tmp_path: Path) -> None:
    copy = tmp_path / ".release"  # `shrink` stores its progress in the run.
    if not copy.exists():
        copytree(release, copy)
    done = subprocess.run(
        ["sh", "-c", command],
        cwd=tmp_path,
        env=environment(copy, tmp_path),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    assert done.returncode == code, done.stdout + done.stderr
