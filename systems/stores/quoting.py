"""Keeps a path with spaces or quotes in one word of a command line, wherever its placeholder is.

    kvd {here}/a    kvd "{here}/a"    sh -c 'kvd {here}/a'    sh -c 'kvd "{here}/a"'

Each position needs different quotes. So a path is first `masked`, and is restored after the line has been split.
"""

import os
import re
import shlex
from pathlib import Path
from typing import Final

SHELLS: Final = ("sh", "bash", "dash", "zsh")
_MASK: Final = re.compile("\0([0-9a-f]+)\0")
_SCRIPT_PART: Final = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*"|[^\\'"]+""", re.DOTALL)
"""An escaped character, a quoted string, or unquoted text."""


def masked(path: Path | str) -> str:
    """Replace a path that needs quotes with a token that needs none: its bytes in hex, between null bytes."""
    text = str(path)
    return text if shlex.quote(text) == text else f"\0{os.fsencode(path).hex()}\0"


def unmasked(line: str) -> str:
    """Return the command line with each masked path correctly quoted."""
    if not _MASK.search(line):
        return line
    try:
        words = shlex.split(line)
    except ValueError:  # `split_command` reports it.
        return _MASK.sub(_path, line)
    restored = []
    for index, word in enumerate(words):
        has_shell = any(Path(each).name in SHELLS for each in words[:index])
        # The word after `sh -c` or `bash -ec` is parsed again by that shell, so it needs a second level of quotes.
        is_script = has_shell and re.fullmatch(r"-[a-z]*c", words[index - 1])
        restored.append(_SCRIPT_PART.sub(_in_script, word) if is_script else _MASK.sub(_path, word))
    return shlex.join(restored)


def _in_script(part: re.Match[str]) -> str:
    """Close the surrounding quotes before each path, and reopen them after it."""
    quote = part[0][0] if part[0][0] in "'\"" else ""
    return _MASK.sub(lambda mask: quote + shlex.quote(_path(mask)) + quote, part[0])


def _path(mask: re.Match[str]) -> str:
    return os.fsdecode(bytes.fromhex(mask[1]))
