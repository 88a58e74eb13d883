"""A program that can write small files only, as on a disk that is nearly full."""

import os
import resource
from collections.abc import Callable


def file_size_limit(size: int) -> Callable[[], None]:
    """What the program's process does before it begins: no file of it grows beyond so many bytes from then on.

    It writes no bytecode either: Python would leave half a file there, which ends every later program.
    """

    def limit() -> None:
        os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
        resource.setrlimit(resource.RLIMIT_FSIZE, (size, size))

    return limit
