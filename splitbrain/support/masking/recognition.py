"""Decides which variables and arguments contain secrets."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final
lazy from urllib.parse import unquote

MIN_SECRET_CHARS: Final = 6
MIN_RANDOM_CHARS: Final = 16

_SECRET_WORDS: Final = ("TOKEN", "SECRET", "PASSW", "PASSPHRASE", "CREDENTIAL", "AUTHORIZATION")
_SECRET_WORD_ENDS: Final = ("KEY", "PASS", "PW", "PWD", "AUTH", "CRED", "COOKIE", "SALT", "JWT")
"""These count in `SSHPASS` and `API_KEYS`, but not in `KEYBOARD`."""
_LOCATION_SUFFIXES: Final = ("_URL", "_URI", "_ENDPOINT", "_HOST", "_FILE", "_DIR", "PATH", "_NAME", "_USER")
"""`TOKEN_URL` and `SECRET_NAME` tell where a secret is."""
_PUBLIC_NAME_PARTS: Final = frozenset(("SHA", "SHA256", "COMMIT", "REF", "REVISION", "BRANCH", "VERSION", "HOSTNAME"))
"""The values of these variables look random, but identify code or a machine."""
_CHARACTER_CLASSES: Final = {
    code: first for first, last in ("09", "az", "AZ") for code in range(ord(first), ord(last) + 1)
}
_URL_PASSWORD: Final = r"://[^/:\s]*:([^/\s]+)@"
_AFTER_SCHEME_OR_USER: Final = r"^\w+[ :]([^\s/]\S*)$"
"""The secret in `Bearer SECRET` and `USER:SECRET`."""
_SETTING: Final = r"""(?<![\w.-])(?=([\w.-]++)["']?\s*[=:]\s*("[^"]*"|'[^']*'|[^\s;&,"']+))"""


def secrets_in(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the secrets in these variables, each with the name of its variable."""
    return {
        secret: name
        for name, value in sorted(variables.items())
        for secret in _secrets_of(name.upper(), value.strip())
        if len(secret) >= MIN_SECRET_CHARS and not _is_path(value) and not _is_path(secret)
    }


def secrets_in_command(words: Sequence[str]) -> dict[str, str]:
    """Return the secrets in arguments such as `--token=SECRET` and `--requirepass SECRET`, each with its option."""
    secrets: dict[str, str] = {}
    for before, word in pairwise(words):
        name, value = "argument", word
        if re.match(r"[\w.-]+=", word):
            name, _, value = word.partition("=")
        elif re.fullmatch(r"-[\w.-]+", before) and not word.startswith("-"):
            name = before
        secrets |= secrets_in({name: value})
    return secrets


def looks_random(word: str) -> bool:
    """Whether a word is long, and is either hexadecimal or often alternates between digits and cases."""
    if len(word) < MIN_RANDOM_CHARS:
        return False
    classes = word.translate(_CHARACTER_CLASSES)
    switches = sum(map(classes.count, ("0a", "0A", "a0", "A0", "aA")))
    is_hexadecimal = not word.strip("0123456789abcdefABCDEF-")
    return switches >= (2 if is_hexadecimal else len(word) / 6)


def _secrets_of(name: str, value: str) -> Iterator[str]:
    if len(value) >= MIN_SECRET_CHARS and _is_secret_name(name):
        yield value
        yield from re.findall(_AFTER_SCHEME_OR_USER, value)
    if "://" in value and "@" in value:
        for password in re.findall(_URL_PASSWORD, value):
            yield from (password, unquote(password, errors="surrogateescape"))
    # For example `host=db password=…`, `-Dapi.token=…`, or JSON. The first test saves compiling the pattern.
    if any(word in value.upper() for word in (*_SECRET_WORDS, *_SECRET_WORD_ENDS)) and ("=" in value or "{" in value):
        for setting, text in re.findall(_SETTING, value):
            if _is_secret_name(setting.upper()):
                yield text.strip("\"'")
    if len(value) >= MIN_RANDOM_CHARS and _PUBLIC_NAME_PARTS.isdisjoint(name.split("_")):
        separators = "\"',;/?&=:@#." if "://" in value else "\"',;"
        words = value.translate(dict.fromkeys(map(ord, separators), " ")).split()
        # The id of a CI job may be part of the working directory, which printed paths include.
        yield from (word for word in words if looks_random(word) and word not in os.environ.get("PWD", ""))


def _is_secret_name(name: str) -> bool:
    name = name.replace("-", "_").replace(".", "_")
    if name.endswith(_LOCATION_SUFFIXES):
        return False
    parts = [part.rstrip("0123456789") for part in name.split("_")]
    has_word_end = any(each.endswith(_SECRET_WORD_ENDS) for part in parts for each in (part, part.removesuffix("S")))
    return has_word_end or "PAT" in parts or any(word in name for word in _SECRET_WORDS)


def _is_path(value: str) -> bool:
    """Whether the value is a path, or a list of them. A slash is not enough, because Base64 has slashes."""
    end_of_top_folder = value.find(os.sep, len(value) - len(value.lstrip(os.sep)))
    return end_of_top_folder > 0 and os.path.isdir(os.path.expanduser(value[: end_of_top_folder + 1]))
