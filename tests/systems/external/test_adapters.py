"""Each bundled database runs each of its workloads. `bash .ci/run servers` installs them, and runs this."""

from collections.abc import Callable, Iterator

import pytest

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.workloads.watch import Writers
from splitbrain.support.units import SECOND
from splitbrain.systems.external.catalogue import DATABASES, missing_driver

pytestmark = pytest.mark.servers
STRONGEST = {"zookeeper": {"reads": "with-write"}}
"""Options of databases whose defaults allow anomalies without any fault."""


def pairs() -> Iterator[object]:
    """Yield each database with each workload. One that it does not declare only repeats the requests of another."""
    for name in DATABASES:
        if missing_driver(name):  # It cannot be loaded, and its test is skipped.
            yield name, None
            continue
        system = catalogue.system(name)
        for workload in catalogue.supported_workloads(system):
            yield pytest.param(name, workload, marks=() if workload in system.workloads else pytest.mark.long)


def compact_only_at_puts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Debian's etcd 3.4.23 really loses a deletion at which it compacts (etcd#18089, in benchmarks/databases/)."""
    learn = Writers.update
    monkeypatch.setattr(Writers, "update", lambda writers, update: update.op.f == "delete" or learn(writers, update))


@pytest.mark.parametrize(("name", "workload"), [*pairs()])
def test_a_short_run_is_valid(name, workload, installed, monkeypatch) -> None:
    installed(name)
    if name == "etcd":
        compact_only_at_puts(monkeypatch)
    given = {"mode": "real", "time": 20 * SECOND, "operations": 100, "rate": 200, "options": STRONGEST.get(name, {})}
    if name == "galera" and workload != catalogue.system(name).workloads[0]:
        given["servers"] = 1  # Each further node starts with a state transfer, which takes seconds.
    result = run(Test(system=name, workload=workload, faults="none", seed=1, **given))
    assert result.record.grade == "valid", result.record.sentence
    done = [op.f for op in result.history.operations if op.outcome == "ok"]
    assert len(done) >= 50
    assert len(set(done)) > 1 or set(done) == {"txn"}


def test_nats_runs_with_one_server_and_no_election(installed: Callable[[str], object]) -> None:
    installed("nats")
    result = run(
        Test(system="nats", workload="register", mode="real", servers=1, faults="none", seed=1, operations=100)
    )
    assert result.record.grade == "valid", result.record.sentence


@pytest.mark.long
@pytest.mark.parametrize("name", ["nats", "redis", "postgres"])
def test_a_change_stream_is_delivered_and_compacted(name: str, installed: Callable[[str], object]) -> None:
    installed(name)
    result = run(
        Test(
            system=name,
            workload="watch",
            mode="real",
            faults="none",
            seed=1,
            time=20 * SECOND,
            operations=400,
            rate=200,
        )
    )
    assert result.record.grade == "valid", result.record.sentence
    operations = result.history.operations
    compactions = [(op.outcome, op.error) for op in operations if op.f == "compact"]
    assert {outcome for outcome, _ in compactions} - {"info"} == {"ok"}, compactions  # an answer may come too late
    assert any(op.output for op in operations if op.f == "follow")
