"""The protocol of MySQL and MariaDB, as far as statements in text need it.

Source: MariaDB documentation, "Client/Server Protocol".
"""

import socket
import struct
from contextlib import suppress
from hashlib import sha1
from typing import NamedTuple

from ...database import Site, Unknown, closed_on_error

FOUND_ROWS, LONG_FLAG, PROTOCOL_41, TRANSACTIONS, SECURE, PLUGIN = 0x2, 0x4, 0x200, 0x2000, 0x8000, 0x80000
CAPABILITIES = FOUND_ROWS | LONG_FLAG | PROTOCOL_41 | TRANSACTIONS | SECURE | PLUGIN
TLS = 0x800
NATIVE = b"mysql_native_password"
UTF8 = 45
QUERY = b"\x03"
OK, EOF, ERROR, NULL = 0x00, 0xFE, 0xFF, 0xFB


class QueryResult(NamedTuple):
    """The rows of a statement, each column as text or None, or how many rows it has found to change: also those that
    were as they are to be."""

    rows: tuple[tuple[str | None, ...], ...]
    affected: int


class Failed(Exception):  # noqa: N818
    """The server answered that a statement failed. `code` is its number of the error."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{code} {message}")
        self.code = code


class Session:
    """A session over a connected socket. The password and TLS are those of `site`.

    Raises OSError or Unknown if the connection breaks, and Failed if the server refuses the session.
    """

    def __init__(self, end: socket.socket, user: str, site: Site | None = None) -> None:
        self._end = end
        self._buffer = b""
        self._number = 0
        with closed_on_error(self):
            self._log_in(user, site)

    def close(self) -> None:
        """End it, at once."""
        with suppress(OSError):  # it was broken already
            self._end.shutdown(socket.SHUT_RDWR)
        self._end.close()

    def ask(self, statement: str) -> QueryResult:
        """Have a statement carried out. Raises Failed if it failed, Unknown or OSError if nobody knows."""
        self._number = 0
        self._send(QUERY + statement.encode())
        first = _checked(self._packet())
        if first[0] == OK:
            return QueryResult((), _number(first, 1)[0])
        for _ in range(_number(first, 0)[0] + 1):  # what the columns are, and the end of that
            self._packet()
        rows = []
        while not _ends(packet := _checked(self._packet())):
            rows.append(_columns(packet))
        return QueryResult(tuple(rows), len(rows))

    def _log_in(self, user: str, site: Site | None) -> None:
        greeting = _checked(self._packet()).partition(b"\0")[2]  # after the server's version
        seed, offers = greeting[4:12] + greeting[31:43], int.from_bytes(greeting[13:15], "little")
        encrypted = site is not None and site.uses_tls(offered=bool(offers & TLS))
        head = struct.pack("<IIB23x", CAPABILITIES | (TLS if encrypted else 0), 1 << 24, UTF8)
        if site and encrypted:
            self._send(head)
            self._end = site.secure(self._end)
        password = site.settings.get("password", "") if site else ""
        proof = _proof(password, seed)
        self._send(head + user.encode() + b"\0" + bytes([len(proof)]) + proof + NATIVE + b"\0")
        answer = _checked(self._packet())
        if answer[0] == EOF:  # the server asks again, with another method or another seed
            method, _, seed = answer[1:].partition(b"\0")
            if password and method != NATIVE:
                raise Failed(1251, f"{user} logs in by {method.decode()}: use an account with {NATIVE.decode()}")
            self._send(_proof(password, seed[:20]))
            _checked(self._packet())

    def _send(self, body: bytes) -> None:
        self._end.sendall(struct.pack("<I", len(body))[:3] + bytes([self._number]) + body)
        self._number = (self._number + 1) % 256

    def _packet(self) -> bytes:
        head = self._read(4)
        self._number = (head[3] + 1) % 256
        return self._read(int.from_bytes(head[:3], "little"))

    def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            more = self._end.recv(1 << 16)
            if not more:
                raise Unknown("the server closed the connection")
            self._buffer += more
        data, self._buffer = self._buffer[:size], self._buffer[size:]
        return data


def _proof(password: str, seed: bytes) -> bytes:
    """The answer of mysql_native_password to the server's seed."""
    hashed = sha1(password.encode()).digest()
    mask = sha1(seed + sha1(hashed).digest()).digest()
    return bytes(one ^ other for one, other in zip(hashed, mask, strict=True)) if password else b""


def _checked(packet: bytes) -> bytes:
    if packet[:1] == bytes([ERROR]):
        code = int.from_bytes(packet[1:3], "little")
        raise Failed(code, packet[3:].decode(errors="replace").lstrip("#"))
    return packet


def _ends(packet: bytes) -> bool:
    return packet[0] == EOF and len(packet) < 9


def _columns(packet: bytes) -> tuple[str | None, ...]:
    columns: list[str | None] = []
    at = 0
    while at < len(packet):
        if packet[at] == NULL:
            columns.append(None)
            at += 1
        else:
            size, at = _number(packet, at)
            columns.append(packet[at : at + size].decode())
            at += size
    return tuple(columns)


def _number(packet: bytes, at: int) -> tuple[int, int]:
    """A number of variable length, and where it ends."""
    size = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(packet[at], 0)
    end = at + 1 + size
    return (int.from_bytes(packet[at + 1 : end], "little") if size else packet[at]), end
