"""A failing run of each bundled system, with its story and its report."""

from math import inf
from pathlib import Path
from unittest.mock import patch

import pytest
from campaign import made
from record import table

from splitbrain import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.run import RunResult
from splitbrain.checkers.checker import Budget

QUICK = ("exactly_once", "versioned")
EVERY_SYSTEM = [
    pytest.param(name, marks=() if name in QUICK else pytest.mark.slow) for name in SYSTEMS if system(name).bugs
]


def failing_run(name: str, directory: Path) -> RunResult:
    """The run that finds a bug of the system; if possible one that only clients see."""
    known = table()
    bug = min(system(name).bugs, key=lambda bug: known[f"{name}/{bug}"][2:] != ["linearizable"])
    workload, seed, *_ = known[f"{name}/{bug}"]
    with patch("splitbrain.bench.inquiry.inquiry.SECONDS", inf):  # The story must not depend on the machine's speed.
        return run(made(name, str(workload), int(str(seed)), bug), directory, budget=Budget(None), trials=False)
