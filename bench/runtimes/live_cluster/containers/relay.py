"""Multiplexes TCP connections over one pair of pipes. Both ends of a tunnel (tunnel.py) use this module.

The far end runs it as a script in a container, so it must not import Splitbrain. A frame is a connection number, a
length and the payload. A connection's first frame holds its destination, `host port`. An empty frame closes it.
"""

import contextlib
import os
import queue
import socket
import struct
import threading

HEADER = struct.Struct("!II")
CONNECT_TIMEOUT_SECONDS = 5.0


class Relay:
    """Reads frames from the descriptor `source`, and writes them to `sink`."""

    def __init__(self, source: int, sink: int) -> None:
        self._source = os.fdopen(source, "rb")
        self._sink = os.fdopen(sink, "wb")
        self._write_lock = threading.Lock()
        self._queues: dict[int, queue.SimpleQueue[bytes]] = {}
        self._last_number = 0
        """The highest number of a connection so far."""

    def forward(self, end: socket.socket, host: str, port: int) -> None:
        """Connect the socket with this address at the far end."""
        with self._write_lock:
            number = self._last_number = self._last_number + 1
            self._queues[number] = queue.SimpleQueue()
            self._write(number, f"{host} {port}".encode())
        threading.Thread(target=self._serve, args=(number, end), daemon=True).start()

    def run(self) -> None:
        """Pass frames to their connections until the other end is gone."""
        with self._source:
            while len(header := self._source.read(HEADER.size)) == HEADER.size:
                number, length = HEADER.unpack(header)
                data = self._source.read(length)
                if number > self._last_number:  # A new connection: `data` is its destination.
                    self._last_number = number
                    self._queues[number] = queue.SimpleQueue()
                    threading.Thread(target=self._serve, args=(number, socket.socket(), data), daemon=True).start()
                elif waiting := self._queues.get(number):
                    waiting.put(data)
        self.close()
        for waiting in list(self._queues.values()):
            waiting.put(b"")

    def send(self, number: int, data: bytes) -> None:
        with self._write_lock:
            self._write(number, data)

    def close(self) -> None:
        """Close the outgoing pipe, which stops the other end."""
        with self._write_lock, contextlib.suppress(OSError):
            self._sink.close()

    def _write(self, number: int, data: bytes) -> None:
        try:
            self._sink.write(HEADER.pack(number, len(data)) + data)
            self._sink.flush()
        except (OSError, ValueError):  # the other end is gone
            if waiting := self._queues.get(number):
                waiting.put(b"")

    def _serve(self, number: int, sock: socket.socket, destination: bytes = b"") -> None:
        """Forward one connection. Each has separate threads, so that a paused server does not block the others."""
        with sock:
            with contextlib.suppress(OSError):
                if destination:
                    host, port = destination.decode().split()
                    sock.settimeout(CONNECT_TIMEOUT_SECONDS)
                    sock.connect((host, int(port)))
                sock.settimeout(None)
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._read, args=(number, sock), daemon=True).start()
                while data := self._queues[number].get():
                    sock.sendall(data)
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
        del self._queues[number]
        self.send(number, b"")

    def _read(self, number: int, sock: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := sock.recv(1 << 16):
                self.send(number, data)
        self.send(number, b"")


if __name__ == "__main__":
    relay = Relay(0, 1)
    relay.send(0, b"")  # it is ready
    relay.run()
