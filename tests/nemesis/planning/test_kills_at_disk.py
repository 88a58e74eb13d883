"""The kills of traced programs that wait for a write or a sync."""

from collections import Counter
from dataclasses import replace
from functools import partial
from random import Random

import pytest

from splitbrain.bench.definition import catalogue
from splitbrain.nemesis.fault import Trigger
from splitbrain.nemesis.planning.placement import DISK_EVENT_WEIGHTS
from splitbrain.nemesis.planning.schedule import plan
from splitbrain.support.units import SECOND

MODEL = catalogue.system("maelstrom_restarts").fault_model


def test_some_kills_wait_for_the_disk_and_all_other_faults_stay() -> None:
    draw = partial(plan, "swarm", groups=dict.fromkeys("abc", "server"), messages=(), duration=100 * SECOND)
    kills, moments = 0, Counter[tuple[str, str]]()
    for seed in range(100):
        plain, traced = (draw(model=replace(MODEL, traced=traced), random=Random(seed)) for traced in (False, True))
        for before, fault in zip(plain, traced, strict=True):
            kills += fault.family == "kill"
            if fault != before:
                assert fault.family == "kill"
                assert isinstance(fault.at, Trigger)
                assert (fault.unit, fault.begins) == (before.unit, before.begins)
                moments[fault.at.moment, fault.at.type] += 1
    assert moments.keys() == DISK_EVENT_WEIGHTS.keys()
    assert moments.most_common()[0][0] == ("writes", "after_send")
    assert kills / 4 < moments.total() < kills / 2


@pytest.mark.parametrize(("servers", "blocks"), [("a", True), ("abc", False)])
def test_kills_of_a_single_server_block_a_write_first(servers: str, blocks: bool) -> None:
    faults = plan(
        "kill",
        model=replace(catalogue.system("etcd").fault_model, traced=True),
        groups=dict.fromkeys(servers, "server"),
        messages=(),
        duration=300 * SECOND,
        random=Random(1),
    )
    at_writes = [each.at for each in faults if isinstance(each.at, Trigger) and each.at.moment == "writes"]
    assert at_writes
    assert any(trigger.wait for trigger in at_writes) == blocks
