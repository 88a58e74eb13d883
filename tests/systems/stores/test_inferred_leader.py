"""Faults on the leader of a declared store hit the server that accepts writes, or the run has a caveat."""

import subprocess
from shutil import copy

import pytest
from third_party_data import SERVERS, require
from traced import needs_tracer

from splitbrain import Fault, run

pytestmark = [needs_tracer, pytest.mark.slow]

RAFT = SERVERS / "newcomer"
PAUSES = [Fault(family="pause", on="leader", at=f"{at}ms", lasts="30ms") for at in (100, 400, 700)]


def paused(system="system", routing="rejects", **options):
    result = run(f"routing_stores:{system}", options={"routing": routing}, faults=PAUSES, time="1s", seed=1, **options)
    assert result.grade == "valid"
    return result.record


@pytest.mark.parametrize("system", ["system", "with_status"])
def test_responses_identify_the_leader_even_against_its_status(system):
    record = paused(system)
    assert [effect.targets for effect in record.effects] == [("n2",)] * 3
    assert "random-target" not in {caveat.code for caveat in record.caveats}


@pytest.mark.parametrize("options", [{"routing": "forwards"}, {"routing": "shards"}], ids=str)
def test_without_a_known_leader_the_run_has_a_caveat(options):
    record = paused(**options)
    assert record.tested.failovers is None
    assert "random-target" in {caveat.code for caveat in record.caveats}


@pytest.mark.long
def test_isolating_the_leader_of_raft_always_causes_a_failover(tmp_path):
    subprocess.run(["cc", "-O1", "-w", "-o", tmp_path / "kvd", require(RAFT / "kvd.c")], check=True)
    declaration = copy(RAFT / "kv.py", tmp_path / "newcomer_raft.py")
    isolation = Fault(family="partition", shape="isolate", on="leader", at="200ms", lasts="2s")
    for seed in range(9):
        result = run(f"{declaration}:system", faults=[isolation], time="2500ms", timeout="200ms", seed=seed)
        assert result.grade == "valid"
        assert result.record.tested.failovers >= 1
