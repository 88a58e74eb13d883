"""Services and clients on libraries, as they come from their packages, in the simulator: the same in every process."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

HELPERS = Path(__file__).parents[2] / "helpers"
PROGRAM = """
import sys
from splitbrain import Test, run
result = run(Test(system=sys.argv[1], seed=1, operations=30, faults="partition,pause"))
print(result.record.grade, result.record.event_log)
"""
LIBRARIES = {"aiohttp": ["aiohttp"], "redis": ["redis"], "starlette": ["starlette", "uvicorn", "httpx"]}


@pytest.mark.parametrize("library", LIBRARIES)
@pytest.mark.slow
@pytest.mark.long_except("redis")
def test_libraries_run_unmodified_and_deterministically(library: str) -> None:
    for package in LIBRARIES[library]:
        pytest.importorskip(package)
    said = {
        subprocess.run(
            [sys.executable, "-c", PROGRAM, f"{library}_service:system"],
            capture_output=True,
            text=True,
            check=True,
            env={**os.environ, "PYTHONPATH": str(HELPERS), "PYTHONHASHSEED": "0"},
        ).stdout
        for _ in range(2)
    }
    assert len(said) == 1
    assert said.pop().startswith("valid ")
