"""Runs one test, shrinks it if it fails, and prints the result at the chosen verbosity.

A result's `found_by` names its failed checks, so it is true for a failure. `smallest` is the shrunk run, if any.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from splitbrain.checkers.checker import Budget
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import sanitize_text
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.terminal import brief as digest
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.terminal.verbose import details, headline
from splitbrain.support.interrupts import INTERRUPTS

from ..definition.test import Test
from ..investigation import Investigation
from ..pipeline.run import Recording, RunResult, run
from ..pipeline.run_writer import results_of
from ..pipeline.slow_run import explaining_slow_run
from ..runner.replay_command import replay_command
from ..runtimes.registry import runtime_kind_for
from ..secondary_failures import saved_secondary_failures
from ..storage.file_names import HISTORY, REPORT
from ..storage.run_directory import CAPTURE, DATA, LOGS, Results, link_latest, with_saved_key_events
from ..time_budget import TimeBudget
from ..verdict_guard import VerdictGuard
from .commands import preserve_failure_exit
from .debug_hint import debug_hint
from .jobs import jobs
from .simulator_hint import simulator_hint
from .stale_read_hint import stale_read_hint
from .terminal import Reporter, announce, display_path, reporter, show, table_width
from .verbosity import verbosity
lazy from ..shrinking.stored_run import shrink_and_save

# The folder in the runs directory.
CAMPAIGN = "default"

ADVICE: Final = {
    "vacuous": "This run tested too little. Check that it passes with --faults none, then raise --time or --timeout.",
    "inert": "No fault was tested. Try more --operations, a longer --time, a higher --rate, or different --faults.",
    "unknown": "If the checker reached a limit, try more --keys or fewer --clients.",
}
"""The next step for the user after a run that neither passed nor failed."""
PROBE_ADVICE: Final = ADVICE | {
    "vacuous": "This run tested too little. Try a longer --before, --after or --timeout.",
    "inert": "No fault was confirmed. Check the command, make its effect last longer, or raise --after.",
}


def run_and_show(
    test: Test,
    directory: Path,
    label: str,
    *,
    budget: Budget,
    pcap: bool = False,
    keep_data: bool = False,
    recording: Recording | None = None,
    shrink_seconds: float = 0.0,
    latest_in: Path | None = None,
    announces_failure: bool = True,
    shows_result: bool = True,
) -> RunResult:
    """Run a test, save it in `directory`, and print the result.

    The `latest` link in `latest_in` is updated before shrinking, which can be slow. With `-v`, the verdict is printed
    as soon as it is known. Otherwise only a simulated failure is announced early. Once there is a verdict, neither
    Ctrl-C nor a closed pipe changes it.
    """
    reported: list[RunResult] = []
    write_errors: list[OSError] = []
    verbose = shows_result and verbosity() == "verbose"

    preserve_failure_exit(lambda: any(each.found_by for each in reported))

    def on_result(result: RunResult) -> None:
        # `run` calls this at the verdict, and again as the result gains detail.
        if not reported and verbose:
            try:
                with progress.silent():
                    show([headline(result.record)])
            except OSError as error:
                # It is raised after the run has been saved.
                write_errors.append(error)
        elif announces_failure and not reported and result.found_by and runtime_kind_for(test).is_deterministic:
            with progress.silent():
                announce(failure_notice(f"seed {test.seed}", result.found_by))
        progress.label = label if verbose else f"{label} is {verdict_name(result.record.grade)}"
        reported.append(result)

    # 1. Run and save. After Ctrl-C, continue with the last reported result, if there is one.
    with reporter(label) as progress, explaining_slow_run(progress.note):
        try:
            result = run(
                test,
                directory,
                progress,
                budget,
                pcap,
                tell=on_result,
                keep_data=keep_data,
                recording=recording,
                # Reruns that find the required faults are left to shrinking, if that follows.
                trials=not shrink_seconds,
                short_trace=shrink_seconds > 0,
            )
        except KeyboardInterrupt:
            if not reported:
                raise
            result = reported[-1]
            shrink_seconds = 0.0
        if latest_in is not None:
            with INTERRUPTS.deferred():
                link_latest(latest_in, result.directory)

        # 2. Shrink a reproducible failure.
        shrunk, remarks = None, list[Line]()
        # `unwritten` describes the files that could not be saved.
        is_complete = not (result.interrupted or result.unwritten)
        can_shrink = result.found_by and is_complete and runtime_kind_for(test).is_deterministic
        if shrink_seconds and can_shrink and result.directory is not None and not write_errors:
            shrunk, remarks = shrink_with_notes(result, result.directory, TimeBudget(shrink_seconds), progress)
            remarks += saved_secondary_failures(result.directory)
            if shrunk is None:
                result = replace(result, record=with_saved_key_events(result.record, result.directory))
    if write_errors:
        raise write_errors[0]

    if shows_result:
        show_result(result, shrunk, remarks)
    return result


def show_result(result: RunResult, shrunk: CheckedRun | None = None, notes: Sequence[Line] = ()) -> None:
    """Print a run's result. With `-v`, its verdict has already been printed."""
    with suppress(KeyboardInterrupt):
        results = results_of(result.record, result.history, result.verdicts)
        hint = stale_read_hint(result.test, results.violation, results.record.effects)
        remarks = (*notes, *_missing_file_notes(result), *hint)
        if verbosity() == "verbose":
            whole_run = details(result.record, result.history, result.verdicts, shrunk, table_width())
            show((*whole_run, *remarks, Line(""), *report_lines(result.record, result.directory), *_next_steps(result)))
        else:
            shrunk_results = None if shrunk is None else results_of(shrunk.record, shrunk.history, shrunk.verdicts)
            show(
                [
                    *brief(results, shrunk_results, remarks, result.directory, result.history.warnings),
                    *_next_steps(result),
                ]
            )


def brief(
    results: Results,
    smallest: Results | None,
    remarks: Sequence[Line],
    directory: Path | None,
    warnings: Sequence[str] = (),
) -> list[Line]:
    """Return the default output of a run: key events, warnings, one verdict, and the next commands."""
    record = results.record
    explained = smallest or results
    violation = explained.violation
    verdict = digest.verdict_line(record, violation)
    # Failures that were observed but ignored. `verdict=True` prints a line even with -q.
    ignored = [Line(text, "unsure", verdict=True) for text in record.ignored]
    if verbosity() == "quiet":
        if record.grade == "valid":
            verdict = digest.quiet_pass_line(record)
        name = digest.failure_name(violation) if violation else ""
        text = f"{verdict.text} [{name}]" if name else verdict.text
        return [*ignored, Line(f"{text} ({digest.subject(record)})", verdict.tone, verdict=True)]

    # Above the verdict: the counterexample, and the warnings that are not printed elsewhere.
    lines = [] if violation is None else digest.counterexample(explained.record, violation, table_width())
    if lines:
        lines.append(Line(""))
    for warning in (*record.warnings, *warnings):
        if warning not in (*record.ignored, *(caveat.text for caveat in record.caveats)):
            lines.append(Line(f"warning: {sanitize_text(warning, 1_000)}", "unsure"))
    lines += (*ignored, *remarks)

    # The verdict, its details, and the next steps.
    lines += digest.pass_lines(record, results.operations) if record.grade == "valid" else [verdict]
    lines += (Line(f"  {line}") for line in record.traceback)
    is_shrunk = explained.size != results.size
    if violation is not None:
        lines += digest.failure_facts(explained.record, violation)
        if is_shrunk:
            lines.append(digest.shrinking_line(explained.size, results.size, violation, results.violation))
    lines += (Line(f"  {line.text}") for line in advice_lines(record, directory))
    if directory is not None and (directory / REPORT).exists():
        if violation is not None:
            lines += explain_hint(explained.record, directory)
        lines.append(digest.command_line("Inspect", replay_command(directory, "show")))
    return lines + digest.reproduce_lines(explained.record if is_shrunk else record)


def failure_notice(seed_label: str, found_by: Sequence[str]) -> str:
    """Return the progress line for a failure. Its verdict follows after tracing and shrinking, which take seconds."""
    return f"{seed_label} failed ({', '.join(found_by)}); analyzing it (Ctrl-C keeps the failure)"


def advice_lines(record: RunRecord, directory: Path | None) -> list[Line]:
    """Return the next step after an inconclusive run, unless its verdict has more specific advice."""
    has_own_advice = record.unserved_majority or not permits_pass(record)
    if record.grade not in ADVICE or has_own_advice:
        return []
    if record.grade != "vacuous" or record.faults_begun:
        is_probe = "command" in dict(record.facts)
        advice = PROBE_ADVICE if is_probe else ADVICE
        return [Line(advice[record.grade])]
    source = "the servers' logs"
    # Only a simulated run has an event log.
    if record.event_log and directory is not None:
        source = f"the messages with `{replay_command(directory, 'explain')} --all`"
    return [Line(f"This run tested too little, even without faults. Read {source}, or raise --time or --timeout.")]


def report_lines(record: RunRecord, directory: Path | None) -> list[Line]:
    """Return the end of the verbose output: the advice, the `explain` command and the path of the report."""
    if directory is None or not (directory / REPORT).exists():
        return []
    report = Line(f"Report: {display_path(directory / REPORT)}", "dim")
    return [*advice_lines(record, directory), *explain_hint(record, directory), report]


def shrink_with_notes(
    result: RunResult, directory: Path, time_budget: TimeBudget, progress: Reporter
) -> tuple[CheckedRun | None, list[Line]]:
    """Shrink a failed run. Return the shrunk run, if any, and notes for the user if shrinking did not finish."""
    shrunk = None
    finished = False
    investigation = Investigation(time_budget, progress)
    with VerdictGuard("shrinking") as guard:
        try:
            shrunk, finished = shrink_and_save(result, directory, investigation, jobs())
        finally:
            # Save any different failures that the shrink attempts found.
            investigation.other_failures(result, directory)
    if guard.notes and not guard.interrupted:
        return None, [Line(f"note: {text}", "unsure") for text in guard.notes]
    checked = None if shrunk is None else CheckedRun(shrunk.record, shrunk.history, shrunk.verdicts)
    return checked, [] if finished else [shrink_hint(result.test, directory, is_begun=shrunk is not None)]


def shrink_hint(test: Test, directory: Path, *, is_begun: bool = False) -> Line:
    """Suggest `splitbrain shrink`, which has no time limit. `is_begun` is true if a smaller run was already found."""
    stopped = "Shrinking stopped early. To finish it"
    advice = "To shrink it, which may take minutes" if runtime_kind_for(test).is_expensive and not is_begun else stopped
    return Line(f"{advice}: {replay_command(directory, 'shrink')}", "command")


def trace_hint(directory: Path) -> Line:
    """Name the command that records the trace of a simulated run that has none."""
    return Line(f"To save a rerun with state and source code: {replay_command(directory)} --trace", "command")


def explain_hint(record: RunRecord, directory: Path) -> list[Line]:
    """Suggest `splitbrain explain` if the run has trace events."""
    has_events = record.story is not None and record.story.events
    return [digest.command_line("Explain", replay_command(directory, "explain"))] if has_events else []


def _missing_file_notes(result: RunResult) -> list[Line]:
    """Return notes about the run's missing or incomplete files."""
    cut_short = ("interrupted; the verdict holds",) if result.interrupted and result.directory else ()
    return [Line(f"note: {text}", "unsure") for text in (*cut_short, *result.unwritten)]


def _next_steps(result: RunResult) -> list[Line]:
    """The lines that name the other files of a run, and how to reproduce a real-time failure."""
    if result.directory is None:
        return []
    history = display_path(result.directory / HISTORY)
    if result.record.grade == "interrupted":
        command = replay_command(result.directory / HISTORY, "check")
        return [Line(f"The partial history is saved; check it with: {command}", "strong")]
    if not (result.directory / REPORT).exists():
        return [Line(f"History: {history}", "dim")]
    artifacts = [("Data", DATA)] if (result.directory / DATA).is_dir() else []
    if (result.directory / CAPTURE).is_file():
        artifacts.append(("Packets", CAPTURE))
    # `inspect` is None unless the nodes are Python objects in this process.
    if runtime_kind_for(result.test).inspect is None and (result.exit_code or verbosity() == "verbose"):
        artifacts.append(("Logs", LOGS))
    more = (Line(f"{label}: {display_path(result.directory / name)}", "dim") for label, name in artifacts)
    hints = (*simulator_hint(result.test, result.record), *debug_hint(result.test, result.record, result.directory))
    return [*hints, *more, *_packet_hints(result.record)]


def _packet_hints(record: RunRecord) -> list[Line]:
    """The lines that help to read the packets of simulated servers."""
    addresses = dict(record.facts).get("addresses")
    polls = "To hide each server's traffic to itself, such as `role` polling, use the filter: ip.src != ip.dst"
    return [Line(f"Addresses in the packets: {addresses}", "dim"), Line(polls, "dim")] if addresses else []
