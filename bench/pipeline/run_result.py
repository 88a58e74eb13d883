"""The result of a run, as the Python API returns it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Final

import msgspec
lazy import networkx as nx

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Trigger
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import failed_checks
from splitbrain.reports.model.record import Grade, RunRecord
from splitbrain.reports.model.trace_summary import TraceSummary
from splitbrain.reports.trace.summarize import summarize_trace
lazy from splitbrain.reports.html.notebook import run_html
lazy from splitbrain.reports.terminal.plain import run_lines
lazy from splitbrain.reports.trace.from_history import summary_of_history

from ..definition.test import Test
from ..exit_codes import exit_code_for
from ..storage.run_directory import REPORT, run_path
from .execution import Timing
from .preparation import prepare
lazy from ..diagnosis.happens_before import happens_before
lazy from ..diagnosis.trace_rerun import TraceRerun
lazy from .run import save_with_rerun

REPORT_FOLDER: Final = "python"
"""The folder in `runs/` where `RunResult.report` saves a run that has no directory."""


@dataclass(frozen=True, repr=False)
class RunResult:
    """The result of `run`: its verdict (`grade`), history and report.

    Attributes:
        directory: The run directory, or None if the run was not saved.
        unwritten: The files that could not be written, with the reasons.
        next: A description of the analysis still in progress, or "" when it is complete.
        interrupted: Whether the user interrupted that analysis.
        events: The number of simulated events.
        plan: The fault schedule. Pass it to `Test` to reproduce the run.
        moments: For simulated programs, one trigger per server and disk event in the fault phase. Its `n` is the number
            of occurrences.
        file_operations: The file system calls, such as `remove snap/#.db`.
        cpu_seconds: The CPU time of all processes up to the verdict.
        files_read: The files of this machine that simulated programs have read.
        rejected: The indices of the operations to which a `store()` responded with an error.
        handlers: For simulated Python nodes, the names of the `reached` and `unreached` message handlers.
        logs: The lines that each server logged, if the run has no directory, unless it passed without a warning.
    """

    test: Test
    record: RunRecord
    history: History
    verdicts: tuple[Verdict, ...]
    directory: Path | None
    unwritten: tuple[str, ...] = ()
    next: str = ""
    interrupted: bool = False
    events: int = 0
    timing: Timing = field(default_factory=Timing)
    plan: Plan = field(default_factory=lambda: Plan((), Outline(0)))
    moments: tuple[Trigger, ...] = ()
    file_operations: tuple[str, ...] = ()
    cpu_seconds: float = field(default=0.0, compare=False)
    files_read: tuple[str, ...] = field(default=(), compare=False)
    rejected: frozenset[int] = frozenset()
    handlers: HandlerCoverage | None = field(default=None, compare=False)
    logs: Mapping[str, Sequence[str]] = field(default_factory=dict, compare=False)

    def __bool__(self) -> bool:
        """Whether the run is valid, so that `assert run(test)` works."""
        return self.record.grade == "valid"

    def __repr__(self) -> str:
        location = "" if self.directory is None else f"; saved in {self.directory}"
        test_name = f"{self.test.system}, seed {self.test.seed}"
        summary = self.record.summary if self.record.grade == "valid" else ""
        return f"<RunResult: {test_name}: {self.record.grade}, {summary or self.record.sentence}{location}>"

    def _repr_html_(self) -> str:
        """Render the result in a notebook."""
        return run_html(self._record_with_key_events, self.verdicts, self.history)

    @property
    def grade(self) -> Grade:
        """The verdict, such as `valid`, `invalid` or `crashed`."""
        return self.record.grade

    @property
    def was_stopped(self) -> bool:
        """Whether the user has interrupted the run, before or after its verdict."""
        return self.interrupted or self.grade == "interrupted"

    def explain(self) -> str:
        """Describe the verdict and, for a failure, its counterexample and key events."""
        lines = run_lines(self._record_with_key_events, self.verdicts, self.history)
        return "\n".join(lines)

    @cached_property
    def report(self) -> Path:
        """The run's `report.html`. A run without a directory is saved in `runs/python/` first.

        Raises RunDirectoryError if it cannot be written.
        """
        saved = self if self.directory else save_with_rerun(self, run_path(Path("runs"), REPORT_FOLDER, self.test))
        if saved.directory is None or not (saved.directory / REPORT).is_file():
            raise RunDirectoryError("; ".join(saved.unwritten) or f"{saved.directory}: there is no {REPORT}")
        return saved.directory / REPORT

    @cached_property
    def _record_with_key_events(self) -> RunRecord:
        """The record with a failure's key events. An unsaved run of simulated Python code is rerun to trace them."""
        if self.record.story is not None or not self.found_by:
            return self.record
        prepared = prepare(self.test, self.plan)
        key_events = None
        failed = CheckedRun(self.record, self.history, self.verdicts)
        if prepared.kind.inspect is not None:  # The nodes are Python objects in the simulator.
            trace = TraceRerun(prepared, failed, Budget().seconds, self.events).trace()
            key_events = summarize_trace(trace)
        return msgspec.structs.replace(self.record, story=key_events or summarize_history(failed))

    @property
    def exit_code(self) -> int:
        return exit_code_for(self.record.grade)

    @property
    def found_by(self) -> tuple[str, ...]:
        """The names of the failed checks: checkers, invariants, `liveness` or `crash`. Empty if none failed."""
        return failed_checks(self.record, (each.checker for each in self.verdicts if each.validity is Validity.INVALID))

    def happens_before(self) -> "nx.DiGraph[int]":  # noqa: UP037 (It is generic only for type checkers.)
        """Return the happens-before graph of a simulated run of Python code (Lamport 1978).

        Events are numbered in order and have a `node`, `time`, `kind` and `subject`, such as the message. `invoke` and
        `complete` events also have `operation`, an index into the history. Edges of `kind` "node" link consecutive
        events on one node, and "message" edges link a send to its delivery.

        This reruns the test. Raises UsageError if the run was not simulated, and ContractError if the rerun differs.
        """
        return happens_before(prepare(self.test, self.plan), self.record)


def summarize_history(failed: CheckedRun) -> TraceSummary | None:
    """Derive a failure's key events without a trace."""
    return summary_of_history(failed)
