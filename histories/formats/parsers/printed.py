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
from functools import lru_cache
from typing import Any, Final

from ..vocabulary import OPERATIONS, operation, words
from .tables import value_of

_NAME: Final = r"""(?P<name>[A-Za-z_][\w-]*|:\w+(?=\s*=>)|'[\w .-]+'|\d+(?=:(?!\d\d:\d\d)|=)|"\w+"(?=\s*=>))\s*"""
RECORD_START: Final = re.compile(rf"""[\[({{]\s*(?!\d){_NAME}(?P<sign>=>|\|->|=(?!=)|:(?!:))""")
"""Matches the start of a record, capturing the separator after a field name. It excludes JSON and EDN names."""

_ESCAPED: Final = {"n": "\n", "r": "\r", "t": "\t"}

_COLLECTIONS: Final = words("set frozenset list tuple deque array")
"""Python collections whose repr includes the type name."""


@lru_cache
def _tokens(sign: str) -> re.Pattern[str]:
    """Return the tokenizer for records that separate field names from values with `sign`."""
    # `==` and `::` are not separators. In the pattern, `kind` is the type name before a bracket, as in `Some(`.
    before, after = {"=": ("(?<!=)", "(?!=)"), ":": (r"(?<!\w:)", "(?!:)")}.get(sign, ("", ""))
    return re.compile(
        rf"""\s*(?P<comma>,\s*)?(?:
            (?P<close>[\]}})]|>>)
            | {before}{_NAME}{re.escape(sign)}{after}
            | (?P<text>"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')
            | (?P<open>&?(?P<kind>[A-Za-z_][\w.:]*)?(?:[ ]+(?!\[))?(?!(?<![\w.])\([A-Za-z]+\))(?:[\[{{(]|<<))
            | (?P<word>\([A-Za-z]+\)|(?:(?!>>)[^\s,\[\]{{}}()])+)
        )""",
        re.VERBOSE,
    )


def parse_bracket(text: str, at: int, sign: str) -> tuple[Any, int]:
    """Parse the bracket that opens just before `at`. Return its value and the next offset. Raises `ValueError`."""
    fields: dict[str, Any] = {}
    items: list[Any] = []
    name = None  # The field whose value comes next. Values before any name are list `items`.
    is_list = text[at - 1] == "["
    while token := _tokens(sign).match(text, at):
        at = token.end()
        field_name = token["name"] and token["name"].strip("'\":")
        if (token["close"] == "]" and not is_list) or (field_name and field_name == next(iter(fields), None)):
            break  # the list around the record ends, or the next record has begun
        if token["close"]:
            return fields or items or ([] if token["close"] in ("]", ">>") else None), at
        if field_name:
            name, fields[field_name] = field_name, ""  # Go prints nothing for an empty string.
        elif not name:
            value, at = _value(text, token, sign)
            items.append(value)
        elif fields[name] != "" and not token["text"] and ("\n" in token[0] or RECORD_START.match(text, at - 1)):
            break  # a second value for this name belongs to the next record
        elif token["word"] and fields[name] != "" and not token["comma"]:  # a text with blanks in Go
            fields[name] = f"{fields[name]} {token['word']}"
        else:
            fields[name], at = _value(text, token, sign)
    raise ValueError("the record is unterminated")


def _value(text: str, token: re.Match[str], sign: str) -> tuple[Any, int]:
    """Parse the value that starts with the token, and return it with the next offset."""
    if not token["open"]:
        return unquoted(token["text"]) if token["text"] else value_of(token["word"]), token.end()

    inner = RECORD_START.match(text, token.end() - 1)
    kind = token["kind"]
    if inner and inner["sign"] == ":" and token["open"] == "[":  # a list such as `[user:1, 5]` has no names
        inner, sign = None, "|->"
    is_numbered = token["open"] == "{" and re.match(r"\d+: ", text[token.end() : token.end() + 30])  # {0: 25, 1: 10}
    if inner:
        sign = inner["sign"]
    elif is_numbered:
        sign = ":"
    value, at = parse_bracket(text, token.end(), sign)

    if kind in _COLLECTIONS:  # as in set([1, 2])
        return value[0] if isinstance(value, list) and value and isinstance(value[0], list) else value or [], at
    if kind and (token["open"].endswith("(") or kind == "Optional") and not inner:  # a variant such as Some(3)
        return {kind: value[0] if isinstance(value, list) and len(value) == 1 else value}, at
    # A type name is dropped, unless it names the operation, as in `Write { value: 3 }`.
    return ({kind: value} if kind and operation(kind) in OPERATIONS else value), at


def unquoted(literal: str) -> str:
    """The text between quotation marks, without the escapes that all these languages share."""
    return re.sub(r"""\\([nrt\\'"])""", lambda found: _ESCAPED.get(found[1], found[1]), literal[1:-1])


def with_literals(text: str) -> str:
    """Rewrite the reprs of Python enums and datetimes as string literals. Lines with JSON are unchanged."""

    def literal(match: re.Match[str]) -> str:
        """`<Op.READ: 1>` becomes `'Op.READ'`. The zeros fill in the parts that a datetime's repr omits."""
        if not match["date"]:
            return repr(match["name"]) if match["name"] else match[0]
        return "'{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}'".format(*map(int, re.findall(r"\d+", match["date"])), *[0] * 6)

    return re.sub(
        r'(?m)^.*\{".*|<(?P<name>[\w.]+): [^<>\n]*>|datetime\.datetime\((?P<date>\d[\d, ]*)[^()]*\)', literal, text
    )
