"""Loads a checked run from its directory, without its system and without checking it again."""

import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from splitbrain.checkers.verdict import Dependency, Evidence, Validity, Verdict
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.operation import Operation
from splitbrain.histories.store import load
from splitbrain.histories.value import to_value
from splitbrain.reports.events.files import open_text
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.migration import migrated_history
from splitbrain.reports.trace.storage import read_trace
lazy from splitbrain.reports.trace.from_history import trace_of_history
lazy from splitbrain.reports.trace.from_messages import trace_of_event_log

from .file_names import EVENTS, HISTORY, RESULTS
from .run_directory import read_record, read_servers
from .saved_runs import decoded


def read_run(directory: Path) -> CheckedRun:
    """Raises RunDirectoryError or HistoryError if the results or the history cannot be read."""
    record = read_record(directory)
    results = decoded(directory / RESULTS, _Results)
    damaged = f"{directory / RESULTS}: missing or damaged: `splitbrain replay` records the run again"
    if record is None or results is None:
        raise RunDirectoryError(damaged)
    history = migrated_history(load(directory / HISTORY))
    operations = {operation.index: operation for operation in history.operations}
    try:
        verdicts = [verdict.restored(operations) for verdict in results.verdicts]
    except KeyError, TypeError:
        raise RunDirectoryError(damaged) from None
    return CheckedRun(record, history, verdicts, read_servers(directory), read_trace(directory))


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
