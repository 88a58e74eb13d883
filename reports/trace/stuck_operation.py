"""The lines that open the report of a liveness failure:

Stuck operation: c0 get y, invoked at 279.0 ms
Client timers: retry fired once, at 379.0 ms; none pending after 384.2 ms
"""

from collections.abc import Iterator, Sequence

from ..events.schema import PENDING_TIMERS, Event, Trace
from ..terminal.event_table import milliseconds
from .index import Index


def stuck_operation(trace: Trace) -> Iterator[tuple[str, str]]:
    """Yield labelled facts about the first operation that was not served, if there is one."""
    if trace.stall_start is None or trace.failure is None:
        return
    index = Index(trace)
    start = index.by_id[trace.stall_start]
    if start.kind != "invoke" or start.operation is None:
        return
    yield "Stuck operation", f"{start.node} {start.text}, invoked at {_time(start, trace)}"

    at_client = [event for event in index.during(start.operation) if event.id <= trace.failure]
    handlers = [event for event in at_client if PENDING_TIMERS in event.details]
    if handlers:
        end = min(index.completions.get(start.operation, trace.events[-1]).id, trace.failure)
        facts = [*_fired_timers(handlers, trace)]
        facts.append(f"{handlers[-1].details[PENDING_TIMERS]} pending after {_time(handlers[-1], trace)}")
        if not index.is_complete(start.id, end):
            facts.append("only part of the wait was recorded")
        yield "Client timers", "; ".join(facts)


def _fired_timers(handlers: Sequence[Event], trace: Trace) -> Iterator[str]:
    by_name: dict[str, list[Event]] = {}
    for event in handlers:
        if event.kind == "timer":
            by_name.setdefault(event.text, []).append(event)
    for name, events in by_name.items():
        count = "once," if len(events) == 1 else f"{len(events):,} times, last"
        yield f"{name} fired {count} at {_time(events[-1], trace)}"


def _time(event: Event, trace: Trace) -> str:
    return f"{milliseconds(event.time - trace.origin)} ms"
