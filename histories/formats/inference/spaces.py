"""Asks whether the spaces around an unquoted key or value belong to it.

    0,write,x,a ,0,1          "a " may differ from "a"
    0 ,read  ,x ,a  ,0 ,1     the spaces align the columns

A side of the cells is padded if the operation names, clients or times have spaces on that side too.
"""

from typing import Final

from ...field_mapping import SPACES, Options
from ..rows.table import Table
from .builder import MappingBuilder

_DATA: Final = ("key", "input", "value", "output", "expected", "new", "rows")
_NO_DATA: Final = ("f", "type", "client", "time", "call", "return", "duration")


def ask_about_spaces(builder: MappingBuilder, table: Table) -> None:
    """Restore the spaces that the parser has removed if the user has said so, and otherwise offer that."""
    for field, texts in cells_to_restore(builder, table).items():
        table.replace_cells(field, texts)


def cells_to_restore(builder: MappingBuilder, table: Table) -> dict[str, dict[int, str]]:
    """Return the texts, by field and row, whose spaces are declared to be data. Ask if nothing is declared."""
    if not any(text != text.strip() for texts in table.source.spellings.values() for text in texts.values()):
        return {}
    others = {text for field in builder.fields_for(*_NO_DATA) for text in table.cells_with_spaces(field).values()}
    texts_by_field = {}
    for field in builder.fields_for(*_DATA):
        cells = table.cells_with_spaces(field)
        # Spaces in every row, also in those without a value, are padding too.
        is_in_every_row = len(cells) == len(table.lines) and any(map(str.isspace, cells.values()))
        padded = {*others, *cells.values()} if is_in_every_row else others
        for strip in (str.lstrip, str.rstrip):
            if any(strip(text) != text for text in padded):
                cells = {row: strip(text) for row, text in cells.items()}
        if texts := {row: text for row, text in cells.items() if text != text.strip()}:
            texts_by_field[field] = texts
    if not texts_by_field:
        return {}

    declared = builder.user_meaning("", SPACES)
    builder.spellings[SPACES] = declared or "null"
    if not declared:
        option = "answers", SPACES
        choices: dict[str, Options] = {"padding": {option: "null"}, "a part of it": {option: "value"}}
        example = next(text for texts in texts_by_field.values() for text in texts.values())
        builder.ask(f"what the spaces around a value such as {example[:40]!r} are", choices)
    return texts_by_field if declared == "value" else {}
