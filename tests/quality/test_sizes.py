"""What a system promises holds for a cluster of any size, since what it tolerates depends on that."""

import pytest
from campaign import run_seed, sizes

from splitbrain.bench.definition.catalogue import SYSTEMS, system

SEEDS = 3

pytestmark = [pytest.mark.slow, pytest.mark.long]


@pytest.mark.parametrize(("name", "servers"), [(name, servers) for name in SYSTEMS for servers in sizes(name)])
def test_correct_systems_of_any_size_are_not_invalid(name: str, servers: int) -> None:
    for seed in range(SEEDS):
        record = run_seed(name, system(name).workloads[0], seed, servers=servers).record
        assert record.grade not in ("invalid", "crashed"), f"seed {seed}: {record.sentence}"
