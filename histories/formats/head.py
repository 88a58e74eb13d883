"""The start of a file, to tell its format by."""

import re
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

import msgspec

from .notations.lines import describe

SIZE: Final = 1 << 16
"""How many bytes at the beginning are looked at, beyond the first line."""


_EDN: Final = r"(?:[\s,\[(]|;[^\n]*\n|\#[\w.]+)*+\{[\s,]*:(?!\w+\s*=>)"
"""How a file of maps in EDN begins. No file of JSON does, and Ruby has arrows."""


class Head:
    """The start of a file that is not blank, decoded in the ways that formats ask for, each only once."""

    def __init__(self, data: bytes) -> None:
        begin = len(data) - len(data.lstrip())
        end = data.find(b"\n", begin)
        self.line = data[begin:] if end < 0 else data[begin:end]
        """The first line that is not blank."""
        self.end = len(data) if end < 0 else end + 1
        """Where the line after it begins."""
        self.number = data.count(b"\n", 0, begin) + 1
        """Which line (from 1) that is."""
        self.text = data[begin : begin + SIZE].decode(errors="replace")
        """Where it begins, and on."""
        self.why_not_json = ""
        """What is wrong with the JSON of the line, if it begins like an object."""

    @cached_property
    def is_edn(self) -> bool:
        """Whether this begins with a map in EDN."""
        return re.match(_EDN, self.text) is not None

    @cached_property
    def object(self) -> dict[str, Any]:
        """The JSON object in the line, or the first in the array; an empty one if there is none."""
        if self.line.startswith(b"["):
            from json import JSONDecoder

            with suppress(ValueError, RecursionError):
                first = JSONDecoder().raw_decode(self.text[1:].lstrip())[0]
                return first if isinstance(first, dict) else {}
        if not self.line.startswith(b"{"):
            return {}
        try:
            found = msgspec.json.decode(self.line)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            self.why_not_json = describe(error, self.line)
            return {}
        return found if isinstance(found, dict) else {}
