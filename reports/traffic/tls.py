"""Recognizes TLS traffic. Its bytes tell a reader nothing, and contain any short value by chance."""

import re
from collections.abc import Iterator, Sequence
from itertools import dropwhile
from typing import Final

from .transfer import Transfer

_HELLO: Final = re.compile(rb"\x16\x03[\x00-\x03]..[\x01\x02]\x00..\x03", re.DOTALL)
"""A handshake record that begins with a ClientHello or a ServerHello."""


def tls_transfers(connection: Sequence[Transfer]) -> Iterator[Transfer]:
    """Yield a connection's transfers from its handshake on. Protocols such as PostgreSQL's begin in plain text."""
    return dropwhile(lambda transfer: not _HELLO.match(transfer.data), connection)


def describe_tls(data: bytes, size: int) -> str:
    return "TLS handshake" if _HELLO.match(data) else f"TLS data, {size:,} bytes"
