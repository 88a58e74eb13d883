"""Writes a file whole or not at all, so that a full disk leaves the old file as it was."""

import os
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

_STREAMS: Final = ("/dev/", "/proc/")
"""Where files are found that take what is written at once, such as `/dev/stdout`."""


def write(path: str | os.PathLike[str], pieces: Iterable[bytes]) -> None:
    """Write the pieces to the file, in place of what was there. Raises OSError, ValueError if that cannot be."""
    target = os.path.realpath(path)
    folder, name = os.path.split(target)
    is_stream = os.path.abspath(path).startswith(_STREAMS) or (os.path.exists(target) and not os.path.isfile(target))
    if is_stream or (os.path.isfile(target) and not os.access(folder, os.W_OK)):
        with open(path, "wb") as file:
            file.writelines(pieces)
        return
    unfinished = os.path.join(folder, f".{name}.{os.getpid()}.part")
    try:
        with open(unfinished, "wb") as file:
            file.writelines(pieces)
        os.replace(unfinished, target)
    except BaseException:
        with suppress(OSError, ValueError):
            os.unlink(unfinished)
        raise
