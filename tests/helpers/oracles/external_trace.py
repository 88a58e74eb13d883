"""Compares the trace of external programs with the raw recording. It shares no code with the trace builder."""

from collections.abc import Iterator
from itertools import pairwise

from splitbrain.bench.checking.runs.finished_run import FinishedRun
from splitbrain.reports.events.schema import Event, Trace

STOPS = ("kill", "pause", "crash", "corruption", "disk.loss", "disk.reorder", "disk.torn", "power")


def mismatches(trace: Trace, run: FinishedRun) -> list[str]:
    """Empty if every row is a recorded event, in order, and no key event shows a stopped server at work."""
    recorded = set(_recorded(run))
    observed = (event for event in trace.events if event.kind not in ("violation", "crash"))
    return [
        *(f"not recorded: {event}" for event in observed if _identity(event) not in recorded),
        *(f"out of order: {b}" for a, b in pairwise(trace.events) if b.time < a.time or b.id <= a.id),
        *(f"before its cause: {event}" for event in trace.events if (event.cause or 0) > event.id),
        *_acts_while_stopped(trace, run),
    ]


def _identity(event: Event) -> tuple[object, ...]:
    match event.kind:
        case "invoke" | "complete":
            return event.kind, event.time, event.operation
        case "deliver" | "drop":
            return event.kind, event.time, event.sender, event.node, event.sent
        case "send":
            return "send", event.time, event.node, event.sends[0].to
        case "file":
            return "file", event.time, event.node, event.files[0].call, event.files[0].path
        case "fault":
            return "fault", event.time, event.fault
        case "heal" | "stall":
            return "nemesis", event.time
    return event.kind, event.time, event.node, event.role


def _recorded(run: FinishedRun) -> Iterator[tuple[object, ...]]:
    runtime = run.runtime
    for each in run.history.operations:
        yield from (("invoke", each.invoked, each.index), ("complete", each.completed, each.index))
    for each in runtime.trace.transfers:
        yield from (("deliver", each.arrived, each.src, each.dst, each.sent), ("send", each.sent, each.src, each.dst))
    yield from (("drop", each.sent, each.src, each.dst, each.sent) for each in runtime.trace.undelivered)
    yield from (("disconnect", each.time, each.dialler, "") for each in runtime.trace.disconnects)
    yield from (("file", each.time, each.server, each.call, each.path) for each in runtime.trace.file_calls)
    for each in run.history.nemesis:
        yield from (("fault", each.time, each.unit), ("nemesis", each.time))
    # A heal is logged once the servers are ready again, but each fault records when the heal ended it.
    yield from (("nemesis", time) for effect in run.effects for time in (effect.stopped, effect.restarted))
    yield from (("fault", time, effect.unit) for effect, time in run.power_failures)
    heals = (each.time for each in run.history.nemesis if each.what == "heal")  # A heal cuts disk stalls short.
    yield from (("fault", time, effect.unit) for time in heals for effect, due in run.power_failures if time < due)
    yield from (("role", each.start, each.server, each.role) for each in runtime.servers.roles)
    yield from (("log", each.time, each.server, "") for each in runtime.servers.logs)
    yield from (("event", each.time, each.server, "") for each in runtime.events)


def _acts_while_stopped(trace: Trace, run: FinishedRun) -> Iterator[str]:
    stops = {effect.unit for effect in run.effects if effect.family in STOPS}
    invoked = {each.index: each.invoked for each in run.history.operations if each.outcome == "ok"}
    stopped_at: dict[str, int] = {}
    for event in trace.key_events:
        if event.fault in stops and event.kind == "fault":
            stopped_at |= dict.fromkeys(event.targets, event.time)
        elif event.fault in stops:
            stopped_at = {name: time for name, time in stopped_at.items() if name not in event.targets}
        is_working = event.kind in ("send", "file") and event.node in stopped_at
        has_sent = event.kind == "deliver" and stopped_at.get(event.sender, event.time) < event.sent
        has_served = event.kind == "complete" and stopped_at.get(event.server, event.time) < invoked.get(
            event.operation, 0
        )
        if is_working or has_sent or has_served:
            yield f"acts while stopped: {event}"
