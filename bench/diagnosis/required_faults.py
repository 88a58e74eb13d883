"""Adds two conclusions to a failure's trace: which faults it requires, and from when it is inevitable.

Suppose that a kill and a partition precede a stale read. `Counterfactuals` reruns the test without each. If it still
fails only without the kill, the trace marks the partition as required, and lists the kill under "Also fails without".
Further reruns, with other message delays, find the *point of no return*: the event after which nearly all of them fail.

*Key events* are the events selected to explain a failure. Only they have an `event.key`, whose rank is `ESSENTIAL` <
`IMPORTANT` < `CONTEXT`. `event.fault` and `effect.unit` are fault ids, and `trace.origin` is time zero.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect
from splitbrain.reports.events.schema import CONTEXT, ESSENTIAL, IMPORTANT, Event, Field, KeyEventReason, Trace
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.trace.conclusions import with_field, with_required_faults
from splitbrain.reports.trace.fault_fields import faults_field, no_return_field
from splitbrain.reports.trace.key_reasons import with_key_reasons, with_ranked_faults
from splitbrain.reports.trace.shown_faults import SHOWN_FAULT
from splitbrain.support.time_limit import OutOfTimeError

from .counterfactuals import Counterfactuals

MAX_TESTED_FAULTS: Final = 3
"""Each tested fault costs up to 33 reruns: 16 with it and 16 without it under other delays, and one more without it."""


def suspected_period(trace: Trace) -> tuple[int, int]:
    """Return the times of the first and last important key events, not counting faults."""
    times = [event.time for event in _important_events(trace) if event.fault is None or event.id == trace.failure]
    return times[0], times[-1]


def with_tested_faults(trace: Trace, effects: Sequence[Effect], counterfactuals: Counterfactuals) -> Trace:
    """Rerun without each of the likeliest faults among the important key events, and add the results to the trace."""
    important = _important_events(trace)
    fault_ids = {event.fault for event in important}
    suspects = sorted(
        (effect for effect in effects if effect.unit in fault_ids),
        key=lambda effect: (any(_may_have_lost(effect, event) for event in important), effect.started or 0),
    )
    # Whether each fault is required. None means that this exact run needs it, but the failure also depends on timing.
    results: list[tuple[Effect, bool | None]] = []
    with suppress(OutOfTimeError):
        for effect in suspects[-MAX_TESTED_FAULTS:]:
            is_required = counterfactuals.requires(effect)
            results.append((effect, is_required))
    if unnecessary := [effect for effect, is_required in results if is_required is False]:
        # Demote the events of these faults.
        units = [effect.unit for effect in unnecessary]
        trace = with_ranked_faults(trace, units, KeyEventReason(SHOWN_FAULT, CONTEXT))
    if required := [effect for effect, is_required in results if is_required is not False]:
        trace = with_required_faults(trace, required)
    if any(is_required is None for _, is_required in results):
        trace = with_field(trace, Field("Timing", "most reruns with different message delays did not fail this way"))
    if unnecessary:
        trace = with_field(trace, faults_field(unnecessary, trace.origin, "Also fails without"))

    # Mention the other faults that started before the failure.
    end = max((event.time for event in _important_events(trace)), default=0)
    untested = sum(effect.started is not None and effect.started <= end for effect in effects) - len(results)
    if results and untested > 0:
        trace = with_field(trace, Field("Possibly required", f"{pluralize(untested, 'other fault')} (not checked)"))
    return trace


def with_point_of_no_return(trace: Trace, counterfactuals: Counterfactuals) -> Trace:
    """Mark the first important key event after which nearly every rerun fails, regardless of message delays."""
    *earlier, last = _important_events(trace)
    event_at = {event.time: event for event in earlier if event.time < last.time}
    try:
        time = counterfactuals.point_of_no_return(sorted(event_at))
    except OutOfTimeError:
        return trace
    if time is None:
        return trace
    trace = with_key_reasons(trace, {event_at[time].id: KeyEventReason("point of no return", ESSENTIAL)})
    trace = with_field(trace, no_return_field(event_at[time], trace.origin))
    return replace(trace, conclusions=replace(trace.conclusions, point_of_no_return=event_at[time].id))


def _may_have_lost(fault: Effect, event: Event) -> bool:
    """Return whether the event is a dropped or held message to one of the fault's targets, during that fault."""
    is_during = (fault.started or 0) <= event.time and (fault.stopped is None or event.time <= fault.stopped)
    return event.kind in ("drop", "hold") and event.node in fault.targets and is_during


def _important_events(trace: Trace) -> list[Event]:
    return [event for event in trace.events if event.key is not None and event.key.rank <= IMPORTANT]
