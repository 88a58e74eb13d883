"""Counts the caveats of passed runs, by system and by code.

A caveat names something that a run should have tested but did not. Its code is an identifier such as `no-failover`.
Other runs can make up for a missing failover or fault. They cannot supply a run's missing evidence, such as its final
reads, so all other caveats remain warnings.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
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
        self._failed_over: set[str] = set()
        self._faults: defaultdict[int, _FiredFaults] = defaultdict(_FiredFaults)
        self._counts: Counter[_Key] = Counter()
        self._examples: dict[_Key, tuple[int, str]] = {}

    def add(self, row: ResultRow, test_index: int = 0) -> None:
        """Count a run of the test with this index in the plan."""
        if row.tested and row.tested.failovers:
            self._failed_over.add(row.system)
        if not row.passed:
            return
        self._passed[row.system] += 1
        self._faults[test_index].add(row)
        for caveat in row.caveats:
            key = _Key(row.system, caveat.code, test_index, caveat.fault)
            example = (row.seed, caveat.text)
            self._counts[key] += 1
            self._examples[key] = min(example, self._examples.get(key, example))

    def listed(self) -> list[CaveatCount]:
        """Return the caveats of all runs."""
        return self._totals(self._counts)

    def warnings(self) -> list[CaveatCount]:
        """Return the caveats that no other run has made up for."""
        return self._totals(key for key in self._counts if not self._is_covered(key))

    def _is_covered(self, key: _Key) -> bool:
        if key.fault:
            return key.fault in self._faults[key.test_index].names
        if key.code == "no-failover":
            return key.system in self._failed_over
        return key.code == "fault-never-fired" and self._faults[key.test_index].have_all_fired

    def _totals(self, keys: Iterable[_Key]) -> list[CaveatCount]:
        groups = defaultdict(list)
        for key in sorted(keys):
            groups[key.system, key.code, key.fault].append(key)
        totals = []
        for (system, code, _), group in groups.items():
            seed, text = min(self._examples[key] for key in group)
            count = sum(self._counts[key] for key in group)
            totals.append(CaveatCount(system, code, count, self._passed[system], seed, text))
        return totals


class _Key(NamedTuple):
    system: str
    code: str
    test_index: int
    fault: str


@dataclass
class _FiredFaults:
    """Tracks whether the runs of one test have together injected every requested fault."""

    have_all_fired: bool = False
    names: set[str] = field(default_factory=set)

    def add(self, row: ResultRow) -> None:
        fault_types = row.tested.episodes if row.tested else ()
        for fault_type in fault_types:
            self.names |= {fault_type, fault_type.partition(".")[0]}  # `messages.drop` also satisfies `messages`.
        requested = {name.strip() for name in row.faults.split(",")}
        # Rows do not count patterns or scheduled faults, so these must all fire in one run. A run whose faults a search
        # chose is no evidence of that, because it never gets this caveat.
        fired_in_this_run = row.is_from_seed and all(caveat.code != "fault-never-fired" for caveat in row.caveats)
        self.have_all_fired |= fired_in_this_run or requested <= self.names
