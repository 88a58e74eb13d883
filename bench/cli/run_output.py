"""Runs one test, shrinks it if it fails, and shows it as briefly or as fully as the user wants."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.checkers.checker import Budget
from splitbrain.reports import digest
from splitbrain.reports.crash_text import with_fatal_line
from splitbrain.reports.judged_run import JudgedRun, shrinkage
from splitbrain.reports.names import verdict_name
from splitbrain.reports.record import RunRecord
from splitbrain.reports.summary import Line, details, headline
from splitbrain.support.interrupts import PRESSES

from ..aftermath import Aftermath
from ..allowance import Allowance
from ..definition.test import Test
from ..directories.directory import CAPTURE, DATA, LOGS, Results, link_latest
from ..directories.names import HISTORY, REPORT
from ..driving.replay_command import replay_command
from ..investigation import Investigation
from ..keeper import results_of
from ..run import Recording, RunResult, run
from ..second_failures import kept_second_failures
from ..worlds.choice import kind_of_test
from .commands import keep_failing
from .jobs import jobs
from .simulator_hint import simulator_hint
from .stale_read_hint import stale_read_hint
from .terminal import Reporter, announce, reporter, rows, show, shown_path, table_width
from .verbosity import verbosity

WARNING_ROWS: Final = 4
"""Warnings get so many rows even beside a long verdict, because they may say that a pass means little."""
ADVICE: Final = {
    "vacuous": "This run tested too little. Make `--faults none` pass, then try a longer --time or --timeout.",
    "inert": "No fault was tested. Try more --operations, a longer --time, a higher --rate, or different --faults.",
    "unknown": "If the checker reached a limit, try more --keys or fewer --clients.",
}
"""The next step for the user after a run that neither passed nor failed."""


def run_and_show(
    test: Test,
    place: Path,
    label: str,
    *,
    budget: Budget,
    pcap: bool = False,
    keep_data: bool = False,
    recording: Recording | None = None,
    shrink_seconds: float = 0.0,
    spare: int = 0,
    latest_in: Path | None = None,
) -> RunResult:
    """Run a test, and show it. `spare` is the number of rows that the caller prints besides.

    The run becomes the latest one in the folder `latest_in` before it is shrunk, which may take long.
    With `-v`, and for a simulated failure, the verdict is printed as soon as it is known.
    After the verdict neither Ctrl-C nor a reader that has gone away changes the result.
    """
    told: list[RunResult] = []
    failed: list[OSError] = []
    verbose = verbosity() == "verbose"

    keep_failing(lambda: any(each.found_by for each in told))

    def tell(result: RunResult) -> None:
        nonlocal spare
        if not told and verbose:
            try:
                with progress.silent():
                    show([headline(result.record)])
            except OSError as error:
                failed.append(error)
        elif not told and result.found_by and kind_of_test(test).repeatable:
            with progress.silent():
                verdict = headline(result.record)
                if result.grade == "crashed":  # Its log follows, line by line.
                    verdict = Line(with_fatal_line(verdict.text))
                announce(verdict.text)
                spare += rows(verdict)
        progress.label = label if verbose else f"{label} is {verdict_name(result.record.grade)}"
        told.append(result)

    with reporter(label) as progress:
        try:
            result = run(
                test,
                place,
                progress,
                budget,
                pcap,
                tell=tell,
                keep_data=keep_data,
                recording=recording,
                trials=not shrink_seconds,
            )
        except KeyboardInterrupt:
            if not told:
                raise
            result, shrink_seconds = told[-1], 0.0
        if latest_in is not None:
            with PRESSES.held():
                link_latest(latest_in, result.directory)
        smallest, remarks = None, list[Line]()
        whole = not (result.interrupted or result.unwritten)
        can_shrink = result.found_by and whole and kind_of_test(test).repeatable
        if shrink_seconds and can_shrink and result.directory is not None and not failed:
            smallest, remarks = shrunk(result, result.directory, Allowance(shrink_seconds), progress)
            remarks += kept_second_failures(result.directory)
    if failed:
        raise failed[0]
    with suppress(KeyboardInterrupt):
        results = results_of(result.record, result.history, result.verdicts)
        remarks += (*_losses(result), *stale_read_hint(test, results.violation))
        if verbose:
            whole_run = details(result.record, result.history, result.verdicts, smallest, table_width())
            show((*whole_run, *remarks, Line(""), *_files(result)))
        else:
            small = None if smallest is None else results_of(smallest.record, smallest.history, smallest.verdicts)
            show(brief(results, small, remarks, _files(result), result.history.warnings, spare))
    return result


def brief(
    results: Results,
    smallest: Results | None,
    remarks: Sequence[Line],
    files: Sequence[Line],
    warnings: Sequence[str] = (),
    spare: int = 0,
) -> list[Line]:
    """A run in a few lines, which end with its verdict, its command and its files."""
    record, shown = results.record, smallest or results
    verdict = digest.verdict_line(record, shown.violation)
    excuses = [Line(text, "unsure", verdict=True) for text in record.ignored]
    if verbosity() == "quiet":
        return [*excuses, Line(f"{verdict.text} ({digest.subject(record)})", verdict.tone, verdict=True)]
    again = digest.again_lines(record) if shown.size == results.size else digest.again_lines(shown.record, record)
    verdict_lines = digest.pass_lines(record) if record.grade == "valid" else [verdict]
    end = [*excuses, *remarks, *verdict_lines, *again, *files]
    screen = digest.PASS_ROWS if record.grade == "valid" else digest.FAILURE_ROWS
    room = screen - spare - sum(map(rows, end))
    warnings = (*(text for text in record.warnings if text not in record.ignored), *warnings)
    if shown.violation is None:
        return [*digest.warning_lines(warnings, max(room, WARNING_ROWS), rows), *end]
    key_change = digest.key_change(results.violation, shown.violation)
    sizes = [] if shown.size == results.size else [Line(shrinkage(shown.size, results.size) + key_change, "dim")]
    warned = digest.warning_lines(warnings, 3, rows)
    room -= sum(map(rows, (*sizes, *warned))) + 1
    return [
        *sizes,
        *digest.counterexample(shown.record, shown.violation, room, rows, table_width()),
        Line(""),
        *warned,
        *end,
    ]


def shrunk(
    result: RunResult, directory: Path, allowance: Allowance, progress: Reporter
) -> tuple[JudgedRun | None, list[Line]]:
    """Shrink a failing run. Returns the smallest run, and remarks for the user if the search did not end."""
    from ..shrinking.smallest import keep_smallest  # A valid run does without it.

    small, finished, investigation = None, False, Investigation(allowance, progress)
    with Aftermath("shrinking") as aftermath:
        try:
            small, finished = keep_smallest(result, directory, investigation, jobs())
        finally:
            investigation.other_failures(result, directory)
    if aftermath.notes and not aftermath.interrupted:
        return None, [Line(f"note: {text}", "unsure") for text in aftermath.notes]
    smallest = None if small is None else JudgedRun(small.record, small.history, small.verdicts)
    return smallest, [] if finished else [shrink_hint(result.test, directory, is_begun=small is not None)]


def shrink_hint(test: Test, directory: Path, *, is_begun: bool = False) -> Line:
    """The command that shrinks a run without a time limit. `is_begun` says that a smaller run was found already."""
    stopped = "Shrinking stopped early. To finish it"
    advice = "To shrink it, which may take minutes" if kind_of_test(test).costly and not is_begun else stopped
    return Line(f"{advice}: {replay_command(directory, 'shrink')}", "command")


def explain_hint(record: RunRecord, directory: Path) -> list[Line]:
    """The line that names `splitbrain explain`, if that command has more to show."""
    has_events = record.story is not None and record.story.events
    return [Line(f"Details: {replay_command(directory, 'explain')}", "dim")] if has_events else []


def _losses(result: RunResult) -> list[Line]:
    """The notes that the files of a run are not complete."""
    cut_short = ("interrupted; the verdict holds",) if result.interrupted and result.directory else ()
    return [Line(f"note: {text}", "unsure") for text in (*cut_short, *result.unwritten)]


def _files(result: RunResult) -> list[Line]:
    """The lines that name the files of a run, and the next steps."""
    if result.directory is None:
        return []
    history = shown_path(result.directory / HISTORY)
    if result.record.grade == "interrupted":
        command = replay_command(result.directory / HISTORY, "check")
        return [Line(f"The partial history is saved; check it with: {command}", "strong")]
    if not (result.directory / REPORT).exists():
        return [Line(f"History: {history}", "dim")]
    beside = [("Data", DATA)] if (result.directory / DATA).is_dir() else []
    if (result.directory / CAPTURE).is_file():
        beside.append(("Packets", CAPTURE))
    if kind_of_test(result.test).inspect is None and (result.exit_code or verbosity() == "verbose"):
        beside.append(("Logs", LOGS))
    more = (Line(f"{what}: {shown_path(result.directory / name)}", "dim") for what, name in beside)
    events = [*explain_hint(result.record, result.directory), *simulator_hint(result.test, result.record)]
    advice = [Line(ADVICE[result.grade])] if result.grade in ADVICE and not result.record.unserved_majority else []
    return [
        *advice,
        *events,
        Line(f"Report: {shown_path(result.directory / REPORT)}", "dim"),
        *more,
        *_packet_hints(result.record),
    ]


def _packet_hints(record: RunRecord) -> list[Line]:
    """The lines that help to read the packets of simulated servers."""
    addresses = dict(record.facts).get("addresses")
    polls = "To hide each server's traffic to itself, such as `role` polling, use the filter: ip.src != ip.dst"
    return [Line(f"Addresses in the packets: {addresses}", "dim"), Line(polls, "dim")] if addresses else []
