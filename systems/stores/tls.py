"""TLS for the TCP clients of a declared store.

OpenSSL reads the clock and draws random numbers, so such a client runs under the tracer (`is_sans_io` is false).
"""

import socket
import ssl
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from os import PathLike
from pathlib import Path
from typing import Final, NoReturn

from splitbrain.errors import UsageError

# OpenSSL's X509_V_ERR codes.
_WRONG_TIME: Final = (9, 10)
_WRONG_NAME: Final = (62, 64)
# OpenSSL's reason codes.
_WRONG_KEY: Final = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")
_TOO_WEAK: Final = ("EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL", "CA_MD_TOO_WEAK")


@dataclass(frozen=True, kw_only=True)
class Tls:
    """The TLS settings of an `Http`, `Redis` or `Lines` client.

    >>> client = Redis(tls=Tls(ca="ca.pem", server_name="{name}.kv.test"))
    >>> client.tls.verify
    True

    Files are in PEM format, and relative to the declaration. Strings may contain fields.

    Args:
        ca: The certificates to trust. By default, those of the operating system.
        server_name: The name that a server's certificate must have. It is not resolved.
        cert: The client's certificate, if the servers require one.
        key: Its private key, unless `cert` contains it.
        verify: False to accept any certificate.
    """

    ca: str | PathLike[str] = ""
    server_name: str = "{address}"
    cert: str | PathLike[str] = ""
    key: str | PathLike[str] = ""
    verify: bool = True

    def __post_init__(self) -> None:
        for argument in ("ca", "cert", "key"):
            if not isinstance(path := getattr(self, argument), str | PathLike):
                raise UsageError(f"Tls(): {argument} is {path!r:.80}: pass the path of a PEM file")
        if self.key and not self.cert:
            raise UsageError("Tls(): key needs `cert`, the client's certificate")
        if type(self.verify) is not bool:
            raise UsageError(f"Tls(): verify is {self.verify!r:.80}: pass True or False, and a CA file as `ca`")

    @property
    def _templates(self) -> dict[str, str]:
        return {"ca": str(self.ca), "server_name": self.server_name, "cert": str(self.cert), "key": str(self.key)}

    def _handshake(self, plain: socket.socket, here: Path, fill: Callable[[str], str]) -> socket.socket:
        """Begin TLS on a connection. Raises OSError if that fails, or UsageError if the settings are the cause.

        An invalid certificate stops the run. As a failed request, it would look like an unavailable server.
        """
        ca, cert, key = (here / fill(str(path)) if path else None for path in (self.ca, self.cert, self.key))
        name = fill(self.server_name)
        contents = tuple(_read(path) for path in (ca, cert, key) if path)
        try:
            return _context(ca, cert, key, self.verify, contents).wrap_socket(plain, server_hostname=name)
        except ssl.SSLCertVerificationError as error:
            problem = f"the certificate of {fill('{name}')} cannot be verified: {error.verify_message.rstrip('.')}"
            raise UsageError(f"{problem}: {_remedy(error.verify_code)}") from None
        except ValueError:
            raise UsageError(f"Tls(): server_name is {name!r:.80}: pass a host name or an address") from None


class _TlsSocket(ssl.SSLSocket):
    def recv(self, buflen: int = 1024, flags: int = 0) -> bytes:
        """Without a timeout and without data, raise the same error as a plain socket."""
        try:
            return super().recv(buflen, flags)
        except ssl.SSLWantReadError:
            raise BlockingIOError from None


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except FileNotFoundError, IsADirectoryError, NotADirectoryError:
        raise UsageError(f"Tls(): there is no file {path}: pass a path that is relative to the declaration") from None
    except PermissionError:
        raise UsageError(f"Tls(): cannot load {path}: make it readable") from None


@lru_cache
def _context(ca: Path | None, cert: Path | None, key: Path | None, verify: bool, _contents: object) -> ssl.SSLContext:
    """The files' contents are part of the cache key, because a server may create a certificate at each start."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.sslsocket_class = _TlsSocket
    if not verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif ca:
        _load_certificates(context, ca)
    else:
        context.load_default_certs()
    if cert:
        _load_client_certificate(context, cert, key or cert)
    return context


def _load_certificates(context: ssl.SSLContext, path: Path) -> None:
    try:
        context.load_verify_locations(path)
    except ssl.SSLError:
        raise UsageError(f"Tls(): cannot load {path}: pass a PEM certificate") from None


def _load_client_certificate(context: ssl.SSLContext, cert: Path, key: Path) -> None:
    def refuse_passphrase() -> NoReturn:
        raise UsageError(f"Tls(): the key in {key} is encrypted: decrypt it with `openssl pkey`")

    try:
        context.load_cert_chain(cert, key, password=refuse_passphrase)
    except ssl.SSLError as error:
        if error.reason in _WRONG_KEY:
            raise UsageError(f"Tls(): the key in {key} does not match {cert}: pass that certificate's key") from None
        # OpenSSL does not say which file is malformed, so try the certificate alone.
        _load_certificates(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), cert)
        if error.reason in _TOO_WEAK:
            raise UsageError(f"Tls(): {cert} is too weak for OpenSSL ({error.reason}): issue a new one") from None
        raise UsageError(f"Tls(): cannot load a private key from {key}: pass a PEM key as `key`") from None


def _remedy(verify_code: int) -> str:
    if verify_code in _WRONG_NAME:
        return "pass one of its names as Tls(server_name=…)"
    if verify_code in _WRONG_TIME:
        now = datetime.now(UTC)
        return f"the run's clock shows {now:%Y-%m-%d %H:%M} UTC, so issue one that is valid for longer, or pass --date"
    return "pass the certificate of its issuer as Tls(ca=…)"
