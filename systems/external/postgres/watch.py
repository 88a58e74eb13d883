"""Logical replication of PostgreSQL, through the streaming protocol and the plugin test_decoding.

A writer does not learn where its commit is in the log. So each transaction ends with a logical message, under a lock,
and the position of this message is its revision. Each stream reads from a copy of one slot, which compaction advances.
"""

import re
import struct
from collections.abc import Iterator, Sequence

from ....histories.operation import Value
from ...database import Connection, Site, Unknown
from ..watches.watcher import Change, Watcher
from .connection import PORT, USER, query
from .server import Postgres
from .wire import Failed, QueryResult, Session

SETTINGS = ("wal_level=logical", "max_wal_senders=100", "max_replication_slots=100")
ROW = re.compile(r"table public\.watched: \w+: key\[text\]:'(\w+)'(?: value\[bigint\]:(\d+))?")


class WatchedPostgres(Postgres):
    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[*command, *(f"--{setting}" for setting in SETTINGS)] for command in super().commands(site)]

    def set_up(self, site: Site) -> None:
        query(site, "create table watched (key text primary key, value bigint); create table origin (at pg_lsn)")
        slot = "pg_create_logical_replication_slot('kept', 'test_decoding')"
        query(site, f"insert into origin select lsn from {slot}")

    def connect(self, site: Site) -> Connection:
        return Watcher(lambda: Table(site))


class Table(Session):
    """The table as a `Feed`. A replication connection takes SQL too."""

    def __init__(self, site: Site) -> None:
        try:
            super().__init__(site.connect(PORT), USER, USER, replication=True)
        except Failed as error:
            raise ConnectionRefusedError(str(error)) from None

    def change(self, key: str, value: Value) -> int | None:
        put = f"insert into watched values ('{key}', {value}) on conflict (key) do update set value = excluded.value"
        revision = None
        if self._sql("begin; " + (f"delete from watched where key = '{key}'" if value is None else put)).affected:
            mark = "select pg_advisory_xact_lock(1); select pg_logical_emit_message(true, 'revision', '') - '0/0'"
            revision = int(self._sql(mark).rows[-1][0] or 0)
        self._sql("commit")
        return revision

    def compact(self, revision: int) -> None:
        self._sql(f"select pg_replication_slot_advance('kept', '{_position(revision)}')")

    def changes(self, start: int) -> Iterator[Change | int]:
        copy = "pg_copy_logical_replication_slot('kept', 'copy' || pg_backend_pid(), true)"
        [(slot, first, advanced)] = self._sql(f"select slot_name, lsn - '0/0', lsn > at from {copy}, origin").rows
        if advanced == "t" and int(first or 0) > start:
            yield int(first or 0)
            return
        for number, change in enumerate(self._replicate(f"SLOT {slot} LOGICAL {_position(start)}")):
            if number or change[0] >= start:  # the commit of the revision before `start` may lie after `start`
                yield change

    def _replicate(self, source: str) -> Iterator[Change]:
        self._send(b"Q", f"START_REPLICATION {source}\0".encode())
        rows = []
        while True:
            kind, body = self._message()
            if kind == b"E":
                raise Unknown(body.replace(b"\0", b" ").decode(errors="replace"))
            text = body[25:].decode() if kind == b"d" and body.startswith(b"w") else ""
            if row := ROW.match(text):
                rows.append((row[1], None if row[2] is None else int(row[2])))
            elif text.startswith("message:"):
                yield from ((struct.unpack_from("!Q", body, 1)[0], key, value) for key, value in rows)
                rows.clear()

    def _sql(self, statements: str) -> QueryResult:
        try:
            return self.ask(statements)
        except Failed as error:
            raise Unknown(str(error)) from None


def _position(revision: int) -> str:
    return f"{revision >> 32:X}/{revision & 0xFFFFFFFF:X}"
