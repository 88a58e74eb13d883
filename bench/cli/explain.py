"""`splitbrain explain` prints a saved run from its files alone. It never imports or reruns the tested system."""

import dataclasses
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.reports.events.schema import Function, Trace
from splitbrain.reports.formatting.labels import display_facts, group_name
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.reason_codes import REFUSED_MOVE
from splitbrain.reports.model.record import NO_PROMISE, RunRecord
from splitbrain.reports.model.signal_crash import has_replayable_signal
from splitbrain.reports.terminal.brief import command_line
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

from ..checking.files.stored_results import read_complete_results
from ..definition import catalogue
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..exit_codes import INVALID, exit_code_for
from ..runner.replay_command import replay_command
from ..secondary_failures import saved_secondary_failures
from ..shrinking.checkpoint import read_checkpoint
from ..storage.file_names import REPORT, RESULTS, SHRUNK_DIR
from ..storage.run_directory import Results, read_recorded, read_results
from ..storage.stored_run import read_event_log
from .common_options import runs_dir
from .help import Command
from .json_output import Output, json_option, run_document
from .option_types import duration_option
from .recorded_runs import architecture_problem
from .run_argument import choose_run
from .run_output import advice_lines, brief, explain_hint, trace_hint
from .terminal import display_path, show, table_width
from .verbosity import verbosity, verbosity_options

# The default filter, which selects only the events that explain the failure.
KEY_EVENTS: Final = Filter()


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
    runs_dir: Path,
) -> Output:
    """Explain why RUN failed: the violation, the required faults, the key events, and the code that they ran.

    RUN is a run directory, a run id or a prefix of one, a campaign, or `latest`. The default is the latest failure.
    Only stored files are read: `shrink` reduces a failure, and `replay --trace` records the trace of a run that passed.
    Only the most relevant functions are listed; -v or a filter lists the others too.
    Exits with the run's exit code.
    """
    if since is not None and until is not None and since > until:
        raise UsageError("--since is later than --until: swap them")
    event_filter = Filter(all=every, nodes=nodes, keys=keys, since=since, until=until)
    path = Path(display_path(choose_run(recorded, runs_dir)))
    click.get_current_context().with_resource(catalogue.without_loading())
    stored = read_recorded(path)
    problem = architecture_problem(stored)
    results = _with_replay_command(results_in(path), path, is_exact=not problem)
    shrunk = read_results(path / SHRUNK_DIR)
    shrunk = shrunk and _with_replay_command(shrunk, path / SHRUNK_DIR, is_exact=not problem)

    remarks = [Line(f"note: {problem}", "unsure")] if problem else []
    hints = []
    if results.violation and results.record.event_log and not problem:  # Only a simulated run has an event log.
        if not is_reduced(stored.test) and not is_shrunk(path):
            remarks.append(command_line("Shrink", replay_command(path, "shrink")))
        if stored.provenance.host and has_replayable_signal(results.record):  # Only a traced run describes its host.
            hints.append(command_line("Debug", f"{replay_command(path)} --stop-at crash"))
    remarks += saved_secondary_failures(path)
    return show_explanation(path, stored.test, results, shrunk, remarks, hints, event_filter)


def show_explanation(
    path: Path,
    test: Test,
    results: Results,
    shrunk: Results | None,
    remarks: Sequence[Line],
    hints: Sequence[Line],
    event_filter: Filter | None = None,
) -> Output:
    """Print a saved run. An `event_filter` selects the full listing."""
    pointers = explain_hint((shrunk or results).record, path) if event_filter is None else []
    if (path / REPORT).exists():
        pointers.append(Line(f"Report: {path / REPORT}", "dim"))
    if verbosity() == "verbose" or (event_filter is not None and verbosity() == "normal"):
        show([*_verbose_lines(path, results, shrunk, event_filter), *hints, *pointers, *remarks])
    else:
        show([*brief(results, shrunk, remarks, path), *hints])
    return exit_code_for(results.record.grade), lambda: run_document(test, path, results, shrunk)


def results_in(path: Path) -> Results:
    """Raises RunDirectoryError if the run has no readable results."""
    if (results := read_complete_results(path)) is None:
        raise RunDirectoryError(
            f"{path / RESULTS}: missing or damaged: check the history with `{replay_command(path, 'check')}`"
        )
    return results


def is_shrunk(path: Path) -> bool:
    """Return whether shrinking has finished. Without a checkpoint, a shrunk run counts as finished."""
    checkpoint = read_checkpoint(path)
    # `seconds` is the largest --shrink-time so far, or 0 without a checkpoint.
    return checkpoint.finished if checkpoint.seconds else read_results(path / SHRUNK_DIR) is not None


def _with_replay_command(results: Results, path: Path, *, is_exact: bool) -> Results:
    """The stored command may come from anyone, and depends on the release and on the working directory."""
    again = results.record.again if is_exact else NO_PROMISE
    return replace(results, record=replace(results.record, command=replay_command(path), again=again))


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
            yield from _stored_events(path, explained.record, event_filter)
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
        hint = " Pass --all to list the run's events." if not lists_events else ""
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


def _stored_events(directory: Path, record: RunRecord, event_filter: Filter) -> Iterator[Line]:
    """List a run that has no key events, so that every filter implies --all."""
    trace = read_trace(directory)
    yield from _listing(trace or read_event_log(directory), record, dataclasses.replace(event_filter, all=True))
    if trace is None and record.event_log:
        yield trace_hint(directory)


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
    if trace is None and event_filter != KEY_EVENTS:
        yield from _stored_events(directory, record, event_filter)
    elif trace is None:
        yield from (*key_event_lines(record, table_width()), *event_lines(record))
        if record.story is None and record.event_log:
            yield trace_hint(directory)
    else:
        yield from raw_response_lines(record, is_brief=not is_verbose)
        if record.story is not None:
            yield from stuck_lines(record.story)
            yield from conclusion_lines(record.story)
            yield from state_lines(record.story, table_width()) if event_filter == KEY_EVENTS else ()
        yield from _listing(trace, record, event_filter)
    if event_filter == KEY_EVENTS and (is_verbose or trace is None):
        yield from value_flow_lines(record)
