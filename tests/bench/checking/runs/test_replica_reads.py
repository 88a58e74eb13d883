"""The workload `stale_reads` must read every server, and keep a lagging replica apart from a lost write."""

from itertools import product

import pytest
from msgspec.structs import replace
from samples.handmade import MS, build, record

from splitbrain import run
from splitbrain.bench.campaign.grouping.signature import FailureSignature, is_known
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.durability import LAGGING, MISSING, DurableWrites
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import anomaly_of, failure_of


def checked(*replicas: str, server_count: int = 3) -> CheckedRun:
    """Write the keys x and y, and read both from each replica, which is given as the keys that it has."""
    reads = list(product(range(len(replicas)), "xy"))
    steps = [(0, "write", 1, None, "ok", time, time + 1) for time in (0, 2)]
    for position, (number, key) in enumerate(reads):
        time = 40_000 + 2 * position
        steps.append((number, "read", None, 1 if key in replicas[number] else None, "ok", time, time + 1))
    history = build(steps, nemesis=[NemesisEvent(what="heal", time=10 * MS)])
    history = history.with_operations(replace(op, key="xy"[op.index % 2], node=f"c{op.process}") for op in history)
    checker = DurableWrites({op.index: f"n{op.process + 1}" for op in history}, server_count)
    return CheckedRun(record(findings=()), history, (checker.check(history, Budget()),))


def test_a_write_is_missing_if_and_only_if_no_replica_has_it() -> None:
    for replicas in product(("", "x", "y", "xy"), repeat=3):
        if set(replicas) != {"xy"}:
            assert anomaly_of(checked(*replicas)) == (LAGGING if set("".join(replicas)) == {"x", "y"} else MISSING)


def test_an_unread_replica_may_have_the_write() -> None:
    assert anomaly_of(checked("", "")) == LAGGING


def test_the_reason_counts_the_writes_of_each_server() -> None:
    (verdict,) = checked("xy", "", "x", "").verdicts
    assert "n2 and n4 lack 2 acknowledged writes, n3 lacks 1 acknowledged write 39 s after" in verdict.reason
    assert "`liveness`" in verdict.reason


@pytest.mark.parametrize(
    ("pattern", "matches"),
    [
        ("durable-writes*", [True, True]),
        (f"durable-writes: {MISSING}", [False, True]),
        (f"durable-writes: {LAGGING}", [True, False]),
    ],
)
def test_a_known_lag_hides_no_loss(pattern: str, matches: list[bool]) -> None:
    known = {}
    for result in checked("xy", "", ""), checked("x", "", ""):
        failure = failure_of(result)
        assert failure is not None
        signature = FailureSignature("store", None, failure.origin, cause=failure.cause)
        known[signature.key] = is_known(signature, failure.name, ["store"], [pattern])
    assert list(known.values()) == matches


@pytest.mark.parametrize(("clients", "expected"), [(5, ("vacuous", "unread-servers")), (6, ("valid", ""))])
def test_each_node_needs_a_client(clients: int, expected: tuple[str, str]) -> None:
    result = run(
        "durable_nodes:system", workload="stale_reads", servers=6, clients=clients, faults="none", time="1s", seed=1
    )
    assert (result.grade, result.record.reason_code, *result.record.caveats) == expected
