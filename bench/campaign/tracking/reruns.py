"""Plans the reruns that show whether a failure of an earlier campaign run still occurs.

Suppose that seed 17 lost a write yesterday, and was stored as an *example* of its failure group.

1. Seed 17 runs again (purpose "example"). If it fails as it did, the failure is still there.
2. Otherwise it may be fixed, or an edit may only have changed the timing. A *confirmation* ("plan") decides that: it
   runs the shrunk example, the original one and their variations.

Each step depends only on earlier rows, so a resumed campaign continues where it stopped. A *tracker* follows one stored
group, which is *open* until it is resolved.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import NamedTuple

from msgspec import UNSET
from msgspec.structs import asdict, replace

from splitbrain.errors import SplitbrainError
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.choices import stands_for_walks
from ...definition.recorded_walk import is_reduced
from ...definition.test import Test
from ...pipeline.preparation import plan_of
from ...setup.setup import setup_of
from ...storage.file_names import SHRUNK_DIR
from ...storage.run_directory import read_recorded, read_results
from ..execution.confirmation import FailureToConfirm
from ..execution.job import Job
from ..execution.row import RerunPurpose, RerunRow, ResultRow
from .campaign_run import CampaignRun
from .failure_db import Example
from .tracker import SYSTEM_FIELDS, FailureTracker, signature_of


class _Rerun(NamedTuple):
    """A pending rerun. `test_index` is the index of the planned test whose limits it uses."""

    of: str  # the key of a stored example
    purpose: RerunPurpose
    test_index: int
    test: Test
    confirms: FailureToConfirm | None = None


class _Shrunk(NamedTuple):
    test: Test
    needs: tuple[str, ...]
    finder: str  # the check that it failed


class RerunJobs:
    """Produces the rerun jobs that the campaign run has not done yet."""

    def __init__(self, campaign_run: CampaignRun) -> None:
        self._campaign_run = campaign_run
        self._runs_dir = campaign_run.directory.parent
        self._pending: dict[int, _Rerun] = {}
        test_count = len(campaign_run.plan.tests)
        # -1, -2, …, continuing below the reruns of earlier sessions. `_jobs` turns these into job numbers.
        self._negative_numbers = count(
            min((row.number // test_count for row in campaign_run.reruns), default=0) - 1, -1
        )

    def examples(self) -> list[Job]:
        """Return jobs for the examples of open groups, and for each resolved group's first example if simulated.

        Time may run out, so the first example of every group precedes the others.
        """
        reruns = (each for tracker in self._active_trackers() for each in enumerate(self._examples(tracker)))
        return self._jobs(rerun for _, rerun in sorted(reruns, key=lambda each: each[0]))

    def confirmations(self) -> list[Job]:
        """Return jobs for the simulated examples that may be fixed: a group's first one, and its other shrunk ones."""
        trackers = (tracker for tracker in self._active_trackers() if tracker.tracked.is_open)
        return self._jobs(rerun for tracker in trackers for rerun in self._confirmations(tracker))

    def as_rerun_row(self, row: ResultRow) -> RerunRow:
        """Add the rerun's example, purpose and test to a job's result."""
        rerun = self._pending.pop(row.number)
        fields = asdict(replace(row, variation=UNSET))
        return RerunRow(**fields, of=rerun.of, purpose=rerun.purpose, test=row.variation or rerun.test)

    def as_secondary_failure(self, row: RerunRow) -> RerunRow:
        """Assign a new job number to a rerun that failed differently from the original run."""
        test_count = len(self._campaign_run.plan.tests)
        return replace(
            row, number=next(self._negative_numbers) * test_count + row.number % test_count, purpose="second"
        )

    def _active_trackers(self) -> Iterator[FailureTracker]:
        return (tracker for tracker in self._campaign_run.trackers if tracker.test_indices and tracker.tracked.failed)

    def _examples(self, tracker: FailureTracker) -> Iterator[_Rerun]:
        is_open = tracker.tracked.is_open
        for example in tracker.tracked.examples if is_open else tracker.tracked.examples[:1]:
            test = _current_test(tracker, example)
            if test is None or tracker.rerun_of(example, "example"):
                continue
            if not is_open:
                if Job(test=test).is_real_time:
                    continue
                if shrunk := _read_shrunk(self._runs_dir, example, test):  # Other bugs can fail the original test.
                    test = shrunk.test
            yield _Rerun(example.key, "example", tracker.nearest(example.test), test)

    def _confirmations(self, tracker: FailureTracker) -> Iterator[_Rerun]:
        for example in tracker.tracked.examples:
            test = _current_test(tracker, example)
            if test is None or not tracker.awaits_confirmation(example):
                continue
            index = tracker.nearest(example.test)
            origin = signature_of(example, test.system, test.bug).origin
            if shrunk := _read_shrunk(self._runs_dir, example, test):
                is_isolated = shrunk.finder == origin.finder
                failure = FailureToConfirm(origin, example.recorded_by, test, shrunk.needs, is_isolated)
                yield _Rerun(example.key, "plan", index, shrunk.test, failure)
            elif example in tracker.main_examples and not tracker.is_reproduced:
                failure = FailureToConfirm(origin, example.recorded_by, needs=example.needs or ())
                yield _Rerun(example.key, "plan", index, test, failure)

    def _jobs(self, reruns: Iterable[_Rerun]) -> list[Job]:
        """Create jobs with negative numbers, which cannot collide with planned jobs.

        As for those, `number % len(tests)` is the test's index. With 3 tests, reruns of test 1 get -2, -5 and so on.
        """
        tests, jobs = self._campaign_run.plan.tests, []
        for rerun in reruns:
            number = next(self._negative_numbers) * len(tests) + rerun.test_index
            self._pending[number] = rerun
            job = replace(tests[rerun.test_index], number=number, test=rerun.test, coverage=False)
            if rerun.confirms:
                jobs.append(replace(job, confirms=rerun.confirms))
            elif stands_for_walks(rerun.test):
                jobs.append(replace(job, localizes=True, effort=SearchCost("walk")))
            else:
                jobs.append(replace(job, is_stored=True))
        return jobs


def with_plan(test: Test) -> Test:
    """Pin the fault schedule that the test's seed generates. If generation fails, return the test unchanged."""
    with suppress(SplitbrainError):
        return replace(test, plan=plan_of(setup_of(test)))
    return test


def _current_test(tracker: FailureTracker, example: Example) -> Test | None:
    """Return the example's test for today's system, or None if it cannot run."""
    test = tracker.adapted_test(example.test)
    if test is None:
        return None
    test = tracker.with_knobs_of(example, test)
    from_seed_only = replace(test, plan=None)
    # If the seed generates the same faults, a command line can reproduce the run.
    return from_seed_only if with_plan(from_seed_only) == test else test


def _read_shrunk(runs_dir: Path, example: Example, current: Test) -> _Shrunk | None:
    """Return the example's shrunk test for the system of its `current` test, if one is saved."""
    directory = runs_dir / example.directory / SHRUNK_DIR
    results = read_results(directory) if example.directory else None
    if results is None:
        return None
    try:
        test = read_recorded(directory).test
    except SplitbrainError:
        return None
    if not is_reduced(test):
        return None
    # Shrinking may have reset knobs, and the failure may depend on their new values.
    before = dict(example.test.get("options", ()))
    removed = before.keys() - dict(test.options).keys()
    options = {name: value for name, value in current.options if name not in removed}
    options |= {name: value for name, value in test.options if before.get(name) != value}
    system_fields = {name: getattr(current, name) for name in SYSTEM_FIELDS} | {"options": tuple(options.items())}
    needs = results.record.tested.needs if results.record.tested else ()
    return _Shrunk(replace(test, **system_fields), needs, results.origin.finder if results.origin else "")
