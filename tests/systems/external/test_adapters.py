"""Each bundled database runs each of its workloads. `bash .ci/run servers` installs them, and runs this."""

from collections.abc import Callable

import pytest

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.support.units import SECOND
from splitbrain.systems.external.catalogue import DATABASES, missing_driver

pytestmark = pytest.mark.servers
STRONGEST = {"zookeeper": {"reads": "with-write"}}
"""Options of databases whose defaults allow anomalies without any fault."""


def workloads_of(name: str) -> list[str | None]:
    """A database whose driver is missing cannot be loaded. It gets one test, which is skipped."""
    return [None] if missing_driver(name) else [*catalogue.supported_workloads(catalogue.system(name))]


@pytest.mark.parametrize(("name", "workload"), [(name, each) for name in DATABASES for each in workloads_of(name)])
def test_a_short_run_is_valid(name: str, workload: str, installed: Callable[[str], object]) -> None:
    installed(name)
    given = {"mode": "real", "time": 20 * SECOND, "operations": 100, "rate": 200, "options": STRONGEST.get(name, {})}
    result = run(Test(system=name, workload=workload, faults="none", seed=1, **given))
    assert result.record.grade == "valid", result.record.sentence
    done = [op.f for op in result.history.operations if op.outcome == "ok"]
    assert len(done) >= 50
    assert len(set(done)) > 1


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
