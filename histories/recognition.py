"""Distinguishes history files from results, settings and notes in the same folder."""

import os
from typing import Final

from splitbrain.errors import HistoryError

from . import files
from .field_mapping import NO_OPTIONS
from .formats.detect import has_operations
from .store import load_with
lazy from .formats.field_names import candidate_meanings
lazy from .formats.parsers.records import fields_of, head_records
lazy from .formats.vocabulary import OPERATIONS, operation

HEAD_BYTES: Final = 1 << 20
"""The number of leading bytes used to detect the format."""

_RECORD_SUFFIXES: Final = (".csv", ".jsonl", ".ndjson", ".tsv")
_SQL_KEYWORDS: Final = frozenset({"begin", "commit", "select", "insert", "update", "delete"})


def may_be_history(path: str) -> bool:
    """Return whether the file is a history, or resembles a malformed one. A check must not silently skip such a file.

    Raises `HistoryError` if it cannot be read.
    """
    head = files.read(path, HEAD_BYTES)
    if files.is_bincode(path, head) or (head.strip() and has_operations(path, head)):
        return True
    return _resembles_history(path, head) or _has_operations_when_loaded(path)


def _resembles_history(path: str, head: bytes) -> bool:
    """Whether records name operations, or clients and calls; or whether a file that should have records has none."""
    records = head_records(head)
    if not records:
        return os.path.splitext(path)[1].lower() in _RECORD_SUFFIXES
    fields = [field for record in records for field in fields_of(record)]
    # The roles that the field names suggest: `f` is the operation name, and `call` the start time.
    meanings = {meaning for name, _ in fields for meaning in candidate_meanings(name)}
    words = {value.split()[0].lower() for _, value in fields if isinstance(value, str) and value.strip()}
    names_operations = any(word in _SQL_KEYWORDS or operation(word) in OPERATIONS for word in words)
    has_clients = "client" in meanings
    return (names_operations and (has_clients or "f" in meanings)) or (has_clients and "call" in meanings)


def _has_operations_when_loaded(path: str) -> bool:
    try:
        return len(load_with(path, None, NO_OPTIONS)) > 0
    except HistoryError:
        return False
