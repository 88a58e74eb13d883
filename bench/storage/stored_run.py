"""Loads a checked run from its directory, without its system."""

import zlib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec

from splitbrain.checkers.checker import budget_of
from splitbrain.checkers.verdict import Dependency, Evidence, Validity, Verdict
from splitbrain.errors import HistoryError, RunDirectoryError, SplitbrainError
from splitbrain.histories.operation import Operation
from splitbrain.histories.store import load
from splitbrain.histories.value import to_value
from splitbrain.reports.events.files import open_text
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import cause
from splitbrain.reports.model.migration import migrated_history
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.storage import read_trace
lazy from splitbrain.reports.trace.from_history import trace_of_history
lazy from splitbrain.reports.trace.from_messages import trace_of_event_log

from ..definition.catalogue import without_loading
from .file_names import EVENTS, HISTORY, RESULTS
from .run_directory import Results, read_record, read_servers
from .saved_runs import decoded
lazy from ..checking.files.checker_choice import checkers_of_run
lazy from ..checking.stages import check_in_stages


def read_run(directory: Path) -> CheckedRun:
    """Raises RunDirectoryError or HistoryError if the results or the history cannot be read."""
    run = _checked_run(directory, read_record(directory))
    return replace(run, servers=read_servers(directory), trace=read_trace(directory))


def read_event_log(directory: Path) -> Trace:
    """Build a trace from a run's history and, if it was simulated, its event log. Raises SplitbrainError."""
    run = read_run(directory)
    try:
        with open_text(directory / EVENTS) as lines:
            # The last line may be incomplete, and a row that could not be encoded is a string.
            rows = [msgspec.json.decode(line) for line in lines if line.startswith("{") and line.endswith("\n")]
        return trace_of_event_log(rows, run) if rows else trace_of_history(run)
    except FileNotFoundError:
        return trace_of_history(run)
    except (OSError, EOFError, zlib.error, ValueError, KeyError) as error:
        raise RunDirectoryError(f"{directory / EVENTS}: damaged ({error}): remove it to list the history") from None


def with_violation(results: Results, directory: Path) -> Results:
    """Migrate results of format 1, which has only the record and the verdicts. Keep them if the history is lost.

    Those verdicts lack the expected responses, so a bundled workload's checkers explain the violation again.
    """
    try:
        run = _checked_run(directory, results.record)
    except RunDirectoryError, HistoryError:
        return results
    if run.record.grade == "invalid":
        with without_loading(), suppress(SplitbrainError):
            if (choice := checkers_of_run(run.history, directory)).is_from_workload:
                *_, checked = check_in_stages(run.history, choice.checkers, budget_of(None), requested=True)
                rechecked = replace(run, verdicts=checked.verdicts)
                run = rechecked if rechecked.violation and rechecked.violation.operation is not None else run
    return msgspec.structs.replace(results, operations=len(run.history), cause=cause(run), violation=run.violation)


def _checked_run(directory: Path, record: RunRecord | None) -> CheckedRun:
    results = decoded(directory / RESULTS, _Results)
    damaged = f"{directory / RESULTS}: missing or damaged: `splitbrain replay` records the run again"
    if record is None or results is None:
        raise RunDirectoryError(damaged)
    history = migrated_history(load(directory / HISTORY))
    operations = {operation.index: operation for operation in history.operations}
    try:
        return CheckedRun(record, history, [verdict.restored(operations) for verdict in results.verdicts])
    except KeyError, TypeError:
        raise RunDirectoryError(damaged) from None


class _Operation(msgspec.Struct):
    index: int


class _Evidence(msgspec.Struct):
    """The fields of `Evidence` that identify and describe a counterexample."""

    key: Any
    operations: list[_Operation]
    anomaly: str
    culprit: int
    optional: frozenset[int] = frozenset()
    context: frozenset[int] = frozenset()
    cut: int | None = None
    relaxed: tuple[dict[str, Any], ...] = ()
    elements: list[Any] | None = None
    states: tuple[str, ...] = ()
    answers: tuple[str, ...] = ()
    sentences: tuple[str, ...] = ()
    cycle: tuple[Dependency, ...] = ()
    is_proof: bool = True
    example_response: str = ""

    def restored(self, operations: Mapping[int, Operation]) -> Evidence:
        fields = msgspec.structs.asdict(self)
        fields["operations"] = tuple(operations[op.index] for op in self.operations)
        # These are modified copies of operations, so the history does not have them.
        fields["relaxed"] = tuple(map(_operation, self.relaxed))
        fields["key"] = to_value(self.key)  # JSON lists become tuples again.
        fields["elements"] = to_value(self.elements)
        return Evidence(**fields)


class _Verdict(msgspec.Struct):
    checker: str
    validity: Validity
    reason: str
    evidence: tuple[_Evidence, ...] = ()
    details: dict[str, Any] = {}

    def restored(self, operations: Mapping[int, Operation]) -> Verdict:
        fields = msgspec.structs.asdict(self)
        fields["evidence"] = tuple(evidence.restored(operations) for evidence in self.evidence)
        return Verdict(**fields)


class _Results(msgspec.Struct):
    verdicts: list[_Verdict]


def _operation(stored: Mapping[str, Any]) -> Operation:
    fields: dict[str, Any] = {name: to_value(value) for name, value in stored.items()}
    return Operation(**fields)
