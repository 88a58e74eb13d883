"""The variables of a compose file, and the files that define them, in the dialect of Docker Compose."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.support.encoding import read_text
from splitbrain.support.masking import add_variables

# `$$`, `$NAME`, or the start of `${…}`, whose braces may nest.
_DOLLAR: Final = re.compile(r"\$(?:(?P<dollar>\$)|(?P<name>[A-Za-z_]\w*)|\{)")
# The inside of the braces, such as `PORT` or `PORT:-80`.
_BRACED: Final = re.compile(r"(?P<name>[A-Za-z_]\w*)(?:(?P<colon>:?)(?P<sign>[-+?])(?P<word>.*))?", re.DOTALL)
# A line of an env file: `A='literal'`, `A="quoted"`, `A=plain`, or only `A`, which takes the value from outside.
_DEFINITION: Final = re.compile(
    r"""^[ \t]*(?:export[ \t]+)?(?P<name>[\w.-]+)[ \t]*
    (?:[=:][ \t]*(?:'(?P<literal>(?:\\.|[^'\\])*)'|"(?P<quoted>(?:\\.|[^"\\])*)"|(?P<plain>.*))|$)""",
    re.MULTILINE | re.VERBOSE,
)
# `\$` becomes `$$`, which `interpolate` then turns into a literal dollar sign.
_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "$": "$$", '"': '"', "\\": "\\"}


def interpolate(data: Any, variables: Mapping[str, str]) -> Any:
    """Substitute `$NAME` and `${NAME:-default}` in all values. Raises UsageError for an unset `${NAME:?}`."""
    if isinstance(data, dict):
        return {key: interpolate(value, variables) for key, value in data.items()}
    if isinstance(data, list):
        return [interpolate(value, variables) for value in data]
    if not isinstance(data, str):
        return data

    output = ""
    rest = data
    while match := _DOLLAR.search(rest):
        output, rest = output + rest[: match.start()], rest[match.end() :]
        if match["dollar"] or match["name"]:
            output += match["dollar"] or variables.get(match["name"], "")
        else:
            inner, rest = _up_to_closing_brace(rest)
            output += _value_of(inner, variables)
    return output + rest


def read_env_file(path: Path, known: Mapping[str, str], *, is_raw: bool = False) -> dict[str, str]:
    """Read a file such as `.env`. Its values may refer to the `known` variables and to earlier lines."""
    text = read_text(path)
    if is_raw:
        pairs = (line.lstrip().partition("=") for line in text.splitlines() if not line.lstrip().startswith("#"))
        return {name: value if sign else known[name] for name, sign, value in pairs if sign or name in known}
    defined: dict[str, str] = {}
    for line in _DEFINITION.finditer(text):
        name = line["name"]
        in_scope = {**defined, **known}
        if line["literal"] is not None:
            defined[name] = line["literal"].replace("\\'", "'")
        elif line["quoted"] is not None:
            defined[name] = interpolate(
                re.sub(r"\\(.)", lambda escape: _ESCAPES.get(escape[1], escape[0]), line["quoted"]), in_scope
            )
        elif line["plain"] is not None:
            defined[name] = interpolate(line["plain"].partition(" #")[0].strip(), in_scope)
        elif name in known:
            defined[name] = known[name]
    add_variables({name: value for name, value in defined.items() if name not in known})
    return defined


def _up_to_closing_brace(text: str) -> tuple[str, str]:
    depth = 1
    for index, letter in enumerate(text):
        depth += (letter == "{") - (letter == "}")
        if not depth:
            return text[:index], text[index + 1 :]
    raise UsageError(f"${{{text} has no closing brace: add it, or write $$ for a dollar sign")


def _value_of(inner: str, variables: Mapping[str, str]) -> str:
    """Evaluate the inside of `${…}`.

    `A-word` gives the word if A is unset, `A+word` gives it if A is set, and `A?` raises if A is unset. With a colon,
    as in `A:-word`, an empty value counts as unset.
    """
    parts = _BRACED.fullmatch(inner)
    if parts is None:
        raise UsageError(f"${{{inner}}} is not a valid variable: write $$ for a dollar sign")
    name, operator = parts["name"], parts["sign"]
    is_set = bool(variables.get(name)) if parts["colon"] else name in variables
    if operator == ("+" if is_set else "-"):
        return str(interpolate(parts["word"], variables))
    if operator == "?" and not is_set:
        raise UsageError(f"set the variable {name} in the environment or in .env")
    return variables.get(name, "")
