"""Finds the recordings of a run's walk."""

from msgspec.structs import replace

from splitbrain.nemesis.family import STOPS
from splitbrain.nemesis.selection import NONE
from splitbrain.reports.model.failure import failure_of
from splitbrain.support.units import MILLISECOND

from ..definition.recorded_walk import recording_of
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..walks.translation import steps_of
from .pinned_test import as_schedule


def recordings(result: RunResult) -> list[Test]:
    """Return the recording up to the run's failure, and then the whole one. Later steps only add further anomalies."""
    walk, record = result.timing.walk, result.record
    if walk is None or not walk.closing:
        return []
    end = record.ended_at + MILLISECOND if walk.ended_at is None else walk.ended_at
    failure = failure_of(result)
    ends = [failure.time + MILLISECOND] if failure and failure.time + MILLISECOND < end else []
    steps = tuple(steps_of(result.plan))
    return [recording_of(result.test, walk, steps, record.started_at, each) for each in (*ends, end)]


def pinned(recording: Test, result: RunResult) -> Test:
    """Turn the recording of this run into a schedule, from which shrinking can remove single faults.

    The faults of a schedule also hit servers that are starting, so each stop names those that it has hit.
    """
    assert recording.plan is not None
    effects = {effect.unit: effect for effect in result.record.effects}
    schedule = []
    for fault in recording.plan.faults:
        effect = effects.get(fault.unit)
        if effect is not None and fault.family in STOPS and effect.family in STOPS and effect.targets:
            fault = replace(fault, on=",".join(effect.targets))
        schedule.append(fault)
    return replace(recording, schedule=as_schedule(schedule), faults=NONE, plan=None)
