"""The option `--json`, and the documents that it prints. docs/reference/json.md describes them.

Programs rely on these documents: a field may be added, but none may be removed or change its meaning.

Some keys are therefore older than the manual's terms: `grade` duplicates `verdict`, `causes` are failure groups,
`symptoms` are the signatures within a group, `excused` lists ignored failures, and `sites` are crash points.
"""

import os
from collections.abc import Callable, Mapping
from contextlib import redirect_stdout
from functools import wraps
from pathlib import Path
from typing import Any

import click
import msgspec

from splitbrain.reports.events import files
from splitbrain.reports.model.trace_summary import Event, TraceSummary
from splitbrain.support.units import SECOND

from ..definition.test import Test
from ..exit_codes import exit_code_for
from ..pipeline.run_writer import results_of
from ..storage.file_names import REPORT, SHRUNK_DIR
from ..storage.run_directory import Results, read_results
from .command_state import SCHEMA, current_state
from .terminal import display_path
lazy from ..pipeline.run import RunResult

Document = Mapping[str, object]
Output = tuple[int, Callable[[], Document]]
"""The exit code of a command, and a function that builds its document."""


def json_option(command: Callable[..., Output]) -> Callable[..., int]:
    """Add `--json` to a command. With it, standard output contains only the command's document."""

    @click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
    @wraps(command)
    def chosen(as_json: bool, **options: Any) -> int:
        if not as_json:
            return command(**options)[0]
        with open(os.devnull, "w", encoding="utf-8", errors="replace") as nowhere, redirect_stdout(nowhere):
            code, document = command(**options)
            data = {"schema": SCHEMA, **document(), "exit_code": code}
        current_state().print_json(files.as_json(data).decode())
        return code

    return chosen


def run_document(test: Test, directory: Path | None, results: Results, smallest: Results | None = None) -> Document:
    """Build the document of one run. Its explanation comes from the shrunk run, if there is one."""
    record = results.record
    explained = directory if smallest is None or directory is None else directory / SHRUNK_DIR
    return {
        "kind": "run",
        "grade": record.grade,
        "verdict": record.grade,
        "exit_code": exit_code_for(record.grade),
        "reason": record.sentence,
        "cause": results.cause or None,
        "system": test.system,
        "workload": test.workload,
        "seed": test.seed,
        **_files(directory, results),
        "violation": results.violation,
        "warnings": record.warnings,
        "ignored_errors": record.ignored_errors,
        "caveats": record.caveats,
        "tested": record.tested,
        "assertions": record.assertions,
        "explanation": results.violation and _explanation(explained, smallest or results, smallest is not None),
    }


def result_document(result: RunResult) -> Document:
    """Build the document of a run that has just finished."""
    smallest = None if result.directory is None else read_results(result.directory / SHRUNK_DIR)
    results = results_of(result.record, result.history, result.verdicts)
    return run_document(result.test, result.directory, results, smallest)


def path_of(path: Path | None) -> str | None:
    """Return the path for display, or None if it does not exist."""
    return display_path(path) if path is not None and path.exists() else None


def _files(directory: Path | None, results: Results) -> Document:
    return {
        "run": path_of(directory),
        "report": path_of(directory and directory / REPORT),
        "replay": results.record.command,
        "operations": results.operations,
        "faults": results.record.faults_begun,
    }


def _explanation(directory: Path | None, results: Results, shrunk: bool) -> Document:
    """Build the trace of a failure. `steps` are its key events as sentences, and `events` are key events in detail."""
    record = results.record
    trace = results.record.story or TraceSummary(sentences=())
    # The trace identifies an event by its position in the run, but the document numbers its events from 1.
    numbers = {event.position: number for number, event in enumerate(trace.events, 1)}
    steps = list(enumerate(trace.sentences, 1))

    def seconds(time: int | None) -> float | None:
        return None if time is None else round((time - record.started_at) / SECOND, 6)

    needed = [
        {"fault": each.family, "on": each.detail, "start": seconds(each.started), "stop": seconds(each.stopped)}
        for each in record.effects
        if each.unit in trace.needs
    ]
    return {
        "shrunk": shrunk,
        **_files(directory, results),
        "violation": results.violation,
        "needs_faults": needed,
        "note": trace.note,
        "steps": [{"n": n, "t": seconds(each.time), "node": each.node or None, "text": each.text} for n, each in steps],
        # The step after which nearly every rerun fails. `turning` is 0 if that is unknown.
        "no_way_back_after": trace.turning or None,
        "done_twice": [{"operation": each.repeats, "step": n} for n, each in steps if each.repeats is not None],
        "events": [{"n": numbers[each.position], "t": seconds(each.time), **_event(each)} for each in trace.events],
        "look_at": [numbers[position] for position in trace.look_at],
        "last_states": trace.states,
        "trails": msgspec.to_builtins(trace.trails),
    }


def _event(event: Event) -> Document:
    return {
        "node": event.node,
        "role": event.role or None,
        "type": event.kind,
        "text": event.text,
        "got": event.message or None,
        "from": event.sender or None,
        "fields": event.fields,
        "changed": msgspec.to_builtins(event.changed),
        "sent": [{"message": message, "to": node} for message, node in event.sent],
        "handler": event.handler or None,
        "code": event.code or None,
    }
