"""`splitbrain explain` prints a saved run, and shrinks it if it can. `run --until-failure` uses `explain_run` too.

For example, a campaign has saved a failure with 200 operations. `explain` prints its verdict, reruns it to verify
that it reproduces, shrinks it to 3 operations, and explains that run. The shrunk run is saved in a subfolder for the
next `explain`.

`Results` is the summary on disk, and `RunResult` a complete run in memory. A record's `event_log` is a hash of all
events, so equal hashes mean identical runs. `catalogue.may_load()` is false if the run's code is outside the current
project: then nothing is imported or rerun (foreign_runs.py).
"""

import dataclasses
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import budget_of
from splitbrain.errors import RunDirectoryError, SplitbrainError, UsageError
from splitbrain.histories.store import load
from splitbrain.reports.events.schema import Function, Trace
from splitbrain.reports.formatting.labels import display_facts, group_name, verdict_name
from splitbrain.reports.formatting.text import pluralize, printable
from splitbrain.reports.model.reason_codes import REFUSED_MOVE
from splitbrain.reports.model.record import EXACT_REPLAY, NO_PROMISE, RunRecord
from splitbrain.reports.terminal.brief import verdict_line
from splitbrain.reports.terminal.event_table import conclusion_lines, state_lines, stuck_lines
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.terminal.verbose import (
    event_lines,
    finding_lines,
    headline,
    key_event_lines,
    location_lines,
    raw_response_lines,
    shrunk_lines,
    value_flow_lines,
    violation_lines,
)
from splitbrain.reports.trace.listing import Filter, listing
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import MILLISECOND

from ..checking.stages import check_in_stages
from ..definition import catalogue
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..diagnosis.divergence import RunObservation, divergence
from ..exit_codes import INVALID, exit_code_for
from ..pipeline.run import RunResult
from ..pipeline.run_writer import results_of
from ..runner.preparation import provenance_of, resolve
from ..runner.replay_command import replay_command
from ..runtimes.provenance import differences, host_changes
from ..runtimes.registry import runtime_kind_for
from ..secondary_failures import saved_secondary_failures
from ..shrinking.checkpoint import read_checkpoint
from ..storage.file_names import HISTORY, REPORT, RESULTS, SHRUNK_DIR
from ..storage.run_directory import Results, read_cost, read_results, with_saved_key_events
from ..time_budget import OutOfTime, TimeBudget
from ..verdict_guard import VerdictGuard
from .common_options import runs_dir, shrinking
from .debug_hint import debug_hint
from .foreign_runs import inspecting
from .help import Command
from .jobs import jobs_option
from .json_output import Output, json_option, run_document
from .option_types import duration_option
from .recorded_runs import (
    architecture_problem,
    load_stored_test,
    rerun_saved,
    use_recorded_isolation,
    with_current_command,
)
from .run_argument import choose_run
from .run_output import advice_lines, brief, explain_hint, shrink_hint, shrink_with_notes
from .simulator_hint import simulator_hint
from .stale_read_hint import stale_read_hint
from .terminal import display_path, reporter, show, table_width
from .verbosity import verbosity, verbosity_options
lazy from .missing_trace import record_trace

# The default filter, which selects only the events that explain the failure.
KEY_EVENTS: Final = Filter()

MIN_SHRINK_RUNS: Final = 1.5
"""The minimum cost of shrinking, in runs: one rerun, one short shrink attempt, and a rerun of that attempt."""


@click.command(
    cls=Command,
    examples=(
        "splitbrain explain",
        "splitbrain explain --all --node s1 --since 120ms --until 160ms",
        "splitbrain explain runs/default/c8dfa8ae7e38 --json",
    ),
)
@click.argument("recorded", metavar="[RUN]", required=False)
@click.option("--all", "every", is_flag=True, help="List every event and every change, not only the key events.")
@click.option("--node", "nodes", multiple=True, metavar="NODE", help="List only this node's events. Can be repeated.")
@click.option("--key", "keys", multiple=True, metavar="KEY", help="List only events with this key. Can be repeated.")
@duration_option("--since", help="List only events from this time on, such as 120ms.", may_be_zero=True)
@duration_option("--until", help="List only events up to this time.", may_be_zero=True)
@shrinking
@jobs_option()
@runs_dir
@verbosity_options
@json_option
def command(
    recorded: str | None,
    every: bool,
    nodes: tuple[str, ...],
    keys: tuple[str, ...],
    since: int | None,
    until: int | None,
    shrink_seconds: float,
    runs_dir: Path,
) -> Output:
    """Explain why RUN failed: the violation, the required faults, the key events, and the code that they ran.

    RUN is a run directory, a run id or a prefix of one, a campaign, or `latest`. The default is the latest failure.
    A simulated run that is not yet fully shrunk is shrunk first, within --shrink-time. Ctrl-C explains the smallest
    run so far. With --all, a simulated run that did not fail is rerun to list its events.
    Only the most relevant functions are listed; -v or a filter lists the others too.
    Exits with the run's exit code.
    """
    if since is not None and until is not None and since > until:
        raise UsageError("--since is later than --until: swap them")
    event_filter = Filter(all=every, nodes=nodes, keys=keys, since=since, until=until)
    directory = choose_run(recorded, runs_dir)
    click.get_current_context().with_resource(inspecting(directory))
    if not catalogue.may_load():
        note = "this run's code is outside the current project, so only its stored data is shown"
        click.echo(printable(f"note: {note}; if you trust it, rerun it with `{replay_command(directory)}`"), err=True)
    return explain_run(directory, shrink_seconds, events=True, event_filter=event_filter)


def explain_run(
    directory: Path,
    shrink_seconds: float,
    *,
    events: bool,
    result: RunResult | None = None,
    event_filter: Filter = KEY_EVENTS,
) -> Output:
    """Print the explanation of a saved run, shrinking it if the time allows. `events` selects the full listing.

    Passing the run's `result` can avoid a rerun before shrinking.
    """
    path = Path(display_path(directory))
    stored = load_stored_test(path)
    test = stored.test
    use_recorded_isolation(path)
    results = with_current_command(_results(path, test), path)
    shrunk = _shrunk_results(path)
    problem = architecture_problem(stored)
    remarks = [Line(f"note: {problem}", "unsure")] if problem else []
    can_rerun = not problem and catalogue.may_load() and runtime_kind_for(test).is_deterministic
    can_shrink = results.violation is not None and can_rerun and not is_reduced(test)
    if can_shrink and _is_worth_shrinking(path, shrink_seconds):
        if events and verbosity() != "quiet":  # Shrinking takes a while.
            show([verdict_line(results.record, results.violation), Line("")])
        with VerdictGuard("shrinking") as guard:
            remarks, rerun_differs = _shrink(path, test, results, shrink_seconds, result)
            if rerun_differs:
                # Stop claiming that the printed command replays the run exactly.
                results = replace(results, record=replace(results.record, again=NO_PROMISE))
        remarks += (Line(f"note: {text}", "unsure") for text in guard.notes)
        shrunk = _shrunk_results(path)
        results = replace(results, record=with_saved_key_events(results.record, path))
    elif can_shrink and shrink_seconds and not _is_finished(path):
        remarks.append(shrink_hint(test, path, is_begun=shrunk is not None))
    remarks += saved_secondary_failures(path)

    pointers = [] if events else explain_hint((shrunk or results).record, path)
    hints: list[Line] = []
    if catalogue.may_load():
        hints += simulator_hint(test, results.record)
        hints += debug_hint(test, results.record, path) if can_rerun else ()
        remarks += stale_read_hint(test, results.violation, results.record.effects)
    if (path / REPORT).exists():
        pointers.append(Line(f"Report: {path / REPORT}", "dim"))
    if verbosity() == "verbose" or (events and verbosity() == "normal"):
        show([*_verbose_lines(path, results, shrunk, event_filter if events else None), *hints, *pointers, *remarks])
    else:
        show([*brief(results, shrunk, remarks, path), *hints])
    return exit_code_for(results.record.grade), lambda: run_document(test, path, results, shrunk)


def _shrunk_results(path: Path) -> Results | None:
    results = read_results(path / SHRUNK_DIR)
    return results and with_current_command(results, path / SHRUNK_DIR)


def _is_finished(path: Path) -> bool:
    """Return whether shrinking has finished. Releases up to 0.6 stored only the shrunk run, without a checkpoint."""
    checkpoint = read_checkpoint(path)
    # `seconds` is the largest --shrink-time so far, or 0 without a checkpoint.
    return checkpoint.finished if checkpoint.seconds else read_results(path / SHRUNK_DIR) is not None


def _is_worth_shrinking(path: Path, seconds: float) -> bool:
    """Return whether shrinking is unfinished, and `seconds` exceeds both its earlier budget and its minimum cost."""
    return seconds > max(read_checkpoint(path).seconds, MIN_SHRINK_RUNS * read_cost(path)) and not _is_finished(path)


def _results(path: Path, test: Test) -> Results:
    """Read the stored results. Format 1 did not store the violation, so its history is checked again."""
    results = read_results(path)
    if results is None:
        raise RunDirectoryError(
            f"{path / RESULTS}: missing or damaged: check the history with `{replay_command(path, 'check')}`"
        )
    if results.format > 1:
        return results
    history = load(path / HISTORY)
    try:
        checkers = catalogue.workload(test.workload).checkers if ":" in test.system else resolve(test)[1].checkers
    except SplitbrainError as error:
        click.echo(printable(f"note: the counterexample is shown only in the report: {error}"), err=True)
        return replace(results_of(results.record, history, []), cause="")
    *_, last_stage = check_in_stages(history, checkers, budget_of(None), requested=True)
    return results_of(results.record, history, last_stage.verdicts)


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
            # Record that this time is too short, so that the next `explain` does not spend it again.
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
    current = provenance_of(rerun.test)
    summary = f"a rerun behaved differently (verdict: {verdict_name(rerun.record.grade)})."
    changes = [*differences(recorded, current), *host_changes(recorded, current)]
    details = divergence(RunObservation.stored(path), RunObservation(rerun.history.operations), changes)
    return " ".join((summary, *details, f"`{replay_command(path)}` shows more."))


def _verbose_lines(path: Path, results: Results, shrunk: Results | None, event_filter: Filter | None) -> Iterator[Line]:
    """Yield the full explanation. Without an `event_filter`, a table of key events replaces the event listing."""
    explained = shrunk or results
    yield headline(explained.record)
    if explained.size != results.size:
        operations = pluralize(results.size.operations, "operation")
        yield Line(f"Original run: {operations}, including any warm-up, recovery checks and final reads", "strong")
    yield from (Line(f"  {name}: {value}", "dim") for name, value in display_facts(results.record.facts))
    yield from (Line(""),) if explained.size == results.size else shrunk_lines(explained.size, results.size)

    if exit_code_for(explained.record.grade) != INVALID:
        yield from _without_violation(path, explained.record, lists_events=event_filter != KEY_EVENTS)
        yield from (Line(f"warning: {text}", "unsure") for text in results.record.warnings)
        if event_filter is not None and event_filter != KEY_EVENTS:
            yield from _events_without_failure(path, explained.record, event_filter)
    else:
        if explained.violation is not None:
            name = group_name(explained.violation.name)
            if name not in explained.violation.heading:
                yield Line(f"Failure: {name}", "strong")
            yield from violation_lines(explained.violation, labelled=True)
            yield from (
                line for line in finding_lines(explained.record) if explained.violation.sentence not in line.text
            )
        yield from location_lines(explained.record)
        if event_filter is None:
            yield from key_event_lines(explained.record, table_width())
        else:
            yield from _events(path / SHRUNK_DIR if shrunk else path, explained.record, event_filter)
    yield Line("")
    yield Line(f"{explained.record.command_label}:", "dim")
    yield Line(f"  {explained.record.command}", "command")


def _without_violation(path: Path, record: RunRecord, *, lists_events: bool) -> Iterator[Line]:
    """The run's coverage and the next step. The verdict line states why a run is inconclusive."""
    if record.grade == "valid":
        hint = " Pass --all to list the run's events." if record.event_log and not lists_events else ""
        yield Line(f"No violation was found.{hint}")
        return
    outcome = "confirmed" if record.unconfirmed_failure or record.reason_code == REFUSED_MOVE else "found"
    yield Line(f"No violation was {outcome}, but the run does not pass. The verdict line above states the reason.")
    if record.tested is not None:
        succeeded = pluralize(record.tested.succeeded_after_warm_up, "successful operation")
        yield Line(f"Tested: {succeeded}, {record.tested.phrase}")
        if record.effects:
            yield Line(f"Faults with an effect: {record.tested.families or 'none'}")
    if not lists_events:
        yield from advice_lines(record, path)


def _events_without_failure(directory: Path, record: RunRecord, event_filter: Filter) -> Iterator[Line]:
    """List the events of a run that did not fail. It has no key events, so every filter implies --all."""
    trace = read_trace(directory)
    # The trace of a long run covers only one window, so --since records a new one that starts there.
    if trace is None or (event_filter.since and catalogue.may_load()):
        try:
            _, run = record_trace(directory, record, max(0, (event_filter.since or 0) - MILLISECOND))
        except SplitbrainError as error:
            yield Line(f"note: no trace was recorded: {error}", "unsure")
            return
        trace = run.trace
    assert trace is not None
    yield from _listing(trace, record, dataclasses.replace(event_filter, all=True))


def _listing(trace: Trace, record: RunRecord, event_filter: Filter) -> list[Line]:
    names = [node.name for node in trace.nodes]
    if unknown := [node for node in event_filter.nodes if node not in names]:
        raise UsageError(f"--node: this run has no node {unknown[0]!r}; it has {', '.join(names)}")
    is_library = partial(_is_library, dict(record.facts).get("system", ""))
    is_verbose = verbosity() == "verbose"
    return [Line(""), *listing(trace, event_filter, table_width(), is_verbose=is_verbose, is_library=is_library)]


def _is_library(system: str, function: Function) -> bool:
    """Return whether a function is bundled with Splitbrain, outside of the tested system's own package."""
    module = catalogue.SYSTEMS.get(system, "").partition(":")[0]  # For example, `splitbrain.systems.paxos`.
    own_folder = module.removeprefix("splitbrain.").replace(".", "/") + "/"
    return function.file.startswith("systems/") and not function.file.startswith(own_folder)


def _events(directory: Path, record: RunRecord, event_filter: Filter) -> Iterator[Line]:
    """List the events. Only `-v` adds the sections that would tell them again."""
    trace = read_trace(directory)
    is_verbose = verbosity() == "verbose"
    if trace is None:
        if event_filter != KEY_EVENTS:
            raise UsageError(f"{directory} has no trace to filter: record one with `{replay_command(directory)}`")
        yield from (*key_event_lines(record, table_width()), *event_lines(record))
        if record.story is None and record.event_log:
            yield Line(f"This run has no trace. Record one with: {replay_command(directory)}", "command")
    else:
        yield from raw_response_lines(record, is_brief=not is_verbose)
        if record.story is not None:
            yield from stuck_lines(record.story)
            yield from conclusion_lines(record.story)
            yield from state_lines(record.story, table_width()) if event_filter == KEY_EVENTS else ()
        yield from _listing(trace, record, event_filter)
    if event_filter == KEY_EVENTS and (is_verbose or trace is None):
        yield from value_flow_lines(record)
