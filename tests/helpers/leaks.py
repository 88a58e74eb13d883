"""Searches files for a secret, also inside their compressed and Base64-encoded parts."""

import gzip
import io
import re
import zipfile
import zlib
from base64 import b64decode
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path


def layers_of(data: bytes) -> Iterator[bytes]:
    """Yield the data, and everything that is compressed or Base64-encoded in it."""
    yield data
    inner = [b64decode(text[: len(text) // 4 * 4]) for text in re.findall(rb"[A-Za-z0-9+/]{24,}=*", data)]
    for decompress in (gzip.decompress, zlib.decompress):
        with suppress(OSError, EOFError, zlib.error):
            inner.append(decompress(data))
    if data.startswith(b"PK\3\4"):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            inner += map(archive.read, archive.namelist())
    for layer in filter(None, inner):
        yield from layers_of(layer)


def leaking_files(folder: Path, secret: str) -> set[str]:
    """Return the names of the files that contain any 12 characters of the secret."""
    fragments = [secret[start : start + 12].encode() for start in range(len(secret) - 11)]
    contents = {path: b"\n".join(layers_of(path.read_bytes())) for path in folder.rglob("*") if path.is_file()}
    return {path.name for path, data in contents.items() if any(fragment in data for fragment in fragments)}
