"""The arguments of `run`: the test, and the settings for running, checking and saving it."""

from collections.abc import Callable
from dataclasses import dataclass
from os import PathLike
from pathlib import Path

from splitbrain.checkers.checker import Budget
from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.plan import Plan
from splitbrain.support.units import Duration
from splitbrain.systems.system import System

from .definition.test import RunArguments, Test, from_keywords
from .run_result import RunResult
from .runner.main_loop import Progress
from .runner.prepared_run import PreparedRun


@dataclass(frozen=True)
class Recording:
    """The input of a replay, and the annotations that it inherits from the original run.

    Attributes:
        plan: The fault schedule, or None to take it from the test. Releases up to 0.5 stored only the faults.
        command: The command that reproduces the run.
        minimal: Whether shrinking showed that the failure requires every fault.
        event_log: The event hash of the original run, if known.
        blamed: The number of faults at crash or suspension points that the failure required before shrinking.
        warnings: The warnings of the search that found the run.
        carried_on: See `RunRecord`.
        place: The `RunRecord.place` of the churn run from which this run was shrunk.
        trial_log: The event hash of a shrink attempt with the same test. A match replaces the determinism check.
        ignored: See `RunRecord`.
        anomaly: The original run's anomaly name, which a shrunk run keeps.
    """

    plan: Plan | tuple[Fault, ...] | None
    command: str
    minimal: bool = False
    event_log: str = ""
    blamed: int = 0
    warnings: tuple[str, ...] = ()
    carried_on: str = ""
    place: str = ""
    trial_log: str = ""
    ignored: tuple[str, ...] = ()
    anomaly: str = ""


@dataclass(frozen=True, kw_only=True)
class RunSettings:
    """The options of `run`, which documents them. `on_result` is its `tell`, and `find_required_faults` `trials`."""

    directory: Path | None
    progress: Callable[[Progress], None] | None
    on_result: Callable[[RunResult], None] | None
    budget: Budget | Duration | None
    pcap: bool
    keep_valid: bool
    keep_data: bool
    recording: Recording | None
    trials: bool

    @property
    def recorded_plan(self) -> Plan | tuple[Fault, ...] | None:
        return None if self.recording is None else self.recording.plan

    def discards_pass(self, prepared: PreparedRun) -> bool:
        """Return whether a passing run is discarded. A real-time run is always saved: it cannot be reproduced."""
        return not self.keep_valid and prepared.kind.repeatable


def resolve_test(test: object, system: str | System | None, options: RunArguments) -> Test:
    """Return the test that the arguments of `run` describe. Raises UsageError if they are missing or conflict."""
    if isinstance(test, Test) and system is None:
        if options:
            raise UsageError(f"run() was given a Test and {', '.join(options)}: pass all options to the Test")
        return test
    target = system if test is None else test
    has_both = test is not None and system is not None
    if has_both or not isinstance(target, str | System):
        raise UsageError(f"run() takes one system or a splitbrain.Test, as in run('raft', seed=1), not {test!r:.80}")
    return from_keywords(target, options)


def validate_arguments(directory: object, progress: object, on_result: object) -> None:
    """Raise UsageError if one of these arguments of `run` has the wrong type."""
    if progress is not None and not callable(progress):
        raise argument_error("progress must be a function that takes a Progress", progress)
    if on_result is not None and not callable(on_result):
        raise argument_error("tell must be a function that takes a RunResult", on_result)
    if directory is not None and not isinstance(directory, str | PathLike):
        raise argument_error("directory must be a path, as in run(test, 'runs/mine')", directory)
