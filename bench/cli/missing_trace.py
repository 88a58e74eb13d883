"""Provides the trace of a passing or inconclusive run for `show` and `explain`."""

from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.storage import TRACE, trace_bytes
from splitbrain.support import output_file
from splitbrain.support.interrupts import INTERRUPTS

from ..definition import catalogue
from ..pipeline.run_writer import report_of
from ..pipeline.traced_rerun import traced_run
from ..runner.preparation import prepare
from ..runner.prepared_run import PreparedRun
from ..runner.replay_command import replay_command
from ..runtimes.registry import runtime_kind_for
from ..storage.file_names import REPORT
from ..storage.run_directory import read_plan, wrap_os_errors
from .foreign_runs import is_foreign
from .recorded_runs import architecture_problem, load_stored_test
from .terminal import announce


def record_trace(directory: Path, record: RunRecord, since: int = 0) -> tuple[PreparedRun, CheckedRun]:
    """Rerun a saved run with tracing. Raises SplitbrainError if it cannot be reproduced, or must not be.

    A long run of Python code is traced only in one window, which starts `since` nanoseconds into the run.
    """
    if is_foreign(directory) or not catalogue.may_load():
        advice = f"if you trust it, rerun it with `{replay_command(directory)}`"
        raise UsageError(f"this run's code is outside the current project: {advice}")
    recorded = load_stored_test(directory)
    if not (record.is_complete and runtime_kind_for(recorded.test).is_deterministic):
        raise UsageError("only a complete simulated run can be traced afterward: see its report and logs")
    if problem := architecture_problem(recorded):
        raise UsageError(problem)
    announce("rerunning to record the trace")
    prepared = prepare(recorded.test, read_plan(directory))
    return prepared, traced_run(prepared, recorded, record, since)


def add_trace(directory: Path, record: RunRecord) -> None:
    """Record the trace of a saved run, and add it to the run's directory and report."""
    prepared, run = record_trace(directory, record)
    assert run.trace is not None
    page = report_of(prepared.test, run, prepared.workload.checkers)
    with INTERRUPTS.deferred(), wrap_os_errors(directory):
        output_file.write(directory / REPORT, [page.encode()])
        output_file.write(directory / TRACE, [trace_bytes(run.trace)])
