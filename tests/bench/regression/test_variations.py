"""The variants that a regression test tries once it passes."""

from splitbrain import Fault, Request, Test
from splitbrain.bench.regression.variations import shrunk_variations
from splitbrain.support.units import SECOND


def test_variants_stretch_all_times_together():
    kill = Fault(family="kill", on="s1", at="1s", lasts="1s")
    test = Test("raft", schedule=[kill], requests=[Request("read", "x", at=SECOND)], time="2s", timeout="1s")
    times = {
        (each.schedule[0].at, each.schedule[0].lasts, each.requests[0].at, each.timeout, each.time // 2)
        for each in shrunk_variations(test, 0)
    }
    assert times == {(factor * SECOND,) * 5 for factor in (1, 2, 4)}
