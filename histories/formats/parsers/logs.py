"""Extracts records (dicts of fields) from log text.

A file has one of two *notations*. `LOGGED` is log lines with JSON objects or `name=value` pairs, and `PRINTED` is data
structures as a program prints them:

    LOGGED    INFO client=1 {"op": "write", "value": 3}
    LOGGED    INFO client=1 op=write value=3
    PRINTED   [Done(client=1, op='write', value=3)]

Each line above gives the record `{"client": 1, "op": "write", "value": 3}`. Any other text, such as `INFO`, goes into
the extra field `logged`. A line may hold several records, and a record may span lines.
"""

import json
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, Final

from . import printed
from .lines import UNDECODABLE, Record, Source, describe_json_error, ignored_line_warnings
from .tables import cell_of, header_of, nested, value_of

MAX_DETECTION_LINES: Final = 500
"""The number of lines searched for records when detecting a log."""

_MIN_PAIRS: Final = 3
"""The fewest `name=value` pairs that form a record."""

_OBJECT: Final = re.compile(r"""(?<!["'{])\{\s*(?:"(?!")|')(?![^"'\n]*["']\s*[,}])""")
"""Matches the start of an object, but not a set, or an object in a table cell (quoted, or with doubled quotes)."""

LOGGED: Final = re.compile(
    rf"""(?m)$|="(?:[^"\\\n]|\\.)*"|(?P<record>{_OBJECT.pattern}|[\[({{] *[A-Za-z_][\w-]*=(?![=>]))"""
)
PRINTED: Final = re.compile(rf"(?m)$|(?P<record>{printed.RECORD_START.pattern})")
"""Each notation is a pattern that finds the next record's start (the group `record`) or the line's end.

`LOGGED` also matches a quoted value, so that the parser can skip the brackets inside it.
"""

_JOINED: Final = re.compile(
    rf"(?:(?:\w++\s*=\s*)?(?:\w*+[\[({{]\s*)+(?:\w+\s*(?:=>|:)\s*)?|(?=.*[,\[({{]\s*\n))[\w.:&]*\s*{printed.RECORD_START.pattern}"
)
"""Matches the start of a text with several printed records per line, or with records that span lines."""

_LIST: Final = re.compile(r"\[\s*[\w.:&]*\s*$")
"""Matches the opening of a list of records. The text before it describes the list, not its first record."""

_CHARACTER: Final = r"(?:[^\s,;)\]}]|;(?![\w.-]+=))"
_ARGUMENTS: Final = rf"(?:(?!(?<=\w)[(\[]){_CHARACTER})*+(?:\(\S*\)|\[\S*\]|{_CHARACTER})?"
"""Matches up to the end of the brackets after a name, as in `Some(3)`. The search for that end reads the whole word, so
it is made once for each type of bracket, and not at every position."""

# Matches `name=value`. The value is quoted, bracketed, or a bare word such as `3` or `Some(3)`.
_PAIR: Final = re.compile(
    r"""(?<![\w.-])([A-Za-z_][\w.-]*)=(?!>)("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'"""
    r"""|\[(?:[^\[\]]|\[(?:[^\[\]]|\[[^\[\]]*\])*+\])*+\]+|\[[^\]]*\]+|\([^)]*\)|\{[^}]*\}|<[^<>]*>"""
    rf"|(?:{_ARGUMENTS}){{2}}{_CHARACTER}*+)"
)
_SPACE_AFTER_VALUE: Final = re.compile(r"""(?<![\w:=])(\w++)[=:]([^\s,"'=:]++ +)(?=, | \w++:)""")
"""Matches a name and an unquoted value that ends with a space, as in Java's `a=x , b=y` and Go's `a:x  b:y`."""
_from_json: Final = json.JSONDecoder().raw_decode


def notation_of(text: str) -> re.Pattern[str] | None:
    """`LOGGED` or `PRINTED`; None if the text has no records, or is a table with a column of them."""
    text = text.lstrip()[: 1 << 18]
    if _JOINED.match(text):
        return PRINTED
    first_line, *_ = lines = re.sub(r"\{\s+", "{", text).split("\n")
    for line in lines[:MAX_DETECTION_LINES]:
        if _OBJECT.search(line) or len(_PAIR.findall(line)) >= _MIN_PAIRS:
            # In a table, the first line has as many delimiters as this one.
            is_table = line != first_line and any(
                first_line.count(delimiter) == line.count(delimiter) > 1 for delimiter in "\t;|"
            )
            return None if is_table or _is_header(first_line, line) else LOGGED
    record_start = printed.RECORD_START.search(text)
    return PRINTED if record_start and not header_of(text[: record_start.start()].rpartition("\n")[0]) else None


def _is_header(first: str, row: str) -> bool:
    """Whether the first line has only names, such as `session,sql,params`, and the row has a cell for each."""
    names = re.fullmatch(r'"?[\w.]*"?([,;\t|])(?:"?[\w.]+"?\1)+"?[\w.]+"?\s*', first)
    return names is not None and row.count(names[1]) >= first.count(names[1]) and not _OBJECT.match(row)


def records(source: Source, text: str, notation: re.Pattern[str], first_line: int = 1) -> Iterator[Record]:
    """Yield the records, setting `source.number` to each one's line. Other lines are skipped with a warning.

    Raises `HistoryError` for a malformed record, unless it is a truncated last line.
    """
    text = printed.with_literals(text.rstrip())
    skipped_lines = []
    offset = 0
    source.number = first_line
    while offset < len(text):
        try:
            parsed, end = parse_line(text, offset, notation)
        except UNDECODABLE as error:
            why = (
                describe_json_error(error, text[offset:].encode())
                if isinstance(error, json.JSONDecodeError)
                else str(error)
            )
            why = describe_json_error(error, b"") if isinstance(error, RecursionError) else why
            # A last line with over three record starts is not skipped. (`+ 1`: the line's end matches too.)
            source.reject_record(
                why, is_truncated="\n" not in text[offset:] and len(notation.findall(text, offset)) <= _MIN_PAIRS + 1
            )
            break
        if len(parsed) == 1 and notation is LOGGED:
            source.note_spellings(_PAIR.findall(text, offset, end), parsed[0])  # `1.10` may differ from `1.1`.
        if len(parsed) == 1:
            source.note_spaces(_SPACE_AFTER_VALUE.findall(text, offset, end), parsed[0])
        yield from parsed
        if not parsed and (not offset or text[offset - 1] == "\n") and re.search(r"[\w\0]", text[offset:end]):
            skipped_lines.append(source.number)
        source.number = source.number + text.count("\n", offset, end)
        offset = end
    source.warnings += ignored_line_warnings(skipped_lines)


def parse_line(text: str, at: int = 0, notation: re.Pattern[str] = LOGGED) -> tuple[list[Record], int]:
    """Parse from the offset `at` to the end of the line, and return the records and the next offset.

    With `PRINTED`, stop after the first record. Raises one of `UNDECODABLE`.
    """
    objects: list[Record] = []
    plain_text = ""
    start = at
    is_list = False
    while (token := notation.search(text, at)) and token[0]:  # An empty match is the line's end.
        if not token["record"]:  # A quoted value, as in `msg="{a=1}"`.
            plain_text = plain_text + text[at : token.end()]
            at = token.end()
            continue
        before = text[at : token.start()]
        printed_start = printed.RECORD_START.match(text, token.start())
        if printed_start or not token[0].endswith('"'):
            parsed, at = printed.parse_bracket(text, token.start() + 1, printed_start["sign"] if printed_start else ":")
        else:
            parsed, at = _from_json(text, token.start())
        # Only the end of `before` can open a list or name the record, so search just its last characters.
        is_list |= _LIST.search(before[-100:]) is not None
        if notation is PRINTED:
            return [_logged("" if is_list else before) | parsed], at
        field_prefix = re.search(r"([\w.-]+)=[\w.&]*$", before[-100:])  # The `req` of `req=Put{key=1}`.
        plain_text += before.removesuffix(field_prefix[0]) if field_prefix else before
        if field_prefix:
            objects.append({field_prefix[1]: parsed})
        elif isinstance(parsed, dict):
            objects.append(parsed)

    end = text.find("\n", at) + 1 or len(text)
    plain_text += text[at:end].rstrip("\n")
    plain_text = " ".join(match[0] for match in _PAIR.finditer(plain_text)) if is_list else plain_text
    return _assembled(objects, plain_text, is_object=bool(_OBJECT.search(text, start, end))), end


def _assembled(objects: list[Record], plain_text: str, *, is_object: bool) -> list[Record]:
    """Build a line's records from its bracketed `objects` and the `name=value` pairs in the text around them.

    Fewer than `_MIN_PAIRS` fields are not a record, unless `is_object`: the line has an object with quoted names.
    """
    raw_pairs = _PAIR.findall(plain_text)
    names = [name for name, _ in raw_pairs]
    has_several_records = len(names) - len({*names}) >= _MIN_PAIRS
    # A trailing `;` is a separator if at least half of the gaps between pairs have one, as in `a=1; b=2; c=3`.
    semicolons_separate = has_several_records or 2 * plain_text.count("; ") >= len(names) - 1
    pairs = [(name, _value(text.removesuffix(";") if semicolons_separate else text)) for name, text in raw_pairs]

    if has_several_records:  # Split the pairs at the first name that repeats. Earlier pairs apply to all records.
        leading_name = next(name for name in names if names.count(name) > 1)
        record_starts = [index for index, name in enumerate(names) if name == leading_name]
        objects += [nested(dict(pairs[begin:end])) for begin, end in pairwise((*record_starts, len(pairs)))]
        pairs = pairs[: record_starts[0]]

    fields = nested(dict(pairs))
    # `{"op": "read"} -> {"value": 3}` is one record. Objects that share two fields are separate records.
    have_different_fields = len({*map(frozenset, objects)}) == len(objects)
    if have_different_fields and all(len(a.keys() & b) < 2 for a, b in pairwise(objects)):
        merged = {name: value for record in objects for name, value in record.items()}
        objects = [merged] if len({*merged, *dict(pairs)}) >= _MIN_PAIRS or is_object else []
    return [_logged(_PAIR.sub("", plain_text)) | fields | record for record in objects]


def _logged(words: str) -> Record:
    return {"logged": words[:200]} if words.strip("[]<>, \t\r") else {}


def _value(text: str) -> Any:
    if text[:1] not in ("'", '"'):
        return value_of(text)
    inner = printed.unquoted(text)
    return cell_of(inner) if inner[:1] in ("[", "{") else inner
