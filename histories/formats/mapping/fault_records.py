"""Finds the faults in a file with one record per operation, such as `client=nemesis op=kill start=5 end=9`."""

from collections.abc import Iterable
from typing import Final

from ...field_mapping import FieldMapping
from ..field_names import fields_suggesting
from ..rows.table import Table
from ..vocabulary import NEMESIS, operation, words

_DATA_OPERATIONS: Final = words("read get write put cas")


def fault_rows(mapping: FieldMapping, table: Table) -> set[int]:
    """Return the rows of the client `nemesis`, except its reads and writes, which other clients may depend on."""
    clients = table.first_filled(client_field(mapping, table.raw))
    if NEMESIS not in clients:
        return set()
    records = enumerate(zip(clients, table.first_filled(mapping.fields.get("f", ())), strict=True))
    return {row for row, (client, f) in records if client == NEMESIS and f and is_fault_name(f)}


def client_field(mapping: FieldMapping, fields: Iterable[str]) -> list[str]:
    """Return the client's field in a list, or []. The layout is inferred before the client, so the name may decide."""
    return [*mapping.fields.get("client", ())][-1:] or fields_suggesting("client", fields)[:1]


def is_fault_name(f: object) -> bool:
    return operation(str(f)) not in _DATA_OPERATIONS
