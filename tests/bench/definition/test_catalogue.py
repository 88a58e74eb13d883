"""Which workloads a system serves."""

import pytest
from seed_search import passing

from splitbrain import Test, UsageError, run
from splitbrain.bench.definition.catalogue import SYSTEMS, supported_workloads, system

REGISTERS = [name for name in SYSTEMS if "register" in system(name).workloads]


@pytest.mark.parametrize("name", REGISTERS)
def test_register_systems_support_the_read_write_workload(name: str) -> None:
    result = passing(name, workload="read_write")
    assert {operation.f for operation in result.history} == {"read", "write"}


def test_implied_workloads_are_listed_last_and_once() -> None:
    assert supported_workloads(system("paxos")) == ("register", "kv", "readers", "read_write")
    assert supported_workloads(system("zookeeper")) == ("register", "readers", "set", "read_write", "stale_reads")
    with pytest.raises(UsageError, match="does not support the workload read_write: choose ping, or pass your own"):
        run(Test(system="ping_pong", workload="read_write", seed=1))
