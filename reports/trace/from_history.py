"""The trace of a run whose messages are unknown: its operations, faults, roles and log lines."""

from ..judged_run import JudgedRun
from ..story import Story
from .external.builder import Highlights, TraceBuilder
from .external.faults import injected_faults
from .external.key_events import failure_events
from .external.observed import Observed
from .schema import Trace
from .story import story_of


def trace_of_history(run: JudgedRun) -> Trace:
    """A run that did not fail has no key events."""
    observed = Observed(run, injected_faults(run.history, run.record.effects))
    return TraceBuilder(observed, Highlights(list(failure_events(observed)))).trace()


def story_of_history(run: JudgedRun) -> Story | None:
    """The key events of a failure, for a run that is shown without a stored trace."""
    return story_of(trace_of_history(run), types={}) if run.violation else None
