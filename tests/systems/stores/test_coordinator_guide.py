"""Follows the guide to a store with a coordinator, with the quorum store as its two programs."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import quorum_store
from traced import needs_tracer

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.servers, pytest.mark.long]

GUIDE = (Path(__file__).parents[3] / "docs/how-to/own-store.md").read_text().partition("## A store with a coord")[2]
SERVER = shlex.join([sys.executable, "-S", "-B", str(Path(quorum_store.__file__).with_name("server.py"))])
WITHOUT_FAULTS, ADMIN, SEARCH = re.findall(r"^splitbrain (run .*)", GUIDE, re.MULTILINE)


@pytest.mark.parametrize(
    ("flaw", "command", "exit_code", "output"),
    [
        ("none", WITHOUT_FAULTS, 0, "VALID"),
        ("none", ADMIN, 0, "move"),
        ("stuck", f"{SEARCH} --no-shrink", 1, "liveness"),
    ],
    ids=["without faults", "admin", "search"],
)
def test_the_commands_of_the_guide(flaw: str, command: str, exit_code: int, output: str, tmp_path: Path) -> None:
    (tmp_path / "kv.py").write_text(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)[0])
    for group, members in (("coordinator", "${2%:*}"), ("replica", "${4//:7000/}")):
        (tmp_path / group).write_text(f"#!/bin/bash\nexec {SERVER} {flaw} {group} ${{2%:*}} {members}\n")
        (tmp_path / group).chmod(0o755)
    arguments = [sys.executable, "-m", "splitbrain", *command.split(), "--seed", "1", "-j", "1"]
    done = subprocess.run(arguments, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == exit_code, done.stdout + done.stderr
    assert output in done.stdout
