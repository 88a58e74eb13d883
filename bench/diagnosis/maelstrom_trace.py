"""Builds the trace of a Maelstrom program's failure from the messages that its nodes sent."""

from typing import Final

from splitbrain.reports.events.schema import IMPORTANT, Field, Trace
from splitbrain.reports.trace.conclusions import with_field, with_minimal_faults
from splitbrain.reports.trace.focus import focus_of
from splitbrain.reports.trace.from_messages import trace_of_messages
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.key_events import with_key_events
from splitbrain.reports.trace.steps import MAX_UNCOMPRESSED_EVENTS

from .failed_run import FailedRun

# Maelstrom's built-in key-value services that are not linearizable.
WEAKLY_CONSISTENT: Final = ("seq-kv", "lww-kv")


def trace_of_maelstrom(run: FailedRun) -> Trace | None:
    """None unless the failure is a wrong response, and the run's messages are known and not too many."""
    recorded = run.finished.runtime.trace
    # The culprit is the operation with the wrong response.
    messages = list(recorded.events()) if run.checked.culprit is not None else []
    if not messages or len(messages) > MAX_UNCOMPRESSED_EVENTS:
        return None
    focus = focus_of(run.checked)
    trace = with_key_events(Index(trace_of_messages(messages, run.checked, recorded.keys)), focus)
    # The required faults are known if shrinking could remove none, or if there were none.
    if run.minimal or not run.record.faults_begun:
        trace = with_minimal_faults(trace, run.record.effects, focus.time)
    # `event.key` is set for key events, and is not a data key. A lower rank is more important.
    senders = {event.sender for event in trace.events if event.key is not None and event.key.rank <= IMPORTANT}
    for service in sorted(senders.intersection(WEAKLY_CONSISTENT)):
        trace = with_field(trace, Field("Note", f"{service} may return stale values, as it does in Maelstrom"))
    return trace
