"""A test as data: what is left out, and what cannot be meant."""

import msgspec
import numpy as np
import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.definition.catalogue import BUNDLED, system


@pytest.mark.parametrize("name", ["raft", "ping_pong", "transactions", "pysyncobj"])
def test_omitted_options_default_to_the_systems_values(name: str) -> None:
    tested, test = system(name), Test(system=name, seed=1)
    assert (test.workload, test.servers) == (tested.workloads[0], tested.servers)
    assert test.mode == "simulated"
    test = Test(system=name, mode="real", network="loopback") if tested.database else test  # The simulator caps `rate`.
    assert {field: getattr(test, field) for field in tested.defaults} == dict(tested.defaults)


@pytest.mark.slow
def test_every_system_has_a_test_by_default() -> None:
    for name in BUNDLED:
        assert Test(system=name, seed=0).workload in system(name).workloads


def test_explicit_options_are_preserved() -> None:
    test = Test(system="raft", workload="kv", seed=1, servers=3, operations=7)
    assert (test.workload, test.servers, test.operations) == ("kv", 3, 7)
    assert msgspec.convert(msgspec.to_builtins(test), Test) == test


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"time": 20}, 'time is 20 ns: expected a duration with a unit, such as "20s"'),
        ({"timeout": 0.5}, "timeout is 0.5: expected a duration with a unit"),
        ({"servers": "3"}, "servers is '3': expected an integer"),
        ({"clients": 0}, "clients is 0: expected at least 1"),
        ({"seed": -1}, "seed is -1: expected at least 0"),
    ],
)
def test_invalid_numbers_are_rejected(given: dict[str, object], message: str) -> None:
    with pytest.raises(UsageError) as raised:
        Test(**{"system": "raft", "seed": 1, **given})  # type: ignore[arg-type]
    assert str(raised.value).startswith(message)


def test_numpy_numbers_are_accepted() -> None:
    test = Test(system="raft", seed=np.int64(3), operations=np.int32(50))  # type: ignore[arg-type]
    assert test == Test(system="raft", seed=3, operations=50)
    assert type(test.seed) is int
