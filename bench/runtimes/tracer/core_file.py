"""Gives the threads in a core file the ids that they have in their run.

gdb writes the ids that they have on the real machine. The C library has the others in its memory, so a debugger would
show each thread twice.
"""

import mmap
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from ..runtime import StoppedProcess

_PT_NOTE: Final = 4
_PLACE_OF_ID: Final = {1: 32, 3: 24}
"""Where `pr_pid` is in the notes NT_PRSTATUS and NT_PRPSINFO (sys/procfs.h)."""


def inner_id(thread: int | str) -> int:
    """The id of a living thread or process in its own namespace."""
    status = Path(f"/proc/{thread}/status").read_bytes()
    return int(status.partition(b"\nNSpid:")[2].partition(b"\n")[0].split()[-1])


def renumber_threads(core: Path, process: StoppedProcess) -> None:
    """The process must still exist."""
    with core.open("r+b") as file, mmap.mmap(file.fileno(), 0) as data:
        for kind, start in _notes(data):
            if kind in _PLACE_OF_ID:
                place = start + _PLACE_OF_ID[kind]
                thread = inner_id(*struct.unpack_from("i", data, place))
                struct.pack_into("i", data, place, process.virtual_ids.get(thread, thread))


def _notes(data: mmap.mmap) -> Iterator[tuple[int, int]]:
    """The type of each note, and the start of its content (elf(5))."""
    table, row_size, rows = struct.unpack_from("=32xQ14xHH", data)
    for row in range(rows):
        segment, start, size = struct.unpack_from("=I4xQ16xQ", data, table + row * row_size)
        end = start + size
        while segment == _PT_NOTE and start < end:
            name, content, kind = struct.unpack_from("3I", data, start)
            start += 12 + name + -name % 4
            yield kind, start
            start += content + -content % 4
