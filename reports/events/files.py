"""Writes and reads the events of a run as JSON Lines. Long files are compressed."""

import gzip
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any, Final

import msgspec

from ..formatting.text import encodable

LEVEL: Final = 3
"""How hard to compress: to a ninth, in a fifth of the time that it takes to write the lines."""


def as_line(row: object) -> bytes:
    """The row as a line; a string that describes it, if it holds what has no encoding."""
    try:
        return msgspec.json.encode(row) + b"\n"
    except (OverflowError, TypeError, ValueError):
        return msgspec.json.encode(ascii(row)) + b"\n"


def as_json(value: object) -> bytes:
    """The value as JSON in an order that never varies, whatever its strings hold (`encodable`)."""
    try:
        return msgspec.json.encode(value, order="deterministic")
    except UnicodeEncodeError:
        return msgspec.json.encode(_encodable(msgspec.to_builtins(value)), order="deterministic")


def _encodable(value: Any) -> Any:
    if isinstance(value, str):
        return encodable(value)
    if isinstance(value, dict):
        return {_encodable(name): _encodable(held) for name, held in value.items()}
    return [*map(_encodable, value)] if isinstance(value, list | tuple) else value


def compressed(rows: Iterable[object]) -> bytes:
    """The rows as lines in a gzip file, which may be put behind another."""
    return gzip.compress(b"".join(map(as_line, rows)), LEVEL, mtime=0)


def rows_in(compressed: bytes) -> Iterator[Any]:
    """The rows of a gzip file of lines."""
    yield from msgspec.json.Decoder().decode_lines(gzip.decompress(compressed))


def opened(path: Path) -> IO[str]:
    """Open a file of lines, or the one beside it that is compressed: `messages.jsonl.gz` for `messages.jsonl`."""
    beside = path.with_name(f"{path.name}.gz")
    return path.open(encoding="utf-8") if path.exists() else gzip.open(beside, "rt", encoding="utf-8")
