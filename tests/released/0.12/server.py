"""A store with a file per key. Usage: server.py HOST PORT BUG

With the bug `rename` it does not sync its directory, and with `log` it logs an alarm.
"""

import os
import socketserver
import sys
import threading
from contextlib import suppress
from pathlib import Path

host, port, bug = sys.argv[1:]
lock = threading.Lock()


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def respond(command, key, value=None):
    if command == "GET":
        return Path(key).read_text() if Path(key).exists() else "NONE"
    if bug == "log" and Path(key).exists():
        print("ALARM: overwrote a key", flush=True)
    Path("new").write_text(value)
    sync("new")
    os.rename("new", key)
    if bug != "rename":
        sync(".")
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


Server((host, int(port)), Handler).serve_forever()
