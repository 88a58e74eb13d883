"""Records the trace of a saved simulated run that did not fail. Such a run is saved without one, to keep it fast."""

from dataclasses import replace
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.from_messages import trace_of_messages
from splitbrain.reports.trace.from_steps import trace_of_steps
from splitbrain.reports.trace.steps import MAX_UNCOMPRESSED_EVENTS

from ..checking.guarded_checker import GuardedChecker
from ..checking.runs.finished_run import FinishedRun
from ..checking.stages import check_in_stages
from ..diagnosis.failed_run import FailedRun
from ..diagnosis.rerun import replay_with_steps
from ..diagnosis.servers import servers_of
from ..diagnosis.trace_rerun import MAX_EVENTS, WINDOW_EVENTS
from ..runner.main_loop import live_checker_for
from ..runner.prepared_run import PreparedRun
from ..storage.run_directory import StoredTest
from .execution import execute_test
from .run_writer import RunWriter


def traced_run(prepared: PreparedRun, recorded: StoredTest, record: RunRecord, since: int = 0) -> CheckedRun:
    """Rerun a test, and return the run with its trace. Raises ContractError if the rerun differs from the `record`.

    A long run of Python code is traced in one window of events, which starts `since` nanoseconds into the run.
    """
    with TemporaryDirectory(prefix="splitbrain-") as scratch:
        with RunWriter(Path(scratch) / "run", lambda: recorded, prepared.plan, deferred=False) as writer:
            finished = execute_test(prepared, writer, progress=None, pcap=False, keep_data=False).finished
        if finished.interrupted:
            raise KeyboardInterrupt
        _require_same_events(finished.runtime.trace.hash, record)
        checkers = [GuardedChecker(checker) for checker in prepared.workload.checkers]
        # The last stage has the complete verdicts. `FailedRun` builds traces, and also accepts a run that passed.
        *_, checked = check_in_stages(finished.history, checkers, Budget(), requested=True)
        run = FailedRun(finished=finished, record=record, verdicts=checked.verdicts)
        if prepared.kind.inspect is None:  # The nodes are external programs, whose state is not visible.
            return replace(run.checked, trace=_trace_of_programs(run))
        return _with_state(prepared, finished, run.checked, record.started_at + since if since else 0)


def _with_state(prepared: PreparedRun, finished: FinishedRun, run: CheckedRun, start: int) -> CheckedRun:
    """Run Python nodes or services once more, and record their state and executed lines."""
    event_count = finished.runtime.trace.count
    if event_count > MAX_EVENTS:
        raise ContractError(f"the run has more than {MAX_EVENTS:,} events: run it again with fewer --operations")
    # The window lasts as long as WINDOW_EVENTS events take on average.
    end = inf if event_count <= WINDOW_EVENTS else start + run.record.ended_at * WINDOW_EVENTS / event_count
    live_checker = live_checker_for(prepared, has_monitors=bool(prepared.system.monitors))
    runtime, _ = replay_with_steps(prepared, live_checker, lambda: None, [(start, end)])
    _require_same_events(runtime.record().trace.hash, run.record)
    servers = servers_of(prepared.deployment, (), runtime.observed.steps, finished.runtime.roles)
    run = replace(run, servers=servers)
    return replace(run, trace=trace_of_steps(runtime.observed, run, servers))


def _trace_of_programs(run: FailedRun) -> Trace:
    recorded = run.finished.runtime.trace
    maelstrom_messages = list(recorded.events())
    if 0 < len(maelstrom_messages) <= MAX_UNCOMPRESSED_EVENTS:
        return trace_of_messages(maelstrom_messages, run.checked, recorded.keys)
    return run.build_trace().trace


def _require_same_events(event_log: str, record: RunRecord) -> None:
    if event_log != record.event_log:
        raise ContractError("a rerun differed from the saved run, so the system is not deterministic")
