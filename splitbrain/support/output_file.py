"""Writes files atomically, so that a full disk leaves the old content intact."""

import os
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

_STREAMS: Final = ("/dev/", "/proc/")
"""Path prefixes of streams such as `/dev/stdout`, which are written directly."""


def write(path: str | os.PathLike[str], pieces: Iterable[bytes]) -> None:
    """Replace the file's content with `pieces`. Raises OSError or ValueError.

    Streams, and existing files in a read-only folder, are written directly instead of atomically.
    """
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
