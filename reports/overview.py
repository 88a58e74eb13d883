"""The page of a campaign: a single HTML file that needs no network."""

from collections.abc import Sequence
from dataclasses import dataclass

from .branches import Branches
from .picture import Picture
from .templating import render_template


@dataclass(frozen=True)
class Example:
    """One of the runs with the same cause. `report` is a link to its page, "" if the run was not kept."""

    seed: int
    command: str
    report: str


@dataclass(frozen=True)
class Cause:
    """The runs that failed in the same way. The sentence and the picture are those of the first example."""

    name: str
    grade: str
    count: int
    marks: Sequence[str]
    sentence: str
    picture: Picture | None
    examples: Sequence[Example]
    options: str = ""


@dataclass(frozen=True)
class Variant:
    """The numbers of tests of one system that have the same bug and options."""

    options: str
    passed: int
    failed: int
    undecided: int


@dataclass(frozen=True)
class SystemResults:
    """The numbers of tests of one system, the causes of those that did not pass, and what all have tested."""

    name: str
    variants: Sequence[Variant]
    causes: Sequence[Cause]
    tested: str = ""
    coverage: Branches | None = None

    @property
    def failed(self) -> str:
        """The name of the system if a test failed, with the options if they are those of all failures; else ""."""
        options = [each.options for each in self.variants if each.failed]
        return "" if not options else f"{self.name} ({options[0]})" if options[1:] == [] and options[0] else self.name


@dataclass(frozen=True)
class Overview:
    """The content of the page. `kinds` are the rows of the table of all tests, under its `columns`.

    `times` has, for equal parts of the campaign, a title and the numbers of tests that passed, failed, or did neither.
    """

    name: str
    extent: str
    sentence: str
    systems: Sequence[SystemResults]
    more_causes: int
    columns: Sequence[str]
    kinds: Sequence[Sequence[str]]
    times: Sequence[tuple[str, tuple[int, int, int]]]
    origin: str

    @property
    def title(self) -> str:
        """The result of the campaign in a few words."""
        failed = [each.failed for each in self.systems if each.failed]
        if failed:
            return f"{failed[0]} failed" if len(failed) == 1 else f"{len(failed)} of {len(self.systems)} systems failed"
        if any(each.undecided for system in self.systems for each in system.variants):
            return "No test failed, but some had no verdict"
        return "All tests passed" if self.systems else "No test has ended"


def render_overview(overview: Overview) -> str:
    """The page as HTML."""
    return render_template("campaign.html", page=overview, bars=_bars(overview.times))


@dataclass(frozen=True)
class _Part:
    tone: str
    top: float
    height: float


@dataclass(frozen=True)
class _Bar:
    title: str
    parts: Sequence[_Part]


def _bars(times: Sequence[tuple[str, tuple[int, int, int]]]) -> list[_Bar]:
    """A bar for each part of the campaign, as high as it had tests; 100 is the highest."""
    most = max((sum(counts) for _, counts in times), default=0) or 1
    bars = []
    for title, counts in times:
        top, parts = 100.0, []
        for tone, count in zip(("good", "bad", "unsure"), counts, strict=True):
            if count:
                height = 100 * count / most
                top -= height
                parts.append(_Part(tone, round(top, 2), round(height, 2)))
        bars.append(_Bar(title, parts))
    return bars
