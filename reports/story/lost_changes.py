"""Adds to a story about real programs which of their files lost unsynced changes. Their lines of code are not known."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect

from ..faults import LOST_CHANGES
from .causes import of_fault
from .story import Sentence, Story, shortened

MOST: Final = 2
"""Maximum number of such sentences. The earliest are told, because they are closest to the write that was lost."""


def with_lost_changes(story: Story, effects: Sequence[Effect]) -> Story:
    """The story with the faults between its first operation and its end at which a disk has lost something."""
    operations = [each for each in story.sentences if each.operation is not None]
    if not operations:
        return story
    *earlier, final = story.sentences
    losses = [
        of_fault(each.started, each.family, each.detail, (each.unit,))
        for each in effects
        if each.started is not None and LOST_CHANGES.search(each.detail)
        if each.started <= final.time and (each.stopped is None or each.stopped >= operations[0].time)
    ]
    losses = sorted(losses, key=lambda each: each.time)[:MOST]
    if not losses:
        return story
    others = [each for each in earlier if not _is_replaced(each, losses)]
    told = sorted((*shortened([*others, *losses], 1), final), key=lambda each: each.time)
    return replace(story, sentences=tuple(told))


def _is_replaced(sentence: Sentence, losses: Sequence[Sentence]) -> bool:
    """Whether the sentence is on the same kill as one of the losses."""
    return sentence.operation is None and any(sentence.time == loss.time for loss in losses)
