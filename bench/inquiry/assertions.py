"""Explains a broken assertion in a program that the bench cannot look into, from the faults and the server's events."""

from collections.abc import Iterator

from msgspec.structs import replace

from splitbrain.reports.record import Finding
from splitbrain.reports.story.causes import of_fault
from splitbrain.reports.story.story import MOST, UNTRIED, Mark, Sentence, Story
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.words import clipped, keyed_request

from ..judging.played import Played
from .inquiry import all_needed

EVENTS, OPERATIONS, FAULTS = 3, 2, 2
"""Maximum number of sentences of each kind."""


def story_of_assertion(played: Played, broken: Finding, *, minimal: bool) -> Story:
    """The last steps before the finding. `minimal` says that shrinking has shown all faults to be needed."""
    began = played.summary.started_at
    earlier = [each for each in played.effects if each.started is not None and each.started <= broken.time]
    earlier.sort(key=lambda each: each.started or 0)
    faults = earlier[-(MOST // 2) :] if minimal else [each for each in earlier if each.count][-FAULTS:]
    steps = [
        *(of_fault(each.started or 0, each.family, each.detail, (each.unit,)) for each in faults),
        *_events(played, broken),
        *_operations(played, broken),
    ]
    steps.sort(key=lambda each: each.time)
    last = note(broken.time, broken.node, f"{broken.node} breaks {broken.name}: {broken.sentence}", broken.name)
    story = Story(sentences=(*steps, last), note=UNTRIED if faults else "")
    if minimal:
        story = replace(story, note=all_needed(earlier, TimeFormat(began)), needs=tuple(each.unit for each in earlier))
    return story


def _events(played: Played, broken: Finding) -> Iterator[Sentence]:
    events = [each for each in played.world.events if each.server == broken.node and each.time <= broken.time]
    for each in events[-EVENTS:]:
        yield note(each.time, each.server, f"{each.server} reports: {clipped(each.text, 200)}", each.text)


def _operations(played: Played, broken: Finding) -> Iterator[Sentence]:
    """The last requests that clients sent to the server."""
    asked = played.world.servers.asked if played.world.servers else {}
    earlier = (each for each in played.history.operations if each.invoked <= broken.time)
    there = [each for each in earlier if asked.get(each.index) == broken.node]
    for each in there[-OPERATIONS:]:
        client, request = each.node or "a client", clipped(keyed_request(each), 44)
        mark = Mark(time=each.invoked, kind="message", sender=client, node=broken.node, label=request)
        yield Sentence(
            time=each.invoked, node=broken.node, text=f"{client} asks {broken.node}: {request}", marks=(mark,)
        )


def note(time: int, server: str, text: str, label: str) -> Sentence:
    """A sentence with a note at the server in the picture."""
    mark = Mark(time=time, kind="note", node=server, label=clipped(label, 40), text=text)
    return Sentence(time=time, node=server, text=text, marks=(mark,))
