"""The command-line client of a declared store, and command-line splitting."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

from .escaping import KEY, words_problem
from .protocol import StoreProtocol

SCRIPT_SUFFIXES: Final = (
    ".py",
    ".js",
    ".mjs",
    ".cjs",
    ".ts",
    ".rb",
    ".lua",
    ".pl",
    ".php",
    ".exs",
    ".sh",
    ".jar",
    ".dll",
)
_OPERATORS: Final = frozenset(("&&", "|", ">", "<", "&"))
_QUOTED: Final = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\"""", re.DOTALL)
"""An escaped character or a quoted string."""
_SHELL_OPERATOR: Final = re.compile(r"^(\|[|&]|[0-9&]?[<>]+(&[0-9])?)|[;&]$")
"""An operator at either end of a word, as in `>>log` or `init;`. Inside one, as in `--peers=a;b`, it is likely data."""


@dataclass(frozen=True, kw_only=True)
class Command(StoreProtocol):
    """A client for `store` that runs a program for each request: `./kvctl --server {endpoint} get {key}`."""

    def _key_problem(self, template: str, key: str) -> str:
        if "\0" in key:
            return "a null byte"
        if key in _OPERATORS:
            return "a shell operator"
        if key.startswith("-") and f" {KEY}" in template.partition(" -- ")[0]:
            return "a leading dash, which starts an option,"
        return words_problem(template, key)


def split_command(line: str, here: Path) -> list[str]:
    """Split a command line as a shell does. The program and scripts are relative to the folder `here`.

    Other paths stay as they are: a `data.db` left over in that folder must not become the file of all servers.
    """
    try:
        words = shlex.split(line)
    except ValueError as error:
        raise UsageError(f"store(): cannot split the command {line!r:.80}: {error}") from None
    if not words:
        raise UsageError("store(): a command is empty")
    if "=" in words[0] or _OPERATORS.intersection(words):
        raise UsageError(f"store(): no shell runs {line!r:.80}: pass variables in `env`, or write sh -c '…'")
    program, *arguments = words
    return [
        str(here / program) if "/" in program else program,
        *(
            str(here / word) if word.endswith(SCRIPT_SUFFIXES) and (here / word).is_file() else word
            for word in arguments
        ),
    ]


def shell_operator_in(line: str) -> str:
    """Return the first unquoted shell operator, such as `;`, `||`, `>>` or `2>&1`, or "".

    `split_command` cannot reject these, because a program may expect them (`find … -exec … ;`) or ignore them.
    """
    for word in _QUOTED.sub("_", line).split():
        if operator := _SHELL_OPERATOR.search(word):
            return operator[0]
    return ""
