"""The trace of a run whose messages are unknown: its operations, faults, roles and log lines."""

from ..events.schema import Trace
from ..model.checked_run import CheckedRun
from ..model.trace_summary import TraceSummary
from .external.builder import Highlights, TraceBuilder
from .external.faults import injected_faults
from .external.key_events import failure_events
from .external.observed import ExternalTimeline
from .summarize import summarize_trace


def trace_of_history(run: CheckedRun) -> Trace:
    """Build the trace. A run that did not fail has no key events."""
    observed = ExternalTimeline(run, injected_faults(run.history, run.record.effects))
    return TraceBuilder(observed, Highlights(list(failure_events(observed)))).trace()


def summary_of_history(run: CheckedRun) -> TraceSummary | None:
    """Summarize the failure of a run that has no stored trace. Return None if the run did not fail."""
    # Without event `types`, the summary has the rows of key events, but no detailed events.
    return summarize_trace(trace_of_history(run), types={}) if run.violation else None
