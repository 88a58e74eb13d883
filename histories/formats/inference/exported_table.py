"""Maps the columns of a saved `History.to_pandas()`.

The event positions in `call` and `return` give the order, and `outcome` already reflects each error. But a coarse
history orders equal timestamps arbitrarily, and a saved table does not say whether its history was coarse.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

from ...field_mapping import Ambiguity, UnsupportedChoice, field_option
from ..field_names import UNRESOLVED
from ..rows.table import Table
from .builder import MappingBuilder

ORDER_OF_TIES: Final = Ambiguity(
    "the order of events with equal timestamps",
    {
        "as in `call` and `return`": {**field_option("call", "call"), **field_option("return", "return")},
        "concurrent": {**field_option("call", "invoked"), **field_option("return", "completed")},
    },
    only_excuses=True,
)

_OF_UNRESOLVED_FILE: Final = Ambiguity(
    "the questions that the original file left open",
    {"as they were guessed": field_option("none", UNRESOLVED)},
    UnsupportedChoice("other answers", "check the original file instead"),
)

_MEANINGS: Final = {
    "process": "client",
    **{column: column for column in ("f", "key", "input", "output", "outcome", "call", "return", "node")},
    **dict.fromkeys(("index", "invoked", "completed", "error", UNRESOLVED), "none"),
}


def map_exported_table(builder: MappingBuilder, table: Table) -> None:
    """Add an option for each column that the user has not mapped."""
    has_stated_times = builder.is_user_specified("call") or builder.is_user_specified("return")
    if not has_stated_times and "completed" in table:
        is_excerpt = table.count_times(()) is not None  # The ties may be in the rest of the file.
        if is_excerpt or orders_ties({name: table.column(name) for name in _MEANINGS if name in table}):
            builder.ambiguities[ORDER_OF_TIES.subject] = ORDER_OF_TIES
    if UNRESOLVED in table and ("none", UNRESOLVED) not in builder.options:
        builder.ambiguities[_OF_UNRESOLVED_FILE.subject] = _OF_UNRESOLVED_FILE

    mapped = {name if flag == "none" else text.partition(":")[0] for (flag, name), text in builder.options.items()}
    options = {**field_option("rounded")}
    for column, meaning in _MEANINGS.items():
        if column in table and column not in mapped:
            options |= field_option("none" if builder.is_user_specified(meaning) else meaning, column)
    builder.options = {**options, **builder.options}


def orders_ties(columns: Mapping[Any, Sequence[Any]]) -> bool:
    """Whether the positions put a return before another process's call that has the same timestamp."""
    first_returns = defaultdict[Any, dict[Any, float]](dict)  # time -> process -> position
    for process, position, time in zip(columns["process"], columns["return"], columns["completed"], strict=True):
        if isinstance(position, int | float):
            first_returns[time][process] = min(position, first_returns[time].get(process, position))
    return any(
        other != process and returned < position
        for process, position, time in zip(columns["process"], columns["call"], columns["invoked"], strict=True)
        if isinstance(position, int | float)
        for other, returned in first_returns.get(time, {}).items()
    )
