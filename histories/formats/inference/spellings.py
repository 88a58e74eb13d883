"""Distinguishes table cells whose different spellings parse to one value.

CSV has no types, so `1.1` and `1.10` parse to one number, and `NA` and `None` both parse to null. If they are really
two keys, merging them causes false violations. If they are two values, it hides stale reads.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, Final

from ...field_mapping import option_token
from ..mapping.layout import functions_of
from ..parsers.printed import unquoted
from ..parsers.tables import cell_of, value_of
from ..rows.table import Table
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS
from .builder import MappingBuilder

_VALUE_MEANINGS: Final = ("input", "value", "output", "expected", "new")


def infer_spellings(builder: MappingBuilder, table: Table) -> None:
    """Decide which spellings of one number, boolean or null are different keys, clients or values.

    They differ if updates use both. Otherwise it is ambiguous, because one program may reformat what another wrote.
    """
    if not table.source.spellings:  # The parser saves the original text of cells that it converted.
        return
    row_kinds = [builder.names.get(f) for f in functions_of(builder.build(), table)]
    for field in builder.fields_for("key", "client"):
        _infer_for_identifiers(builder, table, field, row_kinds)
    _infer_for_values(builder, table, row_kinds)


def _infer_for_identifiers(builder: MappingBuilder, table: Table, field: str, row_kinds: Sequence[str | None]) -> None:
    in_operations = _texts(table, [field], [bool(kind) for kind in row_kinds]) - {""}
    for value, spellings in _values_with_several_spellings(in_operations):
        in_updates = _texts(table, [field], [kind in MUTATING_OPS for kind in row_kinds])
        _decide(builder, table, [field], value, spellings, updates_use_all=spellings <= in_updates)


def _infer_for_values(builder: MappingBuilder, table: Table, row_kinds: Sequence[str | None]) -> None:
    fields = builder.fields_for(*_VALUE_MEANINGS)
    written = _texts(table, builder.fields_for("input", "value", "new"), _write_mask(builder, table, row_kinds)) - {""}
    read = _texts(table, builder.fields_for("output", "value"), [kind in READ_OPS for kind in row_kinds])
    if "add" in row_kinds:
        for text, elements in lists_with_digit_strings(read):
            _decide(builder, table, fields, elements, {text}, updates_use_all=False)

    for value, spellings in _values_with_several_spellings(written | read):
        written_spellings = spellings & written
        # pandas turns 1 into 1.0 in a column with gaps.
        is_reformatted_integer = len(written_spellings) == 1 and isinstance(value, int)
        if not written_spellings or is_reformatted_integer:
            continue
        texts = written_spellings if value is None else spellings
        _decide(builder, table, fields, value, texts, updates_use_all=written_spellings == spellings - {""})


def lists_with_digit_strings(texts: set[str]) -> list[tuple[str, list[Any]]]:
    """Return the cells such as `["5"]` with their elements, if a list such as `[4]` has numbers without quotes."""
    cells = {text: unquoted(text) if text[:1] == '"' else text for text in sorted(texts)}  # Logs quote a whole list.
    if not any(re.search(r"""["']\d+["']""", cell) for cell in cells.values()):
        return []
    lists = {text: value for text, cell in cells.items() if type(value := value_of(cell)) is list}
    if not any(int in map(type, elements) for elements in lists.values()):
        return []
    return [(text, elements) for text, elements in lists.items() if elements != cell_of(cells[text])]


def _write_mask(builder: MappingBuilder, table: Table, row_kinds: Sequence[str | None]) -> list[bool]:
    """Return for each row whether it has a written value. A completion's value is a response instead."""
    writes = MUTATING_OPS - COUNTER_OPS - {"delete", "acquire", "release", "transfer"}
    if not builder.invocations:  # Each record is a whole operation.
        return [kind in writes for kind in row_kinds]
    rows = zip(row_kinds, table.joined(builder.fields_for("type")), strict=True)
    return [kind in writes and option_token(event_type) in builder.invocations for kind, event_type in rows]


def _texts(table: Table, fields: Sequence[str], row_mask: Sequence[bool]) -> set[str]:
    """Return the distinct unparsed cells of these fields in the selected rows."""
    return {
        text for field in fields for text, selected in zip(table.spellings_of(field), row_mask, strict=True) if selected
    }


def _values_with_several_spellings(texts: Iterable[str]) -> list[tuple[Any, set[str]]]:
    by_value = defaultdict(set)
    for text in sorted(texts):
        value = value_of(text)
        if not isinstance(value, list | dict | tuple | set):
            by_value[type(value), value].add(text)
    return [(value, spellings) for (_, value), spellings in by_value.items() if len(spellings) > 1]


def _decide(
    builder: MappingBuilder, table: Table, fields: Sequence[str], value: Any, texts: set[str], *, updates_use_all: bool
) -> None:
    """Decide whether each non-canonical spelling means the value, or stays a distinct string (meaning `value`)."""
    if updates_use_all and len(texts) > 1 and not isinstance(value, int):  # 1 and 1.0 are equal in most programs.
        meanings = ["value"]
    elif value is None:
        meanings = ["value", "null"]
    else:
        meanings = ["decoded", "value"]  # `decoded` is the parsed value. The first meaning is the default.

    canonical = "" if value is None or type(value) is list else option_token(value)
    for text in sorted(texts - {canonical}):
        token = option_token(text)
        meaning = builder.user_meaning("", token) or builder.choose_meaning(token, meanings)  # "": for any operation
        builder.spellings[token] = meaning
        if meaning == "value":
            table.reinterpret(fields, text, value if type(value) is list else text)


def fields_with_blank_errors(builder: MappingBuilder, table: Table) -> list[str]:
    """Return the error fields that have both empty cells and words such as `None`. A table parses both as null."""
    if not table.source.spellings or builder.fields_for("outcome"):
        return []
    fields = []
    for field in builder.fields_for("error"):
        cells = zip(table.spellings_of(field), table.column(field), strict=True)
        nulls = {text for text, value in cells if value is None}
        if nulls > {""} and table.types.get(field, set()) <= {str, int}:
            fields.append(field)
    return fields
