"""Damages a file that a server has stored, as a failing disk does: flips some of its bits, or cuts off its end."""

import os
from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Final

PAGE: Final = 4096
MOST_BITS: Final = 8


def stored_files(directory: Path) -> dict[Path, int]:
    """The regular files below a directory, each with the time of its last change."""
    paths = (Path(above, name) for above, _, names in os.walk(directory) for name in names)
    return {path: path.stat().st_mtime_ns for path in sorted(paths) if path.is_file() and not path.is_symlink()}


def corrupt(directory: Path, prepared: Mapping[Path, int], random: Random) -> str:
    """Damage one file of a server that is down. Returns what was done, or "" if no file has data.

    `prepared` are the `stored_files` from before its first start. Those that it has not changed since are spared,
    because they hold its configuration.
    """
    paths = [path for path, time in stored_files(directory).items() if prepared.get(path) != time]
    for path in random.sample(paths, len(paths)):
        if os.access(path, os.R_OK | os.W_OK) and (used := _used_parts(path)):
            damage = random.choice((_flip_bits, _cut_end))
            return f"{path.relative_to(directory)}: {damage(path, used, random)}"
    return ""


def _used_parts(path: Path) -> list[range]:
    """The pages of a file, without the zeros at their ends. A log that was allocated in advance is mostly zeros."""
    parts, zeros = [], bytes(PAGE)
    with path.open("rb") as file:
        for number, page in enumerate(iter(lambda: file.read(PAGE), b"")):
            if page != zeros and (length := len(page.rstrip(b"\0"))):
                parts.append(range(number * PAGE, number * PAGE + length))
    return parts


def _flip_bits(path: Path, used: list[range], random: Random) -> str:
    places = sorted({random.choice(random.choice(used)) for _ in range(random.randint(1, MOST_BITS))})
    with path.open("r+b", buffering=0) as file:
        for place in places:
            (byte,) = os.pread(file.fileno(), 1, place)
            os.pwrite(file.fileno(), bytes([byte ^ 1 << random.randrange(8)]), place)
    return f"a bit flipped in byte{'s' * (len(places) > 1)} {' '.join(map(str, places))}"


def _cut_end(path: Path, used: list[range], random: Random) -> str:
    """A few bytes are as likely to be lost as many."""
    before, end = path.stat().st_size, used[-1].stop
    size = end - int(end ** random.random())
    os.truncate(path, size)
    return f"cut from {before:,} to {size:,} bytes"
