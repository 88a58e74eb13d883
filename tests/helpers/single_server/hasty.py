"""`registerd.py` with a mistake: it answers first, and then stores. Its arguments are the same."""

import json
import socketserver
import sys
import threading
from pathlib import Path

import registerd


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            with lock:
                self.wfile.write(json.dumps(registerd.carry_out(*json.loads(line))).encode() + b"\n")
                while unsaved:
                    save(*unsaved.popitem())


def save_later(key: str, value: object) -> None:
    registerd.registers[key] = unsaved[key] = value


address, port, path = sys.argv[1:]
unsaved: dict[str, object] = {}
lock, file = threading.Lock(), Path(path)
registerd.file, registerd.registers = file, json.loads(file.read_text()) if file.exists() else {}
save, registerd.save = registerd.save, save_later
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((address, int(port)), Handler).serve_forever()
