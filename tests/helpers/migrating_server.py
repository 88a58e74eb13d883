#!/usr/bin/env -S python3 -S
"""A store with one log, which a copy named new.py migrates. Usage: migrating_server.py ADDRESS correct|lossy

The lossy migration gives the new log its name before it has content. It is several crash points deep.
"""

import os
import socketserver
import sys
from contextlib import suppress
from pathlib import Path

address, migration = sys.argv[1:]
log = Path("new.log" if sys.argv[0].endswith("new.py") else "old.log")


def save(path, text, mode):
    with path.open(mode) as file:
        print(text, end="", file=file, flush=True)
        os.fsync(file.fileno())


if not log.exists():
    content = Path("old.log").read_text() if Path("old.log").exists() else ""
    save(Path("copy"), content, "w")
    if migration == "lossy":
        save(log, content, "w")
    else:
        Path("copy").rename(log)
os.fsync(os.open(".", os.O_RDONLY))
save(log, "\n", "a")  # This ends a torn record.
values = dict(line.split()[:2] for line in log.read_text().splitlines() if line.endswith(" .") and "\0" not in line)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            match self.rfile.readline().decode().split():
                case "SET", key, value:
                    save(log, f"{key} {value} .\n", "a")
                    values[key] = value
                    self.wfile.write(b"OK\n")
                case "GET", key:
                    self.wfile.write(f"{values.get(key, 'NONE')}\n".encode())


socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer((address, 7000), Handler).serve_forever()
