"""Reads the histories of dbcop, which list the transactions of each session.

[[{"events": [{"Write": {"variable": 0, "version": 1}}], "committed": true}]]     JSON, alone or as the field `data`
[x:=1 y==?] [x==1]!                  text; `!` marks an aborted transaction, and a line of `-` ends a session
history.bincode                      the binary files of its first version, which PolySI and VeriStrong publish
"""

import re
import struct
from collections.abc import Iterator
from typing import Final, Literal

import msgspec

from splitbrain.errors import HistoryError

from ..history import History
from .session_files import ListedTransaction, history_of, without_zeros

_STEP: Final = r"([A-Za-z_]\w*)(:=(?=\d)|==)(\d{1,40}|\?)"
_TRANSACTION: Final = re.compile(rf"\[(?P<steps>(?:\s*{_STEP})+)\s*\](?P<aborted>!?)\s*")
_NUMBER: Final = struct.Struct("<Q")
_EVENT: Final = struct.Struct("<?QQ?")
"""Whether it is a write, its key, its value, and whether it succeeded."""
_HEADER_NUMBERS: Final = 5
_HEADER_STRINGS: Final = 3
"""A binary file begins with the parameters of its generator, then the name of the database and two times."""


class _Access(msgspec.Struct):
    variable: int | str
    version: int | None


class _Transaction(msgspec.Struct):
    events: list[dict[Literal["Read", "Write"], _Access]]
    committed: bool


class _File(msgspec.Struct):
    data: list[list[_Transaction]]


def read_json(path: str, data: bytes) -> History:
    """Parse dbcop's JSON format. Raises HistoryError if it is malformed."""
    try:
        decoded = msgspec.json.decode(data, type=_File | list[list[_Transaction]])
    except msgspec.DecodeError as error:
        raise HistoryError(f"malformed dbcop history: {error}", path) from None

    sessions = decoded.data if isinstance(decoded, _File) else decoded
    listed: list[ListedTransaction] = []
    for session, transactions in enumerate(sessions):
        for transaction in transactions:
            accesses = (entry for event in transaction.events for entry in event.items())
            steps = tuple(("r" if f == "Read" else "w", access.variable, access.version) for f, access in accesses)
            listed.append((session, "ok" if transaction.committed else "fail", steps))
    return history_of(listed)


def read_text(path: str, data: bytes) -> History:
    """Parse dbcop's text format. Raises HistoryError for a malformed line."""
    listed: list[ListedTransaction] = []
    session = 0
    for number, raw_line in enumerate(data.decode(errors="replace").splitlines(), 1):
        line = raw_line.partition("//")[0].strip()
        if set(line) == {"-"}:
            session += 1
        elif rest := _TRANSACTION.sub("", line):
            raise HistoryError(f"{path}:{number}: expected a transaction such as [x:=1 y==2], not {rest[:40]!r}")
        for match in _TRANSACTION.finditer(line):
            steps = tuple(
                ("w" if sign == ":=" else "r", key, None if value == "?" else int(value))
                for key, sign, value in re.findall(_STEP, match["steps"])
            )
            listed.append((session, "fail" if match["aborted"] else "ok", steps))
    return history_of(listed)


def read_binary(path: str, data: bytes) -> History:
    """Parse a `.bincode` file. Raises HistoryError if it is truncated."""
    try:
        return without_zeros(list(_binary(data)))  # A read of 0 is a read of the initial value.
    except struct.error, OverflowError:
        raise HistoryError("the file is truncated or is not a dbcop history: copy it again", path) from None


def _binary(data: bytes) -> Iterator[ListedTransaction]:
    at = _HEADER_NUMBERS * _NUMBER.size

    def take(layout: struct.Struct) -> tuple[int, ...]:
        nonlocal at
        at += layout.size
        return layout.unpack_from(data, at - layout.size)

    for _ in range(_HEADER_STRINGS):
        (length,) = take(_NUMBER)
        at += length
    for session in range(*take(_NUMBER)):  # Each list begins with its length.
        for _ in range(*take(_NUMBER)):
            events = [take(_EVENT) for _ in range(*take(_NUMBER))]
            steps = tuple(("w" if writes else "r", key, value) for writes, key, value, succeeded in events if succeeded)
            (committed,) = take(struct.Struct("?"))
            yield session, "ok" if committed else "fail", steps
