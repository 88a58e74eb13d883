"""Builds the trace of a failed run that used external programs, an application, or real time."""

import dataclasses
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ..events.schema import ESSENTIAL, KeyEventReason, Trace
from ..model.record import Finding
from ..model.server_record import Entry
from ..model.trace_summary import TraceSummary, ValueFlow
from .external.applications import check_highlights
from .external.builder import Highlights, TraceBuilder
from .external.key_events import failure_events, stuck_request
from .external.observed import ExternalTimeline
from .external.repeated_messages import repeated_messages
from .external.undone_changes import suspect_change
from .external.write_messages import WriteMessages
from .external.written_values import WrittenValues
from .summarize import summarize_trace

EVENT_TYPES: Final = {
    **{kind: kind for kind in ("invoke", "complete", "role", "file", "log", "event")},
    **dict.fromkeys(("fault", "heal", "stall"), "fault"),
    **dict.fromkeys(("send", "deliver", "drop", "disconnect"), "transfer"),
}
"""The documented `type` of each kind of event in the JSON output."""
MAX_EVENTS: Final = 120


class Explained(NamedTuple):
    """A trace, and the summaries of it that `results.json` and `servers.json` contain."""

    trace: Trace
    summary: TraceSummary
    excerpt: tuple[Entry, ...] = ()


def trace_of_programs(observed: ExternalTimeline, *, has_compound_operations: bool) -> Explained:
    highlights, trails = _highlights(observed, has_compound_operations)
    builder = TraceBuilder(observed, highlights)
    trace = builder.trace()
    summary = summarize_trace(trace, EVENT_TYPES if observed.traffic.transfers else {}, MAX_EVENTS)
    return Explained(trace, replace(summary, trails=trails), tuple(builder.excerpt()))


def _highlights(observed: ExternalTimeline, has_compound_operations: bool) -> tuple[Highlights, tuple[ValueFlow, ...]]:
    """Select the key events. For an invalid result, also trace its values through messages and files."""
    source = observed.failure and observed.failure.source
    culprit = observed.run.culprit
    if isinstance(source, Finding) and (source.is_check or has_compound_operations):
        highlights = check_highlights(observed, source) or Highlights(list(failure_events(observed)))
    elif stuck := stuck_request(observed):
        highlights = _liveness_highlights(observed, stuck)
    elif culprit is None or not observed.traffic.transfers:
        highlights = Highlights(list(failure_events(observed)))
    else:
        return _value_highlights(observed, culprit)
    return dataclasses.replace(highlights, undone=suspect_change(observed)), ()


def _value_highlights(observed: ExternalTimeline, culprit: Operation) -> tuple[Highlights, tuple[ValueFlow, ...]]:
    values = WrittenValues(observed, culprit)
    # Where each payload contains a value, so that a shortened payload still shows it.
    offsets = dict(sighting for _, sightings in values.followed for sighting in sightings)
    messages = WriteMessages(observed, culprit, values.tracker)
    offsets.update(messages.offsets.items())
    highlights = Highlights(
        [*failure_events(observed), *values.selected(), *messages.selected],
        list(values.fields()),
        offsets=offsets,
        notes=messages.notes,
        undone=values.undone_change(),
    )
    return highlights, tuple(trail for trail, _ in values.followed)


def _liveness_highlights(observed: ExternalTimeline, stuck: Operation) -> Highlights:
    counts = repeated_messages(observed, stuck)
    reason = KeyEventReason("most frequent message on its link during the wait", ESSENTIAL)
    return Highlights(
        [*failure_events(observed), *((ref, reason) for ref in counts)],
        notes={ref: f"×{count:,}" for ref, count in counts.items() if count > 1},
    )
