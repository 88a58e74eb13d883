"""The triggers of quorum churn in Maelstrom programs."""

import shlex
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import Outline, Plan, Scene, Test, run
from splitbrain.nemesis.search_tuning import MIN_ELECTION_NS

NODE = shlex.join(
    [sys.executable, str(Path(__file__).parents[1] / "runtimes" / "maelstrom" / "maelstrom_nodes" / "quorum.py")]
)


@needs_tracer
@pytest.mark.slow
def test_a_response_ends_a_step_before_its_deadline():
    plan = Plan([], Outline("30s"), walk=[Scene(writes=1, ends_at="response")] * 2)
    test = Test("maelstrom", binaries={"node": NODE}, workload="lin_kv", mode="simulated", servers=3, plan=plan)
    first, second = run(test).record.effects
    assert second.started - first.started < MIN_ELECTION_NS
