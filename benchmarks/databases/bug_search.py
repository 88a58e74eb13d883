"""Runs one search for a known bug, and stores each run so that the search can resume."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec
from bug_catalogue import KnownBug
from cpu_time import cpu_seconds
from msgspec.structs import replace

from splitbrain import RunResult, Test, run
from splitbrain.bench.campaign.execution.plan import with_early_heal
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.search.cost_accounting import work_of
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.bench.search.run_coverage import coverage_of
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.search.search_strategy import PlannedRun
from splitbrain.bench.search.strategies import STRATEGIES, strategy_name
from splitbrain.bench.setup.setup import setup_of
from splitbrain.errors import UsageError
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.model.failure import cause


class Attempt(msgspec.Struct, frozen=True, kw_only=True):
    """One run of a search.

    Attributes:
        test: The test that reproduces the run, with its plan.
        cpu: The CPU seconds of all processes, including reruns.
        failure: The failure group, or "" if the run did not fail.
        reason_code: Why the run is inconclusive, if it is.
        work: The run's cost for the scheduler, which also needs its `coverage` to plan later runs.
    """

    test: Test
    cpu: float
    verdict: str
    failure: str
    shows_bug: bool
    reason_code: str = ""
    work: int = 0
    coverage: RunCoverage = RunCoverage()

    def __str__(self) -> str:
        result = "found" if self.shows_bug else self.failure or self.verdict
        reason = f": {self.reason_code}" if self.reason_code else ""
        return f"{result}{reason} ({self.cpu:.0f} CPU s)"


def search(bug: KnownBug, test: Test, path: Path, cap: int, without: Sequence[str] = ()) -> Iterator[Attempt]:
    """Continue the search in `path` until it finds the bug or has `cap` runs. Yield each new run once it is stored.

    `without` names strategies and crash-point moves to disable. An interrupted run is not stored.
    """
    attempts = read_attempts(path)
    kinds = [kind for kind in kinds_of(setup_of(test)) if kind not in without]
    if not kinds:
        raise UsageError("--without disables every strategy of this test: keep at least one")
    scheduler = Scheduler(setup_of(test), kinds, CoverageTable(), fixed=bug.test)
    for number in range(cap):
        # Stored runs are planned too, which restores the scheduler's state.
        planned = scheduler.next_test(number, setup_of(with_early_heal(replace(test, seed=test.seed + number))))
        if number == len(attempts):
            attempts.append(run_planned(bug, planned, without))
            write_attempts(path, attempts)
            yield attempts[number]
        if attempts[number].shows_bug:
            return
        scheduler.learn(number, attempts[number].work, attempts[number].coverage)


def run_planned(bug: KnownBug, planned: PlannedRun, without: Sequence[str]) -> Attempt:
    """Run a test as a campaign does, but stop at the symptom. Other failures are localized, to avoid them later."""
    test = _without_moves(planned.test, without)
    search_run_type = STRATEGIES[strategy_name(test.plan)].search_run
    if not planned.needs_search_run:
        return run_once(bug, test)

    def on_result(result: RunResult) -> None:
        if result.was_stopped or bug.is_shown_by(result):
            raise _SkipReruns

    started = cpu_seconds()
    search_run = search_run_type(run, Investigation(), on_result)
    search_run.effort = planned.effort
    with suppress(_SkipReruns):
        search_run.execute(test)
        search_run.localize(planned.skip_localization)
    attempt = _attempt_of(bug, search_run.result, cpu_seconds() - started)
    return replace(attempt, work=search_run.effort.work, coverage=search_run.coverage)


def run_once(bug: KnownBug, test: Test) -> Attempt:
    """Run a test without any reruns."""
    started = cpu_seconds()
    result = run(test)
    attempt = _attempt_of(bug, result, cpu_seconds() - started)
    return replace(attempt, work=work_of(result), coverage=coverage_of(result) or RunCoverage())


def read_attempts(path: Path) -> list[Attempt]:
    """Return the stored runs of a search. Raises UsageError if the file is damaged."""
    try:
        return msgspec.json.Decoder(Attempt).decode_lines(path.read_bytes())
    except FileNotFoundError:
        return []
    except msgspec.DecodeError as error:
        raise UsageError(f"{path}: {error}: delete the file to restart this search") from None


def write_attempts(path: Path, attempts: Sequence[Attempt]) -> None:
    """Replace the file atomically, so that an interrupt cannot leave half a line."""
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_suffix(".partial")
    partial.write_bytes(msgspec.json.Encoder().encode_lines(attempts))
    partial.replace(path)


class _SkipReruns(Exception):  # noqa: N818
    """Ends a search run before its control runs and localization, which cost several times as much as the run."""


def _without_moves(test: Test, moves: Sequence[str]) -> Test:
    if test.plan is None or test.plan.aim is None:
        return test
    return with_aim(test, moves=tuple(move for move in test.plan.aim.moves if move not in moves))


def _attempt_of(bug: KnownBug, result: RunResult, cpu: float) -> Attempt:
    if result.was_stopped:
        raise KeyboardInterrupt
    return Attempt(
        test=replace(result.test, plan=result.plan),
        cpu=cpu,
        verdict=result.grade,
        failure=cause(result) if result.found_by else "",
        shows_bug=bug.is_shown_by(result),
        reason_code=result.record.reason_code,
    )
