"""Compares verdicts on tiny histories of deletes and scans with a search through every order.

python tests/helpers/compare_scans.py COUNT [SEED]
"""

import sys
from collections import Counter
from random import Random

from oracles.every_order import history_of
from oracles.every_scan import levels_of, tiny

from splitbrain.checkers.transactions import EVERY, judge, transactions_of
from splitbrain.histories.history import History
from splitbrain.histories.operation import BY_KEY


def compare(seed: int, count: int) -> Counter[str]:
    """How many levels hold or not, and in how many histories one is `unknown`. Fails where a verdict is wrong."""
    random = Random(seed)
    found: Counter[str] = Counter()
    for _ in range(count):
        txns, first = tiny(random)
        initial = (BY_KEY, tuple(first.items())) if first else None
        verdict = judge(transactions_of(History(history_of(txns).operations, initial=initial)), EVERY)
        expected = levels_of(txns, first)
        for level, holds in expected.items():
            judged = verdict.levels[level]
            assert judged.validity != ("invalid" if holds else "valid"), (judged, txns, first)
        validities = [str(verdict.levels[level].validity) for level in expected]
        found.update(each for each in validities if each != "unknown")
        found["unknown"] += "unknown" in validities
        found.update(each.title for each in verdict.anomalies.values())
        verdict.explain()
    return found


if __name__ == "__main__":
    print(dict(compare(int(sys.argv[2]) if len(sys.argv) > 2 else 0, int(sys.argv[1]))))  # noqa: T201
