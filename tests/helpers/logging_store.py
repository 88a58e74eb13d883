"""Stores that react to disk errors and clock jumps in one way each. The file is also their server."""

import ctypes
import os
import socketserver
import sys
import threading
import time
from pathlib import Path

LEASE_SECONDS = 60


class Store:
    """Appends each write to a log. `reaction` is its response to an error, or the clock on which its keys expire."""

    def __init__(self, reaction):
        self.reaction = reaction
        self.lock = threading.Lock()
        self.is_read_only = False
        self.clock = time.time if reaction == "wall-lease" else time.monotonic
        self.lease_end = self.clock() + LEASE_SECONDS
        if Path("unusable").exists():
            sys.exit("cannot recover")
        self.log = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self.values = dict(line.split() for line in Path("log").read_text().splitlines())

    def handle(self, verb, key, value=None):
        if self.clock() > self.lease_end:
            self.values.clear()
        self.lease_end = self.clock() + LEASE_SECONDS
        if verb == "GET":
            return f"VALUE {self.values[key]}" if key in self.values else "NONE"
        if self.is_read_only:
            return "ERROR"
        try:
            os.write(self.log, f"{key} {value}\n".encode())
            os.fsync(self.log)
        except OSError:
            self.react()
        if self.is_read_only and "".join(Path("log").read_text().splitlines()[-1:]) != f"{key} {value}":
            return "ERROR"
        self.values[key] = value
        return "ERROR" if self.is_read_only else "OK"

    def react(self):
        if self.reaction == "ignore":
            return
        if self.reaction == "read-only":
            self.is_read_only = True
            return
        if self.reaction == "segfault":
            ctypes.string_at(0)
        if self.reaction == "unusable":
            os.mkdir("unusable")
        last_words = {
            "nil": "panic: runtime error: invalid memory address or nil pointer dereference",
            "sanitizer": "==1==ERROR: AddressSanitizer: heap-use-after-free on address 0x602000000010\n"
            "READ of size 4 at 0x602000000010 thread T0\n    #0 0x4005d4 in append /src/log.c:10\n\n"
            "SUMMARY: AddressSanitizer: heap-use-after-free /src/log.c:10 in append\n==1==ABORTING",
        }
        os.write(2, (last_words.get(self.reaction, "panic: cannot write the log") + "\n").encode())
        os._exit(2)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with STORE.lock:
                response = STORE.handle(*line.decode().split())
            self.wfile.write(f"{response}\n".encode())


if __name__ == "__main__":
    STORE = Store(sys.argv[1])
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
else:
    from splitbrain import Lines, Tolerance, store

    def declare(**settings):
        return store(
            f"{sys.executable} -S {__file__} {{reaction}}",
            port=7000,
            client=Lines(
                write="SET {key} {value}",
                read="GET {key}",
                ok="OK",
                value="VALUE {value}",
                missing="NONE",
                unknown="ERROR",
            ),
            options={
                "reaction": ("exit", "read-only", "ignore", "segfault", "nil", "sanitizer", "unusable", "wall-lease")
            },
            servers=1,
            **settings,
        )

    default = declare()
    explicit = declare(tolerance=Tolerance(kill=1, pause=1))
    clockless = declare(tolerance=Tolerance(kill=1, clock_jumps=True))
    bounded = declare(tolerance=Tolerance(kill=1, jump=10_000_000, clock_jumps=None))
