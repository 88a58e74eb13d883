"""Shrinks and prints the failure that `run --until-failure` has saved.

`Results` is the summary on disk, and `RunResult` a complete run in memory. A record's `event_log` is a hash of all
events, so equal hashes mean identical runs.
"""

from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.errors import SplitbrainError
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.model.record import EXACT_REPLAY, NO_PROMISE
from splitbrain.reports.terminal.line import Line

from ..definition import catalogue
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..diagnosis.divergence import RunObservation, divergence
from ..pipeline.run import RunResult
from ..runner.replay_command import replay_command
from ..runtimes.provenance import differences, host_changes
from ..runtimes.registry import runtime_kind_for
from ..secondary_failures import saved_secondary_failures
from ..setup.setup import setup_of
from ..shrinking.checkpoint import read_checkpoint
from ..storage.file_names import SHRUNK_DIR
from ..storage.run_directory import Results, read_cost, read_results, with_saved_key_events
from ..time_budget import OutOfTime, TimeBudget
from ..verdict_guard import VerdictGuard
from .debug_hint import debug_hint
from .explain import is_shrunk, results_in, show_explanation
from .json_output import Output
from .recorded_runs import load_stored_test, rerun_saved, with_current_command
from .run_output import shrink_hint, shrink_with_notes
from .simulator_hint import simulator_hint
from .stale_read_hint import stale_read_hint
from .terminal import display_path, reporter

MIN_SHRINK_RUNS: Final = 1.5
"""The minimum cost of shrinking, in runs: one rerun, one short shrink attempt, and a rerun of that attempt."""


def explain_failure(directory: Path, shrink_seconds: float, result: RunResult | None) -> Output:
    """Shrink a saved failure if the time allows, and print it. Passing the run's `result` can avoid a rerun."""
    path = Path(display_path(directory))
    test = load_stored_test(path).test
    results = with_current_command(results_in(path), path)
    remarks: list[Line] = []
    is_deterministic = runtime_kind_for(test).is_deterministic
    can_shrink = results.violation is not None and is_deterministic and not is_reduced(test)
    if can_shrink and _is_worth_shrinking(path, shrink_seconds):
        with VerdictGuard("shrinking") as guard:
            remarks, rerun_differs = _shrink(path, test, results, shrink_seconds, result)
            if rerun_differs:
                # Stop claiming that the printed command replays the run exactly.
                results = replace(results, record=replace(results.record, again=NO_PROMISE))
        remarks += (Line(f"note: {text}", "unsure") for text in guard.notes)
        results = replace(results, record=with_saved_key_events(results.record, path))
    elif can_shrink and shrink_seconds and not is_shrunk(path):
        remarks.append(shrink_hint(test, path, is_begun=(path / SHRUNK_DIR).exists()))
    shrunk = read_results(path / SHRUNK_DIR)
    shrunk = shrunk and with_current_command(shrunk, path / SHRUNK_DIR)
    remarks += (*saved_secondary_failures(path), *stale_read_hint(test, results.violation, results.record.effects))
    hints = simulator_hint(test, results.record) + (debug_hint(test, results.record, path) if is_deterministic else [])
    return show_explanation(path, test, results, shrunk, remarks, hints)


def _is_worth_shrinking(path: Path, seconds: float) -> bool:
    """Return whether shrinking is unfinished, and `seconds` exceeds both its earlier budget and its minimum cost."""
    return seconds > max(read_checkpoint(path).seconds, MIN_SHRINK_RUNS * read_cost(path)) and not is_shrunk(path)


def _shrink(
    path: Path, test: Test, results: Results, seconds: float, result: RunResult | None
) -> tuple[list[Line], bool]:
    """Shrink the run if a rerun reproduces it. Return notes for the user, and whether the rerun differed."""
    time_budget = TimeBudget(seconds)
    with reporter(f"{catalogue.declared_name(test.system)}, seed {test.seed}") as progress:
        if result is not None and _is_reproduced(result, results):
            return shrink_with_notes(result, path, time_budget, progress)[1], False
        try:
            rerun = rerun_saved(test, path, time_budget, progress)
        except OutOfTime:
            # Record that this time is too short, so that a later search does not spend it again.
            replace(read_checkpoint(path), seconds=seconds).save(path)
            return [shrink_hint(test, path)], False
        except SplitbrainError as error:
            problem, differs = str(error), False
        else:
            if rerun.was_stopped:
                raise KeyboardInterrupt
            # `found_by` names the failed checks.
            if rerun.found_by and rerun.record.event_log == results.record.event_log:
                return shrink_with_notes(rerun, path, time_budget, progress)[1], False
            problem = _how_it_differs(path, rerun)
            differs = True
    click.echo(printable(f"note: the run is explained as recorded, without shrinking: {problem}"), err=True)
    return [], differs


def _is_reproduced(result: RunResult, stored: Results) -> bool:
    """Whether this is the stored run, and the rerun for its trace has shown that it is deterministic."""
    record = result.record
    is_stored = bool(record.event_log) and record.event_log == stored.record.event_log
    return is_stored and not result.interrupted and record.story is not None and record.again == EXACT_REPLAY


def _how_it_differs(path: Path, rerun: RunResult) -> str:
    recorded = load_stored_test(path).provenance
    current = setup_of(rerun.test).provenance()
    summary = f"a rerun behaved differently (verdict: {verdict_name(rerun.record.grade)})."
    changes = [*differences(recorded, current), *host_changes(recorded, current)]
    details = divergence(RunObservation.stored(path), RunObservation(rerun.history.operations), changes)
    return " ".join((summary, *details, f"`{replay_command(path)}` shows more."))
