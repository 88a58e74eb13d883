"""Tracks the crash points and suspension points (*sites*) tried for each system, in `runs/sites.json`.

The file also has the position at which each search stopped, so that the next one continues from there.

A *move* is a step that drives servers into rare code, such as deposing the leader.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import RunDirectoryError
from splitbrain.nemesis.cluster.suspension_points import STALL
from splitbrain.nemesis.injection.point_kinds import coverage_key, kind_of
from splitbrain.nemesis.search_tuning import MAY_REST, RESTING_RUNS
from splitbrain.reports.formatting.text import pluralize, variant
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.support import output_file
from splitbrain.support.masking import unmasked

from ..definition.test import Test
from ..storage.file_names import SITES
from ..storage.run_directory import wrap_os_errors

FORMAT: Final = 1


class SearchPosition(msgspec.Struct, frozen=True, omit_defaults=True):
    """How far the searches of one test have come.

    Attributes:
        turns: The number of runs of each strategy, which selects its next variant (rotation.py).
        leads: How far each strategy is ahead of its share of the work (cost_accounting.py).
        settled: The features that a run was planned to have, or that do not suit the system (features.py).
    """

    turns: dict[str, int] = {}
    leads: dict[str, int] = {}
    settled: tuple[str, ...] = ()


@dataclass
class CoverageTable:
    """`tried` counts the faults at each site. `failing` are those that this search blames or suspects for a failure."""

    tried: Counter[str] = field(default_factory=Counter)
    failing: set[str] = field(default_factory=set)
    unlocalized: set[str] = field(default_factory=set)
    """The keys of the failures that it could not trace to a site."""
    disabled_until: dict[str, float] = field(default_factory=dict)
    """For each suspended move or fault type, the run count at which the search may use it again."""
    runs: int = 0
    position: SearchPosition = field(default_factory=SearchPosition)

    @property
    def avoided(self) -> set[str]:
        """The risky moves and fault types that the next run must not use."""
        return {name for name, until in self.disabled_until.items() if self.runs < until}

    def take_stall_points(self) -> CoverageTable:
        """Remove the suspension points from this table, and return them as a new one."""
        points = [site for site in self.tried if kind_of(site) == STALL]
        return CoverageTable(Counter({site: self.tried.pop(site) for site in points}))

    def add(self, run: RunCoverage) -> None:
        self.runs += 1
        self.tried.update(run.tried + run.stalled)  # crash points and suspension points
        self.failing.update(run.blamed[-1:])  # If the failure needs several sites, skipping the last avoids it.
        self.failing.update(filter(None, [run.suspect]))
        self.unlocalized.update(filter(None, [run.unplaced]))
        # A move with this fault type caused a failure without a crash point. Skip the type for a few runs, or each of
        # them would fail before it reaches the rare points.
        if run.masked_by in MAY_REST:
            self.disabled_until[run.masked_by] = self.runs + RESTING_RUNS
        self.disabled_until |= dict.fromkeys(run.avoided, inf)


class _Stored(msgspec.Struct):
    format: int = FORMAT
    tried: dict[str, dict[str, int]] = {}
    """For each system, the number of faults at each site."""
    positions: dict[str, SearchPosition] = {}


def key_of(test: Test) -> str:
    """Return the key of the test's table. It omits the program version, so a new version's new sites come first."""
    return ", ".join(
        filter(None, (test.system, test.workload, pluralize(test.servers, "server"), variant(test.bug, test.options)))
    )


def read_table(runs: Path, key: str) -> CoverageTable:
    """Raises RunDirectoryError if the file is there, and cannot be read."""
    stored = _read(runs / SITES)
    return CoverageTable(Counter(stored.tried.get(key, {})), position=stored.positions.get(key, SearchPosition()))


def write_tables(runs: Path, tables: Mapping[str, CoverageTable]) -> None:
    """Failing sites are stored as not tried, so that the next search begins with them. Raises RunDirectoryError."""
    path = runs / SITES
    stored = _read(path)
    for key, table in tables.items():
        failing = table.failing | {coverage_key(site, in_upgrade=True) for site in table.failing}
        stored.tried[key] = {site: tries for site, tries in table.tried.items() if site not in failing}
        stored.positions[key] = table.position
    with wrap_os_errors(path):
        runs.mkdir(parents=True, exist_ok=True)
        output_file.write(path, [msgspec.json.format(msgspec.json.encode(stored, order="deterministic")), b"\n"])


def _read(path: Path) -> _Stored:
    advice = "delete the file to restart the search"
    try:
        stored = msgspec.json.decode(unmasked(path.read_bytes()), type=_Stored)
    except FileNotFoundError:
        return _Stored()
    except (OSError, msgspec.DecodeError) as error:
        raise RunDirectoryError(f"{path}: invalid crash-point table: {error}: {advice}") from None
    if stored.format > FORMAT:
        raise RunDirectoryError(f"{path}: written by a newer version of Splitbrain: upgrade, or {advice}")
    return stored
