"""Records in a table of text: CSV, TSV, and what spreadsheets make of them."""

import csv
import re
from ast import literal_eval
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final

import msgspec

from ..inference.field_names import NAMES
from ..vocabulary import normal
from .lines import Source
from .times import ROUNDED

DELIMITERS: Final = ",\t;|"

NOTHING: Final = frozenset(
    ("", "null", "None", "none", "nil", "NULL", "NaN", "nan", "NA", "<NA>", "NaT", "N/A", "undefined", r"\N")
)
"""What people and pandas write into a cell that is empty."""

_TRUTHS: Final = {"true": True, "false": False}
_HEXADECIMAL: Final = re.compile(r"[0-9]+[eE][0-9]+")
"""What looks like a number with an exponent. Programs write the sign of that, as in `1e+20`, so it is an id."""

_THOUSANDS: Final = re.compile(r"[0-9]{1,3}(?:,[0-9]{3}){2,}")
_COMMA: Final = re.compile(r"[+-]?[0-9]+,[0-9]+")


def header_of(text: str) -> tuple[str, int] | None:
    """The delimiter of the table in the text, and the line (from 0) of its header; None if there is no table.

    Lines above it that have fewer cells, such as a title, are no header.
    """
    beginning = text.splitlines()[:20]
    lines = ["" if _COMMENT.match(line) else line for line in beginning]
    bare = [re.sub(r'"[^"]*"|\[[^][]*\]|\{[^{}]*\}', "", line) for line in lines]
    for delimiter in sorted(DELIMITERS, key=lambda each: -max((line.count(each) for line in bare), default=0)):
        for number, line in enumerate(lines):
            cells = [cell for cell in line.split(delimiter) if cell.strip()]
            if len(cells) >= _LEAST:
                return delimiter, _commented(beginning[:number], line, delimiter, number)
    names = {normal(cell)[0] for cell in next(filter(str.strip, lines), "").split()}
    is_header = all(not names.isdisjoint(NAMES[meaning].split()) for meaning in ("f", "client"))
    return (" ", lines.index(next(filter(str.strip, lines)))) if is_header and len(names) >= _LEAST else None


def _commented(above: Sequence[str], line: str, delimiter: str, number: int) -> int:
    """Where the header is: a comment above this line if that is data, as numpy writes it, else the line itself."""
    if not any(cell.strip().isdecimal() for cell in line.split(delimiter)):
        return number
    found = (number for number, each in enumerate(above) if each.count(delimiter) == line.count(delimiter))
    return next(found, number)


_BELOW: Final = re.compile(r"#|```|\(?\d+ rows?\b")
"""Comments among the rows, and how many there are, as databases write it below them."""

_COMMENT: Final = re.compile(r'\s*"?(?:#|//|--|%|;)')


_INITIAL: Final = re.compile(
    r"""\binitial(?:ly|[ _-]?value|[ _-]?state)?\s*(?:is|[:=])?\s*(-?\d+\b|"[^"\n]*")""", re.IGNORECASE
)
"""What people write above a table of what objects held at first."""

_LEAST: Final = 3
"""How many columns a history has at least: who, what and when."""


_MISSING: Final = frozenset(("", "..", "...", "…", "·"))
"""What is printed in place of the middle of a long table."""

_BOXES: Final = str.maketrans("│┆║─═┌┬┐├┼┤└┴┘╞╪╡", "|||--++++++++++++")
"""What databases draw tables with."""


def rows(source: Source, text: str) -> Iterator[dict[str, Any]]:
    """The rows as records. While one is looked at, `source.number` is the line on which it begins.

    Cells without a value are None. Numbers are numbers, whole ones integers even if a column of pandas made them
    floats; what looks like a list is one. Raises `HistoryError` for a row that is longer than the header.
    """
    text = text.translate(_BOXES)
    found = header_of(text)
    if found is None:
        return
    delimiter, first = found
    lines = text.splitlines(keepends=True)
    if said := _INITIAL.search("".join(lines[:first])):
        yield {"initial": value_of(said[1])}
    lines = lines[first:]
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True)
    try:
        header = next(reader)  # which comes again where files were put together
        names = [name.strip("# ") for name in header]
        if delimiter == " " and lines[0][0] == " " and len("".join(lines[1:2]).split()) > len([*filter(None, names)]):
            names = ["", *filter(None, names)]  # above the numbers of the rows, as pandas prints them
        has_inner = any("." in name for name in names)
        source.number = first + 1 + reader.line_num
        for cells in reader:
            is_line = all(set(cell.strip()) <= {"-", ":", "+"} for cell in cells)  # as Markdown and databases draw it
            is_comment = (
                is_line or cells == header or (len(cells) < len(names) and cells[:1] and _BELOW.match(cells[0]))
            )
            if _MISSING.issuperset(map(str.strip, cells)) and any(cells):
                raise source.blame("rows are missing here: save the whole table, as with to_csv")
            if any(map(str.strip, cells)) and not is_comment:
                is_short = delimiter == " " and len([*filter(None, cells)]) < len(names)
                if is_short or (len(cells) > len(names) and any(map(str.strip, cells[len(names) :]))):
                    raise source.blame(
                        f"{len(cells)} cells, but the header names {len(names)}: quote what has a {delimiter!r}"
                    )
                typed = [value_of(cell.strip(), delimiter) for cell in cells]
                row = {name: value for name, value in zip(names, typed, strict=False) if name}
                yield nested(row) if has_inner else row
            source.number = first + 1 + reader.line_num
    except csv.Error as error:
        raise source.blame(f"no table: {error}") from None


def nested(row: dict[str, Any]) -> dict[str, Any]:
    """The row with records in it, where columns are called as pandas calls the fields of those: `args.value`."""
    found: dict[str, Any] = {}
    for name, value in row.items():
        *outer, last = name.split(".")
        if outer and value is None:
            continue
        held = found
        for each in outer:
            if held.get(each) is None:
                held[each] = {}
            if not isinstance(held := held[each], dict):
                return row
        if value is not None or last not in held:
            held[last] = value
    return found


def value_of(cell: str, delimiter: str = ",") -> Any:
    """The value that a text stands for: null, a truth, a number, a list, or the text itself."""
    if len(cell) <= _DIGITS and cell.isdecimal() and cell.isascii() and cell[0] != "0":
        return int(cell)  # as most are: times, which seldom come again
    return _value_of(cell, delimiter)


_DIGITS: Final = 18
"""Numbers with so many digits have 64 bits at most."""


@lru_cache(1 << 16)
def _value_of(cell: str, delimiter: str) -> Any:
    if cell in NOTHING:
        return None
    if cell.lower() in _TRUTHS:
        return _TRUTHS[cell.lower()]
    if ROUNDED.fullmatch(cell) or _HEXADECIMAL.fullmatch(cell):  # no number any more, or none yet
        return cell
    if _THOUSANDS.fullmatch(cell):
        return int(cell.replace(",", ""))
    if delimiter == ";" and _COMMA.fullmatch(cell):
        cell = cell.replace(",", ".")
    with suppress(msgspec.DecodeError, RecursionError):
        value = msgspec.json.decode(cell.encode())
        return int(value) if isinstance(value, float) and value.is_integer() else value
    if cell[0] in "[({":
        with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
            return literal_eval(cell)
    return cell
