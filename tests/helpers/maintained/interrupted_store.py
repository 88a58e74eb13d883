"""A store in memory that prints a traceback after SIGINT: interrupted_store.py ADDRESS ENDING"""

import socket
import sys
import traceback

address, ending = sys.argv[1:]
data = {}


class CancelledError(BaseException):
    """Like that of asyncio, which takes long to import."""


def serve(connection):
    for line in connection.makefile():
        _, key, *value = line.split()
        if value:
            data[key] = value[0]
        connection.sendall(b"OK\n" if value else f"{data.get(key, 'NONE')}\n".encode())


listener = socket.create_server((address, 7000))
try:
    while True:
        with listener.accept()[0] as connection:
            serve(connection)
except KeyboardInterrupt:
    if ending == "exit":
        traceback.print_exc()
        sys.exit(1)
    if ending == "cancel":
        raise CancelledError from None
    if ending == "bug":
        data.pop("missing")
    raise
