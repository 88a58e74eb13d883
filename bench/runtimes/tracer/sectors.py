"""Decides which sectors of a file's unsynced writes survive a power failure.

For example, one call overwrites a 1,024-byte file with 2,048 bytes. `pieces_of` splits it into four *pieces*
(`SectorChange`), one per sector, and `choose_survivors` keeps some of them:

    sectors 0 and 1   overwrites   each may be old or new
    sectors 2 and 3   appends      the file has neither, only sector 2, or both

The choice is random, but obeys three rules of real disks, because an impossible state would cause a false alarm:

1. A sector is written whole, from the page cache. If a piece survives, so do the earlier pieces in its sector.
2. Size changes persist in order, and the size covers only written bytes.
3. A piece is lost if an earlier append or truncation that affected its offset is lost.

Some file systems make exceptions that leave zeros. The caller (surviving_writes.py) adds them with `holes` and
`choose_trailing_zeros` for rule 2, and with `truncated_block_writes` for rule 3.

`Write(file, start, data, size)` puts `data` at offset `start`, then cuts the file to at most `size` bytes. A file's
*durable size* is its size before all unsynced writes. A *block* has `PAGE_BYTES` bytes.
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
        """The offset after its data. If it `resizes`, this is the file's new size."""
        return self.write.start + len(self.write.data)


def pieces_of(overwrite: Overwrite, write: Write, *, holes: bool = False) -> Iterator[SectorChange]:
    """Split a write or truncate call into pieces, in order, skipping pieces that change nothing.

    `overwrite` has the size and bytes before the call, and `write` those after it. With `holes`, the new size is a
    piece of its own. It can then survive without the data, which reads as zeros.
    """
    call_number = overwrite.number
    size = overwrite.size_before
    if write.size != size and (holes or not write.data):
        yield SectorChange(call_number, Write(write.file, write.size, b"", write.size), resizes=True)
        size = write.size
    start, end = write.start, write.start + len(write.data)
    while start < end:
        # A piece also ends at the old end of the file, so that it either overwrites or appends.
        stop = min(end, start - start % SECTOR_BYTES + SECTOR_BYTES, size if start < size else end)
        first, last = start - write.start, stop - write.start
        data = write.data[first:last]
        old_data = overwrite.replaced[first:last].ljust(last - first, b"\0")
        if stop > size or data != old_data:
            yield SectorChange(call_number, Write(write.file, start, data, ANY_SIZE), resizes=stop > size)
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
        granularity = random.choice(GRANULARITIES)
        survivors = [
            piece
            for durable_size, pieces in files
            for piece in _enforce_rules(durable_size, pieces, _random_selection(pieces, granularity, random))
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
    start, lost_resizes = _lost_sizes(size, pieces, survivors)
    # `start + -start % PAGE_BYTES` rounds up to the end of the block.
    max_end = ANY_SIZE if random.random() < NEW_BLOCK_PROBABILITY else start + -start % PAGE_BYTES
    appends = takewhile(lambda piece: piece.write.data and piece.end <= max_end, lost_resizes)
    end_by_call = {piece.change: piece.end for piece in appends}
    # The size is that after one of the lost calls.
    return range(start, random.choice([*end_by_call.values()] or [start]))


def truncated_block_writes(
    size: int, pieces: Sequence[SectorChange], survivors: Sequence[SectorChange], random: Random
) -> list[Write]:
    """Choose the writes that reach the block in which a lost truncation ends: its zeros, then some later data.

    For example, on XFS, truncating `abcdef` to `ab` and appending `X` can leave `abX` and three zeros.
    """
    size, lost_resizes = _lost_sizes(size, pieces, survivors)
    if not lost_resizes or lost_resizes[0].end >= size:  # The first lost size change, if any, is not a truncation.
        return []

    truncation = lost_resizes[0]
    start = truncation.end
    end = min(size, truncation.end + -truncation.end % PAGE_BYTES)  # the end of the file or of the block
    later_in_block = [
        piece
        for piece in pieces
        if piece.change > truncation.change and piece.write.data and start <= piece.write.start < end
    ]
    last_kept_call = random.choice([truncation, *later_in_block]).change
    kept_writes = (
        piece.write._replace(data=piece.write.data[: end - piece.write.start])
        for piece in later_in_block
        if piece.change <= last_kept_call
    )
    return [Write(truncation.write.file, start, bytes(end - start), ANY_SIZE), *kept_writes]


def _lost_sizes(
    durable_size: int, pieces: Sequence[SectorChange], survivors: Sequence[SectorChange]
) -> tuple[int, list[SectorChange]]:
    """Return the file's size after the surviving pieces, and the size changes that were lost."""
    kept_resizes = [piece for piece in survivors if piece.resizes]
    new_size = kept_resizes[-1].end if kept_resizes else durable_size
    size_changes = [piece for piece in pieces if piece.resizes]
    return new_size, size_changes[len(kept_resizes) :]  # By rule 2, the kept ones are a prefix.


def _random_selection(pieces: Sequence[SectorChange], granularity: int, random: Random) -> list[bool]:
    """Return a survival flag per piece, selecting about half of the overwrites and a prefix of the size changes."""
    # Pieces of one call and type within the same `granularity` bytes form a unit, which is kept or lost whole.
    units = [(piece.change, piece.write.start // granularity, piece.resizes) for piece in pieces]
    is_resize = {unit: piece.resizes for unit, piece in zip(units, pieces, strict=True)}
    size_changes = [unit for unit in is_resize if is_resize[unit]]
    chosen = set(size_changes[: random.randint(0, len(size_changes))])
    chosen.update(unit for unit in is_resize if not is_resize[unit] and random.random() < 0.5)
    return [unit in chosen for unit in units]


def _enforce_rules(size: int, pieces: Sequence[SectorChange], chosen: Sequence[bool]) -> list[SectorChange]:
    """Return the chosen pieces of a file with this durable size, adjusted to satisfy rules 1 and 3."""
    # Rule 3: collect (piece, whether it was chosen) for the pieces that no lost size change rules out.
    eligible: list[tuple[SectorChange, bool]] = []
    lost_from = ANY_SIZE  # The lowest offset affected by a lost size change.
    for piece, is_chosen in zip(pieces, chosen, strict=True):
        write = piece.write
        end = piece.end
        if piece.resizes and is_chosen:
            size = end
            eligible.append((piece, True))
        elif piece.resizes:
            # A lost append affects the offsets from the old size on. A lost truncation affects those from the start of
            # the sector in which it cuts.
            lost_from = min(lost_from, size if end >= size else end - end % SECTOR_BYTES)
        elif write.start < lost_from:
            clipped = write._replace(data=write.data[: lost_from - write.start])
            eligible.append((piece._replace(write=clipped), is_chosen))
    # Rule 1: each sector keeps all pieces up to its last chosen one.
    last_chosen = {
        piece.sector: index for index, (piece, is_chosen) in enumerate(eligible) if is_chosen and piece.write.data
    }
    return [
        piece
        for index, (piece, _) in enumerate(eligible)
        if piece.resizes or index <= last_chosen.get(piece.sector, -1)
    ]
