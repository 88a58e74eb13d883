"""Every planted bug is found under the default faults, and correct systems are left alone.

Most bugs are searched for. A rare one has a stored plan (tests/helpers/stored_plans.py), and only `.ci/long` searches
for it. That script also runs campaigns over many seeds.
"""

import pytest
from campaign import run_finding_bug
from seed_search import first, is_inconclusive, seeds, seeds_and_workloads
from stored_plans import ENTRIES, stored

from splitbrain import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system

VALID = 6
"""So many runs of each correct system and workload must be valid."""
EMPTY = 4
"""So many may prove nothing meanwhile."""

BUGS = [f"{name}/{bug}" for name in SYSTEMS for bug in system(name).bugs]
RARE = [name for name in ENTRIES if "/" in name]
NEVER_SERVE = {"snapshot/one-marker"}
"""The documented effect of these bugs is that no operation completes, even without faults."""


def test_all_rare_bugs_are_planted_bugs() -> None:
    assert {*RARE} <= {*BUGS}


@pytest.mark.slow_except("siblings/drops-siblings")
@pytest.mark.sample
@pytest.mark.parametrize("bug", BUGS)
def test_every_planted_bug_is_found(bug: str) -> None:
    result = run_finding_bug(*bug.split("/"))
    assert result.found_by
    if result.found_by == ("liveness",):  # A variant that never works would fail in this way too.
        healthy = run(result.test.system, bug=result.test.bug, workload=result.test.workload, faults="none", seed=1)
        serves = any(operation.outcome == "ok" for operation in healthy.history.operations)
        assert serves == (bug not in NEVER_SERVE)


@pytest.mark.slow
@pytest.mark.parametrize("bug", RARE)
def test_the_correct_twin_survives_the_plan_of_a_rare_bug(bug: str) -> None:
    result = run(stored(bug, bug=None))
    assert result or is_inconclusive(result), result


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("bug", RARE)
def test_the_default_faults_find_a_rare_bug(bug: str) -> None:
    assert first(seeds_and_workloads(*bug.split("/"), count=5000), lambda result: result.grade == "invalid").found_by


@pytest.mark.slow_except("few-lock_service-increment")
@pytest.mark.parametrize(
    ("name", "workload"), [(name, workload) for name in SYSTEMS for workload in system(name).workloads]
)
def test_correct_systems_are_valid(name: str, workload: str, share: float) -> None:
    wanted = round(VALID * share)
    tests = seeds(name, wanted + EMPTY, workload=workload)
    for _ in range(wanted):
        result = first(tests, lambda result: not is_inconclusive(result))
        assert result, result


@pytest.mark.parametrize(
    ("name", "workload", "seed"),
    [
        ("mapreduce", "mapreduce", 853),  # a worker that gave a task up went on with the timer of that one
        ("berkeley", "time_together", 756),  # a correction from before a restart was applied after it
    ],
)
def test_the_seeds_of_fixed_bugs_pass(name: str, workload: str, seed: int) -> None:
    result = run(name, workload=workload, seed=seed)
    assert result or is_inconclusive(result), result
