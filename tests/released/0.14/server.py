"""A store that writes each change to a log. Usage: server.py HOST PORT BUG SEPARATOR

With the bug `compaction`, COMPACT keeps only the first key.
"""

import os
import socketserver
import sys
import threading
from contextlib import suppress

host, port, bug, separator = sys.argv[1:]
lock = threading.Lock()
values = {}


def compact():
    kept = list(values.items())[: 1 if bug == "compaction" else None]
    with open("log.new", "w") as new:
        new.writelines(f"{key}{separator}{value}\n" for key, value in kept)
        new.flush()
        os.fsync(new.fileno())
    os.rename("log.new", "log")
    os.fsync(os.open(".", os.O_RDONLY))
    return len(kept)


def respond(command, key="", value=""):
    if command == "GET":
        return values.get(key, "NONE")
    if command == "COMPACT":
        return f"OK kept {compact()} keys"
    if command == "SET":
        with open("log", "a") as log:
            log.write(f"{key}{separator}{value}\n")
            log.flush()
            os.fsync(log.fileno())
        values[key] = value
    return "OK"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(ConnectionError):
            for line in self.rfile:
                with lock:
                    response = respond(*line.decode().split())
                self.wfile.write(f"{response}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


with open("log", "a+") as log:
    log.seek(0)
    values.update(line.rstrip("\n").split(separator) for line in log)
os.fsync(os.open(".", os.O_RDONLY))
Server((host, int(port)), Handler).serve_forever()
