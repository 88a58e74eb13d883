"""Leaves a real directory as a power cut may leave it.

1. The unsynced changes are undone, newest first. This gives the durable state, and the bytes of each write.
2. Some of them are chosen to survive (surviving_writes.py).
3. The changes that survive are made again.

Only the bytes and names that unsynced changes concern are touched, so the size of the files does not matter.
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

from .changes import Change, Naming, Overwrite, Relink, Sync, UnwrittenPage
from .losses import losses
from .sectors import SECTOR
from .surviving_writes import LostData, Survivors, Unsynced


def cut_power(
    directory: Path,
    removed: Path,
    changes: Sequence[Change],
    naming: Naming,
    choose: Callable[[Unsynced], Survivors],
    now: int = 0,
) -> list[Loss]:
    """Lose those changes that `choose` does not keep. The directory has the name of its server.

    `removed` has each file that has lost a name, under the number of that change. No program may use the directory.
    """
    root = directory.stat().st_ino
    changes = [_below_root(change, root) for change in changes]
    seen = Tree()
    seen.apply(Names(tuple(_entries(directory, ROOT))))
    files = {inode: directory / path for path, inode in seen.walk() if inode not in seen.directories}
    for change in changes:
        if isinstance(change, Relink) and _is_link(removed / str(change.number), change.before):
            files.setdefault(change.before, removed / str(change.number))

    durable = _before_relinks(seen, [change for change in changes if isinstance(change, Relink)])
    if durable is None:  # somebody has changed names unseen, so in doubt all is kept
        return []
    overwrites = [change for change in changes if isinstance(change, Overwrite)]
    written = {each.number: _undo(each, files[each.file]) for each in overwrites[::-1] if _can_edit(files, each.file)}

    kept = choose(Unsynced(durable, changes, written, naming))
    unwritten = [page for page in changes if isinstance(page, UnwrittenPage) and _can_edit(files, page.file)]
    failed = dict.fromkeys(_restore(unwritten, kept.writes, files), LostData("a sync of it had failed", ()))
    for file, writes in groupby(kept.writes, lambda write: write.file):
        _redo(writes, files[file])
    _arrange(directory, seen, kept.tree, files)
    return [*losses(directory.name, seen, changes, kept._replace(lost={**kept.lost, **failed}), now)]


def _restore(unwritten: Sequence[UnwrittenPage], kept: Sequence[Write], files: dict[int, Path]) -> set[int]:
    """Put back what the disk has of pages whose sync has failed. Returns the files that change by this.

    A sector that a later write has brought to the disk has all that the cache had.
    """
    rewritten = {(write.file, write.start // SECTOR) for write in kept if write.data}
    changed = set()
    for page in unwritten:
        with files[page.file].open("r+b", buffering=0) as file:
            for start in range(page.start, page.start + len(page.on_disk), SECTOR):
                cached = os.pread(file.fileno(), SECTOR, start)
                on_disk = page.on_disk[start - page.start :][: len(cached)]
                if on_disk != cached and (page.file, start // SECTOR) not in rewritten:
                    os.pwrite(file.fileno(), on_disk, start)
                    changed.add(page.file)
    return changed


def _below_root(change: Change, root: int) -> Change:
    """The change, with the number that a `Tree` has for its root in place of the root's inode."""
    if isinstance(change, Relink) and change.directory == root:
        return replace(change, directory=ROOT)
    return replace(change, inode=ROOT) if isinstance(change, Sync) and change.inode == root else change


def _entries(path: Path, directory: int) -> Iterator[Entry]:
    """All names below a real directory. Symbolic links count as files. Sockets and pipes are left out."""
    for child in sorted(os.scandir(path), key=lambda child: child.name):
        inode = child.stat(follow_symlinks=False).st_ino
        if child.is_dir(follow_symlinks=False):
            yield Entry(directory, child.name, inode, DIRECTORY)
            yield from _entries(Path(child.path), inode)
        elif child.is_symlink() or child.is_file():
            yield Entry(directory, child.name, inode)


def _is_link(path: Path, inode: int) -> bool:
    return os.path.lexists(path) and path.lstat().st_ino == inode


def _can_edit(files: dict[int, Path], file: int) -> bool:
    return file in files and os.access(files[file], os.R_OK | os.W_OK)


def _before_relinks(seen: Tree, relinks: Sequence[Relink]) -> Tree | None:
    """The tree before these changes. None if they cannot have led to the tree that is seen."""
    tree = Tree()
    tree.apply(Names(tuple(seen.entries())))
    for relink in reversed(relinks):
        if relink.directory not in tree.directories or tree.find(relink.directory, relink.name) != relink.after:
            return None
        kind = DIRECTORY if relink.was_directory else FILE
        tree.apply(Names((Entry(relink.directory, relink.name, relink.before, kind),)))
    return tree


def _undo(overwrite: Overwrite, path: Path) -> Write:
    """Take back the last write to a file. Returns what makes it again."""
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
    """The same as `Write.apply`, for a real file."""
    with path.open("r+b") as file:
        for write in writes:
            end = max(file.seek(0, os.SEEK_END), write.start + len(write.data))
            file.seek(write.start)
            file.write(write.data)
            file.truncate(min(end, write.size))


def _arrange(root: Path, seen: Tree, wanted: Tree, files: dict[int, Path]) -> None:
    """Change the names below `root`, which are as `seen` has them, to those of another tree.

    Files and directories keep their inodes, and so their modes and owners. They wait in a spare folder meanwhile.
    """
    wrong, missing = [*_differences(seen, wanted)], [*_differences(wanted, seen)]
    with TemporaryDirectory(dir=root.parent) as folder:
        spare = Path(folder)
        for inode in {inode for _, inode in missing if inode in files}:
            os.link(files[inode], spare / str(inode), follow_symlinks=False)
        for path, inode in reversed(wrong):
            if inode in seen.directories:
                (root / path).rename(spare / str(inode))
            else:
                (root / path).unlink()
        for path, inode in missing:
            _put_back(root / path, spare / str(inode), is_directory=inode in wanted.directories)


def _differences(tree: Tree, other: Tree) -> Iterator[tuple[str, int]]:
    """The paths and inodes of the entries that the other tree lacks, a directory before what is in it."""
    paths = {"": ROOT} | dict(tree.walk())
    for path, inode in tree.walk():
        above, _, name = path.rpartition("/")
        if other.find(paths[above], name) != inode:
            yield path, inode


def _put_back(path: Path, kept: Path, *, is_directory: bool) -> None:
    path.unlink(missing_ok=True)  # a socket or a pipe may have taken the name
    if not is_directory:
        os.link(kept, path, follow_symlinks=False)
    elif kept.exists():
        kept.rename(path)
    else:  # it was removed
        above = path.parent.stat()
        path.mkdir()
        shutil.copymode(path.parent, path)
        os.chown(path, above.st_uid, above.st_gid)
