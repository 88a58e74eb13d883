"""A server that keeps a set of numbers in a library: `embedded_store.py ADDRESS LIBRARY synced|unsynced`.

A request is a line with a number to add, or an empty line to read. Each number is stored with a value of its own,
which the next start checks.
"""

import socketserver
import sys
import threading
from collections.abc import Callable
from functools import partial
from random import Random

Opened = tuple[dict[bytes, bytes], Callable[[bytes, bytes], object]]
"""What the library has recovered, and the function that stores a key with its value."""


def in_sqlite(journal: str, syncs: bool) -> Opened:
    import sqlite3

    database = sqlite3.connect("store", isolation_level=None, check_same_thread=False)
    database.executescript(f"""
        pragma synchronous = {"extra" if syncs else "off"}; pragma journal_mode = {journal};
        pragma wal_autocheckpoint = 20; create table if not exists pairs (key primary key, value)""")
    assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
    put = "insert or replace into pairs values (?, ?)"
    return dict(database.execute("select * from pairs")), lambda *pair: database.execute(put, pair)


def in_lmdb(writemap: bool, syncs: bool) -> Opened:
    import lmdb

    environment = lmdb.open("store", map_size=1 << 30, writemap=writemap, sync=syncs)

    def put(key: bytes, value: bytes) -> None:
        with environment.begin(write=True) as transaction:
            transaction.put(key, value)

    with environment.begin() as transaction:
        return dict(iter(transaction.cursor())), put


def in_leveldb(is_paranoid: bool, syncs: bool) -> Opened:
    import plyvel

    database = plyvel.DB("store", create_if_missing=True, paranoid_checks=is_paranoid, write_buffer_size=1 << 16)
    return dict(iter(database)), partial(database.put, sync=syncs)


def in_rocksdb(syncs: bool) -> Opened:
    import rocksdict

    options, of_writes = rocksdict.Options(raw_mode=True), rocksdict.WriteOptions()
    options.set_write_buffer_size(1 << 16)
    of_writes.sync = syncs
    database = rocksdict.Rdict("store", options)
    return dict(database.items()), lambda key, value: database.put(key, value, of_writes)


LIBRARIES = {
    "sqlite-journal": partial(in_sqlite, "delete"),
    "sqlite-wal": partial(in_sqlite, "wal"),
    "lmdb": partial(in_lmdb, False),
    "lmdb-writemap": partial(in_lmdb, True),
    "leveldb": partial(in_leveldb, False),
    "leveldb-paranoid": partial(in_leveldb, True),
    "rocksdb": in_rocksdb,
}


def value_of(key: bytes) -> bytes:
    random = Random(key)
    return random.randbytes(random.choice((10, 700, 6000)))


def serve(address: str, library: str, mode: str) -> None:
    pairs, put = LIBRARIES[library](mode == "synced")
    assert all(value == value_of(key) for key, value in pairs.items()), "a value is damaged"
    keys, lock = {*pairs}, threading.Lock()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            for key in map(bytes.strip, self.rfile):
                with lock:
                    if key:
                        put(key, value_of(key))
                        keys.add(key)
                    answer = b"" if key else b" ".join(sorted(keys))
                self.wfile.write(answer + b"\n")

    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer((address, 7100), Handler).serve_forever()


if __name__ == "__main__":
    serve(*sys.argv[1:])
