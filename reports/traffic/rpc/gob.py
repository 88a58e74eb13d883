"""Decodes Go's gob encoding (https://pkg.go.dev/encoding/gob), and net/rpc on top of it.

A stream is a sequence of length-prefixed chunks, and defines its own types. A type definition ends its chunk, even in
the middle of a value that contains an interface. So one value may span several chunks.
"""

import re
import struct
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final, NamedTuple

from ..protocols.cursor import Cursor, TooShortError
from ..protocols.messages import UndecodableError
from .decoder import MAX_MESSAGE_BYTES, Budget, Decoded

OPENING: Final = re.compile(rb"(?s)(?:[\0-\x7f]|\xff.|\xfe..)(?:\x7f|\xff.|\xfe..)[\x01-\x07]\x01[\x01\x02]")
"""A chunk's length, a negative type id, and the start of that type's definition."""
_PACKAGE: Final = re.compile(r"^[^\[{]*\.")
"""The start of a registered type name, such as `*paxos.` in `*paxos.Prepare`."""

# The type ids that gob predefines. `_OPAQUE` describes a type that has its own encoding.
_BOOL, _INT, _UINT, _FLOAT, _BYTES, _STRING, _COMPLEX, _INTERFACE = range(1, 9)
_DEFINITION, _ARRAY, _COMMON, _SLICE, _STRUCT, _FIELD, _FIELDS, _MAP, _OPAQUE = range(16, 25)
_FIRST_USER_TYPE: Final = 64
_ZEROS: Final = {_BOOL: False, _INT: 0, _UINT: 0, _FLOAT: 0.0, _STRING: ""}
"""Gob omits fields with these values, but `Success=false` is often the one that matters."""
_MAX_KEY_VALUES: Final = 1_000
"""The share of the budget that one map key may use."""


class _Type(NamedTuple):
    kind: str
    name: str = ""
    fields: tuple[tuple[str, int], ...] = ()
    key: int = 0
    element: int = 0


def _struct(**fields: int) -> _Type:
    return _Type("struct", fields=tuple(fields.items()))


# A type definition is itself a gob value, of the type `_DEFINITION`. Its one present field gives the kind of type.
_BUILT_IN: Final = {
    _DEFINITION: _struct(
        array=_ARRAY, slice=_SLICE, struct=_STRUCT, map=_MAP, gob=_OPAQUE, binary=_OPAQUE, text=_OPAQUE
    ),
    _ARRAY: _struct(common=_COMMON, element=_INT, length=_INT),
    _COMMON: _struct(name=_STRING, id=_INT),
    _SLICE: _struct(common=_COMMON, element=_INT),
    _STRUCT: _struct(common=_COMMON, fields=_FIELDS),
    _FIELD: _struct(name=_STRING, id=_INT),
    _FIELDS: _Type("slice", element=_FIELD),
    _MAP: _struct(common=_COMMON, key=_INT, element=_INT),
    _OPAQUE: _struct(common=_COMMON),
    **dict.fromkeys(range(_BOOL, _INTERFACE + 1), _Type("basic")),
}


class NetRpc:
    """Joins each net/rpc header with the body that follows it. Any other gob value is a separate message."""

    def __init__(self, budget: Budget) -> None:
        self._gob = Gob(budget)
        self._header: Decoded | None = None

    @property
    def is_within_message(self) -> bool:
        return self._header is not None or bool(self._gob.unread)

    def feed(self, data: bytes) -> Iterator[Decoded]:
        for type_name, value in self._gob.feed(data):
            fields = value if isinstance(value, dict) else {"value": value}
            if self._header is not None:
                yield _call(self._header, fields)
                self._header = None
            elif type_name in ("Request", "Response") and fields.keys() >= {"ServiceMethod", "Seq"}:
                self._header = Decoded(type_name, fields)
            else:
                yield Decoded(type_name, fields)


class Gob:
    """An incremental parser. Structs and maps become dicts, and types with their own encoding become bytes."""

    def __init__(self, budget: Budget) -> None:
        self.unread = bytearray()
        self._budget = budget
        self._types = dict(_BUILT_IN)
        self._cursor = Cursor(b"")
        self._end = 0  # The end of the current chunk in `unread`.

    def feed(self, data: bytes) -> Iterator[tuple[str, Any]]:
        """Yield the type name and the content of each value that the data completes."""
        self.unread += data
        with suppress(_IncompleteError):  # The next call parses an incomplete value again from its start.
            while self.unread:
                self._cursor = Cursor(self.unread)
                self._end = 0
                self._open_chunk()
                type_id = self._type_id(0)
                value = self._top_level(type_id, 0)
                if self._cursor.position != self._end:
                    raise UndecodableError("a value does not end with its chunk")
                del self.unread[: self._end]
                yield self._types[type_id].name, value

    def _open_chunk(self) -> None:
        try:
            size = self._uint()
        except TooShortError:
            raise _IncompleteError from None
        self._end = self._cursor.position + size
        if self._end > MAX_MESSAGE_BYTES:
            raise UndecodableError("the message is too large")
        if self._end > len(self.unread):
            raise _IncompleteError
        self._budget.spend_bytes(size)

    def _type_id(self, depth: int) -> int:
        """Read the type of the next value, and any definitions before it."""
        type_id = self._int()
        while type_id < 0:  # A negated id introduces that type's definition.
            self._define(-type_id, self._value(_DEFINITION, depth))
            if self._cursor.position == self._end:
                self._open_chunk()
            else:
                self._uint()  # The chunks of a nested interface lie within the current chunk.
            type_id = self._int()
        return type_id

    def _define(self, type_id: int, definition: dict[str, Any]) -> None:
        if type_id < _FIRST_USER_TYPE or len(definition) != 1:
            raise UndecodableError("an invalid type definition")
        kind, parts = definition.popitem()
        name = parts.get("common", {}).get("name", "")
        fields = tuple((field["name"], field["id"]) for field in parts.get("fields", ()))
        self._types[type_id] = _Type(kind, name, fields, parts.get("key", 0), parts.get("element", 0))

    def _top_level(self, type_id: int, depth: int) -> Any:
        if self._type(type_id).kind != "struct" and self._uint() != 0:
            raise UndecodableError("a single value must start with zero")
        return self._value(type_id, depth)

    def _value(self, type_id: int, depth: int) -> Any:
        self._budget.spend(depth=depth)
        type_ = self._type(type_id)
        depth = depth + 1
        match type_.kind:
            case "basic":
                return self._interface(depth) if type_id == _INTERFACE else self._scalar(type_id)
            case "struct":
                return self._fields(type_, depth)
            case "array" | "slice":
                return [self._value(type_.element, depth) for _ in range(self._uint())]
            case "map":
                entries = range(self._uint())
                return {self._key(type_.key, depth): self._value(type_.element, depth) for _ in entries}
        return self._scalar(_BYTES)

    def _key(self, type_id: int, depth: int) -> str:
        """Read a map key as text. If keys contain maps, escaping doubles that text at each level."""
        before = self._budget.remaining
        key = self._value(type_id, depth)
        if before - self._budget.remaining > _MAX_KEY_VALUES:
            raise UndecodableError("a map key is too large")
        text = str(key)
        self._budget.spend_bytes(len(text))
        return text

    def _fields(self, type_: _Type, depth: int) -> dict[str, Any]:
        self._budget.spend(len(type_.fields))
        self._budget.spend_bytes(sum(len(name) for name, _ in type_.fields))  # Sent once, but shown in each value.
        values: dict[str, Any] = {name: _ZEROS.get(type_id) for name, type_id in type_.fields}
        index = -1
        # Each field starts with its distance from the previous one. 0 ends the struct.
        for step in iter(self._uint, 0):
            index += step
            if index >= len(type_.fields):
                raise UndecodableError("an unknown field")
            name, type_id = type_.fields[index]
            values[name] = self._value(type_id, depth)
        return {name: value for name, value in values.items() if value is not None}

    def _interface(self, depth: int) -> Any:
        """A struct keeps its type, as in `{"Prepare": {"Ballot": 3}}`, because others may have the same fields."""
        registered_name = self._scalar(_STRING)
        if not registered_name:
            return None
        type_id = self._type_id(depth)
        self._uint()  # The value's length.
        value = self._top_level(type_id, depth)
        if self._type(type_id).kind != "struct":
            return value
        return {_PACKAGE.sub("", registered_name): value}

    def _scalar(self, type_id: int) -> Any:
        if type_id == _INT:
            return self._int()
        if type_id == _COMPLEX:
            return complex(self._scalar(_FLOAT), self._scalar(_FLOAT))
        number = self._uint()
        if type_id == _FLOAT:  # Sent as an integer, with its bytes reversed.
            return struct.unpack(">d", number.to_bytes(8, "little"))[0]
        if type_id == _BYTES:
            return self._cursor.take(number)
        if type_id == _STRING:
            return self._cursor.take(number).decode(errors="backslashreplace")
        return bool(number) if type_id == _BOOL else number

    def _type(self, type_id: int) -> _Type:
        if type_id not in self._types:
            raise UndecodableError("an undefined type")
        return self._types[type_id]

    def _int(self) -> int:
        number = self._uint()
        return ~(number >> 1) if number & 1 else number >> 1  # The lowest bit is the sign.

    def _uint(self) -> int:
        """A number below 128 is one byte. A larger one starts with its negated length."""
        (first,) = self._cursor.take(1)
        if first < 128:
            return first
        if 256 - first > 8:
            raise UndecodableError("a number has more than 64 bits")
        return self._cursor.number(256 - first)


class _IncompleteError(Exception):
    """The next chunk has not arrived yet."""


def _call(header: Decoded, body: dict[str, Any]) -> Decoded:
    name = f"{header.fields['ServiceMethod']}#{header.fields['Seq']}"
    if header.name == "Request":
        return Decoded(name, body)
    error = header.fields.get("Error")
    return Decoded(f"{name} reply", {"error": error} if error else body)
