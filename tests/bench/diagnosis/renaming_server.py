"""A store of numbers whose files are binary, so that a value does not follow its key as text.

    python3 renaming_server.py ADDRESS PORT FLAW

A write replaces the file `state`, and then removes the file `first`, which takes precedence. FLAW is the step after
which the directory is not synced: `rename`, `remove` or `none`.
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def save(value, name):
    Path("new").write_bytes(value.to_bytes(4, "little"))
    sync("new")
    os.rename("new", name)
    if flaw != "rename":
        sync(".")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        files = [path for path in (Path("first"), Path("state")) if path.exists()]
        self.respond(200 if files else 404, str(int.from_bytes(files[0].read_bytes(), "little")) if files else "")

    def do_PUT(self):
        value = int(self.rfile.read(int(self.headers["Content-Length"])))
        save(value, "state" if Path("first").exists() or Path("state").exists() else "first")
        if Path("first").exists() and Path("state").exists():
            os.remove("first")
            if flaw != "remove":
                sync(".")
        self.respond(200, "")

    def respond(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    address, port, flaw = sys.argv[1:]
    HTTPServer((address, int(port)), Handler).serve_forever()
