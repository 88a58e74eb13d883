"""Counts the caveats of passed runs, by system and by code.

A caveat names something that a run should have tested but did not. Its code is an identifier such as `no-failover`.
Other runs can make up for a caveat by reaching its subject. The others remain warnings.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from msgspec import Struct

from splitbrain.reports.formatting.text import pluralize

from ..execution.row import ResultRow


class CaveatCount(Struct, frozen=True):
    """Of a system's `passed` runs, `count` have a caveat with this `code`. `text` is that of the lowest `seed`."""

    system: str
    code: str
    count: int
    passed: int
    seed: int
    text: str

    @property
    def sentence(self) -> str:
        example = f"seed {self.seed}" if self.count == 1 else f"such as seed {self.seed}"
        return f"caveat in {self.count:,} of {pluralize(self.passed, 'passed run')} ({example}): {self.text}"


class CaveatCounts:
    """The totals do not depend on the order in which runs finish."""

    def __init__(self) -> None:
        self._passed: Counter[str] = Counter()
        self._reached: defaultdict[str, set[str]] = defaultdict(set)
        self._counts: Counter[_Key] = Counter()
        self._examples: dict[_Key, tuple[int, str]] = {}

    def add(self, row: ResultRow) -> None:
        if row.tested:
            self._reached[row.system].update(row.tested.reached)
        if not row.passed:
            return
        self._passed[row.system] += 1
        for caveat in row.caveats:
            key = _Key(row.system, caveat.code, caveat.subject or caveat.fault)
            example = (row.seed, caveat.text)
            self._counts[key] += 1
            self._examples[key] = min(example, self._examples.get(key, example))

    def listed(self) -> list[CaveatCount]:
        """Return the caveats of all runs."""
        return self._totals(self._counts)

    def warnings(self) -> list[CaveatCount]:
        """Return the caveats that no other run has made up for."""
        return self._totals(key for key in self._counts if key.subject not in self._reached[key.system])

    def _totals(self, keys: Iterable[_Key]) -> list[CaveatCount]:
        return [
            CaveatCount(key.system, key.code, self._counts[key], self._passed[key.system], *self._examples[key])
            for key in sorted(keys)
        ]


class _Key(NamedTuple):
    system: str
    code: str
    subject: str
