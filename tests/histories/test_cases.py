"""Small histories, written as people of this field write them, get the exit codes that `cases.txt` lists."""

import shlex
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run

CASES = Path(__file__).with_name("cases")
LINES = CASES.with_suffix(".txt").read_text().splitlines()
ROWS = [shlex.split(line) for line in LINES if not line.startswith("#")]


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[1])
def test_each_case_has_its_expected_exit_code(row):
    codes, name, *options = row
    assert (CASES / name).exists()
    assert str(run(["check", str(CASES / name), *options])) in codes.split(",")
