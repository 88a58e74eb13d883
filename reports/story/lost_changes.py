"""Adds to a story about real programs which of their files lost unsynced changes, or were damaged."""

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect

from ..faults import DAMAGE, LOST_CHANGES
from ..record import Crash
from .causes import of_fault
from .story import Sentence, Story, shortened

MOST: Final = 2
"""Maximum number of such sentences."""


def with_lost_changes(story: Story, effects: Sequence[Effect], crashes: Sequence[Crash] = ()) -> Story:
    """The story with the faults between its first operation and its end at which a disk has lost something.

    The earliest are told, because they are closest to the write that was lost. A torn write is preferred.
    """
    operations = [each for each in story.sentences if each.operation is not None]
    if not operations:
        crash = next((each for each in crashes if not each.excuse), None)
        return _with_crash(story, effects, crash) if crash else story
    *earlier, final = story.sentences
    losses = [each for each in _told(e for e in effects if _matters(e, operations[0].time)) if each.time <= final.time]
    if not losses:
        return story
    losses = [losses[0], *sorted(losses[1:], key=lambda each: "(torn" not in each.text)][:MOST]
    others = [each for each in earlier if not _is_replaced(each, losses)]
    told = sorted((*shortened([*others, *losses], 1), final), key=lambda each: each.time)
    return replace(story, sentences=tuple(told))


def _with_crash(story: Story, effects: Sequence[Effect], crash: Crash) -> Story:
    """The story with the last loss of a server before it ended by itself, or else with its last aimed fault."""
    own = [each for each in effects if crash.node in each.targets and (each.started or 0) <= crash.time]
    losses = _told([each for each in own if _matters(each, 0)] or [each for each in own if each.place])[-1:]
    if not losses:
        return story
    others = [each for each in story.sentences if not _is_replaced(each, losses)]
    end = Sentence(time=crash.time, node=crash.node, text=f"{crash.node} starts again, and ends by itself")
    return replace(story, sentences=tuple(sorted((*others, *losses, end), key=lambda each: each.time)))


def _told(effects: Iterable[Effect]) -> list[Sentence]:
    sentences = (of_fault(each.started or 0, each.family, each.detail, (each.unit,)) for each in effects)
    return sorted(sentences, key=lambda each: each.time)


def _matters(effect: Effect, since: int) -> bool:
    """Damage may hit what was stored at any time, and show much later."""
    is_recent = effect.stopped is None or effect.stopped >= since
    return bool(DAMAGE.search(effect.detail) or (is_recent and LOST_CHANGES.search(effect.detail)))


def _is_replaced(sentence: Sentence, losses: Sequence[Sentence]) -> bool:
    """Whether the sentence is on the same kill as one of the losses."""
    return sentence.operation is None and any(sentence.time == loss.time for loss in losses)
