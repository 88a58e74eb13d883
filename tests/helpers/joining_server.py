"""A line server for tests of declared stores: joining_server.py ADDRESS FIRST_ADDRESS PORT [join] [localhost].

The first server holds all data, and serves once two others have joined. It ignores joins in its first two seconds.
"""

import socket
import sys
import time
from contextlib import suppress

address, first, port, *flags = sys.argv[1:]
members, data, started = set(), {}, time.monotonic()


def respond(verb: str = "", key: str = "", value: str = "") -> str:
    if address != first or time.monotonic() < started + 2:
        return "follower"
    if verb == "join":
        assert key not in members
        members.add(key)
    elif len(members) < 2:
        return "alone"
    elif verb == "set":
        data[key] = value
    return f"value {data[key]}" if verb == "get" and key in data else "none" if verb == "get" else "ok"


if "join" in flags:
    with socket.create_connection((first, int(port))) as link:
        link.sendall(f"join {address}\n".encode())
listener = socket.create_server(("127.0.0.1" if "localhost" in flags else address, int(port)))
while True:
    with suppress(OSError), listener.accept()[0] as link, link.makefile("rb") as lines:
        link.sendall(respond(*lines.readline().decode().split()).encode() + b"\n")
