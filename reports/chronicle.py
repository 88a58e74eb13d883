"""One list in the order of time, of the logs, operations, faults and traffic around the violation of a run."""

import json
import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, TypeVar

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster import PRIMARY_ROLES

from .clients import client_names
from .faults import active, fault_sentence, spans
from .judged_run import JudgedRun
from .server_record import Entry, LogLine
from .words import answer, clipped, counted, error_of, keyed_request, plain

T = TypeVar("T")

LONGEST_LINE: Final = 400
_NOT_SHOWN: Final = ("ts", "time", "timestamp", "level")
"""The fields of a log line in JSON that take room and do not say what has happened."""


def chronicle(run: JudgedRun, *, operations: int, lines: int, traffic: int) -> list[Entry]:
    """The entries around the violation, or the first ones of a run without one. The numbers limit each kind."""
    servers, story, violated = run.servers, run.record.story, focus_of(run)
    time = violated if story is None or story.focus is None else story.focus
    if servers is None:
        return []
    leaders = [each for each in servers.roles if each.role in PRIMARY_ROLES]
    seen = (Entry(each.start, "role", each.server, f"is seen as {plain(each.role)}") for each in leaders)
    faults = _nearest(sorted(_faults(run), key=lambda each: each.time), time, lines)
    # A kill at a site has the same time as the server's last calls, and must come after them.
    called = {each.time for each in servers.excerpt if each.kind == "file"}
    entries = [
        *(each for each in faults if each.time not in called),
        *_nearest(sorted(seen, key=lambda each: each.time), time, lines // 4),
        *_operations(run, time, operations),
        *(each for each in servers.excerpt if each.rank < traffic),
        *(each for each in faults if each.time in called),
        *_nearest(_log_lines(servers.logs, "log", time, lines), time, lines),
        *_nearest(_log_lines(servers.events, "event", time, lines), time, lines),
    ]
    if run.violation is not None and run.culprit is None:
        what = "The first request that is not served begins" if run.violation.kind == "liveness" else "The violation"
        entries.append(
            Entry(violated, "violation", "", f"{what}: {clipped(run.violation.title, 200)}", mark="violation")
        )
    return sorted(entries, key=lambda each: (each.time, each.kind in ("complete", "violation")))


def focus_of(run: JudgedRun) -> int:
    """The time of the violation; the end of the run for one without a time, and the start if there is none."""
    if run.violation is None:
        return run.record.started_at
    return run.record.ended_at if run.violated_at is None else run.violated_at


def evidence_of(run: JudgedRun) -> list[Operation]:
    """The operations of which the story tells, and the two that contradict each other."""
    told = {each.operation for each in run.record.story.sentences} if run.record.story else set()
    told |= {run.violation.operation, run.violation.contradicts} if run.violation else set()
    return [each for each in run.history.operations if each.index in told]


def _nearest(entries: Sequence[Entry], time: int, most: int) -> Sequence[Entry]:
    return _window(entries, bisect_right(entries, time, key=lambda each: each.time), most)


def _window(items: Sequence[T], middle: int, most: int) -> Sequence[T]:
    """So many items, of which three quarters are before the place `middle` if there are enough."""
    first = max(0, middle - most * 3 // 4)
    return items[first : middle + most // 4 if middle else most]


def _faults(run: JudgedRun) -> Iterator[Entry]:
    for span in active(spans(run.history.nemesis), 0, run.record.ended_at):
        targets = span.detail or " ".join(span.targets)
        is_power = span.family == "power"  # The fault begins when the disk stalls, and the server still answers then.
        stall = f"The disk stalls before a power failure: {plain(' '.join(span.targets))}"
        yield Entry(span.start, "fault", "", stall if is_power else fault_sentence(span.family, targets))
        if span.stop is not None:
            yield Entry(span.stop, "fault", "", f"The fault ends: {plain(span.family)} {plain(targets)}")


def _operations(run: JudgedRun, time: int, most: int) -> Iterator[Entry]:
    """The evidence, the operations near the time, and those near it on the key of the wrong answer."""
    everything, evidence = run.history.operations, {each.index for each in evidence_of(run)}
    on_key = [each for each in everything if run.culprit and each.key == run.culprit.key]
    chosen = {*evidence}
    for operations in (everything, on_key):
        middle = bisect_right(operations, time, key=lambda each: each.invoked)
        chosen |= {each.index for each in _window(operations, middle, most // 2 if on_key else most)}
    names, asked = client_names(everything, run.history.labels), run.servers.asked if run.servers else {}
    for each in (each for each in everything if each.index in chosen):
        client, server, request = names[each.process], asked.get(each.index, ""), keyed_request(each)
        mark = "evidence" if each.index in evidence else ""
        yield Entry(each.invoked, "invoke", client, f"begins {request}", server=server, mark=mark)
        if each.completed is not None:
            said, error = answer(each, 80), error_of(each, 80) if each.error else ""
            result = f"ends {request}: " + (error if error.startswith(said) else said + f" ({error})" * bool(error))
            mark = "violation" if run.culprit and each.index == run.culprit.index else mark
            yield Entry(each.completed, "complete", client, result, server=server, mark=mark)


def _log_lines(lines: Sequence[LogLine], kind: str, time: int, most: int) -> list[Entry]:
    """If there are too many, the last before the time stands for a server's lines that differ only in their numbers."""
    alike: defaultdict[object, list[LogLine]] = defaultdict(list)
    latest = range(max(0, (middle := bisect_right(lines, time, key=lambda each: each.time)) - most // 2), middle)
    for place, line in enumerate(lines):
        is_folded = len(lines) > most and place < middle and place not in latest
        pattern = re.sub(r"\S*\d\S*", "", _message(line.text).partition(" | ")[0]) if is_folded else place
        alike[line.server, pattern].append(line)
    entries = []
    for *others, last in alike.values():
        more = f"after {counted(len(others), 'such line')}" if others else ""
        entries.append(Entry(last.time, kind, last.server, more, data=clipped(_message(last.text), LONGEST_LINE)))
    return sorted(entries, key=lambda each: each.time)


def _message(line: str) -> str:
    """The line itself, or for a line in JSON its message first: `lost leader | term=3`."""
    with suppress(ValueError, RecursionError):
        fields = json.loads(line) if line.startswith("{") else None
        if isinstance(fields, dict) and (message := fields.pop("msg", None) or fields.pop("message", None)):
            others = " ".join(f"{name}={value}" for name, value in fields.items() if name not in _NOT_SHOWN)
            return f"{message} | {others}" if others else str(message)
    return line
