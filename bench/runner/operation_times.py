"""Narrows each operation's interval to the times that its worker measured.

The runner records an invocation before a worker gets it, and a completion after reading the response. On a busy
machine, this adds milliseconds in which operations seem to overlap, which can hide a stale read:

                 write x=1     read x
    runner       0 to 10 ms    8 to 20 ms    concurrent, so the read may return the old value
    workers      1 to 6 ms     9 to 15 ms    the read must return 1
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
    measured_starts: dict[int, int] = {}
    retimed: list[Invocation | Completion] = []
    next_start = max(event.time for event in events)
    for event in reversed(events):
        if isinstance(event, Completion):
            # An operation without a span is treated like a late response, so its times stay unchanged.
            start, end = spans.get(event.operation, (0, event.time + 1))
            if end <= event.time:  # Otherwise the response came after the timeout.
                measured_starts[event.operation] = start
            retimed.append(replace(event, time=min(end, event.time)))
        elif isinstance(event, Invocation):
            # Move the invocation to its measured start, but not past the next invocation. Hence the reverse order.
            next_start = max(event.time, min(next_start, measured_starts.get(event.operation, 0)))
            retimed.append(replace(event, time=next_start))
    retimed.reverse()
    retimed.sort(key=lambda event: event.time)
    return [*retimed, *(event for event in events if isinstance(event, NemesisEvent))]
