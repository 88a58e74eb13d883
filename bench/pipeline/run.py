"""Runs one test: prepare, run, recover, check, trace and save. `_run_steps` shows these six steps."""

from collections.abc import Callable
from dataclasses import replace as replace_data
from os import PathLike
from pathlib import Path
from typing import Unpack

import msgspec

from splitbrain.checkers.checker import Budget, budget_of
from splitbrain.errors import RunDirectoryError
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import has_same_failure
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.processor_time import processor_time
from splitbrain.support.units import Duration
from splitbrain.systems.system import System

from ..checking.runs.replica_reads import workload_with_servers
from ..checking.runs.run_metrics import RunMetrics
from ..definition.test import Arguments, Test
from ..exit_codes import VALID
from ..runner.prepared_run import PreparedRun
from ..runner.progress import Progress
from ..runner.replay_command import replay_command
from ..storage.run_directory import StoredTest
from ..time_budget import process_tree_cpu_seconds
from ..verdict_guard import VerdictGuard
from .execution import ExecutedRun, execute_test
from .preparation import prepare
from .run_analysis import KEEPS_FAILURE, RunAnalysis
from .run_result import RunResult
from .run_settings import Recording, RunSettings, resolve_test, validate_arguments
from .run_writer import RunWriter, with_inputs, write_finished
lazy from ..checking.runs.responses.review import review_responses

__all__ = ["KEEPS_FAILURE", "Progress", "Recording", "RunResult", "run", "save_with_rerun", "store"]


def run(
    test: Test | str | System | None = None,
    directory: str | PathLike[str] | None = None,
    progress: Callable[[Progress], None] | None = None,
    budget: Budget | Duration | None = None,
    pcap: bool = False,
    *,
    tell: Callable[[RunResult], None] | None = None,
    keep_valid: bool = True,
    keep_data: bool = False,
    recording: Recording | None = None,
    trials: bool = True,
    short_trace: bool = False,
    diagnose: bool = True,
    system: str | System | None = None,
    **options: Unpack[Arguments],
) -> RunResult:
    """Run a test, check its history, and return the result.

    >>> run("raft", seed=1, time="1s").grade
    'valid'
    >>> run("ping_pong", bug="previous-ping", faults="none").grade
    'invalid'

    A failed run raises no exception. Ctrl-C gives the verdict `interrupted` and preserves the history so far; after the
    verdict, it stops only the counterexample search. Raises UsageError for an unknown name, ContractError if the system
    fails to start, and RunDirectoryError if the directory cannot be written.

    Args:
        test: A complete `Test`, or the system to test.
        directory: Where to save the run. If it contains a run, other than an identical simulated one,
            `result.directory` is a sibling.
        progress: Receives periodic progress updates.
        budget: Resource limits for each checker, or a time limit.
        pcap: Whether to save a packet capture.
        tell: Receives the result once the verdict is known, and again with the counterexample and the weaker
            guarantees.
        keep_valid: If false, a simulated run is saved only if it does not pass.
        keep_data: Whether to save the final data files of external servers.
        recording: A recorded run whose fault schedule replaces the seed's.
        trials: Whether to rerun a saved simulated failure to find the required faults.
        short_trace: Whether to trace Python nodes only around the counterexample, which is faster.
        diagnose: Whether to rerun a saved failure of external programs, to record source lines and to check that it
            replays exactly.
        system: An alternative to `test`.
        options: The arguments of `Test`.
    """
    test = resolve_test(test, system, options)
    validate_arguments(directory, progress, tell)
    path = None if directory is None else Path(directory)
    if recording is None and test.plan is not None and path is not None:
        recording = Recording(test.plan, replay_command(path))  # Command-line options cannot express a plan.
    settings = RunSettings(
        directory=path,
        progress=progress,
        on_result=tell,
        budget=budget,
        pcap=pcap,
        keep_valid=keep_valid,
        keep_data=keep_data,
        recording=recording,
        find_required_faults=trials,
        short_trace=short_trace,
        diagnose=diagnose,
    )
    return _run_steps(test, settings)


def _run_steps(test: Test, settings: RunSettings) -> RunResult:
    # 1. Prepare: deploy the system and generate the fault schedule.
    prepared = prepare(test, settings.recorded_plan, pcap=settings.pcap, keep_data=settings.keep_data)
    INTERRUPTS.consume_pending()  # Discard a Ctrl-C left over from the previous run.
    # Expensive runs are those of simulated external programs, whose processes must be counted too.
    cpu_time = process_tree_cpu_seconds if prepared.kind.is_expensive else processor_time
    cpu_at_start = cpu_time()
    cpu_seconds = 0.0

    with _open_writer(prepared, settings) as writer:
        # 2. Run the clients under faults, and 3. recover.
        executed = _execute(test, prepared, settings, writer)

        analysis = RunAnalysis(prepared, executed, settings, writer)
        # Once the run has failed, the guard turns exceptions and Ctrl-C into notes, so that the verdict is returned.
        guard = VerdictGuard("its report", lambda: analysis.has_failed)
        with guard:
            # 4. Check the history.
            analysis.check()
            cpu_seconds = cpu_time() - cpu_at_start
            if prepared.kind.is_expensive and analysis.has_failed:
                writer.write_cost(cpu_seconds)
            if settings.discards_pass(prepared) and analysis.result.exit_code == VALID:
                writer.discard()

            # 5. Trace a failure.
            if writer.path is not None:
                analysis.build_trace(cpu_seconds)

        # 6. Save the run, even if tracing failed.
        with guard:
            analysis.save()

    return _final_result(analysis.result, writer, guard, cpu_seconds)


def save_with_rerun(result: RunResult, directory: Path) -> RunResult:
    """Save a run that has no directory. Raises RunDirectoryError if the directory cannot be written.

    A simulated run is rerun there, which adds its events and logs. If that is impossible, or the rerun has a different
    result, the original run is saved with `store`.
    """
    prepared = prepare(result.test, result.plan)
    if prepared.kind.is_deterministic and result.grade not in ("unknown", "interrupted"):
        command = result.record.command if result.test.plan is None else replay_command(directory)
        rerun = run(result.test, directory, recording=Recording(result.plan, command))
        is_reproduced = has_same_failure(result, rerun) if result.found_by else rerun.grade == result.grade
        if is_reproduced:
            return rerun
        result = replace_data(result, interrupted=rerun.grade == "interrupted")
    stored = store(result, directory)
    if stored.directory is None:
        raise RunDirectoryError(stored.unwritten[-1])
    return stored


def store(result: RunResult, directory: Path) -> RunResult:
    """Save a run's history, results, report and logs without a rerun. Write errors are returned in `unwritten`."""
    prepared = prepare(result.test, result.plan)
    try:
        with INTERRUPTS.deferred():
            stored_test = with_inputs(_stored_test(prepared), result.files_read)
            checked = CheckedRun(result.record, result.history, result.verdicts)
            checkers = prepared.workload.checkers
            cost = result.cpu_seconds if prepared.kind.is_expensive else 0.0
            path, record = write_finished(directory, stored_test, result.plan, checked, checkers, result.logs, cost)
    except RunDirectoryError as error:
        return replace_data(result, directory=None, unwritten=(*result.unwritten, str(error)))
    return replace_data(
        result, record=record, directory=path, interrupted=result.interrupted or INTERRUPTS.consume_pending()
    )


def _open_writer(prepared: PreparedRun, settings: RunSettings) -> RunWriter:
    # External servers write their logs while they run, so they need the directory from the start.
    deferred = settings.discards_pass(prepared) and not prepared.kind.is_expensive
    return RunWriter(settings.directory, lambda: _stored_test(prepared), prepared.plan, deferred=deferred)


def _execute(test: Test, prepared: PreparedRun, settings: RunSettings, writer: RunWriter) -> ExecutedRun:
    """Execute the test, rule out a broken setup, and review the responses of a `store()`."""
    executed = execute_test(prepared, writer, settings.progress, settings.pcap, settings.keep_data)
    finished = executed.finished
    # An application did not serve after a kill during its first start. It may be unable to start at all.
    if finished.runtime.needs_control_run and not finished.interrupted:
        _require_start_without_faults(test)
    if not finished.summary.exchanges:  # the raw requests and responses of a `store()`
        return executed
    metrics = RunMetrics(prepared, finished)
    checkers = workload_with_servers(metrics).checkers
    reviewed = review_responses(finished, prepared.test.clients, checkers, budget_of(settings.budget))
    return replace_data(executed, finished=reviewed)


def _final_result(result: RunResult, writer: RunWriter, guard: VerdictGuard, cpu_seconds: float) -> RunResult:
    return replace_data(
        result,
        directory=writer.path,
        unwritten=(*writer.unwritten, *guard.notes),
        interrupted=INTERRUPTS.consume_pending() or result.interrupted or writer.interrupted or guard.interrupted,
        cpu_seconds=cpu_seconds,
    )


def _require_start_without_faults(test: Test) -> None:
    """Raise an application's startup error if it also occurs without faults. That is a setup error, not a bug."""
    if not test.requests:  # A shrunk test has passed this control before.
        control = msgspec.structs.replace(test, faults="none", schedule=(), plan=None, operations=1)
        if run(control).grade == "interrupted":
            raise KeyboardInterrupt


def _stored_test(prepared: PreparedRun) -> StoredTest:
    """Return the content of `test.json`: the test and the versions of its code."""
    return StoredTest(test=prepared.test, provenance=prepared.provenance())
