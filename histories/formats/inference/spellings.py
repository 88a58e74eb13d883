"""Distinguishes table cells whose different spellings parse to one value: `1.1` and `1.10`, `NA` and `None`."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, Final

from ...field_mapping import option_token
from ..mapping.layout import functions_of
from ..parsers.tables import value_of
from ..rows.table import Table
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS
from .draft import MappingBuilder

_VALUES: Final = ("input", "value", "output", "expected", "new")


def infer_spellings(draft: MappingBuilder, table: Table) -> None:
    """Decide which spellings of one number, boolean or null are different keys, clients or values.

    They differ if updates use both. Otherwise it is ambiguous, because one program may reformat what another wrote.
    """
    if not table.source.spellings:
        return
    kinds = [draft.names.get(f) for f in functions_of(draft.reading(), table)]
    changes = [kind in MUTATING_OPS for kind in kinds]
    for field in draft.having("key", "client"):
        cells = [each for each in zip(table.spelled(field), changes, kinds, strict=True) if each[2]]
        for value, spellings in _alike(text for text, _, _ in cells if text):
            are_used = spellings <= {text for text, is_change, _ in cells if is_change}
            _decide(draft, table, [field], value, spellings, is_sure=are_used)
    fields, writes = draft.having(*_VALUES), MUTATING_OPS - COUNTER_OPS - {"delete", "acquire", "release", "transfer"}
    is_write_row = [kind in writes for kind in kinds]
    if draft.invocations:  # A completion's value is a response, not a written value.
        types = table.joined(draft.having("type"))
        is_write_row = [
            is_write and option_token(each) in draft.invocations
            for is_write, each in zip(is_write_row, types, strict=True)
        ]
    written = _texts(table, draft.having("input", "value", "new"), is_write_row) - {""}
    read = _texts(table, draft.having("output", "value"), [kind in READ_OPS for kind in kinds])
    for value, spellings in _alike(written | read):
        written_spellings = spellings & written
        if len(written_spellings) > 1 or (
            written_spellings and not isinstance(value, int)
        ):  # pandas turns 1 into 1.0 in a column with gaps.
            _decide(
                draft,
                table,
                fields,
                value,
                written_spellings if value is None else spellings,
                is_sure=written_spellings == spellings - {""},
            )


def _texts(table: Table, fields: Sequence[str], rows: Sequence[bool]) -> set[str]:
    return {text for field in fields for text, is_in in zip(table.spelled(field), rows, strict=True) if is_in}


def _alike(texts: Iterable[str]) -> list[tuple[Any, set[str]]]:
    """Return each value that has several spellings among the texts, with those spellings."""
    by_value = defaultdict(set)
    for text in sorted({*texts}):
        if not isinstance(value := value_of(text), list | dict | tuple | set):
            by_value[type(value), value].add(text)
    return [(value, spellings) for (_, value), spellings in by_value.items() if len(spellings) > 1]


def _decide(
    draft: MappingBuilder, table: Table, fields: Sequence[str], value: Any, texts: set[str], *, is_sure: bool
) -> None:
    """Decide whether each non-canonical spelling means the value, or stays a distinct string."""
    possible = ["value", "null"] if value is None else ["decoded", "value"]
    for text in sorted(texts - {"" if value is None else option_token(value)}):
        is_apart = is_sure and not isinstance(value, int) and len(texts) > 1  # 1 and 1.0 are equal in most programs
        token = option_token(text)
        meaning = draft.given_meaning("", token) or draft.meaning(token, ["value"] if is_apart else possible)
        draft.spellings[token] = meaning
        if meaning == "value":
            table.keep_text(fields, text)
