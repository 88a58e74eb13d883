"""Counts the caveats of passed runs, by system and by code.

A caveat names something that a run should have tested but did not. Its code is an identifier such as `no-failover`.
"""

from collections import Counter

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
        self._counts: Counter[tuple[str, str]] = Counter()
        self._examples: dict[tuple[str, str], tuple[int, str]] = {}

    def add(self, row: ResultRow) -> None:
        if not row.passed:
            return
        self._passed[row.system] += 1
        for caveat in row.caveats:
            group = (row.system, caveat.code)
            example = (row.seed, caveat.text)
            self._counts[group] += 1
            self._examples[group] = min(example, self._examples.get(group, example))

    def listed(self) -> list[CaveatCount]:
        return [
            CaveatCount(system, code, self._counts[system, code], self._passed[system], seed, text)
            for (system, code), (seed, text) in sorted(self._examples.items())
        ]
