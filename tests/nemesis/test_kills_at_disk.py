"""The kills of traced programs that wait for a write or a sync."""

from collections import Counter
from dataclasses import replace
from functools import partial
from random import Random

from splitbrain.bench.definition import catalogue
from splitbrain.nemesis.fault import Trigger
from splitbrain.nemesis.schedule import DISK_MOMENTS, plan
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
    assert moments.keys() == DISK_MOMENTS.keys()
    assert moments.most_common()[0][0] == ("writes", "after_send")
    assert kills / 4 < moments.total() < kills / 2
