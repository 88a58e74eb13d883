"""Turns the values of nodes into what msgpack can hold, and back.

A message becomes an extension of msgpack, with the signature of its class and its fields. Messages cannot change, and
most of them travel many times, as the entries of a log do. So each is translated once, and then remembered.
"""

from collections.abc import Callable, Sequence
from functools import cache, lru_cache
from typing import Any, Final

from msgspec.msgpack import Decoder, Ext, encode
from msgspec.structs import astuple

from splitbrain.errors import ContractError
from splitbrain.systems.codec import check_value
from splitbrain.systems.node import Message

REMEMBERED: Final = 1 << 20
"""The size of all messages that are remembered, in bytes."""
COPIES: Final = 64 << 20
"""The maximum size of a message times the number of messages around it, each of which has a copy while it is read."""

_MESSAGE, _SET = 1, 2
_SCALARS: Final = frozenset((int, float, bool, type(None), str, bytes))
_decode: Final = Decoder().decode


@lru_cache(1000)
def signature_of(kind: type[Message]) -> str:
    """The module, the name and the fields of a class."""
    return " ".join((kind.__module__, kind.__qualname__, *kind.__struct_fields__))


def class_of(signature: str) -> type[Message]:
    """The loaded class with this signature."""
    kinds = [Message]
    for kind in kinds:
        kinds += kind.__subclasses__()
    return {signature_of(kind): kind for kind in kinds}[signature]


class Packer:
    """Translates in both directions, given the signature of each class and the class of each signature."""

    def __init__(self, signature: Callable[[type[Message]], str], class_of: Callable[[str], type[Message]]) -> None:
        self._signature = signature
        self._class_of = cache(class_of)
        self._by_identity: dict[int, tuple[Ext, Message]] = {}
        self._by_content: dict[bytes, Message] = {}
        self._size = 0

    def packed(self, value: Any, owner: Message | None = None) -> Any:
        """A value that a node sends or stores. Raises ContractError if it cannot be the field of a message."""
        if known := self._by_identity.get(id(value)):
            return known[0]
        if type(value) is tuple:
            return [each if type(each) in _SCALARS else self.packed(each, owner) for each in value]
        if not isinstance(value, Message):
            check_value(value, "a value" if owner is None else f"a field of {type(owner).__name__}")
            return value
        fields: Sequence[object] = astuple(value)
        if not _SCALARS.issuperset(map(type, fields)):
            fields = [each if type(each) in _SCALARS else self.packed(each, value) for each in fields]
        try:
            packed = Ext(_MESSAGE, encode((self._signature(type(value)), fields)))
        except OverflowError:
            raise ContractError(f"a field of {type(value).__name__} does not fit into 64 bits") from None
        self._remember(value, packed)
        return packed

    def described(self, value: Any) -> Any:
        """Any frozen value, such as the memory of a node. A text stands for each part that cannot be packed."""
        kind = type(value)
        if kind in _SCALARS:
            return value
        if kind is dict:
            return {"keys": self.described(tuple(value)), "values": self.described(tuple(value.values()))}
        if isinstance(value, tuple):
            return [each if type(each) in _SCALARS else self.described(each) for each in value]
        if kind is frozenset:
            return Ext(_SET, encode(self.described(tuple(value))))
        try:
            return self.packed(value)
        except ContractError:
            return repr(value)

    def unpacked(self, data: Any, depth: int = 0) -> Any:
        """The inverse of `packed` and `described`. It uses the data up, and raises an exception for any other data."""
        kind = type(data)
        if kind is Ext:
            known = self._by_content.get(data.data)
            return self._extension(data, depth + 1) if known is None else known
        if kind is list:
            for place, each in enumerate(data):
                kind = type(each)
                if kind is Ext and (known := self._by_content.get(each.data)) is not None:
                    data[place] = known
                elif kind not in _SCALARS:
                    data[place] = self.unpacked(each, depth)
            return tuple(data)
        if kind in _SCALARS:
            return data
        return dict(zip(self.unpacked(data["keys"], depth), self.unpacked(data["values"], depth), strict=True))

    def _extension(self, data: Any, depth: int) -> object:
        if depth * len(data.data) > COPIES:
            raise ContractError("a large message is nested too deeply")
        if data.code == _SET:
            return frozenset(self.unpacked(_decode(data.data), depth))
        signature, fields = _decode(data.data)
        if not _SCALARS.issuperset(map(type, fields)):
            fields = self.unpacked(fields, depth)
        message = self._class_of(signature)(*fields)
        self._remember(message, data)
        return message

    def _remember(self, message: Message, packed: Any) -> None:
        self._size += len(packed.data)
        if self._size > REMEMBERED:
            self._by_identity.clear()
            self._by_content.clear()
            self._size = len(packed.data)
        self._by_identity[id(message)] = packed, message
        self._by_content[packed.data] = message
