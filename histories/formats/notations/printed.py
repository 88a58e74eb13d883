"""Reads data structures as programs print them, in one line or several:

{ClientId:0 Input:{Op:write Value:3} Call:10 Return:20}             Go, with %+v
Operation { client_id: 0, kind: Write, value: Some(3) }             Rust, with {:?}
{ client: 0, op: 'write', value: 3 }                                JavaScript, with console.log
[client |-> 0, op |-> "write", value |-> 3]                         TLA+
[{'client': 0, 'op': 'write'}, Done(client=0, op='write')]          Python, with print
Done{client=0, op=WRITE, value=3}                                   Java, Kotlin, C#
{:client=>0, :op=>:write, "value"=>3}                               Ruby; Erlang and Elixir without the colon
"""

import re
from collections.abc import Iterator
from datetime import datetime
from functools import lru_cache
from typing import Any, Final

from ..vocabulary import OPERATIONS, operation, words
from .lines import Source, left_out
from .tables import header_of, value_of

LOOKED_AT: Final = 1 << 16
"""How many letters show whether there are such records."""

_NAME: Final = r"""(?P<name>[A-Za-z_][\w-]*|:\w+(?=\s*=>)|'[\w .-]+'|\d+(?=:(?!\d\d:\d\d)|=)|"\w+"(?=\s*=>))\s*"""
BEGIN: Final = re.compile(rf"""[\[({{]\s*(?!\d){_NAME}(?P<sign>=>|\|->|=(?!=)|:(?!:))""")
"""How a record begins, and what it has after the names of its fields.

JSON has names in quotation marks, and EDN the colon before them.
"""

_SEVERAL: Final = re.compile(rf"(?:\w+\s*=\s*)?(?:\w*[\[({{]\s*)+(?:\w+\s*(?:=>|:)\s*)?[\w.:&]*\s*{BEGIN.pattern}")
_OPEN: Final = re.compile(rf"[\w.]*\s*{BEGIN.pattern}[^\n]*[,\[({{]\s*\n")


@lru_cache
def _tokens(sign: str) -> re.Pattern[str]:
    """What records consist of that have this sign after the names of their fields."""
    before, after = {"=": ("(?<!=)", "(?!=)"), ":": (r"(?<!\w:)", "(?!:)")}.get(sign, ("", ""))
    return re.compile(
        rf"""\s*(?P<comma>,\s*)?(?:
            (?P<close>[\]}})]|>>)
            | {before}{_NAME}{re.escape(sign)}{after}
            | (?P<text>"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')
            | (?P<open>&?(?P<kind>[A-Za-z_][\w.:]*)?\s*(?!(?<![\w.])\([A-Za-z]+\))(?:[\[{{(]|<<))
            | (?P<word>\([A-Za-z]+\)|(?:(?!>>)[^\s,\[\]{{}}()])+)
        )""",
        re.VERBOSE,
    )


_DEEPEST: Final = 50
_ENDS_OF_LISTS: Final = ("]", ">>")
_COLLECTIONS: Final = words("set frozenset list tuple deque array")
"""What Python calls lists that it prints with their names."""


def has_records(text: str) -> bool:
    """Whether these are such records, and no table with a column of them."""
    begin = BEGIN.search(text, 0, LOOKED_AT)
    return begin is not None and ("\n" not in text[: begin.start()].lstrip() or header_of(text) is None)


def are_joined(text: str) -> bool:
    """Whether the text begins with several such records in one line, or with one in several lines."""
    return any(form.match(text.lstrip()) for form in (_SEVERAL, _OPEN))


def records(source: Source, text: str) -> Iterator[dict[str, Any]]:
    """The records. While one is looked at, `source.number` is its line. Raises `HistoryError` if one has no end."""
    at = counted = 0
    read: set[int] = set()
    source.number = 1
    text = with_literals(text)
    while begin := BEGIN.search(text, at):
        source.number += text.count("\n", counted, begin.start())
        counted = begin.start()
        before = text[max(at, text.rfind("\n", 0, begin.start()) + 1) : begin.start()]
        found, at = _inside(source, text, begin.start() + 1, _tokens(begin["sign"]), _DEEPEST)
        read.update(range(source.number, source.number + text.count("\n", counted, at) + 1))
        yield {"logged": before, **found} if before.strip("[]<>, \t") else found
    lines = enumerate(text.split("\n"), 1)
    source.warnings += left_out([number for number, line in lines if number not in read and re.search(r"\w", line)])


def record_at(text: str, at: int) -> tuple[Any, int]:
    """The record whose bracket opens at this place, and the place after it. Raises `HistoryError` if it has no end."""
    begin = BEGIN.match(text, at)
    return _inside(Source(""), text, at + 1, _tokens(begin["sign"] if begin else ":"), _DEEPEST)


def with_literals(text: str) -> str:
    """The text with constants and dates that Python has printed as texts in Python."""
    return _LITERAL.sub(_literal, text)


_LITERAL: Final = re.compile(r"<([\w.]+): [^<>]*>|datetime\.datetime\(([\d, ]+)[^()]*\)")


def _literal(shown: re.Match[str]) -> str:
    """The name of a constant, or a date, as a text in Python."""
    return repr(shown[1] or datetime(*map(int, filter(str.strip, shown[2].split(",")))).isoformat())  # type: ignore[arg-type]


def _inside(source: Source, text: str, at: int, tokens: re.Pattern[str], depth: int) -> tuple[Any, int]:
    """What is between the brackets that open before this place, and where it goes on after them."""
    fields: dict[str, Any] = {}
    others: list[Any] = []
    name = None
    while depth and (token := tokens.match(text, at)):
        at = token.end()
        if token["close"]:
            return fields or others or ([] if token["close"] in _ENDS_OF_LISTS else None), at
        if token["name"]:
            name = token["name"].strip("'\":")
            fields[name] = ""  # as Go prints a text that nobody set
        elif token["word"] and name and fields[name] != "" and not token["comma"]:  # which has blanks in Go
            fields[name] = f"{fields[name]} {token['word']}"
        else:
            value, at = _value(source, text, token, depth)
            if name:
                fields[name] = value
            else:
                others.append(value)
    raise source.blame("the record has no end")


def _value(source: Source, text: str, token: re.Match[str], depth: int) -> tuple[Any, int]:
    """The value that begins with the token, and where it goes on after it."""
    if not token["open"]:
        return token["text"][1:-1] if token["text"] else value_of(token["word"]), token.end()
    inner = BEGIN.match(text, token.end() - 1)
    if inner and inner["sign"] == ":" and token["open"] == "[":  # a list such as `[user:1, 5]`
        inner = None
    value, at = _inside(source, text, token.end(), _tokens(inner["sign"]) if inner else token.re, depth - 1)
    kind = token["kind"]
    if kind in _COLLECTIONS:
        is_around = isinstance(value, list) and value and isinstance(value[0], list)  # as in set([1, 2])
        return value[0] if is_around else value or [], at
    if kind and token["open"].endswith("(") and not inner:  # a variant such as Some(3)
        return {kind: value[0] if isinstance(value, list) and len(value) == 1 else value}, at
    return ({kind: value} if kind and operation(kind) in OPERATIONS else value), at
