"""TLS between simulated nodes: nothing is encrypted, and no certificate is checked.

Real encryption would make the event log unreadable, and different in every run.
"""

import ssl
from typing import Any

from ..machine.machine import Machine


class Plain:
    """What programs know as `ssl.SSLObject`: hands on what it is given, as it is."""

    def __init__(
        self,
        context: Any,
        incoming: ssl.MemoryBIO,
        outgoing: ssl.MemoryBIO,
        server_side: bool = False,
        server_hostname: str | None = None,
        session: Any = None,
    ) -> None:
        self.context = context
        self.server_side = server_side
        self.server_hostname = server_hostname
        self.session = session
        self._incoming = incoming
        self._outgoing = outgoing

    def read(self, size: int = 1024, buffer: Any = None) -> Any:
        data = self._incoming.read(size)
        if not data and self._incoming.eof:
            raise ssl.SSLZeroReturnError(ssl.SSL_ERROR_ZERO_RETURN, "TLS/SSL connection has been closed (EOF)")
        if not data:
            raise ssl.SSLWantReadError(ssl.SSL_ERROR_WANT_READ, "The operation did not complete (read)")
        if buffer is None:
            return data
        buffer[: len(data)] = data
        return len(data)

    def write(self, data: Any) -> int:
        return self._outgoing.write(data)

    def pending(self) -> int:
        return self._incoming.pending

    def do_handshake(self) -> None:
        """Nothing: both agree."""

    def unwrap(self) -> None:
        """Nothing."""

    def version(self) -> str:
        return "TLSv1.3"

    def cipher(self) -> tuple[str, str, int]:
        return "TLS_AES_256_GCM_SHA384", "TLSv1.3", 256

    def getpeercert(self, binary_form: bool = False) -> Any:
        return b"" if binary_form else {}

    def selected_alpn_protocol(self) -> None:
        """None, so that HTTP is of version 1.1."""

    def get_channel_binding(self, cb_type: str = "tls-unique") -> None:
        """None, as where there is none of this type."""

    def compression(self) -> None:
        """None."""

    def shared_ciphers(self) -> list[tuple[str, str, int]]:
        return [self.cipher()]


def wrap_bio(machine: Machine, context: Any, *args: Any, **kwargs: Any) -> Plain:
    """As `SSLContext.wrap_bio`, by which libraries speak TLS that do without asyncio's."""
    return Plain(context, *args, **kwargs)
