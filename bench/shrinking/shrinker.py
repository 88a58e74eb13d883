"""Looks for the smallest test that fails as a run did."""

from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Final

from ..definition.catalogue import reading_once
from ..investigation import Investigation
from ..run import RunResult
from ..runner.preparation import deploy, resolve
from ..runtimes.registry import runtime_kind_for
from ..runtimes.simulated.programs import Programs
from ..time_budget import OutOfTime
from .attempts import ShrinkAttempts
from .checkpoint import Checkpoint
from .pass_order import POLISH, finish, schedule
from .passes import numbered_faults
from .workers import Workers

RUNS: Final = 65
"""All trials together may have as many events as so many repeats of the failed run."""
HURRY: Final = 0.8
"""After this share of the time, the search only removes faults that are not needed."""
SEEDS_OF_NODES, SEEDS_OF_SERVICES = 16, 2
"""The most other seeds for a proposal. The events of a service take ten times as long as those of nodes."""


@dataclass(frozen=True)
class ShrinkResult:
    """The run of the smallest test found, None if there is none, and how many runs that took.

    `interrupted`: the user did not wait for the end (Ctrl-C). `minimal`: the test was tried without each of its faults,
    and then did not fail in the same way. `finished`: neither the user nor a limit of time has ended the search.
    """

    result: RunResult | None
    runs: int
    interrupted: bool = False
    minimal: bool = False
    finished: bool = False


@reading_once()
def shrink(
    result: RunResult,
    investigation: Investigation | None = None,
    *,
    checkpoint: Checkpoint | None = None,
    tell: Callable[[RunResult], None] = lambda _: None,
    processes: int = 1,
    after_trial: Callable[[], None] = lambda: None,
) -> ShrinkResult:
    """Look for the smallest test that fails in the same way as the run.

    The same run gives the same test, unless the time limit or Ctrl-C ends the search. It begins at the `checkpoint`,
    and keeps that up to date. `tell` is given each result that is smaller than those before. Trials that cost seconds
    run in so many `processes`. The `investigation` has the time limit, and collects other failures.
    """
    system, workload = resolve(result.test)
    if result.test.trace or workload.script:
        return ShrinkResult(None, 0, finished=True)  # A trace was shortened by its search, and a script has no parts.
    deployment = deploy(system, result.test)
    is_service, is_costly = isinstance(deployment.platform, Programs), runtime_kind_for(result.test).costly
    if is_service and any(crash.node not in ("", *deployment.servers) for crash in result.record.crashes):
        return ShrinkResult(None, 0, finished=True)  # The session is wrong, and its traceback says where.

    def show(trial: RunResult) -> None:
        if trial is trials.result:
            tell(trial)
        after_trial()

    investigation = investigation or Investigation()
    investigation.subject = result
    with closing(Workers(processes if is_costly else 1)) as workers:
        trials = ShrinkAttempts(investigation, workers, checkpoint or Checkpoint(), show)
        try:
            is_complete = _follow_schedule(
                trials, 0 if is_costly else SEEDS_OF_SERVICES if is_service else SEEDS_OF_NODES
            )
            finish(trials)
        except (KeyboardInterrupt, OutOfTime) as ending:
            return ShrinkResult(trials.result, len(trials.checkpoint.tried), isinstance(ending, KeyboardInterrupt))
    is_minimal = trials.result is not None and bool(trials.result.test.requests) and trials.events_left > 0
    return ShrinkResult(trials.result, len(trials.checkpoint.tried), minimal=is_minimal, finished=is_complete)


def renumbered(result: RunResult, investigation: Investigation) -> RunResult:
    """The run with its faults numbered by their positions, if it then fails in the same way; else the run itself.

    The number of a fault is part of its random draws, so other seeds are tried too, where trials are cheap.
    """
    investigation.subject = result
    trials = ShrinkAttempts(investigation, Workers(), Checkpoint())
    trials.allow(POLISH)
    try:
        trials.first(numbered_faults(result.test), 0 if runtime_kind_for(result.test).costly else SEEDS_OF_NODES)
    except KeyboardInterrupt:  # Ctrl-C must not lose the run.
        return replace(result, interrupted=True)
    return trials.smallest


def _follow_schedule(trials: ShrinkAttempts, seeds: int) -> bool:
    """Take the passes that are left. Returns whether there was time for all."""
    trials.allow(RUNS)
    trials.resume()
    passes, checkpoint = schedule(seeds), trials.checkpoint
    trials.share = HURRY
    with suppress(OutOfTime):
        for take in passes[checkpoint.passes :]:
            take(trials)
            checkpoint.passes += 1
    trials.share = 1
    return checkpoint.passes >= len(passes)
