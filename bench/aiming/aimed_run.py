"""One aimed run with its repeats: run it, hold its failure, weigh the risky moves, blame a place, and keep the run."""

from collections.abc import Callable, Collection
from dataclasses import replace as changed
from pathlib import Path
from shutil import rmtree
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.failure import DOUBTED, EXCUSED, UNWEIGHED, fails_alike, failure_of
from splitbrain.reports.sites import RunSites
from splitbrain.reports.words import clipped

from ..definition.test import Test, run_id
from ..directories.directory import place
from ..driving.replay_command import command
from ..run import RunResult, store
from ..second_failures import SecondFailures
from .blame import blame, family_of_last_move
from .risks import LARGE_VALUES, RISKS, SKIPPED_TIME, Risk, Run, aim_of, weigh
from .run_sites import sites_of

PROOFS: Final = "excused"
"""The folder in `runs/` for the runs that prove an excuse, or show a failure that is in doubt."""
QUOTED: Final = 200
"""So many characters of a failure's sentence stand in its excuse."""


class AimedRun:
    """`result` and `sites` are always the best that is known, so an interrupt or an error in a step loses nothing.

    A failure is stored in `folder`, if there is one, and `tell` gets it before any repeat.
    """

    result: RunResult

    def __init__(
        self, run: Run, seconds: SecondFailures, tell: Callable[[RunResult], None], folder: Path | None = None
    ) -> None:
        self.sites = RunSites()
        self._run = run
        self._seconds = seconds
        self._tell = tell
        self._folder = folder
        self._stored: Path | None = None
        self._notes: list[str] = []

    def judge(self, test: Test) -> None:
        """Run the test, and decide its grade. Raises KeyboardInterrupt if Ctrl-C comes after a failure."""
        result = self._first(test)
        self.sites = replace(sites_of(result) or RunSites(), avoided=self.sites.avoided)
        for crash in [each for each in result.record.crashes if each.excuse == "idle"][:1]:
            self._excuse(SKIPPED_TIME, crash.sentence, self._shown(result))  # No other fault had begun.
        doubted: RunResult | None = None
        for risk in RISKS:
            if not (result.found_by and risk.came_before_failure(result)):
                continue
            self._hold(result, UNWEIGHED)
            weighed = weigh(result, risk, self._control)
            if weighed.outcome == "failure":
                self._seconds.see(weighed.careful)
            elif weighed.outcome == "excused":
                self._excuse(risk, weighed.shown_by.record.sentence, self._shown(weighed.shown_by))
            elif weighed.outcome == "unknown":
                doubted = self._doubted(risk, result, weighed.shown_by)
            result = weighed.shown_by if weighed.outcome == "failure" else weighed.careful
        if doubted is not None and result.found_by:
            self._notes.append(f"{doubted.record.sentence}: {doubted.record.command}")
        self._hold(result if doubted is None or result.found_by else doubted)

    def find_place(self, unplaced: Collection[str]) -> None:
        """Blame a place for the failure, unless its key is among those for which the search has found none."""
        failure = failure_of(self.result)
        if failure is None:
            return
        if failure.key not in unplaced:
            self._hold(blame(self.result, self._repeat))
        aim = aim_of(self.result.test)
        self.sites = replace(
            self.sites,
            blamed=aim.blamed,
            needs_earlier_faults=bool(aim.blamed) and not aim.only,
            unplaced="" if aim.only else failure.key,
            masked_by="" if aim.blamed else family_of_last_move(self.result),
        )

    def keep(self, run_in: Callable[[RunResult, Path], RunResult]) -> None:
        """Repeat a run that did not pass in a directory, for its logs and its story. It replaces the stored run."""
        if self._folder is None or self._stored is None or self.result.grade == "interrupted":
            return
        _require_complete(self.result)
        repeat = run_in(self.result, self._folder / run_id(self.result.test))
        self._seconds.see(repeat)
        is_alike = fails_alike(self.result, repeat) if self.result.found_by else repeat.grade != "valid"
        if is_alike and not repeat.unwritten:
            self._take(repeat)
            return
        if repeat.directory is not None:
            rmtree(repeat.directory, ignore_errors=True)
        _require_complete(repeat)
        reason = "; ".join(repeat.unwritten) or f"a repeat differed, and was {repeat.grade}"
        self._hold(self.result, f"the run has no logs and no story: {reason}")

    def _first(self, test: Test) -> RunResult:
        """The run of the test; with small values if the system does not work with large ones."""
        if not aim_of(test).enlarges_values:
            return self._run(test)
        try:
            result = self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            self._excuse(LARGE_VALUES, str(error), command(replace(test, plan=None, faults="none")))
        else:
            if result.found_by or result.grade in ("valid", "interrupted"):
                return result
            self._avoid(LARGE_VALUES)
            self._notes.append(f"a run with large values was {result.grade}, so the search goes on with small ones")
        return self._run(LARGE_VALUES.without(test))

    def _repeat(self, test: Test) -> RunResult:
        repeat = self._control(test)
        self._seconds.see(repeat)
        return repeat

    def _control(self, test: Test) -> RunResult:
        _require_complete(self.result)
        control = self._run(test)
        _require_complete(control)
        return control

    def _hold(self, result: RunResult, *warnings: str) -> None:
        """Make this the result. It is stored unless it has passed, or `_shown` has stored it."""
        all_warnings = tuple(dict.fromkeys((*self._notes, *warnings, *result.record.warnings)))
        result = changed(result, record=replace(result.record, warnings=all_warnings), directory=None)
        if self._folder is not None and result.grade != "valid" and not result.record.sentence.startswith(DOUBTED):
            self._tell(result)
            result = store(result, self._folder / f"{run_id(result.test)}-first")
        self._take(result)

    def _take(self, result: RunResult) -> None:
        if self._stored is not None and result.unwritten:
            return  # The disk is full, so the stored run stays the result.
        replaced, self._stored, self.result = self._stored, result.directory, result
        self._tell(result)
        if replaced is not None:
            rmtree(replaced, ignore_errors=True)

    def _excuse(self, risk: Risk, sentence: str, shown: str) -> None:
        self._avoid(risk)
        self._notes.append(
            f"{EXCUSED}{clipped(sentence, QUOTED)}. This also happens with {risk.words} alone, so {risk.limit}. "
            f"The search goes on without {risk.words}. To see it: {shown}"
        )

    def _doubted(self, risk: Risk, result: RunResult, shown_by: RunResult) -> RunResult:
        self._avoid(risk)
        failure = clipped(result.record.sentence, QUOTED)
        sentence = f"{DOUBTED}{risk.words}, so {risk.limit} ({risk.advice}): {failure}"
        record = replace(result.record, grade="unknown", sentence=sentence, command=self._shown(shown_by))
        return changed(result, record=record)

    def _avoid(self, risk: Risk) -> None:
        self.sites = replace(self.sites, avoided=(*self.sites.avoided, risk.name))

    def _shown(self, result: RunResult) -> str:
        """The command that shows a run."""
        if self._folder is not None:
            result = store(result, place(self._folder.parent, PROOFS, result.test))
        return result.record.command


def _require_complete(result: RunResult) -> None:
    if result.interrupted or result.grade == "interrupted":
        raise KeyboardInterrupt
