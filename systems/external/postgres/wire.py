"""PostgreSQL's protocol, version 3, as far as simple queries need it: one statement, answered by rows of text.

Source: PostgreSQL documentation, chapter "Frontend/Backend Protocol".
"""

import socket
import struct
from contextlib import suppress
from hashlib import md5
from typing import NamedTuple

from ...database import Site, Unknown, closed_on_error

VERSION = 3 << 16
TLS_REQUEST = struct.pack("!ii", 8, 80877103)
ACCEPTED, CLEAR_TEXT, MD5, SASL = 0, 3, 5, 10


class QueryResult(NamedTuple):
    """The rows of a statement, each column as text or None, and its tag (`UPDATE 1`)."""

    rows: tuple[tuple[str | None, ...], ...]
    tag: str

    @property
    def affected(self) -> int:
        """How many rows it has changed or found."""
        last = self.tag.rpartition(" ")[2]
        return int(last) if last.isdigit() else 0


class Failed(Exception):  # noqa: N818
    """The server answered that a statement failed. `code` is the SQLSTATE."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code} {message}")
        self.code = code


def connected(site: Site, port: int) -> socket.socket:
    """A socket for a session, with TLS if the site asks for it. Raises OSError."""
    end = site.connect(port, plain=True)
    if site.tls is None:
        return end
    with closed_on_error(end):
        end.sendall(TLS_REQUEST)
        answer = end.recv(1)
        if not answer:
            raise ConnectionResetError("the server closed the connection")
        return site.secure(end) if site.uses_tls(offered=answer == b"S") else end


class Session:
    """A session over a connected socket. With `replication` it also takes the commands of logical replication.

    Raises OSError or Unknown if the connection breaks, and Failed if the server refuses the session.
    """

    def __init__(
        self, end: socket.socket, user: str, database: str, password: str | None = None, *, replication: bool = False
    ) -> None:
        self._end = end
        self._buffer = b""
        try:
            words = b"".join(part.encode() + b"\0" for part in ("user", user, "database", database))
            words += b"replication\0database\0" if replication else b""
            body = struct.pack("!i", VERSION) + words + b"\0"
            end.sendall(struct.pack("!i", len(body) + 4) + body)
            self._log_in(user, password)
            self._answer()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """End it, at once."""
        with suppress(OSError):  # it was broken already
            self._end.shutdown(socket.SHUT_RDWR)
        self._end.close()

    def ask(self, statement: str) -> QueryResult:
        """Have a statement carried out. Raises Failed if it failed, Unknown or OSError if nobody knows."""
        self._send(b"Q", statement.encode() + b"\0")
        return self._answer()

    def _log_in(self, user: str, password: str | None) -> None:
        method, data = self._challenge()
        if method == ACCEPTED:
            return
        if password is None:
            raise Failed("28000", "the server asks for a password")
        if method == CLEAR_TEXT:
            self._send(b"p", password.encode() + b"\0")
        elif method == MD5:
            stored = md5((password + user).encode()).hexdigest()
            self._send(b"p", f"md5{md5(stored.encode() + data).hexdigest()}\0".encode())
        elif method == SASL:
            self._scram(user, password)
        else:
            raise Failed("28000", "the server asks for a login method other than password, md5 and scram-sha-256")

    def _scram(self, user: str, password: str) -> None:
        from scramp import ScramClient, ScramException  # slow to load, and servers that the bench starts do not ask

        try:
            scram = ScramClient(["SCRAM-SHA-256"], user, password)
            first = scram.get_client_first().encode()
            self._send(b"p", b"SCRAM-SHA-256\0" + struct.pack("!i", len(first)) + first)
            scram.set_server_first(self._challenge()[1].decode())
            self._send(b"p", scram.get_client_final().encode())
            scram.set_server_final(self._challenge()[1].decode())
        except ScramException as error:
            raise Failed("28000", f"SCRAM: {error}") from None

    def _challenge(self) -> tuple[int, bytes]:
        """The next step of the login: its code and its data."""
        kind, body = self._message()
        if kind != b"R":
            raise _failure(body).error
        return struct.unpack_from("!i", body)[0], body[4:]

    def _send(self, kind: bytes, body: bytes) -> None:
        self._end.sendall(kind + struct.pack("!i", len(body) + 4) + body)

    def _answer(self) -> QueryResult:
        """Take in messages until the server is ready for the next statement."""
        rows, tag, failed = [], "", None
        while True:
            kind, body = self._message()
            match kind:
                case b"D":
                    rows.append(_columns(body))
                case b"C":
                    tag = body[:-1].decode()
                case b"E":
                    failed = _failure(body)
                    if failed.fatal:
                        raise failed.error
                case b"Z":
                    if failed is not None:
                        raise failed.error
                    return QueryResult(tuple(rows), tag)

    def _message(self) -> tuple[bytes, bytes]:
        head = self._read(5)
        return head[:1], self._read(struct.unpack("!i", head[1:])[0] - 4)

    def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            more = self._end.recv(1 << 16)
            if not more:
                raise Unknown("the server closed the connection")
            self._buffer += more
        data, self._buffer = self._buffer[:size], self._buffer[size:]
        return data


class _Failure(NamedTuple):
    error: Failed
    fatal: bool


def _failure(body: bytes) -> _Failure:
    fields = {field[:1]: field[1:].decode(errors="replace") for field in body.split(b"\0") if field}
    error = Failed(fields.get(b"C", ""), fields.get(b"M", ""))
    return _Failure(error, fields.get(b"V", fields.get(b"S")) in ("FATAL", "PANIC"))


def _columns(body: bytes) -> tuple[str | None, ...]:
    columns: list[str | None] = []
    at = 2
    for _ in range(struct.unpack_from("!h", body)[0]):
        size = struct.unpack_from("!i", body, at)[0]
        at += 4
        columns.append(None if size < 0 else body[at : at + size].decode())
        at += max(size, 0)
    return tuple(columns)
