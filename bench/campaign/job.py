"""One test as a job for a worker process, and the function that runs the job."""

import time
from collections.abc import Callable
from dataclasses import replace as changed
from math import inf
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError
from splitbrain.reports.cause import alike
from splitbrain.reports.failure import cause, cause_formerly
from splitbrain.reports.sites import RunSites
from splitbrain.support.processor_time import processor_time
from splitbrain.support.tracebacks import line_of

from ..aiming.run_sites import sites_of
from ..definition.test import Test, run_id
from ..driving.replay_command import command, replay_command
from ..run import Progress, Recording, RunResult, keep, run
from ..worlds.choice import kind_of_test
from .row import ERROR, NOT_STARTED, Arcs, Row

OUT_OF_TIME: Final = "the time of the campaign ran out"
NOT_PLACED: Final = "the search for the place of this failure was interrupted; to find the place, search again"


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """A test to be run, the `number`-th of its plan.

    It is kept in `directory`, if one is given; a simulated run only if it does not pass, unless `keep_valid`. The
    others are as for `splitbrain.run`: what judging may use (seconds, configurations, bytes), and what else is kept.
    With `coverage`, its row has the arcs that the system's code took. A kept run that fails is shrunk for at most
    `shrink_seconds` of CPU time, and only so long that the whole job takes about `wall_seconds`. With `blames`, an
    aimed run that fails is replaced by the simplest one that does so too, unless its cause is among the `unplaced`.
    """

    number: int = 0
    test: Test
    directory: str | None = None
    keep_valid: bool = False
    keep_data: bool = False
    pcap: bool = False
    coverage: bool = False
    budget: tuple[float | None, int | None, int | None] = (None, None, None)
    shrink_seconds: float = 0.0
    wall_seconds: float | None = None
    blames: bool = False
    unplaced: tuple[str, ...] = ()

    @property
    def alone(self) -> bool:
        """Whether nothing else may run on the machine meanwhile: in real time, load turns into timeouts."""
        return not kind_of_test(self.test).repeatable


def carry_out(
    job: Job, progress: Callable[[Progress], None] | None = None, tell: Callable[[RunResult], None] | None = None
) -> Row:
    """Run the test in this process. A system that does not start is graded so, an interrupted run too.

    `tell` is given the result, if there is one. Raises as `splitbrain.run` does for anything else.
    """
    if not job.coverage:
        return _timed(job, progress, tell)
    from .tracing import traced  # coverage.py is slow to load

    arcs: Arcs = {}
    with traced(job.test, arcs):
        row = _timed(job, progress, tell)
    return replace(row, arcs=arcs)


def _timed(job: Job, progress: Callable[[Progress], None] | None, tell: Callable[[RunResult], None] | None) -> Row:
    started, begun, cpu = time.time(), time.monotonic(), processor_time()
    try:
        result, sites = _aimed_run(job, progress) if job.blames else _run(job, progress)
    except ContractError as error:
        row = without_result(job, NOT_STARTED, str(error))
    else:
        row = _row(job, result, sites)
        if tell is not None:
            tell(result)
        if job.shrink_seconds:
            row = replace(row, shrinking=_shrink(job, result, time.monotonic() - begun))
    return replace(
        row,
        started=round(started, 3),
        seconds=round(time.monotonic() - begun, 4),
        cpu=round(processor_time() - cpu, 4),
    )


def _run(
    job: Job, progress: Callable[[Progress], None] | None, recording: Recording | None = None
) -> tuple[RunResult, RunSites | None]:
    result = run(
        job.test,
        job.directory,
        progress,
        Budget(*job.budget),
        job.pcap,
        keep_valid=job.keep_valid,
        keep_data=job.keep_data,
        recording=recording,
    )
    return result, sites_of(result)


def _aimed_run(job: Job, progress: Callable[[Progress], None] | None) -> tuple[RunResult, RunSites | None]:
    """The sites are those of the first run, and the result is that of the run which is blamed, and kept."""
    from ..aiming.blame import Blamed, blame, family_of_last_move  # Most jobs do without these.
    from ..aiming.value_size import with_fitting_values

    def repeat(test: Test) -> RunResult:
        return run(test, None, progress, Budget(*job.budget))

    first = with_fitting_values(job.test, repeat)
    found, was_interrupted = Blamed(first), False
    if first.found_by and cause(first) not in job.unplaced:
        try:
            found = blame(first, repeat)
        except KeyboardInterrupt:  # The verdict holds.
            record = replace(first.record, warnings=(NOT_PLACED, *first.record.warnings))
            found, was_interrupted = Blamed(changed(first, record=record)), True
    result = found.result
    if job.directory is not None and result.grade != "valid":
        result = _kept(job, result, Path(job.directory).with_name(run_id(result.test)), progress)
    sites, aim = sites_of(first) or RunSites(), result.plan.aim
    assert aim is not None
    return result, replace(
        sites,
        blamed=aim.blamed,
        needs_earlier_faults=bool(aim.blamed) and not aim.only,
        unplaced=cause(result) if result.found_by and not (aim.only or was_interrupted) else "",
        masked_by=family_of_last_move(result) if result.found_by and not aim.blamed else "",
        minds_idle=sites.minds_idle or found.minds_idle,
        minds_large_values=first.test.options != job.test.options,
    )


def _kept(job: Job, result: RunResult, wanted: Path, progress: Callable[[Progress], None] | None) -> RunResult:
    """Repeat the run in a directory. Of an interrupted run, the history so far is kept."""
    if result.grade != "interrupted":
        recording = Recording(result.test.plan, replay_command(wanted), warnings=result.record.warnings)
        return _run(replace(job, test=result.test, directory=str(wanted)), progress, recording)[0]
    return keep(changed(result, record=replace(result.record, command=replay_command(wanted))), wanted)


def _shrink(job: Job, result: RunResult, seconds_to_keep: float) -> str:
    """Shrink a run that has failed, and return why that ended early; "" if it did not.

    The smallest run must be explained and kept too, which takes less time.
    """
    from ..shrinking.smallest import keep_smallest  # Most jobs do without it.

    if not result.found_by or result.directory is None or result.unwritten:
        return "the run could not be kept"
    left = inf if job.wall_seconds is None else job.wall_seconds - 1.5 * seconds_to_keep
    if left <= 0:
        return OUT_OF_TIME
    smallest, finished = keep_smallest(result, result.directory, job.shrink_seconds, lambda _: None, wall_seconds=left)
    if finished:
        return "" if smallest else "no changed run failed in the same way"
    return OUT_OF_TIME if left < job.shrink_seconds else f"--shrink-time {job.shrink_seconds:g}s is too short for it"


def without_result(job: Job, grade: str, sentence: str) -> Row:
    """What is said of a test that came to no result."""
    test = job.test
    return Row(
        number=job.number,
        system=test.system,
        workload=test.workload,
        faults=test.faults,
        bug=test.bug,
        options=test.options,
        world=test.world,
        servers=test.servers,
        seed=test.seed,
        grade=grade,
        cause=f"{grade}: {alike(sentence)}",
        sentence=sentence,
        command=command(test),
        plan=test.plan,
    )


def broken(job: Job, error: Exception) -> Row:
    """What is said of a test in which Splitbrain itself has failed."""
    return without_result(job, ERROR, f"{type(error).__name__}: {error} ({line_of(error)})")


def _row(job: Job, result: RunResult, sites: RunSites | None) -> Row:
    record = result.record
    passed = record.grade == "valid"
    return replace(
        without_result(job, record.grade, record.sentence),
        options=result.test.options,
        cause=cause(result),
        formerly=cause_formerly(result),
        found_by=result.found_by,
        operations=len(result.history.operations),
        faults_hit=sum(effect.count > 0 for effect in record.effects),
        command="" if passed else record.command,
        directory="" if result.directory is None else str(result.directory),
        warnings=result.unwritten,
        tested=record.tested,
        assertions=record.assertions,
        run_warnings=record.warnings,
        sites=sites,
        plan=None if passed else result.test.plan,
    )
