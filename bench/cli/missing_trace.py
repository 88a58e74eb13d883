"""Records the trace of a passing or inconclusive run, for `replay --trace`."""

from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.reports.trace.storage import TRACE, trace_bytes
from splitbrain.support import output_file
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.units import MILLISECOND

from ..pipeline.preparation import prepare, stored_plan
from ..pipeline.run_writer import report_of
from ..pipeline.traced_rerun import traced_run
from ..runtimes.registry import runtime_kind_for
from ..storage.file_names import REPORT
from ..storage.run_directory import read_record, wrap_os_errors
from .recorded_runs import load_stored_test
from .terminal import announce


def add_trace(directory: Path, since: int) -> None:
    """Rerun a saved run, and add its trace to its directory and report. Raises SplitbrainError if that is impossible.

    A long run of Python code is traced only in one window, which starts `since` nanoseconds into the run.
    """
    recorded = load_stored_test(directory)
    record = read_record(directory)
    if record is None or not (record.is_complete and runtime_kind_for(recorded.test).is_deterministic):
        raise UsageError("only a complete simulated run can be traced afterward: see its report and logs")
    announce("rerunning to record the trace")
    prepared = prepare(recorded.test, stored_plan(recorded.test, directory))
    run = traced_run(prepared, recorded, record, max(0, since - MILLISECOND))
    assert run.trace is not None
    page = report_of(prepared.test, run, prepared.workload.checkers)
    with INTERRUPTS.deferred(), wrap_os_errors(directory):
        output_file.write(directory / REPORT, [page.encode()])
        output_file.write(directory / TRACE, [trace_bytes(run.trace)])
