"""Protocol-independent requests and replies, and the decoder interface."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal, Protocol

type Cell = str | None
"""A value as text. None is NULL."""
type Row = tuple[Cell, ...]


class UndecodableError(ValueError):
    """The bytes violate the protocol, or continue in an unsupported form such as TLS."""


@dataclass(frozen=True)
class Request:
    """A decoded request. `text` is the HTTP method and path, the SQL statement, or the Redis command name.

    `parameters` are the notable headers and the body, the placeholder values, or the arguments, respectively. A
    handshake only sets up or tests a connection. `handshake()` omits parameters, because they may be passwords.
    """

    language: Literal["http", "sql", "redis"]
    text: str
    parameters: Row = ()
    is_handshake: bool = False

    @property
    def verb(self) -> str:
        """The first word after any comments, in upper case: `ROLLBACK` for `rollback work;`."""
        match = re.match(r"(?:\s|/\*.*?\*/|--[^\n]*)*+(\w+)", self.text, re.DOTALL)
        return match[1].upper() if match else ""


@dataclass(frozen=True)
class Reply:
    """The response to the oldest pending request.

    Attributes:
        status: For example `201`, `UPDATE 1` or an error message.
        rows: SQL rows, the lines of an HTTP body, or the results of Redis commands.
        in_transaction: Whether the connection is in a transaction afterwards.
        is_partial: Whether a longer version of this reply may follow.
        is_pushed: Whether the server sent it without a request.
    """

    status: str = ""
    rows: tuple[Row, ...] = ()
    columns: tuple[str, ...] = ()
    is_error: bool = False
    in_transaction: bool = False
    is_partial: bool = False
    is_pushed: bool = False


class Decoder(Protocol):
    """Decodes both directions of one connection. Each call yields the messages that its bytes complete.

    Undecodable bytes raise ValueError.
    """

    def requests(self, data: bytes) -> Iterator[Request]: ...

    def replies(self, data: bytes) -> Iterator[Reply]: ...


def text_of(data: bytes) -> str:
    """Decode UTF-8, escaping invalid bytes."""
    return data.decode(errors="backslashreplace")


def handshake(language: Literal["sql", "redis"], name: str) -> Request:
    """Create a request that only sets up the connection."""
    return Request(language, name, is_handshake=True)
