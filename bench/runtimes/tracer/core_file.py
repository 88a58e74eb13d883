"""Rewrites the thread ids in a core file to the ids that the threads had inside the run.

gdb writes host ids, but the C library's memory holds the run's ids, so a debugger would show each thread twice.
"""

import mmap
import os
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from ..runtime import StoppedProcess

_PT_NOTE: Final = 4
_PID_OFFSETS: Final = {1: 32, 3: 24}
"""The offset of `pr_pid` in the NT_PRSTATUS and NT_PRPSINFO notes (sys/procfs.h)."""


def inner_id(thread: int | str) -> int:
    """Return the id of a live thread or process in its innermost PID namespace."""
    status = Path(f"/proc/{thread}/status").read_bytes()
    return int(status.partition(b"\nNSpid:")[2].partition(b"\n")[0].split()[-1])


def thread_number(process: StoppedProcess, virtual_id: int) -> int:
    """Return the number that gdb gives a thread when it attaches. It numbers them in the order of /proc."""
    threads = os.listdir(f"/proc/{process.pid}/task")
    return 1 + [process.virtual_ids.get(inner_id(thread)) for thread in threads].index(virtual_id)


def renumber_threads(core: Path, process: StoppedProcess) -> None:
    """Rewrite the core file's thread ids in place. The process must still exist."""
    with core.open("r+b") as file, mmap.mmap(file.fileno(), 0) as data:
        for kind, start in _notes(data):
            if kind in _PID_OFFSETS:
                offset = start + _PID_OFFSETS[kind]
                thread = inner_id(*struct.unpack_from("i", data, offset))
                struct.pack_into("i", data, offset, process.virtual_ids.get(thread, thread))


def _notes(data: mmap.mmap) -> Iterator[tuple[int, int]]:
    """Yield the type and content offset of each ELF note (elf(5))."""
    table, row_size, rows = struct.unpack_from("=32xQ14xHH", data)  # e_phoff, e_phentsize, e_phnum
    for row in range(rows):
        # p_type, p_offset, p_filesz
        segment, start, size = struct.unpack_from("=I4xQ16xQ", data, table + row * row_size)
        end = start + size
        while segment == _PT_NOTE and start < end:
            name_size, content_size, kind = struct.unpack_from("3I", data, start)
            start += 12 + name_size + -name_size % 4  # The name and the content are padded to four bytes.
            yield kind, start
            start += content_size + -content_size % 4
