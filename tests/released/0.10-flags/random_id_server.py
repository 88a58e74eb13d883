"""Responds with random bytes from the kernel, which depend on how many OpenSSL has drawn before."""

import os
import socket
import ssl
import sys

listener = socket.create_server((sys.argv[1], 7000))
while True:
    with listener.accept()[0] as connection:
        if connection.recv(10_000):
            ssl.RAND_bytes(8)  # In release 0.10, the result depends on the path of this file.
            connection.sendall(f'"{os.urandom(8).hex()}"'.encode())
