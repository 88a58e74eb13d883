"""A replacement for `mmap.mmap`, whose `flush` makes the file durable."""

import mmap
from typing import Any, Final

from ..machine.machine import here

REAL: Final = mmap.mmap


class MemoryMap(mmap.mmap):
    """Replaces `mmap.mmap` while nodes run."""

    number: int | None
    """The file number in the node's `Files`, or None for any other mapping."""

    def __new__(cls, fileno: int, *args: Any, **kwargs: Any) -> MemoryMap:
        memory = super().__new__(cls, fileno, *args, **kwargs)
        machine = here.machine
        files = None if machine is None or fileno == -1 else machine.files
        memory.number = None if files is None else files.mapped(fileno, memory)
        return memory

    def flush(self, *args: Any, **kwargs: Any) -> None:
        if here.machine is not None and self.number is not None:
            here.machine.scheduler.stall_before_sync()
            here.machine.sync(self.number)
        else:
            super().flush(*args, **kwargs)
