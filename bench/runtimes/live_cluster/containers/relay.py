"""Carries many TCP connections over one pair of pipes. It is both ends of a tunnel (tunnel.py).

The far end is this file as a program in a container, so it imports nothing of Splitbrain. A frame is a connection's
number, a length and that many bytes. The first frame of a connection has its goal, `host port`. An empty one ends it.
"""

import contextlib
import os
import queue
import socket
import struct
import threading

HEADER = struct.Struct("!II")
CONNECT = 5.0


class Relay:
    """Reads frames from the descriptor `source`, and writes them to `sink`."""

    def __init__(self, source: int, sink: int) -> None:
        self._source, self._sink = os.fdopen(source, "rb"), os.fdopen(sink, "wb")
        self._writing = threading.Lock()
        self._waiting: dict[int, queue.SimpleQueue[bytes]] = {}
        self._last = 0
        """The highest number of a connection so far."""

    def carry(self, end: socket.socket, host: str, port: int) -> None:
        """Connect the socket with this address at the far end."""
        with self._writing:
            number = self._last = self._last + 1
            self._waiting[number] = queue.SimpleQueue()
            self._write(number, f"{host} {port}".encode())
        threading.Thread(target=self._serve, args=(number, end), daemon=True).start()

    def run(self) -> None:
        """Pass frames to their connections until the other end is gone."""
        with self._source:
            while len(header := self._source.read(HEADER.size)) == HEADER.size:
                number, length = HEADER.unpack(header)
                data = self._source.read(length)
                if number > self._last:
                    self._last, self._waiting[number] = number, queue.SimpleQueue()
                    threading.Thread(target=self._serve, args=(number, socket.socket(), data), daemon=True).start()
                elif waiting := self._waiting.get(number):
                    waiting.put(data)
        self.close()
        for waiting in list(self._waiting.values()):
            waiting.put(b"")

    def send(self, number: int, data: bytes) -> None:
        with self._writing:
            self._write(number, data)

    def close(self) -> None:
        """Send no more frames, on which the other end stops."""
        with self._writing, contextlib.suppress(OSError):
            self._sink.close()

    def _write(self, number: int, data: bytes) -> None:
        try:
            self._sink.write(HEADER.pack(number, len(data)) + data)
            self._sink.flush()
        except (OSError, ValueError):  # the other end is gone
            if waiting := self._waiting.get(number):
                waiting.put(b"")

    def _serve(self, number: int, end: socket.socket, goal: bytes = b"") -> None:
        """Each connection has threads of its own, so that a paused server holds up no other."""
        with end:
            with contextlib.suppress(OSError):
                if goal:
                    host, port = goal.decode().split()
                    end.settimeout(CONNECT)
                    end.connect((host, int(port)))
                end.settimeout(None)
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._read, args=(number, end), daemon=True).start()
                while data := self._waiting[number].get():
                    end.sendall(data)
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        del self._waiting[number]
        self.send(number, b"")

    def _read(self, number: int, end: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := end.recv(1 << 16):
                self.send(number, data)
        self.send(number, b"")


if __name__ == "__main__":
    relay = Relay(0, 1)
    relay.send(0, b"")  # it is ready
    relay.run()
