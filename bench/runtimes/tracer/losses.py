"""Describes each file's loss in a fault, including its age and whether ext4 would have prevented it."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.nemesis.loss import Loss
from splitbrain.support.units import SECOND
from splitbrain.systems.file_tree import Tree

from .changes import Change, Overwrite, Relink
from .surviving_writes import LostData, Survivors

COMMIT: Final = 7 * SECOND
"""The age by which ext4 has made a directory change durable. Its `commit` option is 5 s, and the timer rounds up."""


def losses(server: str, seen: Tree, changes: Sequence[Change], kept: Survivors, now: int) -> Iterator[Loss]:
    """Yield a `Loss` for each path, in sorted order, that lost a write or whose entry differs from the `seen` tree."""
    ages = {each.number: max(0, now - each.time) for each in changes if isinstance(each, Overwrite | Relink)}
    relinks: defaultdict[int, list[Relink]] = defaultdict(list)
    for change in changes:
        if isinstance(change, Relink):
            relinks[change.before].append(change)
            relinks[change.after].append(change)
    before, after = dict(seen.walk()), dict(kept.tree.walk())
    for path in sorted(before | after):
        parts: list[tuple[str, Sequence[int], bool]] = []
        if before.get(path) != after.get(path):
            # The lost change either unlinked the file that is now restored, or linked the one that is now missing.
            file_relinks = relinks[after.get(path) or before[path]]
            numbers = [each.number for each in file_relinks if each.name == path.rpartition("/")[2]][-1:]
            newest = relinks[before.get(path) or after[path]][-1:]
            parts.append(("its name", numbers, any(ages[each.number] > COMMIT for each in newest)))
        if path in after and (data := kept.lost.get(after[path])):
            is_flushed = any(_flushes(each, after[path], data, kept.tree) for each in relinks[after[path]])
            parts.append((data.what, data.changes, is_flushed))
        if parts:
            what = "; ".join(words for words, _, _ in parts if words)
            age = max((ages[number] for _, lost, _ in parts for number in lost), default=None)
            yield Loss(server, path, what, age, ext4_keeps=any(keeps for _, _, keeps in parts))


def _flushes(relink: Relink, file: int, data: LostData, tree: Tree) -> bool:
    """Return whether ext4 would have flushed the lost data because the file replaced another (`auto_da_alloc`)."""
    has_replaced = relink.before != 0 and relink.after == file == tree.find(relink.directory, relink.name)
    return has_replaced and bool(data.changes) and max(data.changes) < relink.number
