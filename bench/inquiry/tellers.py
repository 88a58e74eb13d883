"""Chooses who tells the story of a failure where the bench cannot look into the nodes."""

from collections.abc import Sequence
from math import inf

from splitbrain.reports.failure import Failure, failure_of
from splitbrain.reports.record import Finding
from splitbrain.reports.server_record import ServerRecord
from splitbrain.reports.story.ending import Repeats, ended
from splitbrain.reports.story.fault_steps import Hit
from splitbrain.reports.story.story import Story
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.traffic.selection import Selection
from splitbrain.reports.traffic.whereabouts import Whereabouts

from .assertions import story_of_assertion
from .checks import selection_of, story_of_check
from .connections import story_of_servers
from .failed_run import FailedRun as FailedRun
from .missed_write import faults_around, missed_write
from .traffic import with_traffic


def story_of_programs(run: FailedRun) -> tuple[Story | None, ServerRecord | None]:
    """The story of the failure, and the record of the servers with the traffic around it."""
    failure = failure_of(run)
    if failure is None:
        return None, run.played.world.servers
    missed = missed_write(run)
    faults, selection = faults_around(run, missed), selection_of(run, failure)
    until = inf if failure.kind == "liveness" else failure.time
    repeats = Repeats(TimeFormat(run.record.started_at), until, run.played.effects if run.minimal else None)
    story = ended(_draft(run, failure, faults, missed, selection), faults, repeats)
    if run.traffic.transfers:
        return with_traffic(run, story, selection)
    return story if story.lines() else None, run.played.world.servers


def _draft(
    run: FailedRun, failure: Failure, faults: Sequence[Hit], missed: Whereabouts | None, selection: Selection | None
) -> Story:
    if isinstance(finding := failure.source, Finding):
        if selection is not None and (selection.chosen or not finding.is_assertion):
            return story_of_check(run, finding, faults, selection)
        return story_of_assertion(run, finding, faults)
    return story_of_servers(run, failure, faults, missed)
