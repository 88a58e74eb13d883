"""Decides which sectors of a file's unsynced writes survive a power failure.

The writes are split into pieces, each within one sector. The pieces that survive follow three rules of real disks:

1. A sector is written whole, from the page cache. So a piece brings with it the earlier pieces of its sector.
2. The size of a file goes through its changes in their order, and covers only bytes that were written.
   With `holes`, it may cover bytes that were not, and these are zeros.
   Without, it may do so only at the file's end (`with_zeros`).
3. A piece needs its place in the file. It is lost with an earlier append or truncation that has changed this place.
   Only the block in which a truncation ends is written in place all the same (`in_cut_block`).

For example, a file of 1,024 bytes is overwritten with 2,048. Then each of its two old sectors may be old or new, and
it may have none of the two further sectors, the first, or both.
"""

import sys
from collections.abc import Iterator, Sequence
from itertools import takewhile
from random import Random
from typing import Final, NamedTuple

from splitbrain.systems.file_log import Write

from .changes import Overwrite

SECTOR: Final = 512
PAGE: Final = 4096
ANY_SIZE: Final = sys.maxsize
"""The size in a `Write` that truncates nothing."""
GRAINS: Final = (SECTOR, PAGE, ANY_SIZE)
"""The parts of a write that survive or are lost together. With sectors alone, a long write would never stay whole."""
DRAWS: Final = 64
NEW_BLOCKS: Final = 1 / 4
"""The share of the zeros after an append that may reach into new blocks."""


class SectorChange(NamedTuple):
    """A change of one sector, or of the size alone. `change` is the number of the call that it belongs to."""

    change: int
    write: Write
    resizes: bool

    @property
    def sector(self) -> int:
        return self.write.start // SECTOR

    @property
    def end(self) -> int:
        return self.write.start + len(self.write.data)


def pieces_of(overwrite: Overwrite, write: Write, *, holes: bool = False) -> Iterator[SectorChange]:
    """The pieces of a call that change something, in their order. `write` is what the call has done."""
    change, size = overwrite.number, overwrite.size_before
    if write.size != size and (holes or not write.data):
        yield SectorChange(change, Write(write.file, write.size, b"", write.size), resizes=True)
        size = write.size
    start, end = write.start, write.start + len(write.data)
    while start < end:
        stop = min(end, start - start % SECTOR + SECTOR, size if start < size else end)
        first, last = start - write.start, stop - write.start
        data, before = write.data[first:last], overwrite.replaced[first:last].ljust(last - first, b"\0")
        if stop > size or data != before:
            yield SectorChange(change, Write(write.file, start, data, ANY_SIZE), resizes=stop > size)
        start = stop


def some_of(
    files: Sequence[tuple[int, Sequence[SectorChange]]], random: Random, *, or_all: bool = False
) -> list[SectorChange]:
    """The pieces that survive, given the durable size and the pieces of each file.

    These are some but not all, because recovery has the most to do then. If that is not possible, they are none.
    With `or_all` they may be all, because something else is lost.
    """
    total = sum(len(pieces) for _, pieces in files)
    for _ in range(DRAWS):
        grain = random.choice(GRAINS)
        kept = [piece for size, pieces in files for piece in _possible(size, pieces, _chosen(pieces, grain, random))]
        if 0 < len(kept) < total + or_all:
            return kept
    return []


def with_zeros(size: int, pieces: Sequence[SectorChange], kept: Sequence[SectorChange], random: Random) -> range:
    """The places of the zeros that may follow the surviving pieces of a file with this durable size.

    If an append begins in a block that the file has already, ext4 puts the new size into its journal at once, and
    writes the data later. So `old` and an unsynced `+more` can leave `old` and five zeros. For a new block it
    does so only while the data is on its way to the disk, which is much rarer.
    """
    start, lost = _lost_sizes(size, pieces, kept)
    reach = ANY_SIZE if random.random() < NEW_BLOCKS else start + -start % PAGE
    appends = takewhile(lambda piece: piece.write.data and piece.end <= reach, lost)
    ends = {piece.change: piece.end for piece in appends}
    return range(start, random.choice([*ends.values()] or [start]))


def in_cut_block(
    size: int, pieces: Sequence[SectorChange], kept: Sequence[SectorChange], random: Random
) -> list[Write]:
    """The writes that may reach the block in which a lost truncation ends: its zeros, and then some later data.

    So on XFS, `abcdef` that is cut to `ab` and gets an `X` can be `abX` and three zeros.
    """
    size, lost = _lost_sizes(size, pieces, kept)
    if not lost or lost[0].end >= size:
        return []
    cut = lost[0]
    start, end = cut.end, min(size, cut.end + -cut.end % PAGE)
    later = [
        each for each in pieces if each.change > cut.change and each.write.data and start <= each.write.start < end
    ]
    last = random.choice([cut, *later]).change
    data = (
        each.write._replace(data=each.write.data[: end - each.write.start]) for each in later if each.change <= last
    )
    return [Write(cut.write.file, start, bytes(end - start), ANY_SIZE), *data]


def _lost_sizes(
    size: int, pieces: Sequence[SectorChange], kept: Sequence[SectorChange]
) -> tuple[int, list[SectorChange]]:
    """The size that a file has with the surviving pieces, and the changes of it that are lost."""
    resized = [piece for piece in kept if piece.resizes]
    return resized[-1].end if resized else size, [piece for piece in pieces if piece.resizes][len(resized) :]


def _chosen(pieces: Sequence[SectorChange], grain: int, random: Random) -> list[bool]:
    """For each piece, whether it should survive: half of the overwrites, and the sizes up to some point."""
    parts = [(piece.change, piece.write.start // grain, piece.resizes) for piece in pieces]
    sizes = [part for part in dict.fromkeys(parts) if part[2]]
    chosen = {*sizes[: random.randint(0, len(sizes))]}
    chosen.update(part for part in dict.fromkeys(parts) if not part[2] and random.random() < 0.5)
    return [part in chosen for part in parts]


def _possible(size: int, pieces: Sequence[SectorChange], chosen: Sequence[bool]) -> list[SectorChange]:
    """The chosen pieces of a file with this durable size, with more or fewer as the rules 1 and 3 demand."""
    placed: list[tuple[SectorChange, bool]] = []
    reach = ANY_SIZE  # beyond it, the file on the disk has lost a change of its size
    for piece, is_chosen in zip(pieces, chosen, strict=True):
        write, end = piece.write, piece.end
        if piece.resizes and is_chosen:
            size = end
            placed.append((piece, True))
        elif piece.resizes:
            reach = min(reach, size if end >= size else end - end % SECTOR)
        elif write.start < reach:
            inside = write._replace(data=write.data[: reach - write.start])
            placed.append((piece._replace(write=inside), is_chosen))
    last = {piece.sector: place for place, (piece, is_chosen) in enumerate(placed) if is_chosen and piece.write.data}
    return [piece for place, (piece, _) in enumerate(placed) if piece.resizes or place <= last.get(piece.sector, -1)]
