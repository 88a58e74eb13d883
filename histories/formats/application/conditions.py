"""Writes whose conditions stand in fields, and the tags that a store gives to its objects.

A write with a condition gets the name that models have for it. Tags join inputs and answers last, so that all steps
before see plain values.
"""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from ...columns import numbered
from ...history import History
from ...operation import Value
from ..vocabulary import CONDITIONAL, is_blank

if TYPE_CHECKING:
    from .operations import Cells

PUTS: Final = frozenset({"put", "write", "insert"})
"""The operations that a condition turns into `create`, `put-if` or `cas`."""


def tag_of(cell: Any) -> Any:
    """The tag in a cell, without the quotes of HTTP; None if there is none. Digits are a number in any notation."""
    if type(cell) is not str:
        return cell
    text = cell.removeprefix("W/").strip('"')
    is_number = text.isascii() and text.isdecimal() and len(text) < 20 and text == str(int(text))
    return int(text) if is_number else None if is_blank(text) else text


def is_set(cell: Any) -> bool:
    """Whether a flag such as `nx` is on."""
    return not is_blank(cell) and cell not in (False, "false", "False", "no", "0")


def conditional_names(cells: "Cells") -> Iterator[tuple[int, str]]:
    """Each operation that has a condition, with its name. Raises `HistoryError` for one that no model has."""
    is_shared = cells.fields("ifabsent") == cells.fields("ifmatch")  # then the tag 0 stands for a missing object
    expected = cells.asked(*["expected"] * ("cas" not in cells.kinds))
    rows = zip(cells.kinds, cells.asked("ifabsent"), map(tag_of, cells.asked("ifmatch")), expected, strict=True)
    flags = set()
    for row, (kind, flag, tag, old) in enumerate(rows):
        is_new = tag == 0 if is_shared else is_set(flag)
        if kind in PUTS and is_new:
            flags.add(str(tag_of(flag)).lower())
            if len(flags) > 1:
                why = f"`{cells.fields('ifabsent')[0]}` has the conditions {' and '.join(sorted(flags))}"
                raise cells.table.blame(cells.layout.asked[row], f"{why}: only one can mean that the key is missing")
            yield row, "create"
        elif tag is not None and kind in PUTS | {"delete"}:
            yield row, "delete-if" if kind == "delete" else "put-if"
        elif kind in PUTS and not is_blank(old):
            yield row, "cas"


def with_tags(history: History, cells: "Cells", order: Sequence[int]) -> History:
    """The history with its tags in inputs and answers. `order` has the place of each operation among the cells."""
    if len(history) != len(order):
        raise cells.table.blame(0, "some operations have no key: with tags, each one needs its key")
    columns, conditions, tags = history.columns, cells.asked("ifmatch"), cells.answered("tag")
    is_echo = cells.fields("tag") == cells.fields("ifmatch") and not cells.reading.invocations
    values = [*columns.values]
    inputs, outputs = ([values[number] for number in each] for each in (columns.input, columns.output))
    for row, place in enumerate(order):
        kind, tag = cells.kinds[place], tag_of(tags[place])
        if kind in ("put-if", "delete-if") and (condition := tag_of(conditions[place])) is not None:
            inputs[row] = condition if kind == "delete-if" else (condition, inputs[row])
        if columns.outcome[row]:
            continue
        if kind in ("get", "read"):
            is_missing = tag in (None, 0) and outputs[row] in (None, "" if tag == 0 else None)
            outputs[row] = None if is_missing else (outputs[row], tag)
        elif kind in PUTS | CONDITIONAL and outputs[row] is not False:
            outputs[row] = None if is_echo or kind == "delete-if" else tag
    numbers: dict[Value, int] = {None: 0}
    given, answered = (numbered(each, values, numbers) for each in (inputs, outputs))
    return history.with_columns(replace(columns, input=given, output=answered, values=values))
