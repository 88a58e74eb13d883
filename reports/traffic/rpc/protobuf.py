"""Converts Protocol Buffers messages to plain values. Without a descriptor, fields have numbers instead of names."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from google.protobuf import empty_pb2, message_factory, unknown_fields
from google.protobuf.message import DecodeError, Message

from .decoder import Budget
from .descriptors import pool_of

_PRINTABLE: Final = re.compile(rb"[ -~]*")


class Schemas:
    """The gRPC methods that are described in these programs and generated Python modules."""

    def __init__(self, files: Iterable[str], budget: Budget) -> None:
        self._pool = pool_of(files)
        self._budget = budget  # Raises UndecodableError once the run's decoders have done too much work.

    def decode(self, path: str, data: bytes, *, is_response: bool) -> dict[str, Any]:
        """Decode a message of the method at a `path` such as `/etcdserverpb.KV/Put`."""
        service, _, name = path.strip("/").rpartition("/")
        with suppress(KeyError, DecodeError):
            method = self._pool.FindServiceByName(service).methods_by_name[name]
            message_class = message_factory.GetMessageClass(method.output_type if is_response else method.input_type)
            return self._fields(message_class.FromString(data), 0)
        with suppress(DecodeError):
            return self._fields(empty_pb2.Empty.FromString(data), 0)  # `Empty` keeps all fields as unknown ones.
        return {"bytes": data}

    def _fields(self, message: Any, depth: int) -> dict[str, Any]:
        """Include the zero values that the encoding omits, after the other fields."""
        self._budget.spend(len(message.DESCRIPTOR.fields), depth=depth)
        values = dict(message.ListFields())
        for field in message.DESCRIPTOR.fields:
            if not field.has_presence:
                values.setdefault(field, getattr(message, field.name))
        named = {field.name: self._value(value, field.enum_type, depth + 1) for field, value in values.items()}
        return named | self._numbered(unknown_fields.UnknownFieldSet(message), depth)

    def _value(self, value: Any, enum: Any, depth: int) -> Any:
        self._budget.spend()
        if isinstance(value, Message):
            return self._fields(value, depth)
        if isinstance(value, int) and enum is not None and value in enum.values_by_number:
            return enum.values_by_number[value].name
        if isinstance(value, int | float | str | bytes):
            return value
        if isinstance(value, Mapping):
            return {str(key): self._value(value[key], None, depth) for key in sorted(value)}
        return [self._value(element, enum, depth) for element in value]

    def _numbered(self, fields: Any, depth: int) -> dict[str, Any]:
        self._budget.spend(len(fields), depth=depth)
        by_number = defaultdict(list)
        for field in fields:
            by_number[str(field.field_number)].append(self._untyped(field.data, depth + 1))
        return {number: values if len(values) > 1 else values[0] for number, values in by_number.items()}

    def _untyped(self, value: Any, depth: int) -> Any:
        """Like `protoc --decode_raw`, show bytes as a nested message if they parse as one."""
        if isinstance(value, int):
            return value
        if not isinstance(value, bytes):  # A group.
            return self._numbered(value, depth)
        self._budget.spend_bytes(len(value))
        if not _PRINTABLE.fullmatch(value):
            with suppress(DecodeError):
                return self._fields(empty_pb2.Empty.FromString(value), depth) or value
        return value
