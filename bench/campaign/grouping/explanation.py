"""Reads a failure's details from its saved run: the trace, the required faults and the final handler."""

import re
from dataclasses import dataclass
from pathlib import Path

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.record import Finding, Size
from splitbrain.reports.model.trace_summary import Event, TraceSummary

from ...runner.replay_command import replay_command
from ...storage.file_names import REPORT, SHRUNK_DIR
from ...storage.run_directory import Results, read_results
from ...storage.saved_runs import has_report
from ..execution.row import ResultRow


@dataclass(frozen=True)
class Explanation:
    """The saved details of a row's run.

    Attributes:
        results: Taken from the shrunk run if there is one. None if no saved run shows the failure.
        recorded_size: The size before shrinking. None if the run was not shrunk.
    """

    row: ResultRow
    report: Path | None = None
    results: Results | None = None
    recorded_size: Size | None = None

    @property
    def is_shrunk(self) -> bool:
        return self.recorded_size is not None

    @property
    def trace_summary(self) -> TraceSummary | None:
        return None if self.results is None else self.results.record.story

    @property
    def command(self) -> str:
        """The command that reproduces the shrunk run, or else the original."""
        return (
            replay_command(self.report.parent / SHRUNK_DIR) if self.report and self.is_shrunk else self.original_command
        )

    @property
    def original_command(self) -> str:
        """The command that reproduces the original run. A search run needs the fault schedule in its directory."""
        return replay_command(self.report.parent) if self.report and self.row.plan else self.row.command

    @property
    def location(self) -> str:
        """The crash point or race location. Empty if unknown."""
        return (self.results.record.place if self.results else "") or self.row.crash_points

    @property
    def finding(self) -> Finding | None:
        """The earliest finding that is not ignored, such as an invariant violation."""
        findings = () if self.results is None else self.results.record.findings
        return min((each for each in findings if not each.is_ignored), key=lambda finding: finding.time, default=None)

    @property
    def sentence(self) -> str:
        """A one-line description of the failure."""
        if self.results is None or self.results.violation is None:
            return self.row.sentence
        return self.results.violation.title

    @property
    def required_fault_types(self) -> tuple[Family, ...] | None:
        """The type of each required fault. None if unknown."""
        effects = self.required_effects
        return None if effects is None else tuple(effect.family for effect in effects)

    @property
    def required_effects(self) -> tuple[Effect, ...] | None:
        """None if unknown. Without shrinking, only the last few faults may have been tested."""
        effects = None if self.results is None else required_faults(self.results)
        return None if effects and not self.is_shrunk else effects

    @property
    def function(self) -> str:
        """The handler in which the trace ends, such as `on_Vote (raft/election.py:64)`. Empty if unknown.

        For an assertion inside a server, this is the assertion's function and source location.
        """
        finding = self.finding
        if finding is not None and finding.location:
            return f"{finding.function} ({finding.location})" if finding.function else finding.location
        last = self._last_event()
        # `handler` has the form "raft/election.py:64 on_Vote".
        location, _, name = last.handler.rpartition(" ") if last else ("", "", "")
        return f"{name} ({location})" if name else ""

    @property
    def calls(self) -> str:
        """The files and functions that ran in the final handler, without line numbers."""
        last = self._last_event()
        return re.sub(r" \d+(?:-\d+)?", "", last.code) if last else ""

    def _last_event(self) -> Event | None:
        """Return the event that produced the failure: the first one in `look_at`."""
        trace = self.trace_summary
        if trace is None or not trace.look_at:
            return None
        return next((event for event in trace.events if event.position == trace.look_at[0]), None)


def required_faults(results: Results) -> tuple[Effect, ...] | None:
    """Return the effect of each fault that the failure is known to require, or None if unknown."""
    if results.violation is None:
        return None
    record = results.record
    trace = results.record.story
    if not record.faults_begun or (trace is not None and trace.needs_no_fault):
        return ()
    if trace is None:
        return None
    # `needs` has the ids of the required faults. If it is empty, that does not prove that none is required.
    return tuple(effect for effect in record.effects if effect.unit in trace.needs) or None


def explanation_of(row: ResultRow, directory: Path | None) -> Explanation:
    """Read the run saved in `directory`, if there is one."""
    if directory is None or not has_report(directory):
        return Explanation(row)
    recorded = read_results(directory)
    smallest = read_results(directory / SHRUNK_DIR)
    if recorded is None or _differs(recorded, row):  # Nondeterministic code may fail in another way.
        return Explanation(row, directory / REPORT)
    if recorded.violation is None and row.found_by:
        return Explanation(row, directory / REPORT)
    if smallest is None:
        return Explanation(row, directory / REPORT, recorded)
    return Explanation(row, directory / REPORT, smallest, recorded.size)


def _differs(recorded: Results, row: ResultRow) -> bool:
    """Return whether the saved run failed differently from the row. Without origins, their causes decide."""
    if recorded.origin is not None and row.origin is not None:
        return recorded.origin != row.origin
    return recorded.cause not in ("", row.cause)
