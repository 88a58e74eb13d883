"""Says what a disk lost in a power failure: the file with the missed value, its age, and what ext4 would have done."""

from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import Final

from splitbrain.nemesis.loss import Loss

from ..words import duration, plain
from .whereabouts import Whereabouts

NAMED: Final = 3
"""The number of files that a step names."""


def losses_in_words(losses: Sequence[Loss], time: int, missed: Whereabouts | None) -> str:
    """The files that lost changes at this time, to follow "loses unsynced changes of". "" if none of them matters."""
    if missed is not None and missed.write.invoked <= time:
        for loss in sorted(losses, key=lambda each: each.server != missed.server):
            for path, write in missed.files(loss.server, time).items():
                if _covers(loss, path):
                    how = "written and synced" if missed.has_synced(loss.server, time) else "written"
                    age = f"{missed.value} was {how} there {duration(time - write.time)} earlier"
                    return f"{plain(str(loss))}; {age}{_on_ext4([loss])}"
        if missed.was_in_no_synced_file:  # That explains the failure, and other losses would only distract.
            losses = [each for each in losses if _may_hold(each, time, missed)]
    named = sorted(losses, key=lambda each: ("torn" not in each.what, not each.ext4_keeps))[:NAMED]
    more = f" and {len(losses) - NAMED} more" * (len(losses) > NAMED)
    ages = [each.age for each in named if each.age is not None]
    oldest = f"; the oldest was made {duration(max(ages))} earlier" if ages else ""
    return f"{plain(', '.join(map(str, named)), 300)}{more}{oldest}{_on_ext4(named)}"


def _may_hold(loss: Loss, time: int, missed: Whereabouts) -> bool:
    """Whether the file has lost data, and got some since the request. The value may be there in another form."""
    written = (each.new_path or each.path for each in missed.calls(loss.server, time))
    return loss.what != "its name" and any(_covers(loss, path) for path in written)


def _covers(loss: Loss, path: str) -> bool:
    """A directory that loses its name takes its files with it."""
    return PurePosixPath(path).is_relative_to(loss.path)


def _on_ext4(losses: Sequence[Loss]) -> str:
    kept = [plain(f"{each.server}/{each.path}") for each in losses if each.ext4_keeps]
    which = "that" if len(kept) == len(losses) else ", ".join(kept)
    return f". By default ext4 would have kept {which}, but XFS would not" if kept else ""
