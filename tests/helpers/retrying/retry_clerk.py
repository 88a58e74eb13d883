"""A client library that retries every request until it gets a response. Its program takes the server's endpoint."""

import socket
import sys
from contextlib import suppress


def ask(endpoint, request):
    host, port = endpoint.split(":")
    while True:
        with suppress(OSError), socket.create_connection((host, int(port)), 0.1) as link:
            link.sendall(request.encode())
            if response := link.recv(10_000):
                return response.decode().strip()


if __name__ == "__main__":
    for line in sys.stdin:
        print("@response", ask(sys.argv[1], line.strip()), flush=True)  # noqa: T201
