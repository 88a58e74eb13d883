"""A TCP server for requests and responses of one line each."""

import select
import socket
from contextlib import suppress

PORT = 7000


class LineServer:
    def __init__(self, address):
        self.listener = socket.create_server((address, PORT))
        self.buffers = {}

    def requests(self, timeout, others=()):
        """Yield a connection and the words of each request. Also stop waiting if one of `others` is readable."""
        for link in select.select([self.listener, *self.buffers, *others], [], [], timeout)[0]:
            if link is self.listener:
                self.buffers[link.accept()[0]] = b""
            elif link in self.buffers:
                for line in self.read_lines(link):
                    yield link, line.decode().split()

    def read_lines(self, link):
        with suppress(OSError):
            if chunk := link.recv(65536):
                *lines, self.buffers[link] = (self.buffers[link] + chunk).split(b"\n")
                return lines
        del self.buffers[link]
        link.close()
        return []


def respond(link, text):
    with suppress(OSError):
        link.sendall(text.encode() + b"\n")
