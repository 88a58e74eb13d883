"""Registers in a log, which is compacted into a snapshot after every few writes: server.py ADDRESS FLAW

A request is a line `read KEY` or `write KEY VALUE`. Without a flaw, no kill or power failure loses a write.
"""

import os
import signal
import socket
import sys
import time

address, flaw = sys.argv[1:]
COMPACTS_AFTER = 12
DAY = 86_400
values = {}


def save(name, text, *, sync=True):
    with open(name, "a") as file:
        file.write(text)
        file.flush()
        if sync:
            os.fsync(file.fileno())


def load(name):
    """A line that a power failure has torn has no full stop."""
    if os.path.exists(name):
        with open(name) as file:
            values.update(line.split()[:2] for line in file if line.endswith(" .\n"))


def compact():
    if os.path.exists("new"):
        os.remove("new")
    save("new", "".join(f"{key} {value} .\n" for key, value in values.items()), sync=flaw != "unsynced-snapshot")
    if flaw == "removes-log-first" and os.path.exists("log"):
        os.remove("log")
    os.rename("new", "snapshot")
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)
    if os.path.exists("log"):
        os.remove("log")


def recover():
    load("snapshot")
    load("log")
    if flaw == "hasty-recovery" and os.path.exists("new"):  # A compaction was interrupted, so it begins afresh.
        for name in filter(os.path.exists, ("snapshot", "log")):
            os.remove(name)
    compact()


if flaw == "never-restarts" and os.path.exists("born"):
    sys.exit("the directory is locked")
needs_repair = os.path.exists("new")  # Only a crash within a compaction leaves this file.
recover()
if not os.path.exists("born"):
    save("born", str(time.time()))
with open("born") as born:
    expires = float(born.read()) + DAY
if flaw == "expires-at-start" and time.time() > expires:
    values.clear()
started, writes = time.time(), 0
with socket.create_server((address, 7000)) as listener:
    while True:
        connection, _ = listener.accept()
        with connection:
            request = connection.recv(1000).decode().split()
            if flaw == "expires" and time.time() > expires:  # no flaw, but a time to live
                values.clear()
                expires += 100 * DAY
            if flaw == "licence" and time.time() > started + DAY:
                sys.exit("the licence has ended")
            if needs_repair and time.time() > started + DAY:
                if flaw == "repair-times-out":
                    sys.exit("the repair did not finish in time")
                if flaw == "repair-segfaults":
                    os.kill(os.getpid(), signal.SIGSEGV)
            if request[:1] == ["write"]:
                save("log", f"{request[1]} {request[2]} .\n", sync=flaw != "never-syncs")
                values[request[1]] = request[2]
                writes += 1
            if request:
                connection.sendall(values.get(request[1], "null").encode())
        if writes == COMPACTS_AFTER:
            writes = 0
            compact()
