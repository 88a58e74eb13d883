"""Reads `[tool.splitbrain]` of the nearest `pyproject.toml`, which holds defaults for the command line."""

import os
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final
lazy import tomllib

from splitbrain.errors import UsageError
from splitbrain.support.encoding import decode

ISOLATED: Final = "--isolated"

SHARED_KEYS: Final = (
    "runs-dir",
    "verbose",
    "quiet",
    "shrink",
    "shrink-time",
    "check-time",
    "memory",
    "max-states",
    "configurations",
)
"""The keys that every command with such an option takes from the main table. They do not change a test."""

TEST_NEUTRAL_KEYS: Final = (
    *SHARED_KEYS,
    "jobs",
    "processes",
    "keep",
    "markdown",
    "max-failures",
    "test-time",
    "test-memory",
    "keep-bundle",
    "wait-for-workers",
)
"""All keys that do not change which tests a command runs."""


def project_table() -> tuple[str, Mapping[str, Any]]:
    """The path of the file, and its table, which is empty if there is none. Raises UsageError if it is not TOML."""
    folder = os.path.abspath(".")
    while not os.path.isfile(path := os.path.join(folder, "pyproject.toml")):
        if folder == os.path.dirname(folder):
            return "", {}
        folder = os.path.dirname(folder)
    try:
        with open(path, "rb") as file:
            content = file.read()
    except OSError:
        return "", {}
    # The substring test avoids importing and running the TOML parser for a project without this table.
    return path, _table(path, content) if "tool.splitbrain" in decode(content, path, "replace") else {}


def project_root() -> str:
    """Return the nearest folder that has a `.git` or a `pyproject.toml`, or else the working directory."""
    folder = os.getcwd()
    while folder != os.path.dirname(folder):
        if any(os.path.exists(os.path.join(folder, marker)) for marker in (".git", "pyproject.toml")):
            return folder
        folder = os.path.dirname(folder)
    return os.getcwd()


def changes_tests() -> bool:
    """Whether the defaults change the test of `splitbrain run`, so that a printed command has to ignore them."""
    try:
        table = project_table()[1]
    except UsageError, OSError:
        return False
    own = table.get("run")
    # Any nested table except `option` belongs to a command.
    keys = [key for key, value in table.items() if key == "option" or not isinstance(value, dict)]
    if isinstance(own, dict):
        keys.extend(own)
    return any(key not in TEST_NEUTRAL_KEYS for key in keys)


@lru_cache(maxsize=1)
def _table(path: str, content: bytes) -> Mapping[str, Any]:
    try:
        table = tomllib.loads(decode(content, path)).get("tool", {}).get("splitbrain", {})
    except tomllib.TOMLDecodeError as error:
        raise UsageError(f"{path}: invalid TOML: {error}") from None
    if not isinstance(table, dict):
        raise UsageError(f"{path}: tool.splitbrain must be a table: write [tool.splitbrain] above its keys")
    return table
