"""Programs that follow the manual of 0.13 or later work, and the data that any release stored opens. See README.md."""

import os
import subprocess
import sys
from pathlib import Path
from shutil import copytree

import pytest
from traced import needs_tracer

pytestmark = [pytest.mark.slow, pytest.mark.sample]

RELEASES = sorted(path.parent.name for path in Path(__file__).parent.glob("*/commands.txt"))
WITHOUT_TRACER = ("0.1", "0.2", "0.3")


@pytest.fixture
def folder(release: str, tmp_path: Path) -> Path:
    """A copy of the release's folder, because `explain` and `shrink` write to a stored run."""
    return Path(copytree(Path(__file__).parent / release, tmp_path / ".release"))


def shell(command: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """Run a command next to the release's folder, with the programs of this Python."""
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    variables = {"PATH": path, "U": str(folder), "OUT": str(folder.parent), "PYTHONPATH": str(folder)}
    return subprocess.run(
        ["sh", "-c", command],
        cwd=folder.parent,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )


@pytest.mark.parametrize("release", RELEASES)
def test_released_programs_keep_their_output(folder: Path) -> None:
    done = shell('python "$U/program.py"', folder)
    assert (done.stdout, done.returncode) == ((folder / "expected.txt").read_text(), 0), done.stderr


@pytest.mark.parametrize(
    "release", [pytest.param(name, marks=() if name in WITHOUT_TRACER else needs_tracer) for name in RELEASES]
)
def test_released_commands_keep_their_exit_codes(folder: Path) -> None:
    differences = []
    for line in (folder / "commands.txt").read_text().splitlines():
        codes, _, command = line.partition(" ")
        if codes != "#" and str((done := shell(command, folder)).returncode) not in codes.split("|"):
            differences.append(f"exit code {done.returncode}: {line}\n{done.stdout}{done.stderr}")
    assert not differences, "\n".join(differences)
