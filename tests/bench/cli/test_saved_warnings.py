"""A series saves the first passing run with each warning."""

from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain.bench.cli import main

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]


@pytest.mark.parametrize("jobs", ["1", "2"])
def test_a_warning_names_its_only_saved_run(jobs: str, capsys: pytest.CaptureFixture[str]) -> None:
    options = ["--seed", "1", "--seeds", "3", "-j", jobs, "--faults", "none", "--time", "2s"]
    assert main.run(["run", "primary_store:with_redirection", *options]) == 0
    [saved] = Path("runs/warnings").iterdir()
    [warning] = [line for line in capsys.readouterr().out.splitlines() if "no shell runs" in line]
    assert ", seed 1: " in warning
    assert warning.endswith(f"(2 other passing runs also had it); saved in {saved}")
    assert main.run(["replay", str(saved)]) == 0
