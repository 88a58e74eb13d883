"""Keeps a server from being blamed for the simulator's choice of file systems.

Many servers write a snapshot in /tmp, and rename it over their state. That works where both are on one file system, but
fails in the simulator. The server may then crash, lose the snapshot, or copy it, which is neither atomic nor synced.
A failure that this can explain is reported with the remedy, and makes the run inconclusive.
"""

from collections.abc import Sequence
from itertools import takewhile
from math import inf

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.nemesis.family import KILLS
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import Failure, failures_of
from splitbrain.reports.model.pass_rule import as_unconfirmed
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.setup_codes import REFUSED_MOVE

from ..runtimes.file_usage import RefusedMove
from .finished_run import FinishedRun
from .live_check import LiveChecker
from .run_metrics import RunMetrics


def with_refused_moves(record: RunRecord, run: RunMetrics, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record as inconclusive if refused moves can explain all its failures, and otherwise unchanged."""
    moves = run.finished.runtime.files.refused_moves
    failures = list(failures_of(CheckedRun(record, run.finished.history, verdicts))) if moves else []
    causes = [_cause_of(failure, run) for failure in failures]
    cause = causes[0] if causes and all(causes) else None
    if cause is None:
        return record
    sentence = f"{cause.sentence}; this may explain the run's failure ({failures[0].name})"
    observed = record.sentence.replace(f"; {cause.sentence}", "")  # A crash's message has the remedy too.
    other_warnings = (warning for warning in record.warnings if warning != cause.sentence)
    unconfirmed = as_unconfirmed(record, REFUSED_MOVE, sentence, failures[0].name)
    return replace(unconfirmed, warnings=(f"unconfirmed failure: {observed}", *other_warnings))


def refused_move_caveats(run: FinishedRun) -> tuple[Caveat, ...]:
    """Return a caveat if a server has passed a restart with its fallback, so that the rename itself went untested."""
    for move in run.runtime.files.refused_moves:
        if _next_kill(move, run) < inf:
            return (Caveat(REFUSED_MOVE, move.sentence),)
    return ()


def _cause_of(failure: Failure, run: RunMetrics) -> RefusedMove | None:
    """Return the first move that can explain the failure, or None."""
    finished = run.finished
    harmful_from = {move: _harmful_from(move, failure, finished) for move in finished.runtime.files.refused_moves}
    move, since = min(harmful_from.items(), key=lambda item: item[1])
    # A liveness failure is dated to its first unserved request, which may itself have led to the move.
    time = finished.summary.ended_at if failure.kind == "liveness" else failure.time
    if time < since or (failure.kind == "answer" and _has_violation_before(since, run)):
        return None
    return move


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
