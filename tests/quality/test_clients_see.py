"""Bugs that clients can see are seen by them, and not only by invariants; and every invariant finds a bug."""

import pytest
from seed_search import first, seeds
from stored_plans import ENTRIES, stored

from splitbrain.bench.definition.catalogue import system

pytestmark = pytest.mark.slow

WORKLOAD = {
    "exactly_once": "kv",
    "versioned": "versioned",
    "primary_backup": "register",
    "transfer-forgets-duplicates": "kv",
    "transfer-repeated": "kv",
    "early-repetition": "kv",
    "accepts-old-view": "kv",
}
"""The workload of a system, and the one that shows a bug best where it is another."""


@pytest.mark.parametrize(
    ("name", "bug"),
    [(name, bug) for name in ("exactly_once", "versioned", "primary_backup") for bug in system(name).bugs],
)
def test_clients_see_every_planted_bug(name: str, bug: str) -> None:
    rare = f"{name}/{bug}"
    tests = [stored(rare)] if rare in ENTRIES else seeds(name, bug=bug, workload=WORKLOAD.get(bug, WORKLOAD[name]))
    assert first(tests, lambda result: "linearizable" in result.found_by).grade == "invalid"


@pytest.mark.parametrize(
    ("bug", "invariant"),
    [
        ("no-backup-ack", "accepted-first"),
        ("early-repetition", "accepted-first"),
        ("no-view-ack", "views"),
        ("uninitialised-promoted", "one-primary"),
        ("transfer-repeated", "backup-equal"),
    ],
)
def test_every_invariant_finds_a_bug(bug: str, invariant: str) -> None:
    tests = seeds("primary_backup", bug=bug, workload="register")
    assert first(tests, lambda result: invariant in result.found_by).grade == "invalid"
