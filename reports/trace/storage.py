"""Reads and writes `trace.json.gz`."""

import gzip
import zlib
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.support.masking import masked, unmasked

from ..events.schema import FORMAT, Trace

TRACE: Final = "trace.json.gz"


def trace_bytes(trace: Trace) -> bytes:
    """Encode the file's content. Equal traces produce equal bytes."""
    return gzip.compress(masked(msgspec.json.encode(trace)), compresslevel=3, mtime=0)


def read_trace(directory: Path) -> Trace | None:
    """Load a run's trace. Return None if it is unreadable or missing, as for passing runs."""
    try:
        trace = msgspec.json.decode(unmasked(gzip.decompress((directory / TRACE).read_bytes())), type=Trace)
    except OSError, EOFError, zlib.error, msgspec.DecodeError:
        return None
    return trace if trace.format == FORMAT else None
