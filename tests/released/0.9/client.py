"""Forwards each request line to the server, as a `Process` client."""

import socket
import sys

for request in sys.stdin:
    with socket.create_connection((sys.argv[1], int(sys.argv[2]))) as connection:
        connection.sendall(request.encode())
        response = connection.makefile().readline().strip()
    print("@response", response or "closed", flush=True)
