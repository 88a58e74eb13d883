"""Explains a failed check of an application by the requests, the statements and the log lines around its output."""

from collections.abc import Iterator, Sequence
from statistics import median_low

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import KILLS
from splitbrain.reports.failure import Failure
from splitbrain.reports.faults import active
from splitbrain.reports.named_values import named_by, words_of
from splitbrain.reports.record import Finding
from splitbrain.reports.server_record import LogLine
from splitbrain.reports.story.event_sentences import ends
from splitbrain.reports.story.fault_steps import BLOCKING, Hit, start_of
from splitbrain.reports.story.story import Sentence, Story, by_time, note
from splitbrain.reports.traffic.chains import REACTION, Chains
from splitbrain.reports.traffic.exchange_steps import exchange_steps
from splitbrain.reports.traffic.selection import Selection
from splitbrain.reports.words import answer, clipped, counted, keyed_request

from .failed_run import FailedRun

LINES, FAULTS, LAST_LINES = 3, 4, 3
"""Maximum number of sentences of each kind."""


def selection_of(run: FailedRun, failure: Failure) -> Selection | None:
    """The exchanges that bear on a failed check or on an application's assertion; None for other failures."""
    failed = failure.source
    if not isinstance(failed, Finding) or not (failed.is_check or run.is_application):
        return None
    operations = [each for each in run.history.operations if each.invoked <= failed.time]
    if failed.is_assertion:  # The check is the test program that has just run, if the assertion is one of its own.
        checker = failed.node
        since = max((each.invoked for each in operations if each.node == checker), default=failed.time)
    else:
        checker, since = "", max((each.completed or each.invoked for each in operations), default=0)
    exchanges = [each for each in run.exchanges if run.record.started_at <= each.sent <= failed.time]
    chains = Chains(exchanges, operations, run.servers)
    return Selection(chains, failed.sentence, named_by(failed.sentence, operations), since, checker)


def story_of_check(run: FailedRun, failed: Finding, faults: Sequence[Hit], selection: Selection) -> Story:
    """The story of the first value that the check names, or else of the rows that it has read."""
    servers, exchanges = run.played.world.servers, selection.chosen
    logs = [each for each in (servers.logs if servers else ()) if each.time <= failed.time]
    value, operations = next(iter(selection.named.items()), ("", ()))
    since = operations[0].invoked if operations else failed.time
    suspected = [each for each in run.suspected(faults) if each.start <= failed.time]
    told = _between(suspected, selection, minimal=run.minimal) if selection.work else _nearest(suspected, since)
    lines = [line for line in logs if line.time >= since and value in words_of(line.text)]
    lines = [line for line in lines if not (selection.work and _echoes(line, run))]
    shown = {selection.chains.operation(each) for each in exchanges if each.client not in run.servers}
    steps = [
        *(_operation(each, failed.time) for each in operations if each not in shown),
        *exchange_steps(selection, faults, failed.time),
        *(_logged(line, "logs") for line in lines[: LINES - 1] + lines[LINES - 1 :][-1:]),
        *(() if lines or selection.work else _last_lines(logs, told)),
        *map(start_of, told),
    ]
    unlogged = f"No log names {clipped(value, 40)}. " if value and logs and not (lines or selection.work) else ""
    what = f"The check {failed.name}" if failed.is_check or failed.is_assertion else "The last check"
    checkers = (selection.chains.root(each).client for each in exchanges if each not in selection.work)
    place = next(checkers, failed.node)
    last = note(failed.time, place, f"{unlogged}{what} fails: {clipped(failed.sentence, 200)}", failed.name)
    left_out = len(active(suspected, min((each.time for each in steps), default=since), failed.time)) - len(told)
    remark = f"The steps leave out {counted(left_out, 'other fault')} of that time." * (left_out > 0)
    focus = median_low(each.sent for each in selection.work) if selection.work else None
    return Story(sentences=by_time((*steps, last)), note=remark, focus=focus)


def _between(faults: Sequence[Hit], selection: Selection, *, minimal: bool) -> list[Hit]:
    """The faults that have held up or cut off one of the exchanges, and then the kills of their services."""
    work = selection.work
    first, nodes = min(each.sent for each in work), {node for each in work for node in (each.client, each.server)}
    met: list[Hit] = []
    for each in sorted((each for each in work if each.is_disturbed), key=lambda each: each.sent):
        meanwhile = active(faults, each.sent, each.returned or each.end + REACTION)
        met += (fault for fault in meanwhile if fault.family in BLOCKING and nodes & {*fault.targets})
    kills = [each for each in faults if each.family in KILLS and each.start >= first and nodes & {*each.targets}]
    during = [each for each in kills if each.start <= max(each.end for each in work)]
    losses = [each for each in kills if each.harms_files]
    return [*dict.fromkeys((*met[:2], *kills[:1], *met, *during, *losses[:1], *(faults if minimal else ())))][:FAULTS]


def _nearest(faults: Sequence[Hit], time: int) -> list[Hit]:
    """The faults that were active at this time, or else nearest to it."""

    def distance(fault: Hit) -> int:
        return max(0, fault.start - time, 0 if fault.stop is None else time - fault.stop)

    return sorted(faults, key=distance)[:FAULTS]


def _echoes(line: LogLine, run: FailedRun) -> bool:
    """Whether it only repeats an exchange, as the log of a database and an access log do."""
    return line.server in run.databases or " HTTP/1." in line.text


def _operation(operation: Operation, until: int) -> Sentence:
    client, request = operation.node or "a client", keyed_request(operation)
    begun = replace(note(operation.invoked, client, f"{client} requests {request}", request), operation=operation.index)
    if operation.completed is None or operation.completed > until:
        return begun
    outcome = answer(operation) + (f" ({clipped(operation.error, 100)})" if operation.error else "")
    end = note(operation.completed, client, f"{ends(client, operation)}: {outcome}", answer(operation))
    return replace(begun, text=f"{begun.text}: {outcome}", halves=(begun, end))


def _last_lines(logs: Sequence[LogLine], faults: Sequence[Hit]) -> Iterator[Sentence]:
    """The last line of each server, if it came after the first fault began. It may show that a server gave up."""
    first = min((each.start for each in faults), default=None)
    last = {line.server: line for line in logs if first is not None and line.time >= first and line.text.strip()}
    for line in sorted(last.values(), key=lambda line: line.time)[:LAST_LINES]:
        yield _logged(line, "logs its last line")


def _logged(line: LogLine, verb: str) -> Sentence:
    return note(line.time, line.server, f"{line.server} {verb}: {clipped(line.text.strip(), 160)}", line.text)
