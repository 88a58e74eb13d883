"""Each bundled database is started, asked and ended. `bash .ci/run servers` installs them, and runs this."""

from collections.abc import Callable

import pytest

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.support.units import SECOND
from splitbrain.systems.external.catalogue import DATABASES

pytestmark = pytest.mark.servers
STRONGEST = {"zookeeper": {"reads": "with-write"}}
"""Options of databases whose defaults allow stale reads without any fault."""


@pytest.mark.parametrize("name", DATABASES)
def test_a_short_run_is_valid(name: str, installed: Callable[[str], object]) -> None:
    installed(name)
    given = {"mode": "real", "time": 20 * SECOND, "operations": 100, "rate": 100, "options": STRONGEST.get(name, {})}
    result = run(Test(system=name, workload=catalogue.system(name).workloads[0], faults="none", seed=1, **given))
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
