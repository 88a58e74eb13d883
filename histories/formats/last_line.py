"""Tells from the text alone whether a file's last line is whole, if it has no line break.

    {"client": 1, "op": "read", "value": 10}     whole: its brackets are closed
    {"client": 1, "op": "re                      truncated: they are not
    1,read                                       truncated, if every other line has at least two more fields
    1,read,x,10                                  doubtful: 10 may be the start of 1037

`../truncation.py` decides what follows from that.
"""

import re
from itertools import product
from typing import Any, Final

from msgspec import Struct

from ..history import History
from .detect import is_edn
from .parsers.lines import CUT_OFF, Record, complete_fields
lazy from .field_names import fields_suggesting
lazy from .parsers.records import head_records
lazy from .parsers.yaml_lists import is_yaml

_SAMPLE_BYTES: Final = 1 << 12
"""The length of the text at each end of the file with which the last line is compared."""

_TOKEN: Final = rb'"(?:[^"\\]|\\.)*+"?|[][(){},;|=\t]'
"""Matches a string, a bracket or a delimiter."""
_OPENING: Final = rb'(?:#\S+\s*)?\{\s*(?:[":]|\Z)'
"""Matches the start of an object in JSON or a map in EDN."""
_DELIMITERS: Final = b",;|=\t"
_CLOSED_END: Final = rb'(?:[])}|]|\w")[\s,;]*\Z'
_KEYWORD_END: Final = rb"(?i)[,;|=\t] *(?:nil|null|true|false|ok|success)\Z"
_NO_RECORD: Final = r"\s*(?:#|```|\(\d+ rows?\)|\+-|[└╚])"
"""Matches a comment, or the footer of a table."""
_MANY_LINES: Final = 50
"""If this many lines have a field, a last line without it is truncated. In a shorter file, it may be optional."""


class OpenLine(Struct, frozen=True):
    """A last line that is not certainly whole."""

    start: int
    """The offset of its record."""
    number: int
    damage: str = ""
    """The sign that the line is truncated, or "" if it may be whole."""
    last_word: str = ""
    """Its last field, if that is a single word and no further field can be missing."""


def open_line(data: bytes) -> OpenLine | None:
    """Return the last line, unless it has a line break, is certainly whole, or is the only one.

    In JSON and EDN whose records span or share lines, the parser finds the unclosed record instead.
    """
    start = data.rfind(b"\n") + 1
    start = data.rfind(b"\r", start) + 1 or start
    line = data[start:].strip()
    earlier = _sample_lines(data, start) if start < len(data) else []
    if not earlier or (not line and _record_start(data, start) == start):  # Only in YAML is an indentation significant.
        return None
    if is_edn(data) or _is_bracketed(data[:_SAMPLE_BYTES].lstrip().splitlines()[0]):
        has_one_record_per_line = all(each.startswith((b"{", b"#")) and _is_closed(each) for each in earlier)
        if not has_one_record_per_line or not re.match(_OPENING, line) or _outline(line) != [b"open"]:
            return None
        damage = "cut off: } is missing" if is_edn(data) else CUT_OFF
        return OpenLine(start, data.count(b"\n") + 1, damage)
    if re.match(_NO_RECORD, line.decode(errors="replace")) or _closes_earlier_bracket(line):
        return None
    record_start = _record_start(data, start)
    if record_start == start and _ends_like(line, earlier):  # A record of YAML may lack further lines.
        return None
    damage = _missing_fields(line, earlier) or _early_end(data, start)
    return OpenLine(record_start, data.count(b"\n") + 1, damage, _last_word(line, earlier))


def whole_fields(data: bytes, line: OpenLine) -> Record:
    """Return the fields of the line that are not its last one, as far as they can be read."""
    text = data[line.start :]
    if text.lstrip().startswith(b"{"):
        return complete_fields(text)
    without_last_field = re.sub(rb"(?s)(.*)[,;|\s].*|.*", rb"\1", text, count=1)
    return _parsed(data, line.start, without_last_field)[1]


def ends_with_latest_time(data: bytes, line: OpenLine, history: History) -> bool:
    """Whether the line's last field is an integer end time, and no time in the file's `history` is later.

    Such a line is whole: with another digit, its operation would have outlasted the rest of the file tenfold.
    """
    end_fields = history.reading.fields.get("return", ()) if history.reading else ()
    digits = re.search(rb"[,;|=\s](\d{1,19})\Z", data[-20:])
    if len(end_fields) != 1 or not digits or int(digits[1]) * history.labels.unit != history.span[1]:
        return False
    earlier, record = _parsed(data, line.start, data[line.start :])
    ends = [field for each in (*earlier, record) for field in [*each.items()][-1:]]
    return bool(record) and all(name == end_fields[0] and type(value) is not float for name, value in ends)


def _parsed(data: bytes, start: int, text: bytes) -> tuple[list[Record], Record]:
    """Return the file's first records, and the record that `text` would be after them, or {}."""
    head = b"".join(data[: min(start, _SAMPLE_BYTES)].splitlines(keepends=True)[:10])
    head = head[: max(head.rfind(b"\n"), head.rfind(b"\r")) + 1]
    earlier = head_records(head)
    added = head_records(head + text + b"\n")[len(earlier) :]
    return earlier, added[0] if added else {}


def _sample_lines(data: bytes, end: int) -> list[bytes]:
    """Return the first and the last few lines before the offset `end`, without blank ones."""
    head_end = data.find(b"\n", min(_SAMPLE_BYTES, end), end) + 1 or end
    tail_start = data.rfind(b"\n", head_end, max(head_end, end - _SAMPLE_BYTES)) + 1 or head_end
    return [line for each in (data[:head_end] + data[tail_start:end]).splitlines() if (line := each.strip())]


def _outline(line: bytes) -> list[bytes]:
    """Return the delimiters and opening marks outside brackets and strings.

    `1,cas,[1, 2]` gives `,` `,` `[`. A bracket that is never closed gives `open`.
    """
    marks: list[bytes] = []
    depth = 0
    for token in re.findall(_TOKEN, line):
        if token in b")]}":
            depth = max(0, depth - 1)
        elif not depth:
            marks.append(token[:1])
        depth += token in b"([{"
    if depth:
        marks[-1] = b"open"
    return marks


def _is_closed(line: bytes) -> bool:
    return _outline(line) == [b"{"] and line.endswith(b"}")


def _is_bracketed(first_line: bytes) -> bool:
    """Whether the line has no text outside brackets, as in JSON, but not as in `[12:00] op=read`."""
    depth = 0
    for token in re.findall(_TOKEN + rb"|\S", first_line):
        if not depth and token not in b"([{,":
            return False
        depth += (token in b"([{") - (token in b")]}")
    return True


def _closes_earlier_bracket(line: bytes) -> bool:
    """Whether the line ends a list or a record that spans lines."""
    depth = sum((token in b"([{") - (token in b")]}") for token in re.findall(_TOKEN, line))
    return depth < 0 and line.rstrip(b",; ").endswith((b")", b"]", b"}"))


def _ends_like(line: bytes, earlier: list[bytes]) -> bool:
    """Whether the line's last field is closed or a keyword, and the earlier lines with its fields have no others."""
    has_keyword = re.search(_KEYWORD_END, line[-100:])
    if not (has_keyword or re.search(_CLOSED_END, line[-100:])) or line.count(b'"') % 2:
        return False
    outline = _outline(line)
    usual = sorted(map(_outline, earlier), key=len)[(len(earlier) - 1) // 2]
    if b"open" in outline or any(outline.count(mark) < usual.count(mark) for mark in usual if mark in _DELIMITERS):
        return False
    alike = [(each, other) for each in earlier if (other := _outline(each))[: len(outline)] == outline]
    ends_there = (other == outline and (has_keyword or re.search(_CLOSED_END, each[-100:])) for each, other in alike)
    return all(ends_there) if alike else b"=" not in outline  # Another operation may have other pairs.


def _count_delimiters(line: bytes) -> int:
    return sum(mark in _DELIMITERS for mark in _outline(line))


def _last_word(line: bytes, earlier: list[bytes]) -> str:
    word = re.search(rb"(?:[,;|=\t]|:\w+ ) *([\w.+-]+)\Z", line[-200:])
    # In Jepsen's logs, only unsuccessful operations have a further field.
    has_all_fields = b":ok" in line or _count_delimiters(line) >= max(map(_count_delimiters, earlier))
    return word[1].decode() if word and has_all_fields else ""


def _missing_fields(line: bytes, earlier: list[bytes]) -> str:
    """Describe the damage if the line has fewer fields than all earlier ones."""
    count, *counts = map(_count_delimiters, (line, *earlier))
    missing = min(counts) - count
    is_sure = missing > 1 or (missing == 1 and len(earlier) >= _MANY_LINES)
    return f"it lacks {missing} field{'s' * (missing > 1)}" if is_sure else ""


def _early_end(data: bytes, start: int) -> str:
    """Describe the damage if the line's last field is an end time before its start time.

    The reader would reject that too, but only the slow one says why.
    """
    earlier, record = _parsed(data, start, data[start:].rstrip(b"."))
    for call, end in product(fields_suggesting("call", record), fields_suggesting("return", [*record][-1:])):
        times: list[tuple[Any, Any]] = [(each.get(call), each.get(end)) for each in (record, *earlier)]
        if earlier and all(isinstance(time, int | float) and time > 0 for pair in times for time in pair):
            are_reversed = [ended < began for began, ended in times]
            if are_reversed[0] and not any(are_reversed[1:]):
                return f"`{end}` is before `{call}`"
    return ""


def _record_start(data: bytes, line_start: int) -> int:
    """Return the offset of the record that has this line. Only a record of YAML begins on an earlier line."""
    if not is_yaml(data[:_SAMPLE_BYTES].decode(errors="ignore")):
        return line_start
    first_item = re.search(rb"(?m)^( *-)\s+\w+:", data)
    return data.rfind(b"\n" + (first_item[1] if first_item else b"---")) + 1 or line_start
