"""Records the source lines of a failed run of external servers in a replay.

The result is an `Execution`: the lines that the servers ran (`steps`), or the `problem` to report instead. An empty one
adds nothing to the report. `Explained` is the finished trace with its key events.
"""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from time import monotonic
from traceback import print_exception
from typing import Final

from splitbrain.errors import SplitbrainError
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.trace.external.code.windows import windows_of
from splitbrain.reports.trace.from_programs import Explained
from splitbrain.reports.traffic.execution import Execution
from splitbrain.systems.traits import framework_of

from ..checking.runs.finished_run import FinishedRun
from ..definition.catalogue import bundled
from ..runner.prepared_run import PreparedRun
from ..runtimes.runtime import RuntimeLog
from ..runtimes.tracer.lines.project import Project
from ..runtimes.tracer.lines.recorder import LineRecording
from ..runtimes.tracer.lines.tables import LineTables
from ..runtimes.tracer.simulation import WORKSPACE
from ..time_budget import process_tree_cpu_seconds
from ..verdict_guard import TRACEBACK
from .failed_run import FailedRun
from .rerun import replay_programs

VARIABLE: Final = "SPLITBRAIN_SOURCE"
"""The directory of the project's source, or `off`."""
MAX_CPU_SECONDS: Final = 14.0
"""With the time to add the lines to the trace, recording takes at most 15 s."""
CHECK_INTERVAL_SECONDS: Final = 0.2


def with_source_lines(
    prepared: PreparedRun, failed: FailedRun, trace: Trace, free_seconds: float, announce: Callable[[], None]
) -> tuple[Explained | None, bool]:
    """Return a trace with source lines or the reason for their absence, and whether the replay verified the run.

    The trace is None if there is nothing to add to the given one. `free_seconds` extends the CPU time limit, for a
    replay that takes the place of another one. `announce` is called before the replay.
    """
    try:
        execution, is_verified = _record(prepared, failed.finished, trace, free_seconds, announce)
        explained = failed.build_trace(execution) if execution.steps or execution.problem else None
    except Exception as error:  # The verdict and its report do not depend on the recording.
        if os.environ.get(TRACEBACK):
            print_exception(error)
        reason = str(error) if isinstance(error, SplitbrainError) else f"{type(error).__name__}: {error}"
        return failed.build_trace(Execution(problem=f"recording failed: {reason}")), False
    return explained, is_verified


def _record(
    prepared: PreparedRun, finished: FinishedRun, trace: Trace, free_seconds: float, announce: Callable[[], None]
) -> tuple[Execution, bool]:
    setting = os.environ.get(VARIABLE, "")
    original = finished.runtime.trace
    # A bundled system is not the user's code, unless the user passed their own `binaries`.
    if setting == "off" or (bundled(prepared.test.system) and not prepared.test.binaries):
        return Execution(), False
    if setting and not os.path.isdir(setting):
        problem = f"{VARIABLE}={setting} is not a directory; set it to the source directory or to off"
        return Execution(problem=problem), False
    limit = _CpuLimit(MAX_CPU_SECONDS + free_seconds)
    project = Project(Path(setting).resolve() if setting else None, framework_of(prepared.system))
    tables = LineTables(project, limit.check)
    if not _may_have_source(original.server_files(), tables):
        return Execution(problem=_missing_source(tables)), False
    if original.forced:  # A program was preempted at a moment that the seed did not choose.
        return Execution(problem="this run cannot be reproduced exactly"), False
    announce()
    for pads_environment in _environment_paddings(original):
        recording = LineRecording(tables, windows_of(trace), original.origin, limit.check)
        replay, _ = replay_programs(prepared, recording, pads_environment)
        if limit.problem:
            return Execution(problem=limit.problem), False
        if replay.trace.hash == original.hash:
            has_lines = any(step.lines for steps in recording.steps.values() for step in steps)
            return Execution(recording.steps, "" if has_lines else _missing_source(tables)), pads_environment
    return Execution(problem="the replay with line recording differed from this run"), False


def _environment_paddings(original: RuntimeLog) -> tuple[bool, ...]:
    """Return, for each replay to try, whether its clients get extra environment variables.

    Only such a replay verifies the run (bench/pipeline/replay_check.py). If the variables change the run, one
    without them can still record the lines.
    """
    if original.heap_dependent_client:
        return (False,)
    return (True, False) if original.inherits_environment else (True,)


class _CpuLimit:
    """Counts the time of all processes. `check` raises only once, so that the replay can still be closed."""

    def __init__(self, seconds: float) -> None:
        self.problem = ""
        self._deadline = process_tree_cpu_seconds() + seconds
        self._next_check = 0.0

    def check(self) -> None:
        if self.problem or monotonic() < self._next_check:
            return
        self._next_check = monotonic() + CHECK_INTERVAL_SECONDS
        if process_tree_cpu_seconds() >= self._deadline:
            self.problem = (
                f"the time limit was reached; shrink the run, or set {VARIABLE} to a smaller directory or off"
            )
            raise SplitbrainError(self.problem)


def _may_have_source(files: Sequence[str], tables: LineTables) -> bool:
    """Whether any file that the servers ran or read may be project code, so that a replay is worthwhile."""
    for path in files:
        if path.endswith(".py") and tables.project.source(path):
            return True
        if path.startswith(f"{WORKSPACE}/"):  # The run's own files are gone, so only the replay can read them.
            if path.endswith(".py"):
                return True
        elif tables.of(path).lines:
            return True
    return False


def _missing_source(tables: LineTables) -> str:
    """Libraries rarely belong to the project, so a missing `-g` is reported only for programs."""
    programs = (table for path, table in tables.by_path.items() if {".so", ".node"}.isdisjoint(Path(path).suffixes))
    problems = (table.problem for table in programs)
    if any(table.lines for table in tables.by_path.values()):
        return next(filter(None, problems), "the servers ran none of this project's code around the key events")
    unsupported = "executed lines are recorded only for this project's Go, C, C++ or Rust code, and its .py files"
    return next(filter(None, problems), unsupported)
