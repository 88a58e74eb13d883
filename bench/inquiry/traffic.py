"""Adds the traffic of simulated servers to the explanation of a failure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.reports.chronicle import chronicle, evidence_of, focus_of
from splitbrain.reports.clients import client_names
from splitbrain.reports.faults import fault_sentence
from splitbrain.reports.judged_run import JudgedRun
from splitbrain.reports.server_record import Entry, ServerRecord
from splitbrain.reports.story.event_sentences import written
from splitbrain.reports.story.story import Event, Story
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.traffic.excerpt import Interest, excerpt
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.payloads import shortened
from splitbrain.reports.traffic.selection import Selection
from splitbrain.reports.traffic.trails import Sighting
from splitbrain.reports.words import clipped

from .failed_run import FailedRun

FOLLOWED: Final = 2
"""The number of values that are followed."""


def with_traffic(run: FailedRun, story: Story, selection: Selection | None) -> tuple[Story, ServerRecord]:
    """The story with its events and the trails of values, and the record of servers with the excerpt.

    `selection` has the exchanges of which the story of an application tells.
    """
    played = run.played
    assert played.world.servers is not None
    servers = replace(played.world.servers, events=played.world.events)
    judged = JudgedRun(replace(run.record, story=story), played.history, run.verdicts, servers)
    time, clock = focus_of(judged), TimeFormat(run.record.started_at, 4)
    names = client_names(run.history.operations, run.history.labels)
    followed = [found for each in _writes(judged) if (found := run.follower.follow(each, names[each.process]))]
    changes = sorted({at for each in run.faults for at in (each.start, each.stop) if at is not None})
    interest = Interest(time, evidence_of(judged), changes, [each for _, sightings in followed for each in sightings])
    traffic = run.traffic
    if selection is not None and selection.chosen:
        told = [Sighting(transfer, 0) for each in selection.chosen for transfer in each.last_pieces]
        interest = Interest(story.focus or time, sightings=told)
        traffic = _without_routine(run, selection)
    power_failures = [
        Entry(at, "fault", "", fault_sentence("power", each.detail)) for each, at in played.power_failures
    ]
    chosen = excerpt(traffic, servers.names, interest, clock, run.exchanges)
    servers = replace(servers, excerpt=(*power_failures, *chosen))
    entries = chronicle(replace_data(judged, servers=servers), operations=6, lines=12, traffic=50)
    last = run.record.ended_at if judged.violation and judged.violation.kind == "liveness" else time
    entries = [each for each in entries if each.time <= last]
    return replace(story, events=tuple(_events(entries)), trails=tuple(trail for trail, _ in followed)), servers


def _without_routine(run: FailedRun, selection: Selection) -> Traffic:
    """The traffic without handshakes, the retries of the check, and the files of databases."""
    routine = {*selection.retries, *(each for each in run.exchanges if each.is_handshake)}
    hidden = {transfer for each in routine for transfer in each.transfers}
    hidden -= {transfer for each in run.exchanges if each not in routine for transfer in each.transfers}
    transfers, undelivered, file_calls = run.traffic
    return Traffic(
        [each for each in transfers if each not in hidden],
        [each for each in undelivered if each not in hidden],
        [each for each in file_calls if each.server not in run.databases],
    )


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
