"""A single in-memory store with requests `VERB CLIENT SEQUENCE KEY [VALUE]`.

python deduplicating_server.py ADDRESS PORT deduplicates|repeats [LOSS]

With LOSS, the first response to every third change is lost: the server either "closes" the connection, or "hangs".
"""

import sys
import time
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Lock

address, port, behavior, *loss = sys.argv[1:]
values: dict[str, str] = {}
seen: set[tuple[str, str]] = set()
lock = Lock()


class Handler(StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            verb, client, sequence, key, *value = line.decode().split()
            with lock:
                is_new = verb != "get" and (client, sequence) not in seen
                if verb == "get":
                    response = f"VALUE {values[key]}" if key in values else "NONE"
                else:
                    seen.add((client, sequence))
                    if is_new or behavior == "repeats":
                        values[key] = (values.get(key, "") if verb == "append" else "") + value[0]
                    response = "OK"
                is_lost = loss and is_new and len(seen) % 3 == 0
            time.sleep(0.01)  # Gives a fault time to strike between the change and its response.
            if is_lost and loss == ["closes"]:
                return
            if not is_lost:
                self.wfile.write(f"{response}\n".encode())


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer((address, int(port)), Handler).serve_forever()
