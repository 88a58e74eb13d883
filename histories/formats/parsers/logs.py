"""Records among other words: objects of JSON, structures as programs print them, or pairs of name and value.

    2024-05-01 12:00:00,123 INFO client-1: {"op": "write", "value": 3}
    time=2024-05-01T12:00:00Z level=info msg=done op=write value=3
    [Done(client=1, op='write', value=3), Done(client=2, op='read', value=3)]

A line may hold several records, and a record may go on for several lines. The other words are its field `logged`.
"""

import json
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, Final

from . import printed
from .lines import UNDECODABLE, Record, Source, describe, left_out
from .tables import cell_of, header_of, nested, value_of

LOOKED_AT: Final = 500
"""How many lines show whether there are records in a log."""

_FEWEST: Final = 3
"""How many pairs of name and value make a record."""

_OBJECT: Final = re.compile(r"""(?<!["'{])\{\s*(?:"(?!")|')(?![^"'\n]*["']\s*[,}])""")
"""How an object begins. In a cell of a table it stands in quotation marks, or has two of them. A set is none."""

LOGGED: Final = re.compile(
    rf"""(?m)$|="(?:[^"\\\n]|\\.)*"|(?P<record>{_OBJECT.pattern}|[\[({{] *[A-Za-z_][\w-]*=(?![=>]))"""
)
PRINTED: Final = re.compile(rf"(?m)$|(?P<record>{printed.BEGIN.pattern})")
"""Finds a line's end or a record's start. In a log of objects or pairs, other structures and quotes are words."""

_JOINED: Final = re.compile(
    rf"(?:(?:\w+\s*=\s*)?(?:\w*[\[({{]\s*)+(?:\w+\s*(?:=>|:)\s*)?|(?=.*[,\[({{]\s*\n))[\w.:&]*\s*{printed.BEGIN.pattern}"
)
"""How a text begins that has several printed records in one line, or one in several lines."""

_LIST: Final = re.compile(r"\[\s*[\w.:&]*\s*$")
"""How a list of records opens. The words before it are about the list, and not about its first record."""

_PAIR: Final = re.compile(
    r"""(?<![\w.-])([A-Za-z_][\w.-]*)=(?!>)("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'"""
    r"""|\[(?:[^\[\]]|\[[^\[\]]*\])*+\]+|\[[^\]]*\]+|\([^)]*\)|\{[^}]*\}|<[^<>]*>"""
    r"""|(?:\w+(?:\(\S*\)|\[\S*\])|[^\s,;)\]}]|;(?![\w.-]+=))*)"""
)
_from_json: Final = json.JSONDecoder().raw_decode


def notation_of(text: str) -> re.Pattern[str] | None:
    """`LOGGED` or `PRINTED`; None if the text has no records, or is a table with a column of them."""
    if _JOINED.match(text := text.lstrip()[: 1 << 18]):
        return PRINTED
    first, *_ = lines = re.sub(r"\{\s+", "{", text).split("\n")
    for line in lines[:LOOKED_AT]:
        if _OBJECT.search(line) or len(_PAIR.findall(line)) >= _FEWEST:
            is_table = line != first and any(first.count(each) == line.count(each) > 1 for each in "\t;|")
            return None if is_table or _is_header(first, line) else LOGGED
    begin = printed.BEGIN.search(text)
    return PRINTED if begin and not header_of(text[: begin.start()].rpartition("\n")[0]) else None


def _is_header(first: str, row: str) -> bool:
    """Whether the first line has only names, such as `session,sql,params`, and the row has a cell for each."""
    names = re.fullmatch(r'"?[\w.]*"?([,;\t|])(?:"?[\w.]+"?\1)+"?[\w.]+"?\s*', first)
    return names is not None and row.count(names[1]) >= first.count(names[1]) and not _OBJECT.match(row)


def records(source: Source, text: str, notation: re.Pattern[str]) -> Iterator[Record]:
    """The records. While one is looked at, `source.number` is its line. Other lines are left out, with a warning.

    Raises `HistoryError` for a record that cannot be read, unless it is in the last line.
    """
    text = printed.with_literals(text.rstrip())
    others, at, source.number = [], 0, 1
    while at < len(text):
        try:
            found, end = in_line(text, at, notation)
        except UNDECODABLE as error:
            why = describe(error, text[at:].encode()) if isinstance(error, json.JSONDecodeError) else str(error)
            why = describe(error, b"") if isinstance(error, RecursionError) else why
            source.refuse(why, is_torn="\n" not in text[at:] and len(notation.findall(text, at)) <= _FEWEST + 1)
            break
        if len(found) == 1 and notation is LOGGED:
            source.note_spellings(_PAIR.findall(text, at, end), found[0])
        yield from found
        if not found and (not at or text[at - 1] == "\n") and re.search(r"[\w\0]", text[at:end]):
            others.append(source.number)
        source.number, at = source.number + text.count("\n", at, end), end
    source.warnings += left_out(others)


def in_line(text: str, at: int = 0, notation: re.Pattern[str] = LOGGED) -> tuple[list[Record], int]:
    """The records from here to the end of the line, and the place after it; of printed ones only the first.

    Raises one of `UNDECODABLE`.
    """
    objects: list[Record] = []
    words, start, is_list = "", at, False
    while (begin := notation.search(text, at)) and begin[0]:
        if not begin["record"]:
            words, at = words + text[at : begin.end()], begin.end()
            continue
        before, shown = text[at : begin.start()], printed.BEGIN.match(text, begin.start())
        if shown or not begin[0].endswith('"'):
            found, at = printed.inside(text, begin.start() + 1, shown["sign"] if shown else ":")
        else:
            found, at = _from_json(text, begin.start())
        is_list |= _LIST.search(before[-100:]) is not None
        if notation is PRINTED:
            return [_logged("" if is_list else before) | found], at
        name = re.search(r"([\w.-]+)=[\w.&]*$", before[-100:])
        words += before.removesuffix(name[0]) if name else before
        objects += [{name[1]: found}] if name else [found] if isinstance(found, dict) else []
    end = text.find("\n", at) + 1 or len(text)
    words += text[at:end].rstrip("\n")
    words = " ".join(each[0] for each in _PAIR.finditer(words)) if is_list else words
    return _assembled(objects, words, is_object=bool(_OBJECT.search(text, start, end))), end


def _assembled(objects: list[Record], words: str, *, is_object: bool) -> list[Record]:
    """The records of a line, each with the pairs and words around it. Objects with other fields are parts of one."""
    texts = _PAIR.findall(words)
    names = [name for name, _ in texts]
    are_several = len(names) - len({*names}) >= _FEWEST
    are_separated = are_several or 2 * words.count("; ") >= len(names) - 1  # else a semicolon is part of its value
    pairs = [(name, _value(text.removesuffix(";") if are_separated else text)) for name, text in texts]
    if are_several:  # each record begins with the same name
        first = next(name for name in names if names.count(name) > 1)
        begins = [place for place, name in enumerate(names) if name == first]
        objects += [nested(dict(pairs[begin:end])) for begin, end in pairwise((*begins, len(pairs)))]
        pairs = pairs[: begins[0]]
    fields = nested(dict(pairs))
    if len({*map(frozenset, objects)}) == len(objects) and all(len(a.keys() & b) < 2 for a, b in pairwise(objects)):
        merged = {name: value for each in objects for name, value in each.items()}
        objects = [merged] if len({*merged, *dict(pairs)}) >= _FEWEST or is_object else []
    return [_logged(_PAIR.sub("", words)) | fields | each for each in objects]


def _logged(words: str) -> Record:
    return {"logged": words[:200]} if words.strip("[]<>, \t\r") else {}


def _value(text: str) -> Any:
    if text[:1] not in ("'", '"'):
        return value_of(text)
    inner = printed.unquoted(text)
    return cell_of(inner) if inner[:1] in ("[", "{") else inner
