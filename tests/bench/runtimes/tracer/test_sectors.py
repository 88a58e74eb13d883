"""The sectors that survive a power failure. The judge is the list of all versions that the file has had."""

from itertools import accumulate
from random import Random

import pytest

from splitbrain.bench.runtimes.tracer.changes import Overwrite
from splitbrain.bench.runtimes.tracer.sectors import SECTOR_BYTES, choose_survivors, pieces_of
from splitbrain.systems.file_log import Write

Call = tuple[int, bytes]
"""A write at a place, or without data a truncation to it."""


def after_call(content: bytes, call: Call) -> bytes:
    start, data = call
    return content[:start].ljust(start, b"\0") + data + (content[start + len(data) :] if data else b"")


def after_power_failure(durable: bytes, calls: list[Call], seed: int, *, holes: bool = False) -> bytes:
    versions, pieces = [*accumulate(calls, after_call, initial=durable)], []
    for number, (start, data) in enumerate(calls):
        before, after = versions[number : number + 2]
        replaced = before[start : start + len(data)] if data else before[start:]
        overwrite = Overwrite(number, 7, start, len(data), len(before), replaced)
        pieces += pieces_of(overwrite, Write(7, start, data, len(after)), holes=holes)
    content = bytearray(durable)
    for piece in choose_survivors([(len(durable), pieces)], Random(seed)):
        piece.write.apply(content)
    return bytes(content)


@pytest.mark.parametrize("holes", [False, True])
def test_each_sector_holds_one_of_its_earlier_versions(holes: bool, share: float) -> None:
    for seed in range(int(3000 * share)):
        random = Random(seed)
        durable = b"\xff" * random.randrange(3000)
        lengths = random.choices((0, 1, 100, 700, 2000), k=random.randint(1, 6))
        calls = [(random.randrange(3000), bytes([1 + number]) * length) for number, length in enumerate(lengths)]
        versions = [*accumulate(calls, after_call, initial=durable)]
        found = after_power_failure(durable, calls, seed, holes=holes)
        assert len(found) % SECTOR_BYTES == 0 or len(found) in map(len, versions), seed
        for start in range(0, len(found), SECTOR_BYTES):
            sector = found[start : start + SECTOR_BYTES]
            once = [version[start : start + len(sector)].ljust(len(sector), b"\0") for version in versions]
            # A truncation that survives makes zeros of the rest of its sector, whichever version that has.
            cuts = [size - start for size, data in calls if not data and start < size < start + SECTOR_BYTES]
            once += [each[:cut].ljust(len(sector), b"\0") for each in once for cut in cuts]
            assert sector in once, seed


def outcomes(durable: str, *calls: tuple[int, str], holes: bool = False) -> set[str]:
    """Each letter is a sector, and "." is one of zeros."""

    def sectors(letters: str) -> bytes:
        return b"".join(letter.encode() * SECTOR_BYTES for letter in letters)

    in_bytes = [(start * SECTOR_BYTES, sectors(letters)) for start, letters in calls]
    found = (after_power_failure(sectors(durable), in_bytes, seed, holes=holes) for seed in range(200))
    return {content[::SECTOR_BYTES].decode().replace("\0", ".") for content in found}


def test_an_overwrite_is_torn_anywhere() -> None:
    assert outcomes("aaa", (0, "bbb")) == {"baa", "aba", "aab", "bba", "bab", "abb"}


def test_appends_lose_only_their_end() -> None:
    assert outcomes("a", (1, "bc"), (3, "d")) == {"ab", "abc"}


def test_with_holes_appended_sectors_may_be_zeros() -> None:
    assert outcomes("a", (1, "bc"), holes=True) == {"a..", "ab.", "a.c"}


def test_a_header_can_overtake_its_record() -> None:
    assert outcomes("a", (1, "r"), (0, "h")) == {"h", "ar"}


def test_a_write_after_a_lost_truncation_is_lost() -> None:
    assert outcomes("aa", (0, ""), (0, "bc")) == {"", "b"}
