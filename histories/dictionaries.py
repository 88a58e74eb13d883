"""Builds a history from Python records: one dictionary, dataclass or named tuple per operation or event."""

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import fields as fields_of
from dataclasses import is_dataclass
from datetime import date, time
from enum import Enum
from typing import Any, TypeGuard

from splitbrain.errors import HistoryError

from .field_mapping import Options, RawOption, parse, require_effect
from .history import History
from .store import load_records

SOURCE_NAME = "the records"


def from_records(records: Iterable[object], fields: RawOption = "", answers: RawOption = "") -> History:
    """Interpret the records as if they were in a file. The options are the same as for `load`."""
    return from_records_with(records, parse(fields, answers))


def from_records_with(records: Iterable[object], options: Options) -> History:
    """The same as `from_records`, with parsed options."""
    lines = [json.dumps(_as_dictionary(record), default=as_json) for record in records]
    history = load_records(SOURCE_NAME, "\n".join(lines).encode(), None, options) if lines else History()
    # `reading` is the inferred field mapping. An option that matched nothing in the records is a usage error.
    require_effect(history.reading.unused if history.reading else (), options, history.reading)
    return history


def are_records(argument: object) -> TypeGuard[Sequence[object]]:
    """Return whether the argument is a list or tuple of records with named fields."""
    return isinstance(argument, list | tuple) and all(_fields(record) is not None for record in argument)


def _fields(record: Any) -> Mapping[Any, Any] | None:
    """The fields of a dictionary, a dataclass or a named tuple; None for anything else."""
    if isinstance(record, Mapping):
        return record
    if is_dataclass(record) and not isinstance(record, type):
        return {field.name: getattr(record, field.name) for field in fields_of(record)}
    return record._asdict() if isinstance(record, tuple) and hasattr(record, "_asdict") else None


def _as_dictionary(record: object) -> Mapping[Any, Any]:
    fields = _fields(record)
    if fields is None:
        raise HistoryError(f"{record!r} is not a record: pass one dictionary of named fields per operation")
    return fields


def as_json(value: Any) -> object:
    """Convert a value that JSON cannot represent: an enum to its name, a set to a list, an unknown type to its repr."""
    if isinstance(value, Enum):
        return value.name
    if isinstance(value, set | frozenset):
        return sorted(value, key=repr)
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, bytes):
        with suppress(UnicodeDecodeError):
            return value.decode()
    if (found := _fields(value)) is not None:
        return found
    if hasattr(value, "tolist"):  # NumPy scalars and arrays
        return value.tolist()
    return repr(value)
