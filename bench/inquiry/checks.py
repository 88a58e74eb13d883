"""Explains a failed check by the operations, the log lines and the faults around the values that its output names."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.named_values import named_by, words_of
from splitbrain.reports.record import Finding
from splitbrain.reports.server_record import LogLine
from splitbrain.reports.story.causes import of_fault
from splitbrain.reports.story.story import UNTRIED, Mark, Sentence, Story
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.words import answer, clipped, duration, keyed_request

from ..judging.played import Played
from .assertions import note
from .inquiry import all_needed

LINES, FAULTS, LAST_LINES = 3, 4, 3
"""Maximum number of sentences of each kind."""


def story_of_check(played: Played, failed: Finding, *, minimal: bool) -> Story:
    """The story of the first value that the check names. `minimal` says that all faults are needed."""
    began, world = played.summary.started_at, played.world
    logs = world.servers.logs if world.servers else ()
    value, operations = next(iter(named_by(failed.sentence, played.history.operations).items()), ("", []))
    since = operations[0].invoked if operations else failed.time
    begun = sorted((each for each in played.effects if each.started is not None), key=lambda each: each.started or 0)
    faults = _nearest([each for each in begun if minimal or each.count], since)
    lines = [line for line in logs if line.time >= since and value in words_of(line.text)]
    steps = [
        *map(_fault, faults),
        *map(_operation, operations),
        *(_logged(line, "logs") for line in lines[: LINES - 1] + lines[LINES - 1 :][-1:]),
        *(() if lines else _last_lines(logs, faults)),
    ]
    steps.sort(key=lambda each: each.time)
    unlogged = f"No log names {clipped(value, 40)}. " if value and logs and not lines else ""
    what = f"The check {failed.name}" if failed.is_check else "The last check"
    last = note(failed.time, failed.node, f"{unlogged}{what} fails: {clipped(failed.sentence, 200)}", failed.name)
    story = Story(sentences=(*steps, last), note=UNTRIED if faults else "")
    if minimal:
        story = replace(story, note=all_needed(begun, TimeFormat(began)), needs=tuple(each.unit for each in begun))
    return story


def _nearest(faults: Sequence[Effect], time: int) -> list[Effect]:
    """The faults that were active at this time, or else nearest to it."""

    def distance(fault: Effect) -> int:
        return max(0, (fault.started or 0) - time, 0 if fault.stopped is None else time - fault.stopped)

    return sorted(faults, key=distance)[:FAULTS]


def _fault(fault: Effect) -> Sentence:
    start = fault.started or 0
    sentence = of_fault(start, fault.family, fault.detail, (fault.unit,))
    if fault.stopped is None:
        return sentence
    return replace(sentence, text=f"{sentence.text}, for {duration(fault.stopped - start)}")


def _operation(operation: Operation) -> Sentence:
    client, request = operation.node or "a client", keyed_request(operation)
    outcome = answer(operation) + (f" ({clipped(operation.error, 100)})" if operation.error else "")
    text = f"{client} requests {request}: {outcome}"
    mark = Mark(time=operation.invoked, kind="note", node=client, label=clipped(request, 40), text=text)
    return Sentence(time=operation.invoked, node=client, text=text, operation=operation.index, marks=(mark,))


def _last_lines(logs: Sequence[LogLine], faults: Sequence[Effect]) -> Iterator[Sentence]:
    """The last line of each server, if it came after the first fault began. It may show that a server gave up."""
    first = min((each.started or 0 for each in faults), default=None)
    last = {line.server: line for line in logs if first is not None and line.time >= first and line.text.strip()}
    for line in sorted(last.values(), key=lambda line: line.time)[:LAST_LINES]:
        yield _logged(line, "logs its last line")


def _logged(line: LogLine, verb: str) -> Sentence:
    return note(line.time, line.server, f"{line.server} {verb}: {clipped(line.text.strip(), 160)}", line.text)
