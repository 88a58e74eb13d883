"""Measures how long an application's test suite takes without faults, so that faults can be planned within it."""

from collections.abc import Callable
from functools import lru_cache
from pathlib import Path

from splitbrain.errors import BenchError
from splitbrain.histories.history import History

from ..definition.test import Test
from ..definition.user_files import hashes
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from .main_loop import INTERRUPTED_BY_USER, EventRecorder, drive
from .operation_times import narrowed
from .prepared_run import PreparedRun
from .runner import Runner


def suite_length(test: Test, prepare: Callable[[Test], PreparedRun]) -> int:
    """The nanoseconds of the test's only operation, or 0 if it fails. Raises BenchError or KeyboardInterrupt."""
    return _measured(test, prepare, Path.cwd(), tuple(hashes(test).items()))


@lru_cache
def _measured(test: Test, prepare: Callable[[Test], PreparedRun], *files: object) -> int:
    """The files are arguments so that a changed suite is measured again."""
    prepared = prepare(test)
    events = EventRecorder(None, None)
    runner = Runner(prepared, events)
    config = RuntimeConfig(prepared.test, prepared.system, prepared.deployment, plan=prepared.plan)
    with own_loop(), prepared.kind.open(config) as runtime:
        ending = drive(runner, runtime, None, None, prepared)
    if ending.interrupted == INTERRUPTED_BY_USER:
        raise KeyboardInterrupt
    if ending.interrupted and not ending.is_overloaded:
        raise BenchError(ending.interrupted)
    operations = History.from_events(narrowed(events.events, runtime.record().spans)).operations
    return sum((op.completed or op.invoked) - op.invoked for op in operations if op.outcome == "ok")
