"""Replaces `${NAME}` in the values of a file by environment variables, as Docker Compose does."""

import re
from collections.abc import Mapping
from typing import Any, Final

from ...errors import UsageError

_VARIABLE: Final = re.compile(
    r"\$\$|\$(?P<bare>[A-Za-z_]\w*)|\$\{(?P<name>\w+)(?:(?P<colon>:?)(?P<sign>[-+?])(?P<word>(?:[^{}]|\{[^{}]*\})*))?\}"
)


def interpolated(data: Any, variables: Mapping[str, str], *, strict: bool = False) -> Any:
    """The data with variables replaced in all its texts. Raises UsageError if a required variable is not set.

    With `strict`, only names in braces are variables, and each must be set or have a default.
    """

    def value_of(found: re.Match[str]) -> str:
        name, sign = found["name"] or found["bare"], found["sign"]
        if strict and not found["name"]:
            return found[0]
        if name is None:
            return "$"
        is_set = bool(variables.get(name)) if found["colon"] else name in variables
        if sign == ("+" if is_set else "-"):
            return _VARIABLE.sub(value_of, found["word"])
        if not is_set and (sign == "?" or (strict and not sign)):
            raise UsageError(f"set the environment variable {name}")
        return variables.get(name, "")

    if isinstance(data, dict):
        return {key: interpolated(value, variables, strict=strict) for key, value in data.items()}
    if isinstance(data, list):
        return [interpolated(value, variables, strict=strict) for value in data]
    return _VARIABLE.sub(value_of, data) if isinstance(data, str) else data
