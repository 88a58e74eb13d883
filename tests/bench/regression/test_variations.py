"""The variations that a regression test tries once it passes."""

from itertools import pairwise

from splitbrain import Fault, Request, Test
from splitbrain.bench.regression.variations import FIRST_SEED, shrunk_variations, variation
from splitbrain.support.units import SECOND


def test_variations_stretch_all_times_together():
    kill = Fault(family="kill", on="s1", at="1s", lasts="1s")
    test = Test("raft", schedule=[kill], requests=[Request("read", "x", at=SECOND)], time="2s", timeout="1s")
    times = {
        (each.schedule[0].at, each.schedule[0].lasts, each.requests[0].at, each.timeout, each.time // 2)
        for each in shrunk_variations(test, 0)
    }
    assert times == {(factor * SECOND,) * 5 for factor in (1, 2, 4)}


def test_consecutive_seeds_spread_the_times_evenly():
    kill = Fault(family="kill", at="1s", lasts="1s")
    test = Test("raft", schedule=[kill], requests=[Request("read", "x", at=SECOND)], time="2s", timeout="1s")
    varied = [variation(test, FIRST_SEED + number) for number in range(32)]
    assert all(each.requests[0].at == each.schedule[0].at < each.time for each in varied)
    assert all(each.timeout >= test.timeout for each in varied)
    times = sorted(each.schedule[0].at / SECOND for each in varied)
    assert max(later / earlier for earlier, later in pairwise([0.7, *times, 2])) < 1.07  # Random ones leave about 1.14.
