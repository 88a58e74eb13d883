"""Decides which unsynced writes survive when a node is killed."""

from collections.abc import Callable

from splitbrain.systems.storage import Disk

from ..family import Family


def after_kill(disk: Disk, family: Family, draw: Callable[..., float]) -> Disk:
    """Return the disk that a killed node finds when it restarts.

    A plain kill keeps a random prefix of the unsynced writes, half of the time an empty one. `disk.reorder` keeps a
    random subset, `disk.torn` may also tear the last of these, and `disk.loss` empties the disk. No write overtakes a
    sync (`Disk.crash_keeping`). `draw` maps its integer arguments to a random number in [0, 1).
    """
    if family == "disk.loss":
        return Disk()
    unsynced = disk.unsynced  # The number of unsynced writes.
    # The first argument of `draw` names the decision. 0: whether any prefix survives, 1: its length, 2: whether one
    # write survives, 3: the fraction of a torn write that remains.
    if family in ("disk.reorder", "disk.torn"):
        survives = [draw(2, number) < 0.5 for number in range(unsynced)]
        disk.crash_keeping(survives, draw(3) if family == "disk.torn" else None)
    else:
        keep = int(draw(1) * unsynced) + 1 if draw(0) < 0.5 else 0
        disk.crash(min(keep, unsynced))
    return disk
