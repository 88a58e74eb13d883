"""Writes files atomically, so that a full disk leaves the old content intact, and masks the secrets in them."""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final

from .masking import BLOCK_BYTES, masked

_DESCRIPTOR_PATH: Final = r"/dev/(stdout|stderr)|/(?:dev|proc/self)/fd/(\d+)"
_STANDARD_DESCRIPTORS: Final = {"stdout": 1, "stderr": 2}


def write(path: str | os.PathLike[str], pieces: Iterable[bytes]) -> None:
    """Replace the file's content with the masked `pieces`, which are whole lines. Raises OSError or ValueError.

    A stream is appended to. An existing file in a read-only folder is written directly instead of atomically.
    """
    write_archive(path, map(masked, _blocks(pieces)))


def write_archive(path: str | os.PathLike[str], pieces: Iterable[bytes]) -> None:
    """Like `write`, for compressed data whose content is already masked."""
    target = os.path.realpath(path)
    folder, name = os.path.split(target)
    if (descriptor := _descriptor(path)) is not None:  # Opening its path again would lose its position in a file.
        with open(descriptor, "wb", closefd=False) as file:
            file.writelines(pieces)
    elif is_stream(path):
        with open(path, "ab") as file:
            file.writelines(pieces)
    elif os.path.isfile(target) and not os.access(folder, os.W_OK):
        with open(path, "wb") as file:
            file.writelines(pieces)
    else:
        unfinished = os.path.join(folder, f".{name}.{os.getpid()}.part")
        try:
            with open(unfinished, "wb") as file:
                file.writelines(pieces)
            os.replace(unfinished, target)
        except BaseException:
            with suppress(OSError, ValueError):
                os.unlink(unfinished)
            raise


def is_stream(path: str | os.PathLike[str]) -> bool:
    """Whether output is appended to this path: a pipe, a device, an open descriptor, or GitHub's job summary."""
    if _descriptor(path) is not None or (os.path.exists(path) and not os.path.isfile(path)):
        return True
    job_summary = os.environ.get("GITHUB_STEP_SUMMARY")
    return job_summary is not None and os.path.realpath(job_summary) == os.path.realpath(path)


def _descriptor(path: str | os.PathLike[str]) -> int | None:
    """Return the descriptor for a path such as `/dev/stdout` or `/dev/fd/3`."""
    match = re.fullmatch(_DESCRIPTOR_PATH, os.path.abspath(path))
    if match is None:
        return None
    return _STANDARD_DESCRIPTORS[match[1]] if match[1] else int(match[2])


def _blocks(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Join small pieces, because masking each line separately is slow."""
    block: list[bytes] = []
    size = 0
    for piece in pieces:
        block.append(piece)
        size += len(piece)
        if size >= BLOCK_BYTES:
            yield b"".join(block)
            block, size = [], 0
    yield b"".join(block)
