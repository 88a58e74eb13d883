"""Explains the failure of a simulated database from its connections and logs. Its messages cannot be read."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.reports.story.causes import of_fault, with_again
from splitbrain.reports.story.contacts import Contacts
from splitbrain.reports.story.lost_changes import with_lost_changes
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
    contacts = Contacts(servers.names, played.world.trace.transfers)
    story = sketch(history, verdicts, servers, played.effects, contacts, minimal=minimal)
    story = story or _without_evidence(played, history, contacts, minimal=minimal)
    if minimal:
        needed = [each for each in played.effects if each.started is not None]
        note = all_needed(needed, TimeFormat(summary.started_at))
        story = replace(story, note=note, needs=tuple(each.unit for each in needed))
    return story


def _without_evidence(played: Played, history: History, contacts: Contacts, *, minimal: bool) -> Story:
    """The story of a system that did not recover, or of a server that ended by itself."""
    summary = played.summary
    story = sketch_of_unserved(history, played.world.servers, summary.liveness.since, contacts) or Story(sentences=())
    if minimal:
        until = story.sentences[-1].time if story.sentences else summary.ended_at
        told = {each.time for each in story.sentences if not each.node}
        untold = [each for each in played.effects if each.started is not None and each.started not in told]
        faults = [of_fault(each.started or 0, each.family, each.detail, (each.unit,)) for each in untold]
        faults = [each for each in faults if each.time <= until][-(MOST - len(story.sentences)) :]
        story = replace(
            story, sentences=tuple(sorted((*with_again(faults), *story.sentences), key=lambda each: each.time))
        )
    return with_lost_changes(story, played.effects, summary.crashes)
