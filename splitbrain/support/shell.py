"""Formats the commands that Splitbrain suggests, for the shell of this platform."""

import shlex
import sys
from collections.abc import Iterable


def quote(word: str) -> str:
    """Like `shlex.quote`, but with double quotes on Windows, because cmd.exe does not remove single ones."""
    quoted = shlex.quote(word)
    if sys.platform == "win32" and quoted != word:
        escaped = word.replace('"', '""')
        return f'"{escaped}"'
    return quoted


def join(words: Iterable[str]) -> str:
    return " ".join(map(quote, words))
