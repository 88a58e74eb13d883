"""TLS between simulated nodes: nothing is encrypted, and no certificate is checked.

Real encryption would make the event log unreadable, and different in every run.
"""

import ssl
from typing import Any

from ..machine.machine import Machine


class PlaintextSSLObject:
    """A replacement for `ssl.SSLObject` that passes data through unchanged."""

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
        """Succeed immediately."""

    def unwrap(self) -> None:
        """Do nothing, because there is no TLS session to shut down."""

    def version(self) -> str:
        return "TLSv1.3"

    def cipher(self) -> tuple[str, str, int]:
        return "TLS_AES_256_GCM_SHA384", "TLSv1.3", 256

    def getpeercert(self, binary_form: bool = False) -> Any:
        return b"" if binary_form else {}

    def selected_alpn_protocol(self) -> None:
        """Return None, so that programs fall back on HTTP/1.1."""

    def get_channel_binding(self, cb_type: str = "tls-unique") -> None:
        """Return None, meaning that no channel binding is available."""

    def compression(self) -> None:
        """Return None, meaning no compression."""

    def shared_ciphers(self) -> list[tuple[str, str, int]]:
        return [self.cipher()]


def wrap_bio(machine: Machine, context: Any, *args: Any, **kwargs: Any) -> PlaintextSSLObject:
    """Replace `SSLContext.wrap_bio`, on which libraries build non-blocking TLS."""
    return PlaintextSSLObject(context, *args, **kwargs)
