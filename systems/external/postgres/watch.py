"""Runs the `watch` workload on PostgreSQL, which checks that logical replication delivers every change in order.

The workload's client, `Watcher`, needs three methods of `Table`:

- `change("x", 7)` writes a key (None deletes it), and returns the write's *revision*, an increasing number.
- `changes(start)` yields (revision, key, value) from `start` on, or only the oldest revision if `start` was discarded.
- `compact(revision)` discards the earlier changes.

A writer cannot learn the log position (LSN) of its commit. So each transaction ends by emitting a logical message,
whose position is its revision. The replication slot `kept` retains the log. Each stream reads from a temporary copy of
that slot, and `compact` advances the original.
"""

import os
import re
import socket
import struct
import threading
from collections.abc import Iterator, Sequence
from contextlib import suppress
from select import select

import psycopg
from psycopg.pq import ExecStatus

from splitbrain.histories.operation import Value

from ...database import Connection, Site, Unknown
from ..drivers import os_errors
from ..watches.watcher import Change, Watcher
from .server import Postgres
from .session import Row, query, session

SETTINGS = ("wal_level=logical", "max_wal_senders=100", "max_replication_slots=100")
# Matches `table public.watched: INSERT: key[text]:'x' value[bigint]:7`. A deletion has no value.
ROW = re.compile(r"table public\.watched: \w+: key\[text\]:'(\w+)'(?: value\[bigint\]:(\d+))?")


class WatchedPostgres(Postgres):
    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [[*command, *(f"--{setting}" for setting in SETTINGS)] for command in super().commands(site)]

    def set_up(self, site: Site) -> None:
        for table in ("watched (key text primary key, value bigint)", "origin (at pg_lsn)"):
            query(site, f"create table if not exists {table}")
        # `origin` stores the slot's first position, so that `changes` can tell whether compaction has advanced it.
        if not query(site, "select at from origin"):
            slot = "pg_create_logical_replication_slot('kept', 'test_decoding')"
            query(site, f"insert into origin select lsn from {slot}")

    def connect(self, site: Site) -> Connection:
        return Watcher(lambda: Table(site))


class Table:
    """The table as a `Feed`. A replication connection also accepts SQL, but without bound parameters."""

    def __init__(self, site: Site) -> None:
        self._session = session(site, replication="database")
        self._socket = socket.socket(fileno=os.dup(self._session.fileno()))
        self._reading = threading.Lock()

    def close(self) -> None:
        """Wake the reading thread and then close, because libpq's connection must not be freed while in use."""
        with suppress(OSError):  # it was broken already
            self._socket.shutdown(socket.SHUT_RDWR)
        with self._reading:
            self._session.close()
            self._socket.close()

    def change(self, key: str, value: Value) -> int | None:
        put = f"insert into watched values ('{key}', {value}) on conflict (key) do update set value = excluded.value"
        revision = None
        self._sql("begin")
        statement = f"delete from watched where key = '{key}'" if value is None else put
        if self._sql(f"{statement} returning key"):
            self._sql("select pg_advisory_xact_lock(1)")  # Held until the commit, so revisions are in commit order.
            # Subtracting '0/0' converts a log position (LSN) to a number.
            revision = int(self._sql("select pg_logical_emit_message(true, 'revision', '') - '0/0'")[0][0])
        self._sql("commit")
        return revision

    def compact(self, revision: int) -> None:
        self._sql(f"select pg_replication_slot_advance('kept', '{_format_lsn(revision)}')")

    def changes(self, start: int) -> Iterator[Change | int]:
        copy = "pg_copy_logical_replication_slot('kept', 'copy' || pg_backend_pid(), true)"
        with self._reading, os_errors(psycopg.Error):
            [(slot, oldest, is_compacted)] = self._sql(f"select slot_name, lsn - '0/0', lsn > at from {copy}, origin")
            if is_compacted and oldest > start:
                yield int(oldest)
                return
            for index, change in enumerate(self._replicate(f"SLOT {slot} LOGICAL {_format_lsn(start)}")):
                # Skip the first change if it is too old: its revision may precede `start` while its commit follows it.
                if index or change[0] >= start:
                    yield change

    def _replicate(self, source: str) -> Iterator[Change]:
        """Collect each transaction's rows, and yield them when its final message reveals their revision."""
        rows = []
        for body in self._copied(f"START_REPLICATION {source}"):
            # An XLogData message is "w", three 64-bit fields (first the log position), and the plugin's output.
            text = body[25:].decode() if body.startswith(b"w") else ""
            if row := ROW.match(text):
                rows.append((row[1], None if row[2] is None else int(row[2])))
            elif text.startswith("message:"):
                (revision,) = struct.unpack_from("!Q", body, 1)
                yield from ((revision, key, value) for key, value in rows)
                rows.clear()

    def _copied(self, command: str) -> Iterator[bytes]:
        """Yield the messages of a replication stream. psycopg has no interface for this, so use libpq directly."""
        libpq = self._session.pgconn
        libpq.send_query(command.encode())
        while libpq.is_busy():
            self._receive()
        result = libpq.get_result()
        if result is None or result.status != ExecStatus.COPY_BOTH:
            raise Unknown(libpq.get_error_message())
        while True:
            size, data = libpq.get_copy_data(1)  # Does not block.
            if size < 0:  # The stream has ended. A size of 0 means that no message is complete yet.
                return
            if size:
                yield bytes(data)
            else:
                self._receive()

    def _receive(self) -> None:
        if not select([self._socket], [], [], self._session.seconds)[0]:
            raise TimeoutError("timed out")
        self._session.pgconn.consume_input()

    def _sql(self, statement: str) -> list[Row]:
        with os_errors(psycopg.Error):
            cursor = self._session.execute(statement)
            return cursor.fetchall() if cursor.description else []


def _format_lsn(revision: int) -> str:
    return f"{revision >> 32:X}/{revision & 0xFFFFFFFF:X}"
