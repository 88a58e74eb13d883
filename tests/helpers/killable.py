"""A campaign in a process of its own, which something happens to at any moment. It is kept in the present directory."""

import json
import os
import random
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

CYCLES = int(os.environ.get("SPLITBRAIN_CYCLES", "1"))
"""How often tests try it; 20 by hand."""
SEEDS, KEPT = 30, 3
SYSTEM = ("ping_pong", "--bug", "previous-ping", "--faults", "none")
DIRECTORY = Path("runs/ping_pong")
RESULTS = DIRECTORY / "results.jsonl"


def start_campaign(*more: str) -> subprocess.Popen[bytes]:
    """Begin the campaign, or go on with it. All its tests fail, and it keeps examples."""
    command = [sys.executable, "-m", "splitbrain", "campaign", *SYSTEM, "--seeds", str(SEEDS), "--keep", str(KEPT)]
    return subprocess.Popen([*command, *more], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def wait_for_random_progress(process: subprocess.Popen[bytes], seed: int) -> None:
    """Wait until as many tests are over as the seed says, then a little: after the last test, examples are kept."""
    chance = random.Random(seed)
    wanted = chance.randint(1, SEEDS)
    while process.poll() is None and len(lines()) < wanted:
        _wait(process, 0.01)
    _wait(process, chance.uniform(0, 0.1))


def lines() -> Sequence[str]:
    """What is written of tests that are over."""
    return RESULTS.read_text().splitlines(keepends=True) if RESULTS.exists() else []


def require_complete() -> None:
    """Each test has one line, and as many examples as are wanted are kept, and linked."""
    rows = [json.loads(line) for line in lines()]
    assert sorted((row["number"], row["grade"]) for row in rows) == [(number, "invalid") for number in range(SEEDS)]
    kept = [path.parent for path in DIRECTORY.glob("*/test.json")]
    page = (DIRECTORY / "index.html").read_text()
    assert len(kept) == KEPT
    assert all((path / "report.html").exists() and f'href="{path.name}/report.html"' in page for path in kept)


def _wait(process: subprocess.Popen[bytes], seconds: float) -> None:
    with suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
