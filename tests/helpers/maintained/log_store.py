"""A durable key-value server with an append-only log. Usage: log_store.py HOST:PORT [BUG]

    GET /kv/KEY, PUT /kv/KEY  Read or write a one-line value. A write is synced before the response.
    POST /compact             Rewrite the log with one record per key, while writes continue.
    POST /read-only           Reject writes with 503, even after a restart, until POST /read-write.
    SIGTERM                   Merge the log into the checkpoint, remove the log, and exit with 0.

Recovery loads the checkpoint, replays the log and truncates its torn tail. Disk errors are not handled.

Bugs:
    compact-race          Compaction drops the writes that arrive while it runs. They stay in memory until a restart.
    compact-no-sync       The new log is renamed without a sync. A power failure before the next write can empty it.
    compact-remove-first  The old log is removed before the rename. A crash between the two steps leaves no log.
    shutdown-race         Open connections can still write during the checkpoint, to a log that is then removed.
    shutdown-merge-order  The previous checkpoint overrides the log, so a second SIGTERM reverts keys to old values.
    shutdown-in-place     The checkpoint is rewritten in place. A crash during the shutdown leaves it empty.
    shutdown-no-sync      The checkpoint is not synced, and the log is removed. A power failure loses both.
"""

import os
import signal
import sys
import threading
from binascii import crc32

from mini_http import serve

BUGS = (
    "compact-race",
    "compact-no-sync",
    "compact-remove-first",
    "shutdown-race",
    "shutdown-merge-order",
    "shutdown-in-place",
    "shutdown-no-sync",
)
MODE = "mode"  # cannot collide with a client's key, which starts with /kv/


def append(file, records, sync=True):
    for key, value in records.items():
        record = f"{key} {value}".encode()
        file.write(b"%08x %s\n" % (crc32(record), record))
    file.flush()
    if sync:
        os.fsync(file.fileno())


def load(path, offset=0):
    """Return the records from `offset` up to the first damaged one, and the offset at which they end."""
    records = {}
    if os.path.exists(path):
        with open(path, "rb") as file:
            file.seek(offset)
            for line in file:
                record = line[9:-1]
                if line != b"%08x %s\n" % (crc32(record), record):
                    break
                key, value = record.decode().split(" ", 1)
                records[key] = value
                offset += len(line)
    return records, offset


def sync_directory():
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


class Store:
    def __init__(self, bug):
        self.bug = bug
        self.lock, self.compaction_lock = threading.RLock(), threading.Lock()
        records, end = load("log")
        self.data = load("checkpoint")[0] | records
        self.log = open("log", "ab")  # noqa: SIM115
        self.log.truncate(end)
        os.fsync(self.log.fileno())  # a killed process may have left an unsynced record
        sync_directory()

    def respond(self, method, path, body):
        if (method, path) == ("POST", "/compact"):
            self.compact()
            return 200, "OK"
        with self.lock:
            if method == "POST" and path in ("/read-only", "/read-write"):
                return self.write(MODE, path[1:])
            if method not in ("GET", "PUT") or not path.startswith("/kv/") or "\n" in body:
                return 400, "bad request"
            if method == "GET":
                return (200, self.data[path]) if path in self.data else (404, "")
            if self.data.get(MODE) == "read-only":
                return 503, "read-only"
            return self.write(path, body)

    def write(self, key, value):
        append(self.log, {key: value})
        self.data[key] = value
        return 200, "OK"

    def compact(self):
        sync = self.bug != "compact-no-sync"
        with self.compaction_lock:
            with self.lock:
                snapshot, offset = dict(self.data), os.path.getsize("log")
            new_log = open("log.tmp", "wb")  # noqa: SIM115
            append(new_log, snapshot, sync)
            with self.lock:
                if self.bug != "compact-race":
                    append(new_log, load("log", offset)[0], sync)
                self.log.close()
                if self.bug == "compact-remove-first":
                    os.remove("log")
                os.rename("log.tmp", "log")
                sync_directory()
                self.log = new_log

    def shut_down(self, *_):
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        if self.bug != "shutdown-race":
            self.lock.acquire()  # block requests until the process exits
        old, new = load("checkpoint")[0], load("log")[0]
        merged = new | old if self.bug == "shutdown-merge-order" else old | new
        path = "checkpoint" if self.bug == "shutdown-in-place" else "checkpoint.tmp"
        with open(path, "wb") as file:
            append(file, merged, sync=self.bug != "shutdown-no-sync")
        os.rename(path, "checkpoint")
        sync_directory()
        with self.lock:
            os.remove("log")  # needs no sync, because replaying the log again is harmless
            os._exit(0)


def main(endpoint, bug=None):
    if bug not in (None, *BUGS):
        sys.exit(f"unknown bug: {bug}")
    store = Store(bug)
    signal.signal(signal.SIGTERM, store.shut_down)
    serve(endpoint, store.respond)


if __name__ == "__main__":
    main(*sys.argv[1:])
