"""Each mistake in the replicating stand-in fails a written schedule, which the correct version passes.

The winner of an election is random, so a schedule repeats its steps until a miss is very unlikely with any seed.
"""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest
from replicated_lab import MISTAKES, build
from traced import needs_tracer

pytestmark = [pytest.mark.skipif(not shutil.which("go"), reason="needs Go"), needs_tracer, pytest.mark.slow]

# Another process runs the test, because the declarations of all copies have the same module names.
PROGRAM = """
import json
from splitbrain import Outline, Plan, Test, WalkStep, run

plan = Plan([], Outline("10s"), steps=[WalkStep(moves, seed) for seed, moves in enumerate({steps})])
options = dict(maxraftstate="{maxraftstate}")
result = run(Test("splitbrain_{lab}.py", seed=1, clients=5, keys=8, plan=plan, options=options, stop_on_violation=True))
print(json.dumps([result.grade, result.record.sentence]))
"""
SERVED = "heal, serve, requests 5, burst 4"
TRAPPED = "heal, isolate actor, trap, requests 2, watch election, wait"


class Schedule(NamedTuple):
    steps: list[str]
    symptoms: tuple[str, ...]
    lab: str = "raft"
    maxraftstate: int = -1


SCHEDULES = {
    # The voter restarts before the winner's first entry. The old leader returns, and asks for a vote in the same term.
    "unsaved-vote": Schedule(
        ["heal, serve, isolate leader, watch election, wait", "heal, isolate actor, power all, rest, serve"] * 20,
        ("one-leader-per-term",),
    ),
    # Figure 8: two leaders get different entries. The first spreads its entry, and then the second overwrites it.
    "old-term-commit": Schedule(
        [SERVED, TRAPPED, f"{TRAPPED}, rest", "heal, isolate actor, serve"] * 8,
        ("log-agreement",),
        lab="raft_library",
    ),
    # An overtaken request removes committed entries from the follower, just before it takes over.
    "truncation-without-conflict": Schedule(
        ["delay, requests 5, count 16, wait, heal, isolate leader, serve"] * 60, ("not linearizable", "out of range")
    ),
    # Responses are lost, and the retries reach servers that have restarted from a snapshot.
    "snapshot-without-duplicate-table": Schedule(
        ["lose-responses, serve, requests 5, rest, power all"] * 8,
        ("duplicate append",),
        maxraftstate=1,
    ),
    # An old leader accepts requests, returns, and applies its successor's entries at their indexes.
    "reused-index": Schedule(
        [SERVED, "isolate leader, requests 3, serve, burst 4", "heal, isolate follower, serve"] * 8,
        ("not linearizable",),
    ),
    # Clients read at the old leader after a write at the new one.
    "local-read": Schedule(
        [SERVED, "isolate leader, serve, read leader, read leader, read leader, rest"] * 4, ("stale read",)
    ),
}


def verdict(project: Path, schedule: Schedule, mistake: str | None) -> list[str]:
    build(project, schedule.lab, mistake)
    command = [sys.executable, "-c", PROGRAM.format(**schedule._asdict())]
    return json.loads(subprocess.check_output(command, cwd=project))


@pytest.mark.long_except("old-term-commit")
@pytest.mark.sample
@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_fails_its_schedule(tmp_path: Path, mistake: str) -> None:
    grade, sentence = verdict(tmp_path, SCHEDULES[mistake], mistake)
    assert grade in ("invalid", "crashed"), sentence
    assert any(symptom in sentence for symptom in SCHEDULES[mistake].symptoms), sentence


@pytest.mark.long_except("local-read")
@pytest.mark.sample
@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_correct_version_passes_each_schedule(tmp_path: Path, mistake: str) -> None:
    grade, sentence = verdict(tmp_path, SCHEDULES[mistake], None)
    assert grade == "valid", sentence
