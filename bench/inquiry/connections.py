"""Explains the failure of a simulated database from its connections and logs. Its messages cannot be read."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.reports.story.causes import of_fault, with_again
from splitbrain.reports.story.sketch import sketch, sketch_of_unserved
from splitbrain.reports.story.story import MOST, Story
from splitbrain.reports.times import TimeFormat

from ..judging.played import Played
from .inquiry import all_needed


def story_of_servers(played: Played, verdicts: Sequence[Verdict], *, minimal: bool) -> Story:
    """The story of the first violation. `minimal` says that shrinking has shown all faults to be needed."""
    summary, servers = played.summary, played.world.servers
    assert servers is not None
    history = played.history.with_source(began=summary.started_at)
    story = sketch(history, verdicts, servers) or sketch_of_unserved(history, servers, summary.liveness.since)
    story = story or Story(sentences=())
    until = story.sentences[-1].time if story.sentences else summary.ended_at
    if minimal:
        needed = [each for each in played.effects if each.started is not None]
        faults = [of_fault(each.started or 0, each.family, each.detail, (each.unit,)) for each in needed]
        others = [each for each in story.sentences if not each.aside]
        told = [*with_again(each for each in faults[-MOST:] if each.time <= until), *others]
        story = replace(
            story,
            sentences=tuple(sorted(told, key=lambda each: each.time)),
            note=all_needed(needed, TimeFormat(summary.started_at)),
            needs=tuple(each.unit for each in needed),
        )
    return story
