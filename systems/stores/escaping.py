"""Escapes a key or a secret for its place in a request, so that it cannot change the request's structure.

    template                    request for the key `it's #1`
    GET /kv/{key}               GET /kv/it%27s%20%231
    ./kvctl get {key}           ./kvctl get 'it'"'"'s #1'
    get {key}                   (refused by `line_problem`: a line has no escapes)

The template is first filled with `placeholder(key)`, which has no syntax of its own. The protocol then splits the
request, and replaces each placeholder by the rules of its part.
"""

import json
import re
import shlex
from collections.abc import Callable
from typing import Final
from urllib.parse import quote

from .quoting import masked, unmasked

type Escape = Callable[[str], str]

KEY: Final = "{key}"
_PLAIN: Final = re.compile(r"\w*", re.ASCII)
_PLACEHOLDER: Final = re.compile("\x01([0-9a-f]+)\x01")
_OPEN_URL: Final = re.compile(r"(://[^\s/]+|:\d+)[/?][^\s'\"]*$")
"""The start of a URL that has reached its path or query, as in `curl 10.0.0.1:80/kv/`."""
_JSON_START: Final = re.compile(r'[{\[]\s*\\?"')


def placeholder(data: str) -> str:
    """Return the data's bytes in hex between two control characters, unless it is safe everywhere."""
    return data if _PLAIN.fullmatch(data) else f"\x01{data.encode().hex()}\x01"


def replaced(text: str, escape: Escape = str) -> str:
    """Replace each placeholder with its escaped data."""
    return _PLACEHOLDER.sub(lambda match: escape(_data(match)), text)


def for_url(data: str) -> str:
    return quote(data, safe="")


def for_json(data: str) -> str:
    return json.dumps(data)[1:-1]


def in_line(line: str, escape: Escape = str) -> str:
    """Replace the placeholders of free text. Inside a URL or a JSON string, its escapes come before `escape`."""
    return _PLACEHOLDER.sub(lambda match: escape(_escape_after(line[: match.start()])(_data(match))), line)


def in_words(line: str) -> str:
    """Replace the placeholders of a line that is split as in a shell. Each stays within its word."""
    return unmasked(in_line(line, masked))


def line_problem(template: str, key: str) -> str:
    """Return what keeps free text, such as `set {key} {value}`, from carrying the key, or ""."""
    for field in re.finditer(re.escape(KEY), template):
        if _escape_after(template[: field.start()]) is not str:
            continue
        if not key.isprintable():
            return "a control character"
        following = template[field.end() : field.end() + 1]
        is_quoted = following in ("'", '"')
        separators = {following, "\\" if is_quoted else " "}
        if found := [character for character in key if character in separators and not character.isalnum()]:
            return repr(found[0])
    return ""


def words_problem(template: str, key: str) -> str:
    """Like `line_problem`, for words. One of them may be a script with its own strings, as in `EVAL "…'{key}'…"`."""
    is_in_script = any(word.partition(KEY)[0].count("'") % 2 for word in shlex.split(template) if KEY in word)
    return "a quote or backslash inside a script's string" if is_in_script and {"'", "\\"} & set(key) else ""


def _escape_after(text: str) -> Escape:
    if _OPEN_URL.search(text):
        return for_url
    document = _JSON_START.search(text)
    is_in_string = document and text.count('"', document.start()) % 2
    return for_json if is_in_string else str


def _data(match: re.Match[str]) -> str:
    return bytes.fromhex(match[1]).decode()
