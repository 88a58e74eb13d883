"""Describes for the report what each file lost in a disk fault.

For example, a server creates `wal` and does not sync its directory. If a power failure removes the file 10 s later, the
`Loss` says "create wal", with an age of 10 s. It also has `ext4_keeps`: POSIX allows this loss, but ext4 would have
prevented it.

An `Overwrite` changes a file's data. A `Relink` points a directory entry from inode `before` to `after`, where 0 means
none. Changes are numbered in order. `survivors` has the tree after the fault, and the lost data of each inode.
"""

import posixpath
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from splitbrain.nemesis.loss import DirectoryChange, Loss
from splitbrain.support.units import SECOND
from splitbrain.systems.file_tree import GONE, ROOT, Tree

from .changes import Change, Overwrite, Relink
from .surviving_writes import LostData, Survivors

EXT4_COMMIT_NS: Final = 7 * SECOND
"""The age by which ext4 has made a directory change durable. Its `commit` option is 5 s, and the timer rounds up."""


def losses(server: str, visible: Tree, changes: Sequence[Change], survivors: Survivors, now: int) -> Iterator[Loss]:
    """Yield a `Loss` for each path that lost a write or a directory change. `visible` is the tree before the fault."""
    ages = {change.number: max(0, now - change.time) for change in changes if isinstance(change, Overwrite | Relink)}
    relinks: defaultdict[int, list[Relink]] = defaultdict(list)  # by inode
    entries: defaultdict[int, list[Relink]] = defaultdict(list)  # by the number of their change
    for change in changes:
        if isinstance(change, Relink):
            entries[change.number].append(change)
            relinks[change.before].append(change)
            relinks[change.after].append(change)

    old_inodes, new_inodes = dict(visible.walk()), dict(survivors.tree.walk())  # by path, before and after the fault
    paths = {inode: path for inodes in (new_inodes, old_inodes) for path, inode in inodes.items()} | {ROOT: ""}
    for path in sorted(old_inodes | new_inodes):
        descriptions: list[str] = []
        lost_changes: list[int] = []
        ext4_keeps = is_torn = has_zeros = False
        undone = None

        # A lost directory change: the path has vanished, has reappeared, or names another file.
        if old_inodes.get(path) != new_inodes.get(path):
            # The lost change either unlinked the file that is now restored, or linked the one that is now missing.
            file_relinks = relinks[new_inodes.get(path) or old_inodes[path]]
            name = path.rpartition("/")[2]
            for relink in [relink for relink in file_relinks if relink.name == name][-1:]:
                lost_changes.append(relink.number)
                # Otherwise the entry is intact, and moved or vanished with its directory.
                if survivors.tree.find(relink.directory, name) != visible.find(relink.directory, name):
                    undone = _directory_change(entries[relink.number], paths)
            descriptions.append(str(undone or "its name"))
            # ext4 commits directory changes in order. If the file's last one is old enough, it has them all.
            newest = relinks[old_inodes.get(path) or new_inodes[path]][-1:]
            ext4_keeps = any(ages[relink.number] > EXT4_COMMIT_NS for relink in newest)

        # Lost data in the file that now has this path.
        if path in new_inodes and (lost_data := survivors.lost.get(new_inodes[path])):
            descriptions.append(lost_data.description)
            lost_changes += lost_data.changes
            is_torn = lost_data.is_torn and old_inodes.get(path) == new_inodes[path]
            has_zeros = lost_data.has_zeros
            ext4_keeps |= any(
                _ext4_flushes(relink, new_inodes[path], lost_data, survivors.tree)
                for relink in relinks[new_inodes[path]]
            )

        if descriptions:
            age = max((ages[number] for number in lost_changes), default=None)
            description = "; ".join(filter(None, descriptions))
            yield Loss(
                server,
                path,
                description,
                age,
                ext4_keeps=ext4_keeps,
                is_torn=is_torn,
                has_zeros=has_zeros,
                undone=undone,
            )


def _directory_change(entries: Sequence[Relink], paths: Mapping[int, str]) -> DirectoryChange:
    """Name the call that changed these entries. `paths` has the path of each directory, by inode."""
    entries = sorted(entries, key=lambda entry: entry.after != GONE)  # A rename has two, and empties its old name.
    names = [posixpath.join(paths.get(entry.directory, ""), entry.name) for entry in entries]
    if len(entries) > 1:
        return DirectoryChange("rename", names[0], names[-1])
    return DirectoryChange("remove" if entries[0].after == GONE else "create", names[0])


def _ext4_flushes(relink: Relink, file: int, data: LostData, tree: Tree) -> bool:
    """Return whether ext4 would have flushed the lost data because the file replaced another (`auto_da_alloc`)."""
    has_replaced = relink.before != 0 and relink.after == file == tree.find(relink.directory, relink.name)
    return has_replaced and bool(data.changes) and max(data.changes) < relink.number
