"""A store that does not deduplicate requests. It applies every third append without a response.

Arguments: the address; the port; and `reset`, `close` or `ignore`, which it does to that request's connection.
"""

import socket
import struct
import sys

address, port, mishap = sys.argv[1:]
data = {}
ignored = []
appends = 0


def execute(command, key, value=""):
    if command == "put":
        data[key] = value
    elif command == "append":
        data[key] = data.get(key, "") + value
    return data.get(key, "") if command == "get" else "OK"


def serve(link):
    global appends
    if words := link.recv(1000).decode().split():
        response = execute(*words)
        appends += words[0] == "append"
        if words[0] != "append" or appends % 3:
            link.sendall(f"{response}\n".encode())
        elif mishap == "reset":
            link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif mishap == "ignore":
            ignored.append(link.dup())
    link.close()


listener = socket.create_server((address, int(port)))
while True:
    serve(listener.accept()[0])
