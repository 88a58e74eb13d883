"""Expands environment variables (`${NAME}`) in the values of a cluster file, as a shell does.

`${A-word}` gives `word` if A is unset, and `${A+word}` if it is set. `${A}` and `${A?word}` require A. With a colon, as
in `${A:-word}`, an empty value counts as unset. `$A` without braces is not expanded.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from splitbrain.errors import UsageError

_VARIABLE: Final = re.compile(
    r"\$\$|\$\{(?P<name>\w+)(?:(?P<colon>:?)(?P<sign>[-+?])(?P<word>(?:[^{}]|\{[^{}]*\})*))?\}"
)


def interpolated(data: Any, variables: Mapping[str, str]) -> Any:
    """Expand variables in all nested strings. Raise UsageError for a variable without a value or a default."""

    def value_of(match: re.Match[str]) -> str:
        name, sign = match["name"], match["sign"]
        if name is None:  # `$$` stays as it is, and its second `$` cannot start a variable.
            return match[0]
        is_set = bool(variables.get(name)) if match["colon"] else name in variables
        if sign == ("+" if is_set else "-"):
            return _VARIABLE.sub(value_of, match["word"])
        if not is_set and sign in ("?", None):
            raise UsageError(f"set the environment variable {name}")
        return variables.get(name, "")

    if isinstance(data, dict):
        return {key: interpolated(value, variables) for key, value in data.items()}
    if isinstance(data, list):
        return [interpolated(value, variables) for value in data]
    return _VARIABLE.sub(value_of, data) if isinstance(data, str) else data
