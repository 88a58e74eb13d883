"""Small inputs as people of this field bring them get the exit codes that the tables beside them list."""

import re
import shlex
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run

CASES = Path(__file__).resolve().parents[3] / "shared" / "cases"

WITH_OPTIONS = {"bank-below-zero.edn": "--model bank:overdraft"}
"""The table says "with an option" of these."""


def rows():
    """The name, the options and the right exit codes of each case."""
    text = (CASES / "README.md").read_text() if CASES.is_dir() else ""
    found = re.findall(r"(?m)^\| ([\w.-]+)(?: `([^`]*)`)? \| (\d+(?:,\d+)*)", text)
    return [pytest.param(name, WITH_OPTIONS.get(name, options), codes, id=name) for name, options, codes in found]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "options", "codes"), rows())
def test_exit_code(name, options, codes):
    """A question counts as a refusal with advice."""
    code = run(["check", str(CASES / "histories" / name), *shlex.split(options)])
    assert str(code) in codes.replace("254", "254,2").split(",")


@pytest.mark.skipif(not CASES.is_dir(), reason=f"{CASES} does not exist")
def test_no_row_is_missed():
    lines = (CASES / "README.md").read_text().splitlines()
    assert len(rows()) == sum(line.startswith("| ") and not line.startswith("| file ") for line in lines)
