"""The data between the simulator and a confined node. It is msgpack, so reading it runs no code of the student."""

import socket
from collections.abc import Callable
from typing import Any, Final

import msgspec

from ....systems.node import Message

LARGEST: Final = 16 << 20
"""The maximum size of the effects of one handler, in bytes."""
_SCALARS: Final = frozenset((int, float, bool, type(None), str, bytes))


class Effects(msgspec.Struct, array_like=True):
    """The reply of a node. `actions` are calls of its context in order, and `timers` the names of its running
    timers."""

    actions: list[tuple[str, list[Any]]] = []
    timers: list[str] = []
    role: str = ""
    value: Any = None
    error: str = ""


def packed(value: Any, signature: Callable[[type[Message]], str]) -> Any:
    """A value as msgpack can hold it. A message becomes a map from the signature of its class to its fields."""
    kind = type(value)
    if kind in _SCALARS:
        return value
    if isinstance(value, tuple):
        return [each if type(each) in _SCALARS else packed(each, signature) for each in value]
    if isinstance(value, Message):
        return {signature(kind): packed(msgspec.structs.astuple(value), signature)}
    if kind is dict or kind is frozenset:
        return {kind.__name__: packed(tuple(value.items() if kind is dict else value), signature)}
    return repr(value)


def unpacked(data: Any, class_of: Callable[[str], Callable[..., Message]]) -> Any:
    """The inverse of `packed`."""
    if type(data) in _SCALARS:
        return data
    if type(data) is list:
        return tuple([each if type(each) in _SCALARS else unpacked(each, class_of) for each in data])
    [(name, content)] = data.items()
    items = unpacked(content, class_of)
    return dict(items) if name == "dict" else frozenset(items) if name == "frozenset" else class_of(name)(*items)


def send(channel: socket.socket, data: object) -> None:
    """Send one frame."""
    body = msgspec.msgpack.encode(data)
    channel.sendall(len(body).to_bytes(4) + body)


def receive(read: Callable[[int], bytes], largest: int = 1 << 32) -> bytearray:
    """Read one frame, which is all that the other side sends in its turn. Raises EOFError or OverflowError."""
    data = bytearray()
    while len(data) < 4 + (size := int.from_bytes(data[:4])):
        if size > largest:
            raise OverflowError
        if not (more := read(1 << 16)):
            raise EOFError
        data += more
    return data[4:]
