"""Parses text tables into records: CSV, TSV, spreadsheet exports, and tables that a program has printed.

    client,op,args.value
    1,write,3                gives {"client": 1, "op": "write", "args": {"value": 3}}

`header_of` detects the delimiter and the header line, `rows` yields the records, and `cell_of` gives each cell a type.
"""

import csv
import json
import re
from ast import literal_eval
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from io import StringIO
from itertools import islice, zip_longest
from typing import Any, Final

import msgspec

from ..field_names import NAMES
from ..vocabulary import normalize_name, words
from .lines import UNDECODABLE, Record, Source, ignored_line_warnings
from .times import ROUNDED

NULL_SPELLINGS: Final = words(r"null None none nil NULL NaN nan NA <NA> NaT N/A undefined \N") | {""}
"""The spellings of an empty cell."""

_MIN_COLUMNS: Final = 3
"""The fewest columns of a history: the client, the operation and the time."""

_BOXES: Final = str.maketrans("│┆║─═┌┬┐├┼┤└┴┘╞╪╡", "|||--++++++++++++")
_BOXED: Final = re.compile(r"(?m)^\s*[│║┌├╞─═]")
_CELL_CACHE_SIZE: Final = 1 << 16
"""The size of the cache of parsed cells. Most cells repeat."""
_MAX_CELL_CHARS: Final = 2**31 - 1
_COMMENT: Final = re.compile(r'\s*"?(?:#|//|--|%|;)')
_FOOTER: Final = re.compile(r"```|\(?\d+ rows?\b")
# Matches a note above the table, such as `# initial value 0`.
_INITIAL: Final = re.compile(r"""(?i)\binitial(?:ly|[ _-]?value|[ _-]?state)?\s*(?:is|[:=])?\s*(-?\d+\b|"[^"\n]*")""")


def header_of(text: str) -> tuple[str, int] | None:
    """Return the table's delimiter and its header line (from 0), or None if the text is not a table.

    Earlier lines with too few cells, such as a title, are skipped. A comment is the header if data follows, as in
    NumPy.
    """
    first_lines = [*islice(_lines(text), 20)]
    lines = {number: line for number, line in enumerate(first_lines) if line.strip() and not _COMMENT.match(line)}
    # Delimiters inside quotes and brackets do not count.
    unquoted_lines = [re.sub(r'"[^"]*"|\[[^][]*\]|\{[^{}]*\}', "", line) for line in lines.values()]
    for delimiter in sorted(",\t;|", key=lambda candidate: _frequency(candidate, unquoted_lines), reverse=True):
        for number, line in lines.items():
            cells = [cell.strip() for cell in line.split(delimiter) if cell.strip()]
            if len(cells) >= _MIN_COLUMNS:
                counts = [text_line.count(delimiter) for text_line in first_lines]
                # A line with a number is data. Its header is the first line with as many delimiters.
                return delimiter, counts.index(counts[number]) if any(map(str.isdecimal, cells)) else number
    # Any prose has spaces, so they delimit cells only if the header names an operation (`f`) and a client.
    names = {normalize_name(cell)[0] for cell in next(iter(lines.values()), "").split()}
    is_header = len(names) >= _MIN_COLUMNS and all(names & words(NAMES[meaning]) for meaning in ("f", "client"))
    return (" ", min(lines)) if is_header else None


def _frequency(delimiter: str, lines: list[str]) -> tuple[int, int]:
    """Score a delimiter: the number of lines that it splits into enough cells, then its highest count in one line.

    A real delimiter is in every line, whereas the many commas of `values (1, 10), (2, 20)` are only in some.
    """
    counts = [line.count(delimiter) for line in lines]
    return sum(count >= _MIN_COLUMNS - 1 for count in counts), max(counts, default=0)


def rows(source: Source, text: str) -> Iterator[Record]:
    """Yield the rows as records, parsing cells with `cell_of` and setting `source.number` to each row's line.

    Raises `HistoryError` for a row that is longer than the header, and for a table with elided rows.
    """
    if _BOXED.search(text[:10_000]):
        text = text.translate(_BOXES)
    detected = header_of(text)
    if not detected:
        return

    delimiter, header_index = detected
    lines = [*_lines(text)]
    comment_lines = []
    csv.field_size_limit(_MAX_CELL_CHARS)
    if initial := _INITIAL.search("".join(lines[:header_index])):
        yield {"initial": value_of(initial[1])}

    reader = csv.reader(lines[header_index:], delimiter=delimiter, skipinitialspace=True)
    try:
        header = next(reader)  # The header may repeat in concatenated files.
        names = [name.strip("# ") for name in header]
        first_row = "".join(lines[header_index + 1 : header_index + 2])
        is_indented = delimiter == lines[header_index][0] == " "
        if is_indented and len(first_row.split()) > sum(map(bool, names)):
            names = ["", *filter(None, names)]  # pandas prints an index column without a name.
        has_dotted_names = any("." in name for name in names)
        source.number = header_index + 1 + reader.line_num
        names = _unique_names(names, delimiter)
        parsed_cells = _CellCache(delimiter)
        separator = separator_of(lines[header_index], delimiter)
        # `source.number` is the line on which the next row starts.
        for row in reader:
            # A multi-line row may be an unclosed quote, so parse it again strictly.
            if source.number < header_index + reader.line_num:
                next(csv.reader(lines[source.number - 1 : header_index + reader.line_num], reader.dialect, strict=True))
            cells = [*map(str.strip, row)]
            # Fast path: most rows can skip the tests for comments, horizontal rules and footers.
            is_clearly_record = (
                len(row) == len(names) and delimiter != " " and any(map(str.isalnum, cells)) and row != header
            )
            if not is_clearly_record and _is_comment(row, len(names)):
                comment_lines.append(source.number)
            elif is_clearly_record or (row != header and _has_record(source, row, len(names), delimiter)):
                record = dict(zip(names, map(parsed_cells.__getitem__, cells), strict=False))
                line = lines[source.number - 1]
                if cells != row:
                    record |= _quoted_with_spaces(zip(names, row, strict=False), record, line)
                record.pop("", None)
                # Record spellings that parsing loses, because `1.10` and `1.1` may turn out to be different strings.
                if not parsed_cells.spelled.isdisjoint(cells):
                    source.note_spellings(zip(names, cells, strict=False), record)
                if separator and (cells != row or f"{separator} " in line or line[0] == " "):
                    source.note_spaces(zip(names, _with_leading_spaces(row, line, separator), strict=False), record)
                yield nested(record) if has_dotted_names else record
            source.number = header_index + 1 + reader.line_num
    except csv.Error as error:
        raise source.error_here(f"malformed table: {error}: close each quotation mark in this row") from None
    source.warnings += ignored_line_warnings(comment_lines)


def separator_of(header: str, delimiter: str) -> str:
    """Return the text between all names of the header, such as `, `, or "" if the columns are aligned with spaces."""
    for separator in (delimiter, f"{delimiter} "):
        if delimiter != " " and all(name == name.strip() for name in header.rstrip().split(separator)):
            return separator
    return ""


def _with_leading_spaces(row: list[str], line: str, separator: str) -> Iterator[str]:
    """Restore the spaces that `csv` has skipped before unquoted cells, except for that of the separator."""
    delimiter, padding = re.escape(separator[0]), separator[1:]
    starts = re.findall(rf'(?:^|{delimiter}{padding and " ?"})(?: *"[^"]*+(?:""[^"]*+)*+"|( *))[^{delimiter}]*', line)
    return (spaces + cell for spaces, cell in zip_longest(starts[: len(row)], row, fillvalue=""))


def _quoted_with_spaces(cells: Iterable[tuple[str, str]], record: Record, line: str) -> Record:
    """Return the strings that begin or end with spaces inside their quotes, as the `"a "` of an append may."""
    return {name: cell for name, cell in cells if record[name] == cell.strip() != cell and f'"{cell}"' in line}


class _CellCache(dict[str, Any]):
    """A cache of parsed cells. `spelled` collects the texts whose spelling is lost, such as floats and null."""

    def __init__(self, delimiter: str) -> None:
        self.delimiter = delimiter
        self.spelled: set[str] = set()

    def __missing__(self, text: str) -> Any:
        value = cell_of(text, self.delimiter)
        if text and not text.isdecimal() and not isinstance(value, str | dict):
            self.spelled.add(text)
        if isinstance(value, list | dict):  # Mutable values must not be shared between records.
            return value
        if len(self) < _CELL_CACHE_SIZE:
            self[text] = value
        return value


def _is_comment(row: list[str], width: int) -> bool:
    return 0 < len(row) < width and row[0].startswith("#") and not any(cell.strip()[:1].isdecimal() for cell in row[1:])


def _has_record(source: Source, row: list[str], width: int, delimiter: str) -> bool:
    """Whether a row is neither empty, nor a rule, nor a footer. Raises `HistoryError` if it does not fit the header."""
    cells = [*map(str.strip, row)]
    if any(cells) and {*cells} <= {"", "..", "...", "…", "·"}:
        raise source.error_here("rows are missing here: save the whole table, as with to_csv")
    if not "".join(cells).strip("-:+") or (len(row) < width and _FOOTER.match(row[0])):
        return False
    if any(cells[width:]) or (delimiter == " " and sum(map(bool, row)) < width):
        raise source.error_here(f"{len(row)} cells, but the header has {width}: quote cells that contain {delimiter!r}")
    return True


def _lines(text: str) -> Iterator[str]:
    """The lines with their ends. Unlike `str.splitlines`, a form feed or U+2028 in a cell ends no line."""
    return StringIO(text, newline="")


def _unique_names(names: list[str], delimiter: str) -> list[str]:
    """Make the column names unique, so that no column hides another.

    Unnamed columns get names too, except for a leading index column and the borders of a printed table.
    """
    unique_names: list[str] = []
    for index, name in enumerate(names):
        may_stay_unnamed = delimiter in " |" or not any(names[:index])
        needs_name = name in unique_names if name else not may_stay_unnamed
        unique_names.append(f"column {index + 1}" if needs_name else name)
    return unique_names


def cell_of(text: str, delimiter: str = ",") -> Any:
    """Parse a cell. A table cannot distinguish "5" from 5, so digit strings in lists and maps become numbers too."""
    value = value_of(text, delimiter)
    if type(value) is dict:
        return {name: _typed(item) for name, item in value.items()}
    return [*map(_typed, value)] if type(value) is list else value


def _typed(value: Any) -> Any:
    return value_of(value) if type(value) is str and value.isdecimal() else value


def nested(row: Record) -> Record:
    """Expand dotted column names, such as pandas' `args.value`, into nested records."""
    record: Record = {}
    for name, value in row.items():
        *outer, last = name.split(".")
        if outer and value is None:
            continue
        parent = record
        for part in outer:
            if parent.get(part) is None:
                parent[part] = {}
            parent = parent[part]
            if not isinstance(parent, dict):
                return row  # Both `args` and `args.value` have values, so the row stays flat.
        if value is not None or last not in parent:
            parent[last] = value
    return record


def value_of(cell: str, delimiter: str = ",") -> Any:
    """Parse a cell as null, a boolean, a number (an integer if it is whole), a collection, or otherwise a string."""
    is_integer = len(cell) < 19 and cell.isdecimal() and cell.isascii() and cell[0] != "0"
    # Timestamps rarely repeat, so integers bypass the cache.
    return int(cell) if is_integer else _value_of(cell, delimiter)


@lru_cache(1 << 16)
def _value_of(cell: str, delimiter: str) -> Any:
    if cell in NULL_SPELLINGS:
        return None
    # A shortcut for words: no JSON keyword is longer than `false`.
    if cell[0].isalpha() and len(cell) > len("false") and not cell[-1].isspace():
        return cell
    if cell[0].isdecimal():
        if ROUNDED.fullmatch(cell) or re.fullmatch(r"[0-9]+[eE][0-9]+", cell):  # an id: programs write `1e+20`
            return cell
        if re.fullmatch(r"[0-9]{1,3}(?:,[0-9]{3}){2,}", cell):
            return int(cell.replace(",", ""))
    if delimiter == ";" and re.fullmatch(r"[+-]?[0-9]+,[0-9]+", cell):
        cell = cell.replace(",", ".")  # A decimal comma.
    with suppress(*UNDECODABLE):
        value = msgspec.json.decode(cell.lower() if cell.lower() in ("true", "false") else cell)
        if "{" in cell:  # msgspec drops repeated names.
            value = json.loads(cell, object_pairs_hook=object_of)
        return int(value) if isinstance(value, float) and value.is_integer() else value
    with suppress(*UNDECODABLE, TypeError, SyntaxError, MemoryError):
        return literal_eval(cell) if cell[0] in "[({" else cell
    return cell


def object_of(pairs: list[tuple[str, Any]]) -> Record | list[list[Any]]:
    """Keep an object as a list of pairs if it repeats a name."""
    fields = dict(pairs)
    return fields if len(fields) == len(pairs) else [*map(list, pairs)]
