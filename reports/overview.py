"""The page of a campaign: a single HTML file that needs no network."""

from collections.abc import Sequence
from dataclasses import dataclass

from .assertions import Share, shares_sentence
from .branches import Branches
from .picture import Picture
from .story.story import Event, Story
from .templating import render_template
from .times import TimeFormat


@dataclass(frozen=True)
class Example:
    """One of the runs with the same cause. `report` is a link to its page, "" if the run was not kept."""

    seed: int
    report: str


@dataclass(frozen=True)
class Symptom:
    """A further way in which the runs of a cause failed, with the sentence of its example."""

    name: str
    count: int
    sentence: str
    example: Example


@dataclass(frozen=True, kw_only=True)
class Cause:
    """One thing to fix. The sentence, the story and the picture are those of the first example, shrunk if possible.

    `mark` is its status, such as `new`, in the colour `tone`. `facts` are pairs of a label and a text. `remedy` is a
    command that shrinks the run, if that is still to be done.
    """

    anchor: str
    name: str
    system: str
    options: str
    grade: str
    failed: bool
    count: int
    mark: str
    tone: str
    needs: str
    function: str
    sentence: str
    facts: Sequence[tuple[str, str]]
    story: Story | None
    suspects: Sequence[Event]
    clock: TimeFormat
    evidence: Sequence[str]
    picture: Picture | None
    command: str
    is_shrunk: bool
    remedy: str
    examples: Sequence[Example]
    others: Sequence[Symptom]


@dataclass(frozen=True, kw_only=True)
class Absence:
    """An open cause of earlier campaigns that this one did not have. `report` is a link to its example, or ""."""

    name: str
    options: str
    sentence: str
    mark: str
    tone: str
    evidence: str
    report: str


@dataclass(frozen=True)
class Variant:
    """The tests of one system that have the same bug and options, with the `causes` whose example is one of them.

    They also had the `shared` causes, each so many times, which stand under other tests.
    """

    options: str
    passed: int
    failed: int
    known: int
    undecided: int
    causes: Sequence[Cause] = ()
    shared: Sequence[tuple[Cause, int]] = ()


@dataclass(frozen=True)
class SystemResults:
    """The tests of one system, and what they have tested."""

    name: str
    variants: Sequence[Variant]
    tested: str = ""
    coverage: Branches | None = None
    shares: Sequence[Share] = ()

    @property
    def shares_sentence(self) -> str:
        return shares_sentence(self.shares)


@dataclass(frozen=True)
class Overview:
    """The content of the page. `kinds` are the rows of the table of all tests, under its `columns`.

    `title` counts the causes, and `outcome` and `grades` count the runs.
    `previous` is the name of the last campaign, "" if there was none.
    `times` has, for equal parts of the campaign, a title and the numbers of tests that passed, failed, or did neither.
    """

    name: str
    extent: str
    title: str
    outcome: str
    grades: str
    systems: Sequence[SystemResults]
    causes: Sequence[Cause]
    more_causes: int
    previous: str
    absent: Sequence[Absence]
    columns: Sequence[str]
    kinds: Sequence[Sequence[str]]
    times: Sequence[tuple[str, tuple[int, int, int]]]
    origin: str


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
