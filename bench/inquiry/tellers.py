"""Chooses who tells the story of a failure where the bench cannot look into the nodes."""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.event import Event
from splitbrain.reports.record import RunRecord
from splitbrain.reports.server_record import ServerRecord
from splitbrain.reports.story.lost_changes import with_lost_changes
from splitbrain.reports.story.sketch import sketch
from splitbrain.reports.story.stops import at_power_failures, with_steps_at_place
from splitbrain.reports.story.story import Story

from ..judging.played import Played
from .assertions import story_of_assertion
from .checks import story_of_check
from .connections import story_of_servers
from .messages import story_of
from .traffic import with_traffic


@dataclass(frozen=True, kw_only=True)
class FailedRun:
    """All that is known of a failed run of programs. `events` are those of its history.

    `minimal` says that shrinking has shown all faults to be needed. `blamed` is the number of the last faults at
    points that the failure is known to need.
    """

    played: Played
    events: Sequence[Event]
    record: RunRecord
    verdicts: Sequence[Verdict]
    is_application: bool = False
    minimal: bool = False
    blamed: int = 0


def story_of_programs(run: FailedRun) -> tuple[Story | None, ServerRecord | None]:
    """The story of the failure, and the record of the servers with the traffic around it."""
    played, story = run.played, _draft(run)
    if story is not None:
        story = with_steps_at_place(story, run.record.effects, run.blamed)
        story = at_power_failures(story, played.power_failures)
    if played.world.trace.transfers:
        return with_traffic(replace(run.record, story=story), run.verdicts, played)
    return story, played.world.servers


def _draft(run: FailedRun) -> Story | None:
    played, verdicts, minimal = run.played, run.verdicts, run.minimal
    has_evidence = any(verdict.evidence for verdict in verdicts)
    if played.world.findings and not has_evidence:
        return story_of_assertion(played, played.world.findings[0], minimal=minimal)
    failed = next((each for each in played.summary.findings if each.is_check or run.is_application), None)
    if failed is not None and run.record.grade == "invalid" and not has_evidence:
        return story_of_check(played, failed, minimal=minimal)
    if played.world.trace.transfers:
        return story_of_servers(played, verdicts, minimal=minimal)
    story = story_of(played, run.events, verdicts, minimal=minimal)
    if story is None:
        return sketch(played.history, verdicts, played.world.servers, played.effects)
    return with_lost_changes(story, played.effects)
