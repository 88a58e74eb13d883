"""Looks for the smallest test that fails as a run did."""

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from splitbrain.reports.model.record import Size

from ..definition.catalogue import caching_compose_files
from ..investigation import Investigation
from ..pipeline.run import RunResult
from ..runtimes.node_simulator.programs import Programs
from ..setup.setup import Setup, setup_of
from ..time_budget import OutOfTime
from .attempts import ShrinkAttempts
from .checkpoint import Checkpoint
from .kind_passes import has_only_required_kinds
from .pass_order import POLISH_BUDGET, Pass, coarse_passes, ordered_passes, run_final_passes
from .passes import numbered_faults
from .weakened_faults import faults_as_injected
from .workers import Workers

INITIAL_BUDGET: Final = 65
"""The initial event budget for all attempts, in reruns of the failed run."""
MAIN_PASSES_TIME_SHARE: Final = 0.8
"""After this share of the time, the search only removes faults that are not needed."""
SEEDS_OF_NODES, SEEDS_OF_SERVICES = 16, 2
"""The maximum number of extra seeds per candidate. A service's events take ten times as long as a node's."""


@dataclass(frozen=True)
class ShrinkResult:
    """The outcome of shrinking.

    Attributes:
        result: The smallest failing run, or None if no attempt reproduced the failure without being larger.
        runs: The number of attempts.
        interrupted: Whether the user pressed Ctrl-C.
        minimal: Whether removing any one fault was shown to lose the failure.
        finished: Whether all passes ran, without an interrupt or a timeout.
    """

    result: RunResult | None
    runs: int
    interrupted: bool = False
    minimal: bool = False
    finished: bool = False


@caching_compose_files()
def shrink(
    result: RunResult,
    investigation: Investigation | None = None,
    *,
    checkpoint: Checkpoint | None = None,
    on_result: Callable[[RunResult], None] = lambda _: None,
    processes: int = 1,
    after_attempt: Callable[[], None] = lambda: None,
) -> ShrinkResult:
    """Search for the smallest test that has the same failure as the run.

    The result is deterministic, unless the time limit or Ctrl-C ends the search. The search resumes from `checkpoint`
    and updates it. `on_result` is called with each smaller result. Costly attempts run in `processes` parallel
    processes. `investigation` has the time limit, and collects other failures.
    """
    setup = setup_of(result.test)
    if result.test.trace or setup.workload.script:
        return ShrinkResult(None, 0, finished=True)  # A trace was shortened by its search, and a script has no parts.
    # A client crashed, in the user's session code.
    if _is_service(setup) and any(crash.node not in ("", *setup.groups) for crash in result.record.crashes):
        return ShrinkResult(None, 0, finished=True)  # The session is wrong, and its traceback says where.

    def show(attempt: RunResult) -> None:
        if attempt is _result_of(attempts):
            on_result(attempt)
        after_attempt()

    investigation = investigation or Investigation()
    investigation.subject = result
    with closing(Workers(processes if setup.kind.is_expensive else 1)) as workers:
        attempts = ShrinkAttempts(setup, investigation, workers, checkpoint or Checkpoint(), show)
        try:
            is_complete = _run_passes(attempts, ordered_passes(setup, _extra_seeds(setup)))
            run_final_passes(attempts)
        except (KeyboardInterrupt, OutOfTime) as ending:
            return ShrinkResult(
                _result_of(attempts), len(attempts.checkpoint.tried), isinstance(ending, KeyboardInterrupt)
            )
    smallest = _result_of(attempts)
    # The final passes try the test without each fault, but only if it has explicit requests and the budget lasts.
    is_minimal = smallest is not None and bool(smallest.test.requests) and attempts.events_left > 0
    return ShrinkResult(smallest, len(attempts.checkpoint.tried), minimal=is_minimal, finished=is_complete)


@caching_compose_files()
def shrink_to_required_kinds(result: RunResult, investigation: Investigation) -> RunResult | None:
    """Shrink only until the run has no kind of fault that its failure does not need. Return None if that fails."""
    setup = setup_of(result.test)
    if result.test.trace or setup.workload.script:
        return None
    investigation.subject = result
    attempts = ShrinkAttempts(setup, investigation, Workers(), Checkpoint())
    _run_passes(attempts, coarse_passes(_extra_seeds(setup), removes_kinds_first=True))
    return attempts.smallest if has_only_required_kinds(attempts.smallest, attempts.checkpoint) else None


def renumbered(result: RunResult, investigation: Investigation) -> RunResult:
    """Renumber the run's faults by position if that preserves the failure. Otherwise return the run unchanged.

    A fault's id seeds its random choices, so other seeds are also tried if attempts are cheap.
    """
    setup = setup_of(result.test)
    investigation.subject = result
    attempts = ShrinkAttempts(setup, investigation, Workers(), Checkpoint())
    attempts.set_budget(POLISH_BUDGET)
    try:
        attempts.try_in_order(numbered_faults(result.test), 0 if setup.kind.is_expensive else SEEDS_OF_NODES)
        attempts.run_reduction(partial(faults_as_injected, attempts.hints))
    except KeyboardInterrupt:  # Ctrl-C must not lose the run.
        return replace(result, interrupted=True)
    return attempts.smallest


def size_of(result: RunResult) -> Size:
    return result.record.size(len(result.history))


def _result_of(attempts: ShrinkAttempts) -> RunResult | None:
    """A run that is larger than the original may lead to smaller ones, but is not a result."""
    return None if size_of(attempts.smallest) > size_of(attempts.original) else attempts.result


def _extra_seeds(setup: Setup) -> int:
    if setup.kind.is_expensive:
        return 0
    return SEEDS_OF_SERVICES if _is_service(setup) else SEEDS_OF_NODES


def _is_service(setup: Setup) -> bool:
    """Whether the servers are an asyncio service, as opposed to Python nodes."""
    return isinstance(setup.deployment.platform, Programs)


def _run_passes(attempts: ShrinkAttempts, passes: Sequence[Pass]) -> bool:
    """Run the remaining passes, and return whether there was time for all."""
    attempts.set_budget(INITIAL_BUDGET)
    attempts.resume()
    checkpoint = attempts.checkpoint
    attempts.max_time_share = MAIN_PASSES_TIME_SHARE
    with suppress(OutOfTime):
        for run_pass in passes[checkpoint.passes :]:
            run_pass(attempts)
            checkpoint.passes += 1
    attempts.max_time_share = 1
    return checkpoint.passes >= len(passes)
