"""The syntax of options that hold a list, such as `--f put=write,"sync(a, b)"=none`.

A name that contains a separator is written as a JSON string.
"""

import re
from collections.abc import Mapping
from contextlib import suppress

import msgspec


def split(text: str, separator: str) -> list[str]:
    """Split the text at each separator outside double quotes, and omit blank parts."""
    parts = re.findall(rf'(?:"(?:[^"\\]|\\.)*"|[^{separator}])+', text) if text else []
    return [part.strip() for part in parts if part.strip()]


def quoted(name: str, separators: str) -> str:
    """Put the name in double quotes if `split` would not return it whole."""
    is_plain = name == name.strip() and {*name}.isdisjoint(f'"{separators}')
    return name if is_plain else msgspec.json.encode(name.encode(errors="replace").decode()).decode()


def unquoted(text: str) -> str:
    """The inverse of `quoted`."""
    with suppress(msgspec.DecodeError, UnicodeError):
        return msgspec.json.decode(text, type=str)
    return text


def assignments(meanings: Mapping[str, str]) -> str:
    """Format `{"put": "write"}` as `put=write`."""
    return ",".join(f"{quoted(name, ',=')}={quoted(meaning, ',=')}" for name, meaning in meanings.items())
