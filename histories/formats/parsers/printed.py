"""Reads data structures as programs print them, in one line or several:

{ClientId:0 Input:{Op:write Value:3} Call:10 Return:20}             Go, with %+v
Operation { client_id: 0, kind: Write, value: Some(3) }             Rust, with {:?}
{ client: 0, op: 'write', value: 3 }                                JavaScript, with console.log
[client |-> 0, op |-> "write", value |-> 3]                         TLA+
[{'client': 0, 'op': 'write'}, Done(client=0, op='write')]          Python, with print
Done{client=0, op=WRITE, value=3}                                   Java, Kotlin, C#
{:client=>0, :op=>:write, "value"=>3}                               Ruby; Erlang and Elixir without the colon

One recursive-descent parser handles them all, because they differ mainly in the `sign` between a field's name and its
value (`:`, `=`, `=>` or `|->`). For example, `{Op:write Value:Some(3)}` gives `{"Op": "write", "Value": {"Some": 3}}`.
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
    """Return the tokenizer for records that separate field names from values with `sign`.

    A token is an optional `comma`, and then one of: a closing bracket (`close`), a field `name` with its sign, a quoted
    `text`, an opening bracket (`open`) with any type name before it (`kind`, as in `Some(`), or a bare `word`.
    """
    # These lookarounds keep `==` and `::` from counting as separators.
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
    """Parse the bracket that opens just before the offset `at`, and return its value and the offset after it.

    The value is a dict if the bracket has named fields, and otherwise a list. An empty `{}` or `()` is None. Raises
    `ValueError` if the closing bracket is missing.
    """
    fields: dict[str, Any] = {}
    items: list[Any] = []
    last_name = None  # The field whose value comes next. Values before any field are list `items`.
    is_list = text[at - 1] == "["
    while token := _tokens(sign).match(text, at):
        at = token.end()
        field_name = token["name"] and token["name"].strip("'\":")
        if (token["close"] == "]" and not is_list) or (field_name and field_name == next(iter(fields), None)):
            break  # Unterminated: the enclosing list ends, or the first field repeats in the next record.
        if token["close"]:
            return fields or items or ([] if token["close"] in ("]", ">>") else None), at
        if field_name:
            last_name, fields[field_name] = field_name, ""  # Go prints nothing for an empty string.
        elif not last_name:
            value, at = _value(text, token, sign)
            items.append(value)
        elif fields[last_name] != "" and not token["text"] and ("\n" in token[0] or RECORD_START.match(text, at - 1)):
            break  # Unterminated: the field already has a value, and a new line or record starts.
        # Go prints strings without quotes, so a further word continues the value.
        elif token["word"] and fields[last_name] != "" and not token["comma"]:
            at = _end_of_words(text, at, sign)
            fields[last_name] = f"{fields[last_name]}{text[token.start() : at]}"
        else:
            fields[last_name], at = _value(text, token, sign)
    raise ValueError("the record is unterminated")


def _end_of_words(text: str, at: int, sign: str) -> int:
    """Return the offset after the bare words that follow in this line."""
    while (token := _tokens(sign).match(text, at)) and token["word"] and not token["comma"] and "\n" not in token[0]:
        at = token.end()
    return at


def _value(text: str, token: re.Match[str], sign: str) -> tuple[Any, int]:
    """Parse the value that starts with the token, and return it with the next offset."""
    if not token["open"]:
        return unquoted(token["text"]) if token["text"] else value_of(token["word"]), token.end()

    nested_record = RECORD_START.match(text, token.end() - 1)
    type_name = token["kind"]
    # `[user:1, 5]` is a list, not a record. Switch to an unrelated sign, so that `user:1` stays one word.
    if nested_record and nested_record["sign"] == ":" and token["open"] == "[":
        nested_record, sign = None, "|->"
    is_numbered = token["open"] == "{" and re.match(r"\d+: ", text[token.end() : token.end() + 30])  # {0: 25, 1: 10}
    if nested_record:
        sign = nested_record["sign"]
    elif is_numbered:
        sign = ":"
    value, at = parse_bracket(text, token.end(), sign)

    if type_name in _COLLECTIONS:  # as in set([1, 2])
        return value[0] if isinstance(value, list) and value and isinstance(value[0], list) else value or [], at
    if type_name and (token["open"].endswith("(") or type_name == "Optional") and not nested_record:  # Some(3)
        return {type_name: value[0] if isinstance(value, list) and len(value) == 1 else value}, at
    # A type name is dropped, unless it names the operation, as in `Write { value: 3 }`.
    return ({type_name: value} if type_name and operation(type_name) in OPERATIONS else value), at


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
