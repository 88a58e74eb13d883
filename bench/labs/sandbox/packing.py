"""Converts node values to and from msgpack.

A message becomes a msgpack extension holding its class signature and fields. Messages are immutable and often sent many
times, as log entries are, so conversions are cached.
"""

from collections.abc import Callable, Sequence
from functools import cache, lru_cache
from typing import Any, Final

from msgspec.msgpack import Decoder, Ext, encode
from msgspec.structs import astuple

from splitbrain.errors import ContractError
from splitbrain.systems.codec import check_value
from splitbrain.systems.node import Message

MAX_CACHE_BYTES: Final = 1 << 20
MAX_DECODING_BYTES: Final = 64 << 20
"""The limit on a message's size times its nesting depth. Each level holds a copy during decoding."""

_MESSAGE, _SET = 1, 2  # msgpack extension codes
_SCALARS: Final = frozenset((int, float, bool, type(None), str, bytes))
_decode: Final = Decoder().decode


@lru_cache(1000)
def signature_of(kind: type[Message]) -> str:
    """The module, the name and the fields of a class."""
    return " ".join((kind.__module__, kind.__qualname__, *kind.__struct_fields__))


def class_of(signature: str) -> type[Message]:
    """The loaded class with this signature."""
    kinds = [Message]
    for kind in kinds:  # The list grows during the loop, to include indirect subclasses.
        kinds += kind.__subclasses__()
    return {signature_of(kind): kind for kind in kinds}[signature]


class Packer:
    """Translates in both directions, given the signature of each class and the class of each signature."""

    def __init__(self, signature: Callable[[type[Message]], str], class_of: Callable[[str], type[Message]]) -> None:
        self._signature = signature
        self._class_of = cache(class_of)
        self._by_identity: dict[int, tuple[Ext, Message]] = {}  # Holds the message, so its id is not reused.
        self._by_content: dict[bytes, Message] = {}
        self._cache_bytes = 0

    def pack(self, value: Any, owner: Message | None = None) -> Any:
        """Pack a value that a node sends or stores. Raises ContractError if it is not a valid message field."""
        if cached := self._by_identity.get(id(value)):
            return cached[0]
        if type(value) is tuple:
            return [item if type(item) in _SCALARS else self.pack(item, owner) for item in value]
        if not isinstance(value, Message):
            check_value(value, "a value" if owner is None else f"a field of {type(owner).__name__}")
            return value

        fields: Sequence[object] = astuple(value)
        if not _SCALARS.issuperset(map(type, fields)):
            fields = [item if type(item) in _SCALARS else self.pack(item, value) for item in fields]
        try:
            packed = Ext(_MESSAGE, encode((self._signature(type(value)), fields)))
        except OverflowError:
            raise ContractError(f"a field of {type(value).__name__} does not fit into 64 bits") from None
        self._cache(value, packed)
        return packed

    def pack_state(self, value: Any) -> Any:
        """Pack any frozen value, such as a node's state. Parts that cannot be packed become their `repr`."""
        kind = type(value)
        if kind in _SCALARS:
            return value
        if kind is dict:
            return {"keys": self.pack_state(tuple(value)), "values": self.pack_state(tuple(value.values()))}
        if isinstance(value, tuple):
            return [item if type(item) in _SCALARS else self.pack_state(item) for item in value]
        if kind is frozenset:
            return Ext(_SET, encode(self.pack_state(tuple(value))))
        try:
            return self.pack(value)
        except ContractError:
            return repr(value)

    def unpack(self, data: Any, depth: int = 0) -> Any:
        """Invert `pack` or `pack_state`. Modifies `data` in place, and raises if it is malformed."""
        kind = type(data)
        if kind is Ext:
            cached = self._by_content.get(data.data)
            return self._unpack_extension(data, depth + 1) if cached is None else cached
        if kind is list:
            for index, item in enumerate(data):
                kind = type(item)
                if kind is Ext and (cached := self._by_content.get(item.data)) is not None:
                    data[index] = cached
                elif kind not in _SCALARS:
                    data[index] = self.unpack(item, depth)
            return tuple(data)
        if kind in _SCALARS:
            return data
        return dict(zip(self.unpack(data["keys"], depth), self.unpack(data["values"], depth), strict=True))

    def _unpack_extension(self, data: Any, depth: int) -> object:
        if depth * len(data.data) > MAX_DECODING_BYTES:
            raise ContractError("a large message is nested too deeply")
        if data.code == _SET:
            return frozenset(self.unpack(_decode(data.data), depth))
        signature, fields = _decode(data.data)
        if not _SCALARS.issuperset(map(type, fields)):
            fields = self.unpack(fields, depth)
        message = self._class_of(signature)(*fields)
        self._cache(message, data)
        return message

    def _cache(self, message: Message, packed: Any) -> None:
        self._cache_bytes += len(packed.data)
        if self._cache_bytes > MAX_CACHE_BYTES:
            self._by_identity.clear()
            self._by_content.clear()
            self._cache_bytes = len(packed.data)
        self._by_identity[id(message)] = packed, message
        self._by_content[packed.data] = message
