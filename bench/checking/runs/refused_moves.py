"""Keeps a server from being blamed for the simulator's choice of file systems.

Many servers write a snapshot in /tmp, and rename it over their state. That works where both are on one file system, but
fails in the simulator. The server may then crash, lose the snapshot, or copy it, which is neither atomic nor synced.
A failure that this can explain is reported with the remedy, and makes the run inconclusive.
"""

from collections.abc import Iterator
from itertools import takewhile
from math import inf

from splitbrain.nemesis.family import KILLS
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.failure import Failure
from splitbrain.reports.model.reason_codes import REFUSED_MOVE

from ...runtimes.file_usage import RefusedMove
from ..decision import Explanation
from .finished_run import FinishedRun
from .live_check import LiveChecker
from .run_metrics import RunMetrics


def refused_move_explanations(failure: Failure, run: RunMetrics) -> Iterator[Explanation]:
    """Yield the first refused move that can explain the failure, if there is one."""
    finished = run.finished
    harmful_from = {move: _harmful_from(move, failure, finished) for move in finished.runtime.files.refused_moves}
    if not harmful_from:
        return
    move, since = min(harmful_from.items(), key=lambda item: item[1])
    # A liveness failure is dated to its first unserved request, which may itself have led to the move.
    time = finished.summary.ended_at if failure.kind == "liveness" else failure.time
    if since <= time and not (failure.kind == "answer" and _has_violation_before(since, run)):
        yield Explanation(REFUSED_MOVE, f"{move.sentence}; this may explain the run's failure ({failure.name})")


def refused_move_caveats(run: FinishedRun) -> tuple[Caveat, ...]:
    """Return a caveat if a server has passed a restart with its fallback, so that the rename itself went untested."""
    for move in run.runtime.files.refused_moves:
        if _next_kill(move, run) < inf:
            return (Caveat(REFUSED_MOVE, move.sentence),)
    return ()


def _harmful_from(move: RefusedMove, failure: Failure, run: FinishedRun) -> float:
    """Return the time from which the refusal can cause this kind of failure. It is infinite if it cannot."""
    if move.fallback == "copy":  # It differs from a rename only in what a restart finds.
        return _next_kill(move, run)
    if move.fallback == "none" or (move.fallback == "unknown" and failure.kind == "crash"):
        return move.time
    return inf


def _next_kill(move: RefusedMove, run: FinishedRun) -> float:
    """Return the first time after the move at which a fault that kills its server was active, or infinity."""
    times = []
    for effect in run.effects:
        kills_server = effect.family in KILLS and move.server in effect.targets
        if kills_server and effect.started is not None and (effect.stopped is None or move.time <= effect.stopped):
            times.append(max(effect.started, move.time))
    return min(times, default=inf)


def _has_violation_before(time: float, run: RunMetrics) -> bool:
    """Check the history up to this time, because a counterexample need not be the earliest violation."""
    checker = LiveChecker(run.workload.checkers, has_monitors=True)  # With monitors, it needs no streaming checker.
    for event in takewhile(lambda event: event.time < time, run.finished.history.events()):
        checker.on_history_event(event)
    return bool(checker.stopped)
