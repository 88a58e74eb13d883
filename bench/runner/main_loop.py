"""The main loop, which passes actions and events between the runner and the runtime until the run ends."""

from collections.abc import Callable, Sequence
from typing import Final

from msgspec import Struct

from splitbrain.errors import BenchError, ContractError, OverloadError
from splitbrain.histories.event import Event
from splitbrain.histories.journal import Journal, MemoryJournal
from splitbrain.reports.model.record import Finding
from splitbrain.support.debugger import is_debugger_exit
from splitbrain.systems.log_patterns import IGNORE_IN_LOG

from ..checking.runs.live_check import LiveChecker
from ..runtimes.crashes.crash import crash_of, message_with_line, origin_of
from ..runtimes.file_limit import OUT_OF_FILES, out_of_files
from ..runtimes.runtime import Runtime
from .phase import PhaseName
from .prepared_run import PreparedRun
from .progress import Progress
from .runner import Runner

INTERRUPTED_BY_USER: Final = "the run was interrupted"


class Ending(Struct, frozen=True):
    """How a run ended."""

    interrupted: str = ""
    """The reason why the run was interrupted, or ""."""
    findings: Sequence[Finding] = ()
    """The violations that the runtime found after the final requests."""
    can_resume: bool = False
    """Whether the run only paused at the time `until`, and can be resumed."""
    is_overloaded: bool = False


class EventRecorder:
    """Keeps a run's events in memory, and forwards them to an optional journal and an optional live checker."""

    def __init__(self, journal: Journal | None, live_checker: LiveChecker | None) -> None:
        self._journal = journal
        self._live_checker = live_checker
        self._memory = MemoryJournal()

    @property
    def events(self) -> list[Event]:
        return self._memory.events

    def write(self, event: Event) -> None:
        if self._journal is not None:
            self._journal.write(event)
        self._memory.write(event)
        if self._live_checker is not None:
            self._live_checker.on_history_event(event)

    def close(self) -> None:
        if self._journal is not None:
            self._journal.close()


def live_checker_for(prepared: PreparedRun, *, has_monitors: bool) -> LiveChecker | None:
    """Return a live checker if the test stops at its first violation. Raises as `LiveChecker` does."""
    test = prepared.test
    if not test.stop_on_violation:
        return None
    is_rerun = bool(test.plan or test.requests)  # A rerun may look for a crash, which needs no streaming checker.
    return LiveChecker(prepared.workload.checkers, has_monitors or (is_rerun and prepared.kind.is_expensive))


def drive(
    runner: Runner,
    runtime: Runtime,
    live_checker: LiveChecker | None,
    progress: Callable[[Progress], None] | None,
    prepared: PreparedRun,
    until: int | None = None,
) -> Ending:
    """Run to the end, to the first violation, or to the time `until`, from which another call can resume.

    An error in the system's code ends the run, and is recorded as a crash. If it happens before any fault, during
    startup or an adapter's warm-up, ContractError is raised instead. The time of the first operation depends on the
    seed, so it must not decide between these cases.
    """
    if not runner.has_begun:
        runner.expect_recovery(runtime.restart)  # the time that a server needs to restart
        runner.begin(runtime.now if prepared.kind.is_deterministic else 0, runtime.first_start, runtime.status)
    try:
        if runner.script is not None:  # A lab case drives the whole run itself.
            runner.script(runner, runtime, prepared.test)
        while not runner.done and not (live_checker and live_checker.stopped):
            if until is not None and runtime.now >= until:
                return Ending(can_resume=True)
            findings = runtime.differences() if runner.phase == PhaseName.COMPARE else ()
            if findings or (runner.has_final_state and (findings := runtime.findings())):
                runner.end(runtime.now)
                return _finish(runner, runtime, findings)
            for action in runner.next(runtime.now):
                runtime.perform(action)
            wake = runner.wake
            if until is not None and (wake is None or until < wake):
                wake = until
            for event in runtime.advance(wake):
                runner.handle(event, runtime.now)
                if live_checker is not None:
                    live_checker.on_runtime_event(event, runtime.now)
            if runner.has_crashed:
                runner.end(runtime.now)
                return _finish(runner, runtime, ())
            # A liveness failure also stops an expensive run early.
            if live_checker is not None and (
                runtime.has_broken_assertion or (prepared.kind.is_expensive and runner.has_missed_recovery)
            ):
                live_checker.stop(runtime.now)
            if progress is not None:
                waits = runtime.retried_steps or runner.retried_request
                progress(Progress(runner.phase, runtime.now, runner.operations, waits, runner.extent))
        if runner.done:
            return _finish(runner, runtime, runtime.findings() if runner.has_final_state else ())
    except KeyboardInterrupt:
        return Ending(INTERRUPTED_BY_USER)
    except OverloadError as error:
        return Ending(str(error), is_overloaded=True)
    except BenchError as error:
        return Ending(f"the run could not continue: {error}")
    except OSError as error:
        if not (runner.operations and out_of_files(error)):
            raise
        return Ending(f"the run could not continue: {OUT_OF_FILES}")
    except (ContractError, SystemExit) as error:
        if is_debugger_exit(error):
            return Ending(INTERRUPTED_BY_USER)
        # A fault can hit the servers' first startup, before the history begins.
        was_hit = any(unit.fault.in_first_start for unit in runner.summary.units)
        may_be_setup = not (was_hit or origin_of(error).is_bug_signal)
        if may_be_setup and runtime.now == runner.summary.started_at:
            raise
        has_failed = any(crash.excuse != IGNORE_IN_LOG for crash in runner.summary.crashes)
        if may_be_setup and runner.phase == PhaseName.WARM_UP and not has_failed:
            raise ContractError(f"before any fault, {message_with_line(error)}") from None
        runner.handle(crash_of(error), runtime.now)
    return Ending()


def _finish(runner: Runner, runtime: Runtime, findings: Sequence[Finding]) -> Ending:
    for crash in runtime.last_crashes():
        runner.handle(crash, runtime.now)
    return Ending(findings=findings)
