"""Writes and reads the events of a run as JSON Lines. Long files are compressed."""

import gzip
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any, Final

import msgspec

from splitbrain.support.masking import masked, unmasked

from ..formatting.text import encodable

GZIP_LEVEL: Final = 3
"""The gzip level. It compresses to a ninth, in a fifth of the time that it takes to write the lines."""


def as_line(row: object) -> bytes:
    """Encode a row as a JSON line. If it cannot be encoded, encode its `ascii()` representation instead."""
    try:
        return msgspec.json.encode(row) + b"\n"
    except OverflowError, TypeError, ValueError:
        return msgspec.json.encode(ascii(row)) + b"\n"


def as_json(value: object) -> bytes:
    """Encode a value as JSON in a deterministic order, escaping any lone surrogates in its strings."""
    try:
        return msgspec.json.encode(value, order="deterministic")
    except UnicodeEncodeError:
        return msgspec.json.encode(_encodable(msgspec.to_builtins(value)), order="deterministic")


def _encodable(value: Any) -> Any:
    if isinstance(value, str):
        return encodable(value)
    if isinstance(value, dict):
        return {_encodable(name): _encodable(item) for name, item in value.items()}
    return [*map(_encodable, value)] if isinstance(value, list | tuple) else value


def compressed(rows: Iterable[object]) -> bytes:
    """Encode the rows as gzipped JSON Lines. The result can be appended to another gzip file."""
    lines = masked(b"".join(map(as_line, rows)))
    return gzip.compress(lines, GZIP_LEVEL, mtime=0)  # Equal rows give equal bytes.


def rows_in(compressed: bytes) -> Iterator[Any]:
    """Decode gzipped JSON Lines."""
    yield from msgspec.json.Decoder().decode_lines(unmasked(gzip.decompress(compressed)))


def open_text(path: Path) -> IO[str]:
    """Open a text file or, if it does not exist, its compressed version, such as `messages.jsonl.gz`."""
    gzip_path = path.with_name(f"{path.name}.gz")
    return path.open(encoding="utf-8") if path.exists() else gzip.open(gzip_path, "rt", encoding="utf-8")
