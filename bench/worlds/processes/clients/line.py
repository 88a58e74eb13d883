"""The bench's end of the line to a worker, which carries whole messages."""

from typing import Any, Protocol


class Line(Protocol):
    """The part of `multiprocessing.connection.Connection` that the bench uses."""

    @property
    def closed(self) -> bool: ...
    def fileno(self) -> int: ...
    def send(self, message: Any, /) -> None: ...
    def send_bytes(self, data: bytes, /) -> None: ...
    def poll(self, timeout: float, /) -> bool:
        """Whether a message or the end of the line comes within so many seconds."""

    def recv(self) -> Any:
        """The next message. Raises EOFError if the worker has ended."""

    def close(self) -> None: ...
