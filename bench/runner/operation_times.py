"""Narrows each operation's interval to the times that its worker measured.

The runner records an invocation before a worker gets it, and a completion after reading the response. On a busy
machine, this adds milliseconds in which operations seem to overlap, which can hide a stale read.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from splitbrain.histories.event import Completion, Event, Invocation, NemesisEvent


def narrowed(events: Sequence[Event], spans: Mapping[int, tuple[int, int]]) -> Sequence[Event]:
    """The events in the order of the workers' times. `spans` has the start and the end of operations, by number.

    An operation is never made shorter than its span. Invocations keep their order, because it numbers the operations.
    """
    if not spans:
        return events
    starts: dict[int, int] = {}
    timed: list[Invocation | Completion] = []
    next_start = max(event.time for event in events)
    for event in reversed(events):
        if isinstance(event, Completion):
            start, end = spans.get(event.operation, (0, event.time + 1))  # Without a span, the times stay unchanged.
            if end <= event.time:  # Otherwise the response came after the timeout.
                starts[event.operation] = start
            timed.append(replace(event, time=min(end, event.time)))
        elif isinstance(event, Invocation):
            # Move the invocation to its measured start, but not past the next invocation. Hence the reverse order.
            next_start = max(event.time, min(next_start, starts.get(event.operation, 0)))
            timed.append(replace(event, time=next_start))
    timed.reverse()
    timed.sort(key=lambda event: event.time)
    return [*timed, *(event for event in events if isinstance(event, NemesisEvent))]
