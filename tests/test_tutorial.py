"""The tutorial, followed as a reader does: its commands, its file and its fix."""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from splitbrain.bench.cli.new import TEMPLATES

TUTORIAL = Path(__file__).parents[1] / "docs" / "tutorial"
FAILING = re.compile(r"splitbrain (explain|replay|shrink)|--until-failure|# fails")
"""The commands whose exit code is 1, because they show a failure."""


def blocks(*pages: str) -> Iterator[tuple[str, str]]:
    """The language and the text of each block of code."""
    for page in pages:
        yield from re.findall(r"```(\w*)\n(.*?)```", (TUTORIAL / f"{page}.md").read_text(), re.DOTALL)


def test_the_tutorial_shows_the_code_that_new_writes() -> None:
    files = [path.read_text() for path in (TEMPLATES / "service").glob("*.py")]
    shown = [text for language, text in blocks("store", "fix") if language == "python"]
    assert len(shown) == 3
    for text in shown:
        assert any(" ".join(text.split()) in " ".join(file.split()) for file in files), text


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_the_bug_is_found_fixed_and_kept_as_a_test(tmp_path: Path, brief: None) -> None:
    environment = os.environ | {
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_PLUGINS": "splitbrain.bench.suites.pytest_plugin",
    }
    folder, printed = tmp_path, {}
    for language, text in blocks("split-brain", "store", "fix", "campaign"):
        if language == "toml":
            (folder / "nightly.toml").write_text(text)
        elif language == "diff":
            store, removed = folder / "store.py", re.sub(r"(?m)^-", "", text)
            assert removed in store.read_text()
            store.write_text(store.read_text().replace(removed, ""))
        elif language == "sh":
            for line in text.splitlines():
                words = shlex.split(line, comments=True)
                if words[0] == "cd":
                    folder /= words[1]
                    continue
                command = [sys.executable, "-m", *words]
                done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
                printed[line] = done.stdout + done.stderr
                assert done.returncode == (1 if FAILING.search(line) else 0), f"{line}\n{printed[line]}"
    (found,) = (text for line, text in printed.items() if "--until-failure" in line)
    assert "INVALID  not linearizable: " in found
    assert "raises TimeoutError at store.py:47" in found
    assert "before any other server has it" in " ".join((folder / "test_partition.py").read_text().split())
    assert "1 failed" in printed["pytest test_partition.py  # fails"]
    assert "1 passed" in printed["pytest test_partition.py"]
    assert " passed" in printed["pytest test_store.py"]
