"""Registers over HTTP. Every fifth write is declined with status 200, and only the body reports the error."""

import socket
import sys

registers = {}
writes = 0
listener = socket.create_server((sys.argv[1], 7000))
while True:
    with listener.accept()[0] as connection:
        if not (request := connection.recv(1000).decode()):
            continue
        _, key, *value = request.split()[1].split("/")
        writes += bool(value)
        if not value:
            status, body = (200, registers[key]) if key in registers else (200, "sorry, not found here")
        elif writes % 5:
            registers[key] = value[0]
            status, body = 200, "stored"
        else:
            status, body = 200, "write failed"
        head = f"HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {len(body)}"
        connection.sendall(f"{head}\r\n\r\n{body}".encode())
