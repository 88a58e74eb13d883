"""The arguments of `run`: the test, and the settings for running, checking and saving it."""

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from os import PathLike
from pathlib import Path

from splitbrain.checkers.checker import Budget
from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.model.record import NO_PROMISE
from splitbrain.support.units import Duration
from splitbrain.systems.system import System

from ..definition.test import Arguments, Test
from ..runner.prepared_run import PreparedRun
from ..runner.progress import Progress
from .run_result import RunResult


@dataclass(frozen=True, kw_only=True)
class Annotations:
    """Conclusions from earlier runs that a rerun shows in its report. They do not affect its execution.

    Attributes:
        minimal: Whether shrinking showed that the failure requires every fault.
        has_tested_kinds: Whether it showed that for every kind of fault.
        required_fault_count: How many faults at crash or suspension points the failure required before shrinking.
        anomaly: The original run's anomaly name, which a shrunk run keeps.
        location: The `RunRecord.place` of the run from which this run was shrunk.
        client_impact: The outcome of the search for a client-visible violation (`RunRecord.carried_on`).
        warnings: The warnings of the search that found the run.
        ignored: The failures that this search ignored (`RunRecord.ignored`).
    """

    minimal: bool = False
    has_tested_kinds: bool = False
    required_fault_count: int = 0
    anomaly: str = ""
    location: str = ""
    client_impact: str = ""
    warnings: tuple[str, ...] = ()
    ignored: tuple[str, ...] = ()


@dataclass(frozen=True)
class Recording:
    """The input for reproducing an earlier run.

    Attributes:
        plan: The fault schedule, or None to take it from the test.
        command: The command that reproduces the run.
        event_log: The event hash of the saved run that is replayed, if known.
        guarantee: The `RunRecord.again` of that run, which an identical replay of external programs keeps.
        attempt_log: The event hash of an unsaved run of the same test, for replay_check.py.
    """

    plan: Plan | None
    command: str
    _: KW_ONLY
    event_log: str = ""
    guarantee: str = NO_PROMISE
    attempt_log: str = ""
    annotations: Annotations = Annotations()


@dataclass(frozen=True, kw_only=True)
class RunSettings:
    """The options of `run`, which documents them.

    There, `on_result` is called `tell`, and `find_required_faults` is called `trials`.
    """

    directory: Path | None
    progress: Callable[[Progress], None] | None
    on_result: Callable[[RunResult], None] | None
    budget: Budget | Duration | None
    pcap: bool
    keep_valid: bool
    keep_data: bool
    recording: Recording | None
    find_required_faults: bool
    short_trace: bool
    diagnose: bool

    @property
    def recorded_plan(self) -> Plan | None:
        return None if self.recording is None else self.recording.plan

    def discards_pass(self, prepared: PreparedRun) -> bool:
        """Return whether a passing run is discarded. A real-time run is always saved: it cannot be reproduced."""
        return not self.keep_valid and prepared.kind.is_deterministic


def resolve_test(test: object, system: str | System | None, options: Arguments) -> Test:
    """Return the test that the arguments of `run` describe. Raises UsageError if they are missing or conflict."""
    if isinstance(test, Test) and system is None:
        if options:
            raise UsageError(f"run() was given a Test and {', '.join(options)}: pass all options to the Test")
        return test
    target = system if test is None else test
    has_both = test is not None and system is not None
    if has_both or not isinstance(target, str | System):
        raise UsageError(f"run() takes one system or a splitbrain.Test, as in run('raft', seed=1), not {test!r:.80}")
    return Test(target, **options)


def validate_arguments(directory: object, progress: object, on_result: object) -> None:
    """Raise UsageError if one of these arguments of `run` has the wrong type."""
    if progress is not None and not callable(progress):
        raise argument_error("progress must be a function that takes a Progress", progress)
    if on_result is not None and not callable(on_result):
        raise argument_error("tell must be a function that takes a RunResult", on_result)
    if directory is not None and not isinstance(directory, str | PathLike):
        raise argument_error("directory must be a path, as in run(test, 'runs/mine')", directory)
