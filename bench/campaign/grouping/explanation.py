"""Explains a symptom by its kept run: the story, the faults that it needs, and the code in which it ends."""

import re
from dataclasses import dataclass
from pathlib import Path

from splitbrain.nemesis.family import Family
from splitbrain.reports.model.record import Finding, Size
from splitbrain.reports.model.trace_summary import Event, TraceSummary

from ...runner.replay_command import replay_command
from ...storage.file_names import REPORT, SHRUNK_DIR
from ...storage.run_directory import Results, read_results
from ..execution.row import ResultRow


@dataclass(frozen=True)
class Explanation:
    """The run of a `row`. `results` are those of the shrunk run if there is one, and None if no run shows the symptom.

    `recorded_size` is the size before shrinking, and None if the run was not shrunk.
    """

    row: ResultRow
    report: Path | None = None
    results: Results | None = None
    recorded_size: Size | None = None

    @property
    def is_shrunk(self) -> bool:
        return self.recorded_size is not None

    @property
    def story(self) -> TraceSummary | None:
        return None if self.results is None else self.results.record.story

    @property
    def command(self) -> str:
        """The command that repeats the run of which the story is told."""
        return replay_command(self.report.parent / SHRUNK_DIR) if self.report and self.is_shrunk else self.first_command

    @property
    def first_command(self) -> str:
        """The command that repeats the run before shrinking. An aimed run is known by the plan in its directory."""
        return replay_command(self.report.parent) if self.report and self.row.plan else self.row.command

    @property
    def place(self) -> str:
        """Where a server had to be stopped for the failure; "" if that is not known."""
        return (self.results.record.place if self.results else "") or self.row.place

    @property
    def finding(self) -> Finding | None:
        """The invariant that broke first, if any did."""
        findings = () if self.results is None else self.results.record.findings
        return min((each for each in findings if not each.is_ignored), key=lambda finding: finding.time, default=None)

    @property
    def sentence(self) -> str:
        """The failure of the run."""
        if self.results is None or self.results.violation is None:
            return self.row.sentence
        return self.results.violation.title

    @property
    def needs(self) -> tuple[Family, ...] | None:
        """The family of each fault that the failure needs; None if that is not known."""
        return None if self.results is None else required_faults(self.results, is_shrunk=self.is_shrunk)

    @property
    def function(self) -> str:
        """The handler in which the story ends, such as `on_Vote (raft/election.py:64)`; "" if that is not known.

        For an assertion inside a server, it is the function and the place of the assertion.
        """
        finding = self.finding
        if finding is not None and finding.location:
            return f"{finding.function} ({finding.location})" if finding.function else finding.location
        last = self._last_event()
        place, _, name = last.handler.rpartition(" ") if last else ("", "", "")
        return f"{name} ({place})" if name else ""

    @property
    def calls(self) -> str:
        """The files and functions that ran in that handler, without the numbers of their lines."""
        last = self._last_event()
        return re.sub(r" \d+(?:-\d+)?", "", last.code) if last else ""

    def _last_event(self) -> Event | None:
        story = self.story
        if story is None or not story.look_at:
            return None
        last = next((position for position in story.look_at if position not in story.raised), None)
        return next((event for event in story.events if event.position == last), None)


def required_faults(results: Results, *, is_shrunk: bool) -> tuple[Family, ...] | None:
    """The family of each fault that a run's failure requires; None if that is unknown."""
    if results.violation is None:
        return None
    record, story = results.record, results.record.story
    if not record.faults_begun or (story is not None and story.needs_no_fault):
        return ()
    if story is None or not is_shrunk:
        return None
    return tuple(effect.family for effect in record.effects if effect.unit in story.needs) or None


def explanation_of(row: ResultRow, directory: Path | None) -> Explanation:
    """Read the run that is kept in the directory, if it is."""
    if directory is None or not (directory / REPORT).exists():
        return Explanation(row)
    recorded, smallest = read_results(directory), read_results(directory / SHRUNK_DIR)
    if recorded is None or _differs(recorded, row):  # Nondeterministic code may fail in another way.
        return Explanation(row, directory / REPORT)
    if recorded.violation is None and row.found_by:
        return Explanation(row, directory / REPORT)
    if smallest is None or not (directory / SHRUNK_DIR / REPORT).exists():
        return Explanation(row, directory / REPORT, recorded)
    return Explanation(row, directory / REPORT, smallest, recorded.size)


def _differs(recorded: Results, row: ResultRow) -> bool:
    if recorded.origin is not None and row.origin is not None:
        return recorded.origin != row.origin
    return recorded.cause not in ("", row.cause)
