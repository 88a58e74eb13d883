"""Hot-key runs find reads without write-back, and correct systems pass them."""

from collections import Counter

import pytest
from seed_search import first, seeds
from traced import needs_tracer

from splitbrain import Test, run
from splitbrain.bench.search.hot_key import with_hot_key
from splitbrain.bench.search.scheduler import kinds_of

EXTERNAL = [needs_tracer, pytest.mark.long]


def test_most_requests_read_one_key_while_the_links_of_clients_are_affected_too():
    result = run(with_hot_key(Test("raft", servers=3, seed=1)))
    requests = Counter((op.f, op.key) for op in result.history.operations if op.invoked < result.record.healed_at)
    assert result.grade == "valid"
    assert requests.keys() == {("read", "x"), ("write", "x")}
    assert requests["read", "x"] > 2 * requests["write", "x"]
    assert {each.family for each in result.record.effects if "c0" in each.targets} == {
        "messages.delay",
        "messages.loss",
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "options"),
    [("quorum_register:system", {}), pytest.param("leaderless_store:system", {"reads": "plain"}, marks=EXTERNAL)],
)
def test_a_read_without_write_back_is_found(system, options):
    failed = first(map(with_hot_key, seeds(system, 20, options=options)), lambda result: result.found_by)
    assert failed.found_by == ("linearizable",)


@pytest.mark.slow
@pytest.mark.parametrize(
    "system",
    ["paxos", "primary_backup", "tested_services:correct", pytest.param("leaderless_store:system", marks=EXTERNAL)],
)
def test_a_correct_system_passes(system):
    assert {run(with_hot_key(test)).grade for test in seeds(system, 3)} == {"valid"}


@pytest.mark.parametrize("options", [{"faults": "kill,partition"}, {"rate": 5}, {"clients": 1}])
def test_the_options_of_a_test_are_respected(options):
    assert "hot" not in kinds_of(Test("paxos", **options))


def test_a_workload_without_plain_reads_and_writes_gets_no_hot_key_runs():
    assert "hot" in kinds_of(Test("raft"))
    assert "hot" not in kinds_of(Test("lock_service"))
