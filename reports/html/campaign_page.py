"""The content of a campaign page. `splitbrain serve` shows the same tables of failure groups and runs.

bench/campaign/output/page.py fills these classes, and templates/campaign.html renders them. A `tone` selects a colour,
such as `good`, `bad` or `dim`. A `status`, such as `new`, compares a failure group with earlier campaign runs.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ..metrics.branches import Branches
from ..model.assertions import Share, shares_sentence
from ..model.run_counts import RunCounts
from .templating import render_template


@dataclass(frozen=True)
class TrendPoint:
    """A failure group in one campaign run. `status` is "" if the group was not open then."""

    campaign: str
    status: str = ""
    tone: str = "dim"
    failures: int = 0
    failed_reruns: int = 0
    runs: int | None = None


@dataclass(frozen=True, kw_only=True)
class FailureGroupRow:
    """A row of the failure table: `failures` of `runs` failed in this way.

    `summary`, `required_faults` and the URL `report` belong to the group's example, and are "" if unknown.
    The expanded row shows `details` and `commands` (both with labels), and `examples` (a seed and a URL each).
    """

    status: str
    tone: str
    name: str
    summary: str
    system: str
    options: str
    failures: int
    runs: int | None
    required_faults: str
    report: str
    trend: Sequence[TrendPoint] = ()
    details: Sequence[tuple[str, str]] = ()
    commands: Sequence[tuple[str, str]] = ()
    examples: Sequence[tuple[int, str]] = ()

    @property
    def trend_heights(self) -> list[float]:
        """Each point's failure rate relative to the highest. Releases up to 0.7 stored only counts."""
        has_rates = all(point.runs for point in self.trend if point.failures)
        values = [point.failures / (point.runs or 1) if has_rates else point.failures for point in self.trend]
        return [value / (max(values) or 1) for value in values]


@dataclass(frozen=True, kw_only=True)
class ListedRun:
    """A row of the run list. `report` is a URL, or "" if the run was not saved.

    `command` is "" if the seed alone does not reproduce the run.
    """

    seed: int
    verdict: str
    failure: str
    system: str
    configuration: str
    operations: int
    faults: int
    seconds: float
    report: str
    command: str


@dataclass(frozen=True)
class SystemTotals:
    """A row of the totals table. `cells` are by column name, and `passing_run` is the system's saved passing run."""

    cells: Mapping[str, str]
    passing_run: ListedRun | None = None


@dataclass(frozen=True)
class SystemCoverage:
    """The faults, branches and assertions that all runs of one system exercised."""

    name: str
    tested: RunCounts
    branches: Branches | None = None
    shares: Sequence[Share] = ()  # For each assertion, how many runs met it.
    pairs: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """How often each fault of a walk has begun at each moment."""

    @property
    def moments(self) -> list[str]:
        return [*dict.fromkeys(moment for moment, _ in self.pairs)]

    @property
    def paired_faults(self) -> list[str]:
        return [*dict.fromkeys(fault for _, fault in self.pairs)]

    @property
    def shares_sentence(self) -> str:
        return shares_sentence(self.shares)


@dataclass(frozen=True, kw_only=True)
class Overview:
    """The page. `title` counts the failure groups; `outcome` and `grades` count the runs.

    The first row of `configurations` contains the column names.
    """

    name: str
    verdict: str
    tone: str
    extent: str  # The number of runs, and the time that they took.
    title: str
    outcome: str
    grades: str
    groups: Sequence[FailureGroupRow]
    omitted_groups: int
    runs: Sequence[ListedRun]
    total_runs: int
    systems: Sequence[SystemCoverage]
    configurations: Sequence[Sequence[str]]
    origin: str  # The code versions, for the footer.
    caveats: Sequence[str] = ()
    totals: Sequence[SystemTotals] = ()
    coverage: Sequence[str] = ()  # What the search has tried, and what it has not reached.

    @property
    def totals_columns(self) -> list[str]:
        """The columns of the totals table that have a value for some system."""
        return [name for name in self.totals[0].cells if any(row.cells[name] != "-" for row in self.totals)]

    @property
    def fault_types(self) -> list[str]:
        """The fault types that had an effect on any system. `episodes` counts such faults by type."""
        return sorted({family for system in self.systems for family in system.tested.episodes})


def render_overview(overview: Overview) -> str:
    """Render the page as a self-contained HTML file."""
    return render_template("campaign.html", page=overview)
