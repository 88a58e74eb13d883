"""Adds the traffic of simulated servers to the explanation of a failure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.operation import Operation
from splitbrain.reports.chronicle import chronicle, evidence_of, focus_of
from splitbrain.reports.clients import client_names
from splitbrain.reports.faults import active, fault_sentence, spans
from splitbrain.reports.judged_run import JudgedRun
from splitbrain.reports.record import RunRecord
from splitbrain.reports.server_record import Entry, ServerRecord
from splitbrain.reports.story.event_sentences import written
from splitbrain.reports.story.story import Event, Story
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.traffic.excerpt import Interest, excerpt
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.payloads import shortened
from splitbrain.reports.traffic.trails import Follower
from splitbrain.reports.words import clipped

from ..judging.played import Played

FOLLOWED: Final = 2
"""The number of values that are followed."""
KILLING: Final = ("kill", "crash", "power", "corruption", "disk.loss", "disk.reorder", "disk.torn")


def with_traffic(record: RunRecord, verdicts: Sequence[Verdict], played: Played) -> tuple[Story, ServerRecord]:
    """The run's story with its events and the trails of values, and its record of servers with the excerpt."""
    assert played.world.servers is not None
    servers = replace(played.world.servers, events=played.world.events)
    run = JudgedRun(record, played.history, verdicts, servers)
    trace, time, clock = played.world.trace, focus_of(run), TimeFormat(run.record.started_at, 4)
    traffic = Traffic(trace.transfers, trace.undelivered, trace.file_calls)
    faults = active(spans(run.history.nemesis), 0, run.record.ended_at)
    failed_at: dict[int | None, int] = {effect.unit: at for effect, at in played.power_failures}
    kills = {each: failed_at.get(each.unit, each.start) for each in faults if each.family in KILLING}
    killed = {name: [at for each, at in kills.items() if name in each.targets] for name in servers.names}
    follower, names = Follower(traffic, killed, time, clock), client_names(run.history.operations, run.history.labels)
    followed = [found for each in _writes(run) if (found := follower.follow(each, names[each.process]))]
    interest = Interest(
        time,
        evidence_of(run),
        [*{*kills.values(), *(at for each in faults for at in (each.start, each.stop) if at is not None)}],
        [each for _, sightings in followed for each in sightings],
    )
    power_failures = [
        Entry(at, "fault", "", fault_sentence("power", each.detail)) for each, at in played.power_failures
    ]
    servers = replace(servers, excerpt=(*power_failures, *excerpt(traffic, servers.names, interest, clock)))
    entries = chronicle(replace_data(run, servers=servers), operations=6, lines=12, traffic=50)
    last = run.record.ended_at if run.violation and run.violation.kind == "liveness" else time
    entries = [each for each in entries if each.time <= last]
    story = run.record.story or Story(sentences=())
    return replace(story, events=tuple(_events(entries)), trails=tuple(trail for trail, _ in followed)), servers


def _writes(run: JudgedRun) -> list[Operation]:
    """The write that the wrong answer has missed, the one that it shows, and then the others of the evidence."""
    culprit = run.culprit
    if culprit is None or run.violation is None:
        return []
    evidence = [each for each in reversed(evidence_of(run)) if written(each) is not None and each != culprit]
    missed = [each for each in evidence if each.index == run.violation.contradicts]
    seen = culprit.input[0] if culprit.f == "cas" and isinstance(culprit.input, tuple) else culprit.output
    earlier = (each for each in run.history.operations if each.invoked <= focus_of(run))
    shown = [each for each in earlier if seen is not None and written(each) == seen][-1:]
    return [*{each.index: each for each in (*missed, *shown, *evidence)}.values()][:FOLLOWED]


def _events(entries: Sequence[Entry]) -> Iterator[Event]:
    for place, each in enumerate(each for each in entries if each.kind != "violation"):
        data = shortened(each.data) if each.kind in ("transfer", "file") else clipped(each.data, 160)
        if each.kind in ("transfer", "log", "event"):
            verb = {"log": " logs", "event": " reports"}.get(each.kind, "")
            text = f"{each.place}{verb}: {data}" + (f" ({each.text})" if each.text else "")
        else:
            text = f"{each.place} {each.text}".strip() + (f": {data}" if data else "")
        yield Event(time=each.time, node=each.node, kind=each.kind, text=text, position=place, sender=each.sender)
