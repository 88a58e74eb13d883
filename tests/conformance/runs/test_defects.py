"""Each workload passes a correct store, and gives each defect the verdict in verdicts.py."""

from functools import cache, partial
from itertools import islice

import pytest

from splitbrain.bench.definition.catalogue import WORKLOADS
from splitbrain.checkers.verdict import Validity

from .cluster import run_against
from .stores import Correct, DiscardedUpdates, LostLastUpdate
from .verdicts import DATA_TYPES, EXPECTED, INVALID, LIVENESS, TABLE, UNKNOWN, VALID, Exempt, accepted_verdicts

PAIRS = [pair for pair, verdict in EXPECTED.items() if not isinstance(verdict, Exempt)]


@pytest.fixture(
    params=[pytest.param(1, id="few"), pytest.param(10, id="many", marks=[pytest.mark.slow, pytest.mark.long])]
)
def run_count(request):
    return request.param


def test_every_workload_has_a_row():
    assert set(TABLE) == set(WORKLOADS)


@pytest.mark.parametrize("workload", TABLE)
def test_a_correct_store_is_valid(workload, run_count):
    for seed in range(run_count):
        result = run_correct_store(workload, seed)
        assert (verdict_of(result), result.record.caveats) == (VALID, ()), f"seed {seed}: {result.record.sentence}"


@pytest.mark.sample
@pytest.mark.parametrize(("workload", "defect"), PAIRS)
def test_a_defect_gets_its_verdict(workload, defect, run_count):
    accepted = accepted_verdicts(EXPECTED[workload, defect])
    results = list(islice(runs_with_defect(workload, defect, range(50 * run_count)), run_count))
    assert len(results) == run_count, "the defect occurs too rarely"
    for result in results:
        assert verdict_of(result) in accepted, f"seed {result.test.seed}: {result.record.sentence}"


@pytest.mark.sample
@pytest.mark.parametrize("workload", ["rw", "transactions"])
def test_a_probe_does_not_overwrite_a_lost_update(workload):
    """With a single client, no other client's probe reads the key first."""
    make_store = partial(LostLastUpdate, DATA_TYPES[workload], 0)
    runs = [run_against(make_store, workload, seed, clients=1, rate=5) for seed in range(20)]
    assert {verdict_of(result) for result, has_defect in runs if has_defect} == {INVALID}


def test_a_probe_always_changes_a_counter():
    make_store = partial(DiscardedUpdates, DATA_TYPES["g_counter"], 0)
    runs = [run_against(make_store, "g_counter", seed, clients=1) for seed in range(20)]
    assert {verdict_of(result) for result, _ in runs} == {INVALID}


def runs_with_defect(workload, defect, seeds):
    """Yield the result of each run in which the defect occurred. The store decides that, whatever the verdict."""
    for seed in seeds:
        make_store = partial(defect, DATA_TYPES[workload], seed, first_final_request(workload, seed))
        result, has_defect = run_against(make_store, workload, seed)
        if has_defect:
            yield result


def run_correct_store(workload, seed):
    result, _ = run_against(partial(Correct, DATA_TYPES[workload], seed), workload, seed)
    return result


@cache
def first_final_request(workload, seed):
    """A store cannot tell a final read from a probe. Runs are deterministic, so an earlier run shows its id."""
    return run_correct_store(workload, seed).timing.first_final


def verdict_of(result):
    if result.grade == "invalid":
        has_violation = any(verdict.validity is Validity.INVALID for verdict in result.verdicts)
        return INVALID if has_violation else LIVENESS
    return {"valid": VALID, "unknown": UNKNOWN, "vacuous": UNKNOWN}.get(result.grade, result.grade)
