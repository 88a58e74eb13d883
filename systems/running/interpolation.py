"""Replaces `${NAME}` in the values of a cluster file by environment variables, as a shell does."""

import re
from collections.abc import Mapping
from typing import Any, Final

from splitbrain.errors import UsageError

_VARIABLE: Final = re.compile(
    r"\$\$|\$\{(?P<name>\w+)(?:(?P<colon>:?)(?P<sign>[-+?])(?P<word>(?:[^{}]|\{[^{}]*\})*))?\}"
)


def interpolated(data: Any, variables: Mapping[str, str]) -> Any:
    """The data with variables replaced in all its texts. Raises UsageError for one that has no value and no default."""

    def value_of(found: re.Match[str]) -> str:
        name, sign = found["name"], found["sign"]
        if name is None:
            return found[0]
        is_set = bool(variables.get(name)) if found["colon"] else name in variables
        if sign == ("+" if is_set else "-"):
            return _VARIABLE.sub(value_of, found["word"])
        if not is_set and sign in ("?", None):
            raise UsageError(f"set the environment variable {name}")
        return variables.get(name, "")

    if isinstance(data, dict):
        return {key: interpolated(value, variables) for key, value in data.items()}
    if isinstance(data, list):
        return [interpolated(value, variables) for value in data]
    return _VARIABLE.sub(value_of, data) if isinstance(data, str) else data
