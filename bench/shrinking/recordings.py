"""Finds the recordings of a run's walk."""

from splitbrain.reports.model.failure import failure_of
from splitbrain.support.units import MILLISECOND

from ..definition.recorded_walk import recording_of
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..walks.translation import steps_of


def recordings(result: RunResult) -> list[Test]:
    """Return the recording up to the run's failure, and then the whole one. Later steps only add further anomalies."""
    walk, record = result.timing.walk, result.record
    if walk is None or not walk.is_recordable:
        return []
    end = record.ended_at + MILLISECOND if walk.ended_at is None else walk.ended_at
    failure = failure_of(result)
    ends = [failure.time + MILLISECOND] if failure and failure.time + MILLISECOND < end else []
    steps = tuple(steps_of(result.plan))
    return [recording_of(result.test, walk, steps, record.started_at, each) for each in (*ends, end)]
