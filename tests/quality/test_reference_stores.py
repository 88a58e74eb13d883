"""The reference stores pass 2,000 runs each, with three to five servers and with their rarest faults named."""

import pytest

from splitbrain import Test, run
from splitbrain.bench.definition.catalogue import system
from splitbrain.nemesis.selection import allowed

RUNS, BATCH, FIRST_SEED = 2000, 100, 890_000
NAMED = (
    ("old-messages", "partition", "crash", "admin"),
    ("old-messages", "moving", "kill", "admin"),
    ("old-messages", "leaders", "crash", "admin", "away"),
    (),  # the default faults
)

pytestmark = [pytest.mark.slow, pytest.mark.long]


def case(name, seed):
    tested, servers = system(name), 3 + seed % 3
    tolerated = allowed(tested.fault_model.among(tested.deploy(servers, None).groups))
    faults = [each for each in NAMED[seed % len(NAMED)] if each in tolerated]
    workload = tested.workloads[seed // 12 % len(tested.workloads)]
    return Test(name, seed=seed, servers=servers, workload=workload, faults=faults or "swarm")


@pytest.mark.parametrize("name", ["paxos", "sharded", "primary_backup", "raft_membership"])
@pytest.mark.parametrize("first", range(FIRST_SEED, FIRST_SEED + RUNS, BATCH))
def test_no_run_fails(name, first):
    records = [run(case(name, seed)).record for seed in range(first, first + BATCH)]
    conclusive = [each for each in records if each.grade not in ("vacuous", "inert")]
    assert {each.command: each.sentence for each in conclusive if each.grade != "valid"} == {}
    assert len(conclusive) >= 0.8 * BATCH
