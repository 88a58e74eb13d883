"""Puts a real directory into a state that a power failure could leave.

The directory holds all of a server's writes, synced or not. The tracer has recorded how to undo each unsynced one. For
example, a file held `a` at its last sync, and the server then appended `b` and `c`:

1. Undo the unsynced changes, newest first. This leaves `a`, and recovers the bytes `c` and `b`.
2. Choose which changes survive (surviving_writes.py), perhaps only the first append.
3. Reapply the surviving changes, which gives `ab`.

Only the affected bytes and directory entries are touched, so the cost does not depend on file sizes.

Files are identified by inode. An `Overwrite` changes a file's data, and a `Relink` points a directory entry from inode
`before` to `after`. A `Tree` is an in-memory copy of the entries, and `Names` a batch of updates to it. `naming` says
which entries a sync makes durable.
"""

import os
import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory

from splitbrain.nemesis.loss import Loss
from splitbrain.systems.file_log import Write
from splitbrain.systems.file_tree import DIRECTORY, FILE, ROOT, Entry, Names, Tree

from .changes import Change, Overwrite, Relink, Sync, SyncScope, UnwrittenPage
from .losses import losses
from .sectors import SECTOR_BYTES
from .surviving_writes import LostData, Survivors, Unsynced


def cut_power(
    directory: Path,
    removed: Path,
    changes: Sequence[Change],
    naming: SyncScope,
    choose: Callable[[Unsynced], Survivors],
    now: int = 0,
    on_untracked: Callable[[], None] = lambda: None,
) -> list[Loss]:
    """Discard the changes that `choose` does not keep, and return the losses.

    `directory` is named after its server, and must not be in use. `removed` holds a hard link to each unlinked file,
    named by the number of the change that unlinked it. `on_untracked` is called if nothing can be discarded.
    """
    root = directory.stat().st_ino
    changes = [_with_root_id(change, root) for change in changes]
    current = Tree()
    current.apply(Names(tuple(_entries(directory, ROOT))))
    relinks = [change for change in changes if isinstance(change, Relink)]
    # Find a real path for each file's inode, even if the file has been unlinked.
    paths = {inode: directory / path for path, inode in current.walk() if inode not in current.directories}
    for relink in relinks:
        if _is_link(removed / str(relink.number), relink.before):
            paths.setdefault(relink.before, removed / str(relink.number))

    # 1. Undo.
    durable = _before_relinks(current, relinks)
    if durable is None:  # Directory entries changed without being recorded. Keep everything, to avoid a false alarm.
        on_untracked()
        return []
    overwrites = [change for change in changes if isinstance(change, Overwrite)]
    written = {}
    for overwrite in reversed(overwrites):
        if _can_edit(paths, overwrite.file):
            written[overwrite.number] = _undo(overwrite, paths[overwrite.file])

    # 2. Choose.
    survivors = choose(Unsynced(durable, changes, written, naming))

    # 3. Reapply.
    unwritten = [page for page in changes if isinstance(page, UnwrittenPage) and _can_edit(paths, page.file)]
    reverted = _revert_unwritten_pages(unwritten, survivors.writes, paths)
    failed = dict.fromkeys(reverted, LostData("a sync of it had failed", ()))
    for file, writes in groupby(survivors.writes, lambda write: write.file):
        _redo(writes, paths[file])
    _rearrange_entries(directory, current, survivors.tree, paths)
    return [*losses(directory.name, current, changes, survivors._replace(lost={**survivors.lost, **failed}), now)]


def _revert_unwritten_pages(
    unwritten: Sequence[UnwrittenPage], surviving_writes: Sequence[Write], paths: dict[int, Path]
) -> set[int]:
    """Revert the pages whose sync failed to their on-disk content. Return the inodes of the files that changed.

    Sectors with a surviving later write are skipped, because that write flushed the whole cached sector.
    """
    rewritten = {(write.file, write.start // SECTOR_BYTES) for write in surviving_writes if write.data}
    changed = set()
    for page in unwritten:
        with paths[page.file].open("r+b", buffering=0) as file:
            for start in range(page.start, page.start + len(page.on_disk), SECTOR_BYTES):
                cached = os.pread(file.fileno(), SECTOR_BYTES, start)
                on_disk = page.on_disk[start - page.start :][: len(cached)]
                if on_disk != cached and (page.file, start // SECTOR_BYTES) not in rewritten:
                    os.pwrite(file.fileno(), on_disk, start)
                    changed.add(page.file)
    return changed


def _with_root_id(change: Change, root: int) -> Change:
    """Return the change with the root directory's inode replaced by `ROOT`, as a `Tree` expects."""
    if isinstance(change, Relink) and change.directory == root:
        return replace(change, directory=ROOT)
    return replace(change, inode=ROOT) if isinstance(change, Sync) and change.inode == root else change


def _entries(path: Path, directory: int) -> Iterator[Entry]:
    """Yield a real directory's entries recursively. Symbolic links count as files; sockets and pipes are skipped."""
    for child in sorted(os.scandir(path), key=lambda child: child.name):
        inode = child.stat(follow_symlinks=False).st_ino
        if child.is_dir(follow_symlinks=False):
            yield Entry(directory, child.name, inode, DIRECTORY)
            yield from _entries(Path(child.path), inode)
        elif child.is_symlink() or child.is_file():
            yield Entry(directory, child.name, inode)


def _is_link(path: Path, inode: int) -> bool:
    return os.path.lexists(path) and path.lstat().st_ino == inode


def _can_edit(paths: dict[int, Path], inode: int) -> bool:
    return inode in paths and os.access(paths[inode], os.R_OK | os.W_OK)


def _before_relinks(current: Tree, relinks: Sequence[Relink]) -> Tree | None:
    """Return the tree as it was before `relinks`, or None if they are inconsistent with the current tree."""
    tree = Tree()
    tree.apply(Names(tuple(current.entries())))
    for relink in reversed(relinks):
        if relink.directory not in tree.directories or tree.find(relink.directory, relink.name) != relink.after:
            return None
        kind = DIRECTORY if relink.was_directory else FILE
        tree.apply(Names((Entry(relink.directory, relink.name, relink.before, kind),)))
    return tree


def _undo(overwrite: Overwrite, path: Path) -> Write:
    """Undo the latest write to a file, and return the `Write` that reapplies it."""
    with path.open("r+b") as file:
        size = file.seek(0, os.SEEK_END)
        start = min(overwrite.start, size)  # the kernel may have refused the call
        file.seek(start)
        data = file.read(min(overwrite.count, size - start))
        file.truncate(overwrite.size_before)
        if overwrite.replaced:
            file.seek(overwrite.start)
            file.write(overwrite.replaced)
    return Write(overwrite.file, start if data else size, data, size)


def _redo(writes: Iterable[Write], path: Path) -> None:
    """Apply writes to a real file, like `Write.apply`."""
    with path.open("r+b") as file:
        for write in writes:
            end = max(file.seek(0, os.SEEK_END), write.start + len(write.data))
            file.seek(write.start)
            file.write(write.data)
            file.truncate(min(end, write.size))


def _rearrange_entries(root: Path, current: Tree, target: Tree, paths: dict[int, Path]) -> None:
    """Change the directory entries under `root` from the `current` tree to the `target` tree.

    Files and directories pass through a temporary folder, so that they keep their inodes, modes and owners.
    """
    extra = [*_differences(current, target)]
    missing = [*_differences(target, current)]
    with TemporaryDirectory(dir=root.parent) as folder:
        staging = Path(folder)
        # Save the files that need a new name, remove the extra entries (children first), then add the missing ones.
        for inode in {inode for _, inode in missing if inode in paths}:
            os.link(paths[inode], staging / str(inode), follow_symlinks=False)
        for path, inode in reversed(extra):
            if inode in current.directories:
                (root / path).rename(staging / str(inode))
            else:
                (root / path).unlink()
        for path, inode in missing:
            _put_back(root / path, staging / str(inode), is_directory=inode in target.directories)


def _differences(tree: Tree, other: Tree) -> Iterator[tuple[str, int]]:
    """Yield the path and inode of each entry that `other` lacks, directories before their contents."""
    paths = {"": ROOT} | dict(tree.walk())
    for path, inode in tree.walk():
        parent, _, name = path.rpartition("/")
        if other.find(paths[parent], name) != inode:
            yield path, inode


def _put_back(path: Path, saved: Path, *, is_directory: bool) -> None:
    path.unlink(missing_ok=True)  # a socket or a pipe may have taken the name
    if not is_directory:
        os.link(saved, path, follow_symlinks=False)
    elif saved.exists():
        saved.rename(path)
    else:  # it was removed
        parent_stat = path.parent.stat()
        path.mkdir()
        shutil.copymode(path.parent, path)
        os.chown(path, parent_stat.st_uid, parent_stat.st_gid)
