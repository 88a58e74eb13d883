"""Enumerates the possible writers of open reads, for the levels that the polygraph search does not decide.

An *open read* is one that several writes could explain. For example, a read of an absent key saw the initial state (the
writer INITIAL) or any delete. `read.writers` maps each candidate to its value. verdict.py checks the cases: a level
holds if one case satisfies it. `t` is a transaction number, and `k` a key number.
"""

from array import array
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import product
from math import prod
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.transactions.columns import Transactions
from splitbrain.histories.transactions.open_reads import INITIAL, AmbiguousRead
from splitbrain.support.time_limit import count_steps, in_time

from ..models.values import canonical
from .anomalies import Anomaly, flattened

MAX_CASES: Final = 500
MAX_STEPS: Final = 300_000
"""How many cases are tried at most, and how many steps they may have together. The first is always tried."""


class Cases:
    """Assignments of one writer to each open read. If `complete`, iteration yields all of them.

    Otherwise there are too many, and each case differs from the previous one in a single read, which `avoid` chooses.
    """

    def __init__(self, transactions: Transactions) -> None:
        self.transactions = transactions
        # `transactions.key` has one entry per step.
        self.limit = max(1, min(MAX_CASES, MAX_STEPS // len(transactions.key)))
        # Both are indexed by (reader, open read): its key number, and its candidate writers.
        self.keys = {(t, read): transactions.key[step] for t, step, read in transactions.open}
        self.writers = {each: self._likeliest(*each) for each in self.keys}
        self.complete = len(self.keys) <= self.limit and prod(map(len, self.writers.values())) <= self.limit
        self.changes: Counter[tuple[int, AmbiguousRead]] = Counter()  # How often each (reader, read) was advanced.

    def __iter__(self) -> Iterator[Transactions]:
        """Yield the transactions with their open reads resolved, likeliest case first."""
        if self.complete:
            for writers in product(*self.writers.values()):
                yield self._resolved(dict(zip(self.writers, writers, strict=True)))
            return
        for number in range(self.limit):
            if self.changes.total() < number:  # `avoid` changed no read after the last case, so it would repeat.
                return
            yield self._resolved(
                {read: candidates[self.changes[read] % len(candidates)] for read, candidates in self.writers.items()}
            )

    def avoid(self, anomaly: Anomaly) -> None:
        """Advance one open read that is involved in the anomaly to its next candidate writer."""
        reasons = [*flattened(anomaly.reasons)]
        involved = {anomaly.reader, *(t for reason in reasons for t in (reason.before, reason.after, reason.witness))}
        keys = {anomaly.key, *(reason.key for reason in reasons)}
        reads = (
            each for each, k in self.keys.items() if each[0] in involved and self.transactions.key_named(k) in keys
        )
        # Advance the read that has changed least, unless it has been through all its candidates.
        if changeable := [read for read in reads if self.changes[read] < len(self.writers[read])]:
            self.changes[min(changeable, key=self.changes.__getitem__)] += 1

    def _likeliest(self, t: int, read: AmbiguousRead) -> list[int]:
        """Sort the candidates: writers that precede the reader (latest first), the initial state, and then the rest."""
        transactions = self.transactions

        def distance(writer: int) -> tuple[int, int]:
            if writer == INITIAL:
                return 0, 1
            return (
                (0, -transactions.return_[writer])
                if transactions.precedes(writer, t)
                else (1, transactions.return_[writer])
            )

        count_steps(len(read.writers))
        return sorted(read.writers.keys() - {t}, key=distance)

    def _resolved(self, chosen: Mapping[tuple[int, AmbiguousRead], int]) -> Transactions:
        """Return the transactions in which each open read returns the value of its `chosen` writer."""
        transactions = self.transactions

        @cache
        def versions_of(k: int) -> dict[object, int]:
            return {canonical(value): version for version, value in enumerate(transactions.elements_of(k), 1)}

        def value(t: int, read: AmbiguousRead) -> Any:
            writer = chosen.get((t, read), INITIAL)
            return None if writer == INITIAL else read.writers[writer]

        def steps_of(t: int) -> list[Any]:
            steps: Any = transactions.steps_of(t)
            return [(*step[:2], value(t, step[2])) if type(step[2]) is AmbiguousRead else step for step in steps]

        # `place` has the version of each step, counted from 1. Version 0 is the initial state.
        step_versions = array("i", transactions.place)
        for t, step, read in in_time(transactions.open):
            step_versions[step] = (
                0 if chosen[t, read] == INITIAL else versions_of(transactions.key[step])[canonical(value(t, read))]
            )
        return replace(transactions, place=step_versions, steps_of=steps_of, open=())
