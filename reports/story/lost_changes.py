"""Adds to a story about real programs which of their files lost unsynced changes, or were damaged."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from ..faults import DAMAGE
from .fault_steps import Hit, start_of
from .story import Story, by_time, shortened

MOST: Final = 2
"""Maximum number of such sentences."""


def with_lost_changes(story: Story, faults: Sequence[Hit]) -> Story:
    """The story with the faults between its first operation and its end at which a disk has lost something.

    The earliest are told, because they are closest to the write that was lost. A torn write is preferred.
    """
    *earlier, final = story.sentences
    since = next((each.time for each in story.sentences if each.operation is not None), final.time)
    losses = [each for each in faults if _matters(each, since) and each.start <= final.time]
    if not losses:
        return story
    losses = [losses[0], *sorted(losses[1:], key=lambda each: "(torn" not in each.detail)][:MOST]
    times = {each.start for each in losses}
    others = [each for each in earlier if each.operation is not None or each.time not in times]
    return replace(story, sentences=by_time((*shortened([*others, *map(start_of, losses)], 1), final)))


def _matters(fault: Hit, since: int) -> bool:
    """Damage may hit what was stored at any time, and show much later."""
    is_recent = fault.stop is None or fault.stop >= since
    return bool(DAMAGE.search(fault.detail)) or (is_recent and fault.harms_files)
