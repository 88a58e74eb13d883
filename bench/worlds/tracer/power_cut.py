"""Leaves a real directory as a power cut may leave it.

1. The unsynced changes are undone, newest first. This gives the durable state, and the bytes of each write.
2. Some of them are chosen to survive. For the family `power` these are sectors (sectors.py). For the others they are
   whole writes, by the model that the files of services follow too (`FileLog` and `after_kill`).
3. The changes that survive are made again.

Only the bytes and names that unsynced changes concern are touched, so the size of the files does not matter.
"""

import os
import shutil
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from splitbrain.nemesis.disk_after_kill import after_kill
from splitbrain.nemesis.family import Family
from splitbrain.systems.file_log import FileLog, Write
from splitbrain.systems.file_tree import DIRECTORY, FILE, ROOT, Entry, Names, Tree
from splitbrain.systems.storage import Disk, NodeStorage

from .changes import Change, DirectorySync, Overwrite, Relink, UnwrittenPage
from .sectors import SECTOR, Piece, pieces_of, some_of

NO_DATA: Final = 4
"""One in so many power failures keeps no unsynced data at all."""
ONLY_NAMES: Final = 4
"""A `turn` in which all changes of names survive, and no unsynced data."""
HOLES: Final = 1 / 2
"""The share of power failures in which sizes overtake data, where they may."""


class _Survivors(NamedTuple):
    tree: Tree
    writes: Sequence[Write]
    losses: dict[int, str]
    """The files that have lost data, each with some words on how, or ""."""


def cut_power(
    directory: Path,
    removed: Path,
    changes: Sequence[Change],
    family: Family,
    draw: Callable[..., float],
    *,
    turn: int = 0,
    holes: bool = False,
) -> dict[str, str]:
    """Lose some of these changes. Returns the paths below `directory` that have lost a write, or have another file,
    each with some words on the loss, or "".

    `removed` has each file that has lost a name, under the number of that change. No program may use the directory.
    `family` and `draw` are those of `after_kill`. With `holes`, `power` may leave zeros in place of appended data.
    Power failures with successive values of `turn` lose changes in different ways, so that a few of them try all.
    """
    changes = _below_root(changes, directory.stat().st_ino)
    seen = Tree()
    seen.apply(Names(tuple(_entries(directory, ROOT))))
    files = {inode: directory / path for path, inode in seen.walk() if inode not in seen.directories}
    for change in changes:
        if isinstance(change, Relink) and _is_link(removed / str(change.number), change.before):
            files.setdefault(change.before, removed / str(change.number))

    durable = _before_relinks(seen, [change for change in changes if isinstance(change, Relink)])
    if durable is None:  # somebody has changed names unseen, so in doubt all is kept
        return {}
    overwrites = [change for change in changes if isinstance(change, Overwrite)]
    written = {each.number: _undo(each, files[each.file]) for each in overwrites[::-1] if _can_edit(files, each.file)}

    if family == "power":
        kept = _surviving_sectors(durable, changes, written, Random(draw()), turn, holes)
    else:
        log = _log_of(after_kill(_replay(durable, changes, written), family, draw))
        kept = _Survivors(log.tree, log.writes, {write.file: "" for write in {*written.values()} - {*log.writes}})
    unwritten = [page for page in changes if isinstance(page, UnwrittenPage) and _can_edit(files, page.file)]
    losses = kept.losses | dict.fromkeys(_restore(unwritten, kept.writes, files), "a sync of it had failed")
    for file, writes in groupby(kept.writes, lambda write: write.file):
        _redo(writes, files[file])
    _arrange(directory, seen, kept.tree, files)

    before, after = {*seen.walk()}, {*kept.tree.walk()}
    renamed = {path: "its name" * (family == "power") for path, _ in before ^ after}
    damaged = {path: losses[inode] for path, inode in after if inode in losses}
    return {path: "; ".join(filter(None, (renamed.get(path), damaged.get(path)))) for path in sorted(renamed | damaged)}


def _surviving_sectors(
    durable: Tree, changes: Sequence[Change], written: dict[int, Write], random: Random, turn: int, holes: bool
) -> _Survivors:
    """A journal keeps the changes of names in their order. Data does not go through it, and so is drawn apart."""
    names = _replay(durable, changes, {})
    names.crash((0, names.unsynced, random.randint(0, names.unsynced))[turn % 3])

    holes = holes and random.random() < HOLES
    sizes: dict[int, int] = {}
    pieces: defaultdict[int, list[Piece]] = defaultdict(list)
    for change in changes:
        if isinstance(change, Overwrite) and change.number in written:
            sizes.setdefault(change.file, change.size_before)
            pieces[change.file] += pieces_of(change, written[change.number], holes=holes)
    kept = [] if turn % NO_DATA == 0 else some_of([(sizes[file], pieces[file]) for file in pieces], random)

    kept_of = {file: [*own] for file, own in groupby(kept, lambda piece: piece.write.file)}
    losses = {file: _loss(own, kept_of.get(file, [])) for file, own in pieces.items() if own != kept_of.get(file, [])}
    return _Survivors(_log_of(names).tree, [piece.write for piece in kept], losses)


def _loss(pieces: Sequence[Piece], kept: Sequence[Piece]) -> str:
    """Some words on what a file has lost, such as `torn: 3 of 40 sectors`."""
    sectors = {piece.sector for piece in pieces if piece.write.data}
    lost = {piece.sector for piece in {*pieces} - {*kept} if piece.write.data}
    if not lost:
        return "its size"
    counted = f"{len(sectors):,} sector{'s' * (len(sectors) > 1)}"
    return f"torn: {len(lost):,} of {counted}" if kept else counted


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


def _below_root(changes: Sequence[Change], root: int) -> list[Change]:
    """The changes, with the number that a `Tree` has for its root in place of the root's inode."""
    return [
        replace(each, directory=ROOT) if isinstance(each, Relink | DirectorySync) and each.directory == root else each
        for each in changes
    ]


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


def _log_of(disk: Disk) -> FileLog:
    return FileLog(NodeStorage(disk, "", sync=lambda: None))


def _replay(durable: Tree, changes: Sequence[Change], written: dict[int, Write]) -> Disk:
    """A disk of the model that has the durable names, and then these changes."""
    disk = Disk()
    log = _log_of(disk)
    log.name(*durable.entries())
    log.synced_all()
    disk.finish(disk.mark())
    for number, group in groupby(changes, lambda change: change.number):
        change, *others = group
        if isinstance(change, Relink):
            relinks = [each for each in (change, *others) if isinstance(each, Relink)]
            log.name(*(Entry(it.directory, it.name, it.after, durable.kind_of(it.after)) for it in relinks))
        elif isinstance(change, DirectorySync):
            disk.finish(disk.mark(log.to_sync(change.directory)))
        elif number in written:
            log.write(*written[number])
    return disk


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
