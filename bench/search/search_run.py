"""The base class for the runs of all search strategies. It keeps a failure saved while reruns examine it.

A campaign job calls `execute`, `localize` and `save`, in this order. To *localize* a failure is to find the crash
point, steps or suspension point that it needs. A *control run* tests whether the search's own settings caused it.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace as changed
from math import inf
from pathlib import Path
from shutil import rmtree
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.failure import CONTROL_PENDING_WARNING, IGNORED_PREFIX, underlying_failure
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.systems.knobs import KnobValue
from splitbrain.systems.stores.exchange import abbreviated

from ..checking.decision import Explanation, Observed, decide
from ..definition.test import Test, run_id
from ..investigation import Investigation, NotSaved
from ..pipeline.run import RunResult, store
from ..runner.replay_command import command
from ..storage.run_directory import run_path
from ..time_budget import OutOfTime, TimeBudget
from .cost_accounting import work_of
from .risky_settings import CLOCK_FAULTS, Run
from .run_coverage import coverage_of

CONTROL_RUNS_FOLDER: Final = "excused"
"""The folder in `runs/` for runs that justify ignoring a failure, or that show a doubtful one."""
LOCALIZATION_SECONDS: Final = 60.0
"""The CPU time limit for all reruns that localize one failure."""
MAX_QUOTED_CHARS: Final = 200
"""The maximum number of characters of a failure message to quote in a warning."""
MAX_QUOTED_LINES: Final = 2
"""The later lines of a startup error have advice for a wrong declaration."""


class Witness(NamedTuple):
    """A failure that a setting of the search caused, and its command. One that ended the startup has no name."""

    sentence: str
    command: str
    name: str = ""

    @classmethod
    def at_startup(cls, error: Exception, test: Test) -> Witness:
        lines = (
            truncate_text(abbreviated(line.strip()), MAX_QUOTED_CHARS)
            for line in str(error).splitlines()[:MAX_QUOTED_LINES]
        )
        return cls(" ".join(lines), command(replace(test, plan=None, faults="none")))


class SearchRun(ABC):
    """`result` and `coverage` always hold the best known outcome, so an interrupt or an error loses nothing.

    `run` performs the first run, and `investigation` all reruns. Before any rerun, a failure is passed to `on_result`,
    and saved in `folder` if there is one. Control runs are saved in its parent, or else in `runs_dir`.
    """

    effort = SearchCost("aimed")
    """The caller sets the effort that the search has planned."""
    knobs: Mapping[str, KnobValue] = frozendict()
    """The caller sets the knobs that the search has drawn. A strategy may draw others for its result."""
    wall_seconds = inf
    """The caller may limit the wall time of localization."""

    def __init__(
        self,
        run: Run,
        investigation: Investigation,
        on_result: Callable[[RunResult], None],
        folder: Path | None = None,
        runs_dir: Path | None = None,
    ) -> None:
        self.coverage = RunCoverage()
        self.handlers: HandlerCoverage | None = None
        """The message handlers that were reached outside any run."""
        self.unconfirmed: list[RunResult] = []
        """The runs, other than `result`, with a failure that a setting of the search may explain."""
        self._run = run
        self._investigation = investigation
        self._on_result = on_result
        self._folder = folder
        self._runs_dir = runs_dir if folder is None else folder.parent
        self._saved_directory: Path | None = None
        self._notes: list[str] = []
        self._ignored: list[str] = []

    @property
    def result(self) -> RunResult:
        return self._investigation.subject

    @abstractmethod
    def execute(self, test: Test) -> None:
        """Run the test, and decide its verdict. Raises KeyboardInterrupt if Ctrl-C comes after a failure."""

    @abstractmethod
    def localize(self, skip_localization: Collection[str]) -> None:
        """Localize the failure, unless its key is in `skip_localization`."""

    def guess_location(self) -> None:  # noqa: B027
        """Replace `localize` without any rerun: add to `coverage` what later runs should avoid."""

    def save(self, run_in: Callable[[RunResult, Path], RunResult]) -> None:
        """Rerun a run that did not pass to record its logs and trace, and replace the saved run with it."""
        if self._folder is None or self._saved_directory is None or self.result.grade == "interrupted":
            return
        if self.result.was_stopped:
            raise KeyboardInterrupt
        if "risky-move" in self.result.record.doubts:  # A rerun would report a definite failure.
            return
        directory = self._folder / run_id(self.result.test)
        saved = self._investigation.save(self.result, lambda: run_in(self.result, directory))
        if not isinstance(saved, NotSaved):
            self._replace_result(saved)
        elif saved.interrupted:
            raise KeyboardInterrupt
        else:
            self._set_result(self.result, f"logs and trace were not saved: {saved.reason}")

    def _record_coverage(self, first: RunResult) -> RunResult:
        """Record coverage and work from the first run, even if a rerun later becomes the result."""
        self.coverage = replace(coverage_of(first) or RunCoverage(), avoided=self.coverage.avoided)
        self.effort = replace(self.effort, work=work_of(first))
        return first

    @contextmanager
    def _localizing(self) -> Iterator[None]:
        """Limit the time of localization. On timeout, keep the latest result and add a warning."""
        try:
            with self._investigation.localizing(TimeBudget(LOCALIZATION_SECONDS, self.wall_seconds)):
                yield
        except OutOfTime:
            self._set_result(self.result, "failure localization ran out of time: use `splitbrain shrink` to continue")

    def _set_result(self, result: RunResult, *warnings: str) -> None:
        """Make this the result. It is stored unless it has passed, or only stands in for a run that did not start."""
        all_warnings = tuple(dict.fromkeys((*self._notes, *warnings, *result.record.warnings)))
        ignored = tuple(dict.fromkeys((*self._ignored, *result.record.ignored)))
        result = changed(result, record=replace(result.record, warnings=all_warnings, ignored=ignored), directory=None)
        is_unconfirmed = "risky-move" in result.record.doubts
        is_stand_in = is_unconfirmed and not result.record.unconfirmed_failure
        if self._folder is not None and result.grade != "valid" and not is_stand_in:
            self._on_result(result)
            # "-first" keeps the plain name free for the rerun in `save`.
            suffix = "" if is_unconfirmed else "-first"
            result = store(result, self._folder / f"{run_id(result.test)}{suffix}")
        self._replace_result(result)

    def _set_provisional_result(self, result: RunResult) -> None:
        """Save a failure provisionally, because a control run may show that the search's own settings caused it."""
        self._set_result(
            changed(result, record=replace(result.record, doubts=("control-pending",))), CONTROL_PENDING_WARNING
        )

    def _conclude(self, result: RunResult, *warnings: str) -> None:
        """Set the result of `execute`. An unconfirmed failure replaces any run that would let the command pass."""
        if clock_fault := CLOCK_FAULTS.get(result.record.reason_code):
            self._avoid(clock_fault)
        if self.unconfirmed and permits_pass(result.record):
            result = changed(self.unconfirmed.pop(0), interrupted=result.was_stopped)
        self._set_result(result, *warnings)

    def _decide_limit(self, result: RunResult, witness: Witness, limit: Explanation) -> None:
        """Decide on a failure that needs a setting of the search. If unconfirmed, it is the result's verdict."""
        decision = decide([Observed(witness.sentence, witness.name, explanations=(limit,))])
        if decision.grade == "valid":
            remark = f"{IGNORED_PREFIX}{witness.sentence}. {limit.remark}. Run again: {witness.command}"
            self._notes.append(remark)
            self._ignored.append(remark)
        else:
            record = replace(decision.applied_to(result.record), command=witness.command, doubts=("risky-move",))
            self.unconfirmed.append(changed(result, record=record))

    def _witness(self, result: RunResult, control: RunResult) -> Witness:
        """Describe the result's failure, and save the control run that shows it best."""
        failure = underlying_failure(result)
        assert failure is not None
        control = changed(control, record=replace(control.record, doubts=("risky-move",)))
        return Witness(
            truncate_text(result.record.sentence, MAX_QUOTED_CHARS), self._save_control(control), failure.name
        )

    def _replace_result(self, result: RunResult) -> None:
        """Adopt the result as it is, and delete the directory of the previous one."""
        if self._saved_directory is not None and result.unwritten:
            return  # The disk is full, so the stored run stays the result.
        replaced, self._saved_directory = self._saved_directory, result.directory
        self._investigation.subject = result
        self._on_result(result)
        if replaced is not None:
            rmtree(replaced, ignore_errors=True)

    def _avoid(self, name: str) -> None:
        """Tell the scheduler that later runs must not use this strategy, size or risky move."""
        self.coverage = replace(self.coverage, avoided=(*self.coverage.avoided, name))

    def _save_control(self, result: RunResult) -> str:
        """Save a run in `CONTROL_RUNS_FOLDER` if runs are saved, and return the command that reproduces it."""
        if self._runs_dir is not None:
            result = store(result, run_path(self._runs_dir, CONTROL_RUNS_FOLDER, result.test))
        return result.record.command
