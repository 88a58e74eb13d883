"""Damages a file that a server has stored, as a failing disk does: flips some of its bits, or cuts off its end."""

import os
from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Final

PAGE_BYTES: Final = 4096
MAX_FLIPPED_BITS: Final = 8


def stored_files(directory: Path) -> dict[Path, int]:
    """Return the modification time of each regular file below a directory, in nanoseconds."""
    paths = (Path(parent, name) for parent, _, names in os.walk(directory) for name in names)
    return {path: path.stat().st_mtime_ns for path in sorted(paths) if path.is_file() and not path.is_symlink()}


def corrupt(directory: Path, prepared: Mapping[Path, int], random: Random) -> str:
    """Damage one file of a stopped server. Return a description of the damage, or "" if no file has data.

    `prepared` is the result of `stored_files` before the first start. Files that are unchanged since then are spared,
    because they hold the configuration.
    """
    paths = [path for path, time in stored_files(directory).items() if prepared.get(path) != time]
    for path in random.sample(paths, len(paths)):
        if os.access(path, os.R_OK | os.W_OK) and (used := _data_ranges(path)):
            damage = random.choice((_flip_bits, _truncate))
            return f"{path.relative_to(directory)}: {damage(path, used, random)}"
    return ""


def _data_ranges(path: Path) -> list[range]:
    """Return each nonzero page's byte range, without trailing zeros. A preallocated log is mostly zeros."""
    parts = []
    zeros = bytes(PAGE_BYTES)
    with path.open("rb") as file:
        for number, page in enumerate(iter(lambda: file.read(PAGE_BYTES), b"")):
            if page != zeros and (length := len(page.rstrip(b"\0"))):
                parts.append(range(number * PAGE_BYTES, number * PAGE_BYTES + length))
    return parts


def _flip_bits(path: Path, used: list[range], random: Random) -> str:
    offsets = sorted({random.choice(random.choice(used)) for _ in range(random.randint(1, MAX_FLIPPED_BITS))})
    with path.open("r+b", buffering=0) as file:
        for offset in offsets:
            (byte,) = os.pread(file.fileno(), 1, offset)
            os.pwrite(file.fileno(), bytes([byte ^ 1 << random.randrange(8)]), offset)
    noun = "bytes" if len(offsets) > 1 else "byte"
    return f"a bit flipped in {noun} {' '.join(map(str, offsets))}"


def _truncate(path: Path, used: list[range], random: Random) -> str:
    """Truncate the file. The number of lost data bytes is log-uniform, so small losses are as likely as large ones."""
    before, end = path.stat().st_size, used[-1].stop
    size = end - int(end ** random.random())
    os.truncate(path, size)
    return f"cut from {before:,} to {size:,} bytes"
