"""Compares verdicts on tiny random histories with a search through every order: `compare_levels.py COUNT [SEED]`."""

import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from random import Random
from typing import Any

from msgspec.structs import replace
from oracles.every_order import Txn, history_of, levels_of, tiny

from splitbrain.checkers.transactions import EVERY, judge, transactions_of
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Value

KINDS = ("lists", "registers", "wild lists", "wild registers", "versions")
"""In wild histories some reads find an arbitrary version. With `versions` the database numbers most writes."""

Versions = Mapping[tuple[str, Value], int]


def compare(seed: int, count: int, kind: str) -> Counter[str]:
    """How many levels of that many histories hold or not. Fails where a verdict is wrong, or missing."""
    random = Random(seed)
    found: Counter[str] = Counter()
    for _ in range(count):
        txns = tiny(random, lists=kind.endswith("lists"))
        txns = _with_random_reads(random, txns) if kind.startswith("wild") else txns
        versions = _versions(random, txns) if kind == "versions" else {}
        verdict = judge(transactions_of(history_of([_numbered(txn, versions) for txn in txns])), EVERY[1:])
        for level, holds in levels_of(txns, partial(_is_older, versions)).items():
            judged = verdict.levels[level]
            found[judged.validity] += 1
            assert judged.validity is (Validity.VALID if holds else Validity.INVALID), (judged, txns, versions)
        verdict.explain()
    return found


def _with_random_reads(random: Random, txns: Sequence[Txn]) -> list[Txn]:
    def read(key: str) -> Value:
        values = (value for txn in txns for f, on, value in txn.steps if on == key and f != "append")
        return random.choice([None, *values])

    return [
        replace(txn, steps=tuple((f, k, read(k) if f == "r" and random.random() < 0.3 else v) for f, k, v in txn.steps))
        for txn in txns
    ]


def _last_writes(txn: Txn) -> dict[str, Value]:
    return {key: value for f, key, value in txn.steps if f != "r"}


def _versions(random: Random, txns: Sequence[Txn]) -> Versions:
    writes = ((txn, write) for txn in txns if txn.outcome == "ok" for write in _last_writes(txn).items())
    return {write: txn.end + random.randrange(5) for txn, write in writes if random.random() < 0.8}


def _numbered(txn: Txn, versions: Versions) -> Txn:
    steps: Any = tuple((*step, versions[step[1:]]) if step[1:] in versions else step for step in txn.steps)
    return replace(txn, steps=steps)


def _is_older(versions: Versions, one: Txn, other: Txn) -> bool:
    return bool(versions) and any(
        a[0] == b[0] and versions[a] < versions[b]
        for a in _last_writes(one).items() & versions.keys()
        for b in _last_writes(other).items() & versions.keys()
    )


if __name__ == "__main__":
    for each in KINDS:
        print(each, dict(compare(int(sys.argv[2]) if len(sys.argv) > 2 else 0, int(sys.argv[1]), each)))  # noqa: T201
