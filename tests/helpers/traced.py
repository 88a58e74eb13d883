"""Marks and paths for the tests of the tracer."""

import shutil
from pathlib import Path

import pytest

from splitbrain.bench.worlds.tracer.self_test import obstacle

PROGRAMS = Path(__file__).parents[1] / "bench" / "worlds" / "traced_programs"

needs_tracer = pytest.mark.skipif(bool(obstacle()), reason=obstacle())


def require(tool: str) -> None:
    """Skip the test if the program is not installed."""
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not installed")
