"""The protocol between the simulator and a sandboxed node. It uses msgpack, so decoding runs no student code."""

import socket
from collections.abc import Callable
from typing import Any, Final

import msgspec

MAX_EFFECTS_BYTES: Final = 16 << 20
"""The maximum size of the effects of one handler, in bytes."""


class _Action(msgspec.Struct, array_like=True, tag=True, gc=False):
    """A call of a node's context. Values are packed (packing.py)."""


class Send(_Action):
    """`path` names the nested node that sends."""

    dst: str
    path: str
    message: Any


class Timer(_Action):
    name: str
    delay: int


class Complete(_Action):
    operation: int
    outcome: Any
    output: Any
    error: str | None


class Put(_Action):
    key: str
    value: Any


class Delete(_Action):
    key: str


class Sync(_Action):
    pass


class Log(_Action):
    text: str


Action = Send | Timer | Complete | Put | Delete | Sync | Log


class Effects(msgspec.Struct, array_like=True):
    """A node's reply: its `actions` in order, and the names of its pending `timers`.

    `value` is the encoded result of a `probe` or `memory` call. After a handler, it is the `probe` result or empty.
    """

    actions: list[Action] = []
    timers: list[str] = []
    role: str = ""
    value: bytes = b""
    error: str = ""


def send(channel: socket.socket, data: object) -> None:
    """Send one frame: a 4-byte length, then the msgpack body."""
    body = msgspec.msgpack.encode(data)
    channel.sendall(len(body).to_bytes(4) + body)


def receive(read: Callable[[int], bytes], max_bytes: int = 1 << 32) -> bytes:
    """Read a frame. The peer sends only one per turn. Raises EOFError or OverflowError."""
    first = read(1 << 16)
    if len(first) == 4 + int.from_bytes(first[:4]):  # Fast path: one read returned the whole frame.
        return first[4:]
    data = bytearray(first)
    while len(data) < 4 + (size := int.from_bytes(data[:4])):
        if size > max_bytes:
            raise OverflowError
        if not (more := read(1 << 16)):
            raise EOFError
        data += more
    return bytes(data[4:])
