"""Attaches to each event of a trace the functions that an external server executed, with their source.

One delivery may run through an event loop, a parser and `handle_vote`. The first two run for every message, so
functions are ranked by how rare their executed lines are, and `handle_vote` comes first. Size limits keep the report
small. Events are annotated in the order of their importance, so that key events get the space first.

An *activity* is a server's work from a wake-up until it is idle. `Executed` has the lines of one event within it. If
the server read several messages at once, they share these lines, and `burst` is their number.
"""

import re
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from math import log
from typing import Final

import msgspec
from msgspec.structs import replace

from ....events.schema import CONTEXT, Call, Event, Function, Location, Trace
from ....formatting.text import pluralize
from ....traffic.execution import Line
from ....traffic.transfer import Transfer
from ..event_order import EventOrder
from .activities import Activity
from .attribution import Attribution, Executed
from .functions import TOP_LEVEL, FunctionIndex, SourceFunction

MAX_CALLS: Final = 40  # Per event.
MAX_CALLS_BYTES: Final = 12_000
MAX_SOURCE_BYTES: Final = 18_000
"""Both are compressed sizes. Base64 adds a third in a report."""
UNFOLDED_CALLS: Final = 4  # The viewer collapses an event's other functions.
SMALL_FUNCTION_LINES: Final = 3
LOOK_AT_EVENTS: Final = 3

_INCIDENTAL: Final = re.compile(
    r"""
      \W*$                                                                             # only brackets
    | [\s}]* (if|elif|else|for|while|switch|select|match|case|try|with|func)\b .* [:{)] \s*$  # the head of a block
    | \s* (defer|var)\b | .* ( \bmake\( | (\b|_)r?(un)?lock\( )                         # declarations and locking
    """,
    re.VERBOSE | re.IGNORECASE,
)
"""Matches a line that does not tell what an event did. A condition, for example, is executed even if it is false."""


def with_code(trace: Trace, timeline: EventOrder, attribution: Attribution) -> Trace:
    """Add the executed lines to a trace whose event ids are positions in the `timeline`."""
    annotator = _Annotator(attribution.activities)
    events = {event.id: event for event in trace.events}
    activity_event_ids: dict[Activity, int] = {}
    by_priority = sorted(trace.events, key=lambda event: _priority(event, trace.failure or 0))
    for event in by_priority:
        executed = attribution.executed(timeline[event.id])
        if executed is None or not executed.lines:
            continue
        # A wake-up, restart or resumption stands for a whole activity. Other events repeat a part of its lines.
        is_wake_up = event.kind in ("deliver", "timer") and event.node == executed.activity.server
        covers_activity = is_wake_up or event.kind == "heal"
        if covers_activity:
            activity_event_ids.setdefault(executed.activity, event.id)
        is_repeated = not covers_activity or (executed.burst > 1 and activity_event_ids[executed.activity] != event.id)
        events[event.id] = annotator.annotated(event, executed, is_repeated=is_repeated)
    for id, cause in _senders(events, timeline, attribution, activity_event_ids):
        events[id] = replace(events[id], cause=cause)

    with_calls = [events[event.id] for event in by_priority if events[event.id].code]
    conclusions = replace(trace.conclusions, look_at=_look_at([event for event in with_calls if event.key]))
    return replace(
        trace, events=tuple(events.values()), functions=annotator.functions(with_calls), conclusions=conclusions
    )


class _Annotator:
    def __init__(self, activities: Sequence[Activity]) -> None:
        self._index = FunctionIndex()
        self._numbers: dict[SourceFunction, int] = {}  # Each function's index in `Trace.functions`.
        self._limit = _SizeLimit(MAX_CALLS_BYTES)
        paths = [{line for step in activity.steps for line in step.lines} for activity in activities]
        distinct_paths = set(map(frozenset, filter(None, paths)))
        counts = Counter(line for path in distinct_paths for line in path)
        self._rarity = {line: log((len(distinct_paths) + 1) / count) for line, count in counts.items()}
        """A line's inverse document frequency. It is lowest for a dispatch loop, which every activity executes."""

    def annotated(self, event: Event, executed: Executed, *, is_repeated: bool) -> Event:
        """Add the executed functions to the event, most relevant first, unless that exceeds the size limit."""
        lines = self._lines_by_function(executed)
        if not lines:
            return event

        ranked = sorted(lines, key=lambda function: self._relevance(function, lines[function]), reverse=True)
        # If the last line led directly to the event, as for a file write, its function comes first.
        if executed.ends_at_event and (last_function := self._index.function_at(executed.lines[-1])):
            ranked.sort(key=lambda function: function is not last_function)
            highlighted_line = executed.lines[-1]
        else:
            highlighted_line = self._most_telling(lines[ranked[0]])

        # Number the new functions. The numbers are kept only if the calls fit within the size limit.
        unnumbered = [function for function in ranked[:MAX_CALLS] if function not in self._numbers]
        numbers = self._numbers | {function: number for number, function in enumerate(unnumbered, len(self._numbers))}
        calls = tuple(
            Call(
                function=numbers[function],
                lines=tuple(sorted(line.number for line in lines[function])),
                depth=min(rank, 1),  # Call stacks are not recorded, so all functions appear below the first.
                entry=highlighted_line.number if rank == 0 else 0,
                is_minor=rank >= UNFOLDED_CALLS,
            )
            for rank, function in enumerate(ranked[:MAX_CALLS])
        )
        if not self._admits(calls, unnumbered):
            return event
        self._numbers = numbers

        if executed.ends_at_event:
            location = Location(calls[0].function, calls[0].entry)
            event = replace(event, files=tuple(replace(file, at=location) for file in event.files))
        event = replace(event, code=calls, executed_by=executed.activity.server, repeats_code=is_repeated)
        return _labeled(event, executed, omitted=len(ranked) - len(calls))

    def functions(self, events: Sequence[Event]) -> tuple[Function, ...]:
        """Include the source of each key event's first function, then of each one's second function, and so on."""
        rounds = zip_longest(*(event.code for event in events if event.key))
        calls = [
            *(call for turn in rounds for call in turn if call),
            *(call for event in events for call in event.code),
        ]
        by_number = list(self._numbers)
        limit = _SizeLimit(MAX_SOURCE_BYTES)
        functions = {}
        for number in dict.fromkeys(call.function for call in calls):
            function = by_number[number]
            text = function.file.lines[function.first - 1 : function.last]
            source = tuple(line.rstrip().expandtabs(4) for line in text)
            included = source if limit.admits(source) else ()
            functions[number] = Function(function.file.path, function.name, function.first, included)
        return tuple(functions[number] for number in sorted(functions))

    def _lines_by_function(self, executed: Executed) -> dict[SourceFunction, list[Line]]:
        lines: defaultdict[SourceFunction, list[Line]] = defaultdict(list)
        for line in dict.fromkeys(executed.lines):
            if function := self._index.function_at(line):
                lines[function].append(line)
        return lines

    def _most_telling(self, lines: Sequence[Line]) -> Line:
        """Return the rarest statement. Among equals, prefer the last one, which is nearest to the outcome."""
        statements = [line for line in lines if not _INCIDENTAL.match(line.file.lines[line.number - 1])]
        return max(reversed(statements or lines), key=self._rarity.__getitem__)

    def _relevance(self, function: SourceFunction, lines: Sequence[Line]) -> tuple[bool, float]:
        """Return a sort key. Top-level code and very short functions rank lowest, however rare their lines are."""
        is_small = function.last - function.first < SMALL_FUNCTION_LINES
        return not is_small and function.name != TOP_LEVEL, sum(self._rarity[line] for line in lines)

    def _admits(self, calls: tuple[Call, ...], new_functions: Sequence[SourceFunction]) -> bool:
        headings = [(function.file.path, function.name, function.first) for function in new_functions]
        return self._limit.admits((calls, headings))


class _SizeLimit:
    """Admits values while their total size as compressed JSON stays within a number of bytes."""

    def __init__(self, max_bytes: int) -> None:
        self._bytes_left = max_bytes
        self._compressor = zlib.compressobj()

    def admits(self, value: object) -> bool:
        compressor = self._compressor.copy()  # A rejected value must leave no trace in the stream.
        emitted = len(compressor.compress(msgspec.json.encode(value)))
        if emitted + len(compressor.copy().flush()) > self._bytes_left:
            return False
        self._compressor = compressor
        self._bytes_left -= emitted
        return True


def _priority(event: Event, failure: int) -> tuple[int, bool, int]:
    rank = event.key.rank if event.key else CONTEXT + 1
    return rank, not event.nearby, abs(failure - event.id)


def _labeled(event: Event, executed: Executed, omitted: int) -> Event:
    notes = [executed.scope] if executed.scope else []
    if executed.burst > 1:
        notes.append(f"shared by a burst of {executed.burst} messages")
        event = replace(event, text=f"{event.text} (in a burst of {executed.burst})".strip())
    if executed.activity.is_cut_off and not executed.ends_at_event:
        notes.append("later lines were not recorded")
    if omitted:
        notes.append(f"{pluralize(omitted, 'function')} omitted")
    return replace(event, details=event.details | {"source lines": "; ".join(notes)}) if notes else event


def _senders(
    events: Mapping[int, Event],
    timeline: EventOrder,
    attribution: Attribution,
    activity_event_ids: Mapping[Activity, int],
) -> Iterator[tuple[int, int]]:
    """Pair each message with the wake-up that sent it. Its own event shows only the receiver's code."""
    for event in events.values():
        subject = timeline[event.id].subject
        if event.cause is None and isinstance(subject, Transfer):
            sender = attribution.sender_of(subject)
            if sender is not None and sender in activity_event_ids and len(sender.reads) <= 1:
                yield event.id, activity_event_ids[sender]


def _look_at(key_events: Sequence[Event]) -> tuple[int, ...]:
    """Return the ids of the highest-ranked key events whose main functions took different paths."""
    by_path: dict[Call, int] = {}
    for event in key_events:
        by_path.setdefault(event.code[0], event.id)
    return tuple(by_path.values())[:LOOK_AT_EVENTS]
