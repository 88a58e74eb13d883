"""Follows the guide to client libraries: builds its Go store, finds the bug and applies the fix."""

import re
import runpy
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer, require

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.servers]

DOCS = Path(__file__).parents[3] / "docs"
TRANSCRIPTS = runpy.run_path(str(DOCS / "transcripts.py"))


def exit_code_of(commands: str) -> int:
    *builds, test = map(shlex.split, commands.splitlines())
    for build in builds:
        subprocess.run(build, check=True)
    return subprocess.run([sys.executable, "-m", *test]).returncode  # Other tests import a different `kvstore`.


@pytest.mark.long
def test_the_guide_finds_and_fixes_a_retry_bug(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require("go")
    monkeypatch.chdir(tmp_path)
    guide = (DOCS / "how-to" / "client-library.md").read_text()
    reader = TRANSCRIPTS["Reader"](tmp_path, hides_times=False)
    *files, fix = TRANSCRIPTS["STEP"].finditer(guide)
    without_faults, search, with_faults = re.findall(r"```sh\n(.*?)```", guide, re.DOTALL)
    for file in files:
        reader.follow(file)

    assert exit_code_of(without_faults) == 0
    assert exit_code_of(search) == 1
    reader.follow(fix)
    assert exit_code_of(with_faults) == 0
