"""Each kind of liveness violation shrinks to a regression test, which only the broken system fails."""

import pytest
from msgspec.structs import replace
from seed_search import failing

from splitbrain import Fault, Outline, Plan, run
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.model.failure import has_same_failure

NOISE = Fault(family="messages.delay", at="100ms", lasts="200ms", rate=0.5, delay="5ms")
OUTAGE = Fault(family="pause", on="s1", at="20s", lasts="8s")
ONLY_THE_ENDING = Plan([], Outline("1s"), is_generated=True)
VIOLATIONS = {  # system, bug, settings, reason, and the most faults and successful operations that remain
    "calm": ("single", "long-silence", {"time": "12s", "rate": 5}, "calm", 0, 1),
    "scheduled outage": (
        "with_failover", "slow-failover", {"faults": [NOISE, OUTAGE], "time": "30s", "rate": 3}, "outage", 1, 3,
    ),
    "absence in the ending": ("with_failover", "stuck-replica", {"faults": "kill,pause"}, "outage", 3, 6),
    "failover in the ending": ("with_failover", "slow-failover", {}, "outage", 2, 6),
    "restart in the ending": (
        "single", "no-restart", {"faults": "kill", "plan": ONLY_THE_ENDING}, "read after kill", 1, 3,
    ),
}  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("kind", VIOLATIONS)
def test_a_violation_shrinks_to_a_regression_test(kind):
    system, bug, settings, reason, max_faults, max_successes = VIOLATIONS[kind]
    failed = failing(f"silent_nodes:{system}", bug=bug, **settings)
    assert failed.record.liveness.reason == reason

    shrunk = shrink(failed).result
    assert shrunk.record.faults_begun <= max_faults
    assert sum(op.outcome == "ok" for op in shrunk.history) <= max_successes
    assert has_same_failure(failed, run(shrunk.test))

    repaired = run(replace(shrunk.test, bug=None))
    assert repaired.exit_code == 0, repaired
    assert all(op.outcome == "ok" for op in repaired.history)
