"""A key-value server that never replicates, with a thread per connection: python replica.py ADDRESS"""

import sys
from socketserver import StreamRequestHandler, ThreadingTCPServer

values: dict[bytes, bytes] = {}


class Handler(StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            _, key, *value = line.split()
            response = self.set(key, *value) if value else self.get(key)
            self.wfile.write(response + b"\n")

    def set(self, key: bytes, value: bytes) -> bytes:
        values[key] = value  # write
        return b"ok"

    def get(self, key: bytes) -> bytes:
        if key in values:
            return values[key]  # hit
        return b"none"  # miss


ThreadingTCPServer((sys.argv[1], 7000), Handler).serve_forever()
