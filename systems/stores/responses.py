"""A store's response, and the patterns that recognize it and extract its value."""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final, TypeAlias

LONGEST_QUOTE: Final = 160
_WRONG_SHAPE: Final = (LookupError, ValueError, TypeError)
"""What a function such as `lambda r: r.json()["value"]` raises for a response of another kind."""


@dataclass(frozen=True)
class Response:
    """A complete response of a declared store. `json()` parses its text.

    Args:
        text: The HTTP body, the line, the Redis reply or the command's output, without surrounding whitespace.
        status: The HTTP status or the exit code. None in the other protocols.
        headers: The HTTP headers, with names in lower case.
        is_error: Whether the protocol marks it as unsuccessful: by a status outside 2xx, a Redis error or an exit code.
    """

    text: str
    status: int | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    is_error: bool = False

    def json(self) -> Any:
        return json.loads(self.text)

    def __str__(self) -> str:
        status = "" if self.status is None else f"{self.status} "
        location = f" (Location: {self.headers['location']})" if "location" in self.headers else ""
        return f"{status}{quoted(self.text)}{location}"


Pattern: TypeAlias = "int | str | re.Pattern[str] | Callable[[Response], object] | tuple[Pattern, ...] | list[Pattern]"
Extractor: TypeAlias = "str | re.Pattern[str] | Callable[[Response], object]"


def is_pattern(given: object) -> bool:
    if isinstance(given, tuple | list):
        return all(map(is_pattern, given))
    return isinstance(given, int | str | re.Pattern) or callable(given)


def matches(pattern: Pattern, response: Response) -> bool:
    """A number is a status, a string is a phrase in the text, and a tuple lists alternatives."""
    if isinstance(pattern, tuple | list):
        return any(matches(each, response) for each in pattern)
    if isinstance(pattern, int):
        return response.status == pattern
    if pattern == "":
        return not response.text and not response.is_error
    if isinstance(pattern, str):
        pattern = _phrase(pattern)
    if isinstance(pattern, re.Pattern):
        return bool(pattern.search(response.text))
    try:
        return bool(pattern(response))
    except _WRONG_SHAPE:
        return False


def extract(extractor: Extractor, response: Response) -> str:
    """The value in a response, by a phrase such as `VALUE {value}` or a JSON path such as `kvs.0.value`; "" if none."""
    if isinstance(extractor, str) and "{value}" in extractor:
        extractor = _phrase(extractor)
    if isinstance(extractor, re.Pattern):
        found = extractor.search(response.text)
        return found[found.lastindex or 0] if found else ""
    try:
        value = _at_path(response.json(), extractor) if isinstance(extractor, str) else extractor(response)
    except _WRONG_SHAPE:
        return ""
    if isinstance(value, bytes):
        return text_of(value)
    return str(value) if type(value) in (str, int) else ""


def text_of(data: bytes | bytearray) -> str:
    return data.decode(errors="replace").strip()


def quoted(text: str) -> str:
    return repr(text if len(text) <= LONGEST_QUOTE else f"{text[:LONGEST_QUOTE]}…")


def _at_path(document: Any, path: str) -> object:
    for step in path.split("."):
        document = document[int(step) if isinstance(document, list) else step]
    return document


@lru_cache(256)
def _phrase(phrase: str) -> re.Pattern[str]:
    """Matches whole words in any case, so `OK 1` is not found in `OK 12`. Spaces after `:` and `,` do not matter."""
    expression = re.sub(r"([:,])(\\ )*", r"\1\\s*", re.escape(phrase))
    expression = expression.replace(r"\{key\}", r"\w+")
    expression = expression.replace(r"\{value\}", r"(\S*)" if phrase.endswith("{value}") else "(.*?)")
    start = r"(?<![^\W_])" if phrase[0].isalnum() else ""
    end = r"(?![^\W_])" if phrase[-1].isalnum() else ""
    return re.compile(start + expression + end, re.IGNORECASE)
