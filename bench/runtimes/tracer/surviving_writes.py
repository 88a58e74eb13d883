"""Draws which of a disk's unsynced changes survive a fault. It does no input or output.

tests/bench/runtimes/tracer/test_real_file_systems.py compares the results with those of ext4, XFS and Btrfs.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from random import Random
from typing import Final, NamedTuple

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.injection.disk_after_kill import after_kill
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.file_log import FileLog, Write
from splitbrain.systems.file_tree import Entry, Tree
from splitbrain.systems.storage import Disk, NodeStorage

from .changes import Change, Naming, Overwrite, Relink, Sync
from .sectors import SectorChange, in_cut_block, pieces_of, some_of, with_zeros

NO_DATA: Final = 4
"""One in so many power failures keeps no unsynced data at all."""
ONLY_NAMES: Final = 4
"""A `turn` in which all changes of names survive, and no unsynced data."""
HOLES: Final = 1 / 2
"""The share of power failures in which sizes overtake data anywhere, on a disk that reorders."""
ZEROS: Final = 1 / 2
"""The share of files that get zeros from a lost append or truncation."""


class LostData(NamedTuple):
    """`what` has some words such as `torn: 3 of 40 sectors`, and `changes` are the numbers of the damaged writes."""

    what: str
    changes: Sequence[int]


class Survivors(NamedTuple):
    tree: Tree
    writes: Sequence[Write]
    lost: Mapping[int, LostData]
    """By the inodes of the files."""


@dataclass(frozen=True)
class Unsynced:
    """The durable names of a disk, the changes that have followed, and the bytes of each write by its number."""

    durable: Tree
    changes: Sequence[Change]
    written: Mapping[int, Write]
    naming: Naming

    def after_kill(self, family: Family, draw: Callable[..., float]) -> Survivors:
        """Whole writes survive, by the model that the files of services follow too."""
        log = _log_of(after_kill(self._model(self.written), family, draw))
        kept, lost = {*log.writes}, defaultdict[int, list[int]](list)
        for number, write in self.written.items():
            if write not in kept:
                lost[write.file].append(number)
        return Survivors(log.tree, log.writes, {file: LostData("", numbers) for file, numbers in lost.items()})

    def after_power_failure(
        self, random: Random, turn: int, *, leaves_zeros: bool = True, is_former: bool = False
    ) -> Survivors:
        """Names and data are drawn apart, because data does not go through a journal.

        Successive values of `turn` lose changes in different ways, so that a few power failures try all.
        `is_former` draws names and sectors as earlier releases did.
        """
        reorders = self.naming == Naming.FILE
        names = self._model({}, splits_moves=reorders and not is_former)
        count = (0, names.unsynced, random.randint(0, names.unsynced))[turn % 3]
        kept_names = [place < count for place in range(names.unsynced)]
        if reorders and not is_former:
            random.shuffle(kept_names)
        names.crash_keeping(kept_names)

        files = self._pieces(holes=reorders and random.random() < HOLES)
        or_all = not all(kept_names) and not is_former
        kept = [] if turn % NO_DATA == 0 else some_of([*files.values()], random, or_all=or_all)
        kept_of = {file: [*own] for file, own in groupby(kept, lambda piece: piece.write.file)}
        writes, lost = [], {}
        for file, (size, pieces) in files.items():
            own = kept_of.get(file, [])
            writes += [piece.write for piece in own]
            zeros = range(0)
            if random.random() < ZEROS and leaves_zeros:
                writes += in_cut_block(size, pieces, own, random)
                zeros = with_zeros(size, pieces, own, random)
            if zeros:
                writes.append(Write(file, zeros.stop, b"", zeros.stop))
            if own != pieces:
                lost[file] = _lost_data(pieces, own, len(zeros))
        return Survivors(_log_of(names).tree, writes, lost)

    def _pieces(self, *, holes: bool) -> dict[int, tuple[int, list[SectorChange]]]:
        """The durable size and the pieces of each file."""
        files: dict[int, tuple[int, list[SectorChange]]] = {}
        for change in self.changes:
            if isinstance(change, Overwrite) and change.number in self.written:
                _, pieces = files.setdefault(change.file, (change.size_before, []))
                pieces += pieces_of(change, self.written[change.number], holes=holes)
        return files

    def _removed_files(self) -> set[int]:
        """Btrfs takes a removed file out of its log, and so undoes what the file's syncs have done for names."""
        relinks = [each for each in self.changes if isinstance(each, Relink)]
        renames = {each.number for each in relinks if each.after}
        return {each.before for each in relinks if each.number not in renames and not each.was_directory}

    def _model(self, written: Mapping[int, Write], *, splits_moves: bool = False) -> Disk:
        """A disk of the model that has the durable names, and then the changes of names and these writes.

        With `splits_moves`, a file that moves to another directory may stay in the old one too, as on Btrfs.
        """
        disk = Disk()
        log = _log_of(disk)
        log.name(*self.durable.entries())
        log.synced_all()
        disk.finish(disk.mark())
        forgotten = self._removed_files() if self.naming == Naming.FILE else ()
        for number, group in groupby(self.changes, lambda change: change.number):
            change, *others = group
            if isinstance(change, Relink):
                relinks = [each for each in (change, *others) if isinstance(each, Relink)]
                entries = [Entry(it.directory, it.name, it.after, self.durable.kind_of(it.after)) for it in relinks]
                is_move = change.directory != relinks[-1].directory and not change.after and not change.was_directory
                if splits_moves and is_move:
                    source, target = entries
                    log.name(source, after=log.name(target))
                else:
                    log.name(*entries)
            elif isinstance(change, Sync) and change.inode not in forgotten:
                disk.finish(disk.mark(log.to_sync(change.inode, with_path=self.naming == Naming.FILE)))
            elif number in written:
                log.write(*written[number])
        return disk


def _log_of(disk: Disk) -> FileLog:
    return FileLog(NodeStorage(disk, "", sync=lambda: None))


def _lost_data(pieces: Sequence[SectorChange], kept: Sequence[SectorChange], zeros: int) -> LostData:
    lost = {*pieces} - {*kept}
    sectors, lost_sectors = (len({piece.sector for piece in each if piece.write.data}) for each in (pieces, lost))
    what = pluralize(sectors, "sector")
    if kept:
        what = f"torn: {lost_sectors:,} of {what}"
    if zeros:
        what += f"; {pluralize(zeros, 'zero')} at its end"
    return LostData(what if lost_sectors else "its size", sorted({piece.change for piece in lost}))
