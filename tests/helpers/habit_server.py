"""A store with one primary, and a habit that begins after its first writes: habit_server.py ADDRESS PRIMARY HABIT

Its responses are HTTP/1.0 without a length. The others reject requests with two different texts.
"""

import socket
import sys
import time
from contextlib import suppress

HEALTHY_WRITES = 8

address, primary, habit = sys.argv[1:]
values: dict[str, list[str]] = {}


def serve(link):
    method, path, *_ = link.recv(65536).decode().split()
    _, key, *value = path.split("/")
    versions = values.setdefault(key, [])
    has_habit = sum(map(len, values.values())) > HEALTHY_WRITES
    if address != primary:
        status, text = 409, f"not the primary; try {primary}" if len(key) > 1 or key == "x" else "no primary is known"
    elif method == "PUT":
        versions += value
        status, text = 200, "OK"
    elif not versions:
        status, text = 404, "no such key"
    else:
        status, text = 200, versions[0 if has_habit and habit == "stale" else -1]
    link.sendall(f"HTTP/1.0 {status} X\r\n\r\n".encode())
    if method == "GET" and status == 200:
        if habit == "slow":
            time.sleep(0.5)
        elif has_habit and habit == "tail":
            text += " 999"
        while has_habit and habit == "endless":
            link.sendall(b"x" * 65536)
    link.sendall(text.encode())


with socket.create_server((address, 7000)) as listener:
    while True:
        with listener.accept()[0] as connection, suppress(OSError, ValueError):
            serve(connection)
