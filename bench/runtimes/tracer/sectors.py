"""Decides which sectors of a file's unsynced writes survive a power failure.

Writes are split into *pieces* (`SectorChange`), each within one sector. Survivors obey three rules of real disks:

1. A sector is written whole, from the page cache. If a piece survives, so do the earlier pieces in its sector.
2. Size changes persist in order, and the size covers only written bytes. With `holes`, it may also cover unwritten
   bytes, which read as zeros. Without `holes`, zeros can appear only at the end of the file.
3. A piece is lost if an earlier append or truncation that affected its offset is lost. The exception is the block in
   which a truncation ends, which is written in place regardless (`truncated_block_writes`).

For example, suppose that a 1,024-byte file is overwritten with 2,048 bytes. Each of its two existing sectors may be old
or new, and it may have neither of the appended sectors, only the first, or both.
"""

import sys
from collections.abc import Iterator, Sequence
from itertools import takewhile
from random import Random
from typing import Final, NamedTuple

from splitbrain.systems.file_log import Write

from .changes import Overwrite

SECTOR_BYTES: Final = 512
PAGE_BYTES: Final = 4096
ANY_SIZE: Final = sys.maxsize
"""The size in a `Write` that truncates nothing."""
GRANULARITIES: Final = (SECTOR_BYTES, PAGE_BYTES, ANY_SIZE)
"""The sizes of the units that survive or are lost together. With sectors alone, no long write would survive whole."""
MAX_ATTEMPTS: Final = 64
NEW_BLOCK_PROBABILITY: Final = 1 / 4
"""The probability that the zeros left by a lost append may extend into new blocks."""


class SectorChange(NamedTuple):
    """A change of one sector, or of the size alone. `change` is the number of the call that it belongs to."""

    change: int
    write: Write
    resizes: bool

    @property
    def sector(self) -> int:
        return self.write.start // SECTOR_BYTES

    @property
    def end(self) -> int:
        return self.write.start + len(self.write.data)


def pieces_of(overwrite: Overwrite, write: Write, *, holes: bool = False) -> Iterator[SectorChange]:
    """Split a call into pieces, in order, skipping pieces that change nothing. `write` is the call's effect."""
    change = overwrite.number
    size = overwrite.size_before
    if write.size != size and (holes or not write.data):
        yield SectorChange(change, Write(write.file, write.size, b"", write.size), resizes=True)
        size = write.size
    start, end = write.start, write.start + len(write.data)
    while start < end:
        # A piece also ends at the old end of the file, so that it either overwrites or appends.
        stop = min(end, start - start % SECTOR_BYTES + SECTOR_BYTES, size if start < size else end)
        first, last = start - write.start, stop - write.start
        data = write.data[first:last]
        before = overwrite.replaced[first:last].ljust(last - first, b"\0")
        if stop > size or data != before:
            yield SectorChange(change, Write(write.file, start, data, ANY_SIZE), resizes=stop > size)
        start = stop


def choose_survivors(
    files: Sequence[tuple[int, Sequence[SectorChange]]], random: Random, *, may_keep_all: bool = False
) -> list[SectorChange]:
    """Randomly choose the surviving pieces, given each file's durable size and pieces.

    Keep some but not all, which is the hardest case for recovery. If every attempt fails, keep none. `may_keep_all` is
    for when something else is already lost.
    """
    total = sum(len(pieces) for _, pieces in files)
    for _ in range(MAX_ATTEMPTS):
        grain = random.choice(GRANULARITIES)
        survivors = [
            piece
            for size, pieces in files
            for piece in _enforce_rules(size, pieces, _random_selection(pieces, grain, random))
        ]
        if 0 < len(survivors) < total + may_keep_all:  # `may_keep_all` turns < into <=.
            return survivors
    return []


def choose_trailing_zeros(
    size: int, pieces: Sequence[SectorChange], survivors: Sequence[SectorChange], random: Random
) -> range:
    """Choose the offsets of the zeros that follow the surviving pieces of a file with this durable size.

    If an append starts in an existing block, ext4 journals the new size immediately and writes the data later. So `old`
    followed by an unsynced `+more` can leave `old` and five zeros. For a new block, this happens only during
    write-back, which is much rarer.
    """
    start, lost = _lost_sizes(size, pieces, survivors)
    # `start + -start % PAGE_BYTES` rounds up to the end of the block.
    reach = ANY_SIZE if random.random() < NEW_BLOCK_PROBABILITY else start + -start % PAGE_BYTES
    appends = takewhile(lambda piece: piece.write.data and piece.end <= reach, lost)
    ends = {piece.change: piece.end for piece in appends}
    return range(start, random.choice([*ends.values()] or [start]))


def truncated_block_writes(
    size: int, pieces: Sequence[SectorChange], survivors: Sequence[SectorChange], random: Random
) -> list[Write]:
    """Choose the writes that reach the block in which a lost truncation ends: its zeros, then some later data.

    For example, on XFS, truncating `abcdef` to `ab` and appending `X` can leave `abX` and three zeros.
    """
    size, lost = _lost_sizes(size, pieces, survivors)
    if not lost or lost[0].end >= size:
        return []

    truncation = lost[0]
    start = truncation.end
    end = min(size, truncation.end + -truncation.end % PAGE_BYTES)
    later = [
        piece
        for piece in pieces
        if piece.change > truncation.change and piece.write.data and start <= piece.write.start < end
    ]
    last = random.choice([truncation, *later]).change
    data = (
        piece.write._replace(data=piece.write.data[: end - piece.write.start])
        for piece in later
        if piece.change <= last
    )
    return [Write(truncation.write.file, start, bytes(end - start), ANY_SIZE), *data]


def _lost_sizes(
    size: int, pieces: Sequence[SectorChange], survivors: Sequence[SectorChange]
) -> tuple[int, list[SectorChange]]:
    """Return the file's size after the surviving pieces, and the size changes that were lost."""
    resized = [piece for piece in survivors if piece.resizes]
    new_size = resized[-1].end if resized else size
    size_changes = [piece for piece in pieces if piece.resizes]
    return new_size, size_changes[len(resized) :]


def _random_selection(pieces: Sequence[SectorChange], granularity: int, random: Random) -> list[bool]:
    """Return a survival flag per piece, selecting about half of the overwrites and a prefix of the size changes."""
    units = [(piece.change, piece.write.start // granularity, piece.resizes) for piece in pieces]
    resizes = {unit: piece.resizes for unit, piece in zip(units, pieces, strict=True)}
    size_changes = [unit for unit in resizes if resizes[unit]]
    chosen = set(size_changes[: random.randint(0, len(size_changes))])
    chosen.update(unit for unit in resizes if not resizes[unit] and random.random() < 0.5)
    return [unit in chosen for unit in units]


def _enforce_rules(size: int, pieces: Sequence[SectorChange], chosen: Sequence[bool]) -> list[SectorChange]:
    """Return the chosen pieces of a file with this durable size, adjusted to satisfy rules 1 and 3."""
    eligible: list[tuple[SectorChange, bool]] = []
    reach = ANY_SIZE  # The lowest offset affected by a lost size change.
    for piece, is_chosen in zip(pieces, chosen, strict=True):
        write = piece.write
        end = piece.end
        if piece.resizes and is_chosen:
            size = end
            eligible.append((piece, True))
        elif piece.resizes:
            # A lost append affects all from the old size, and a lost truncation all from the sector where it cuts.
            reach = min(reach, size if end >= size else end - end % SECTOR_BYTES)
        elif write.start < reach:
            inside = write._replace(data=write.data[: reach - write.start])
            eligible.append((piece._replace(write=inside), is_chosen))
    # Rule 1: each sector keeps all pieces up to its last chosen one.
    last = {piece.sector: index for index, (piece, is_chosen) in enumerate(eligible) if is_chosen and piece.write.data}
    return [piece for index, (piece, _) in enumerate(eligible) if piece.resizes or index <= last.get(piece.sector, -1)]
