"""Decides whether a failed run of external programs may claim that it replays exactly.

The rule: a second run must have been identical under the conditions of a later `splitbrain replay`. That means new
processes, and another shell's environment variables for the clients that inherit them. Servers, Maelstrom programs and
the built-in TCP clients inherit none, so any second run counts for them.
"""

from collections.abc import Callable, Sequence

from ..checking.runs.finished_run import FinishedRun
from ..diagnosis import rerun
from ..runner.prepared_run import PreparedRun
from ..runner.replay_command import replay_guarantee
from .run_settings import Recording


def needs_rerun(finished: FinishedRun, recording: Recording | None) -> bool:
    """Whether the run's guarantee depends on a further run."""
    log = finished.runtime.trace
    if log.forced or log.heap_dependent_client:  # A rerun could be identical only by chance.
        return False
    if recording is None:
        return True
    equals_attempt = recording.attempt_log == log.hash and not log.inherits_environment
    return not (recording.event_log or equals_attempt)


def verified_guarantee(
    prepared: PreparedRun,
    finished: FinishedRun,
    recording: Recording | None,
    announce: Callable[[], None],
    *,
    is_verified: bool,
) -> tuple[str, Sequence[str]]:
    """Return the run's `RunRecord.again`, and warnings about a rerun that differed.

    `is_verified` says that the replay for source lines has met the rule. `announce` is called before a rerun.
    """
    log = finished.runtime.trace
    if recording is not None and recording.event_log:
        # A replay may come from the same shell, so it cannot strengthen the saved run's guarantee.
        return recording.guarantee, ()

    differences: Sequence[str] = ()
    if not is_verified and needs_rerun(finished, recording):
        announce()
        differences = rerun.rerun_differences(prepared, finished)
    differs_from_attempt = recording is not None and recording.attempt_log not in ("", log.hash)
    return replay_guarantee(prepared.test, log, equal=not (differences or differs_from_attempt)), differences
