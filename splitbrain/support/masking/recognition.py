"""Decides which environment variables contain secrets."""

import os
import re
from collections.abc import Iterator, Mapping
from typing import Final

MIN_SECRET_CHARS: Final = 6
MIN_RANDOM_CHARS: Final = 16

_SECRET_NAME: Final = re.compile(
    r"TOKEN|SECRET|PASSW|PASSPHRASE|CREDENTIAL|AUTHORIZATION|(KEY|PASS|PWD?|AUTH|CRED|COOKIE|SALT|JWT|_PAT)S?(?![A-Z])"
)
_LOCATION_SUFFIXES: Final = ("_URL", "_URI", "_ENDPOINT", "_HOST", "_FILE", "_DIR", "PATH", "_NAME", "_USER")
"""`TOKEN_URL` and `SECRET_NAME` tell where a secret is."""
_PUBLIC_NAME_PARTS: Final = frozenset(("SHA", "SHA256", "COMMIT", "REF", "REVISION", "BRANCH", "VERSION", "HOSTNAME"))
"""The values of these variables look random, but identify code or a machine."""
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
        if len(secret) >= MIN_SECRET_CHARS
    }


def looks_random(word: str) -> bool:
    """Whether a word is long, and is either hexadecimal or often alternates between digits and cases."""
    if len(word) < MIN_RANDOM_CHARS:
        return False
    switches = len(re.findall(r"\d(?=[A-Za-z])|[A-Za-z](?=\d)|[a-z](?=[A-Z])", word))
    is_hexadecimal = not word.strip("0123456789abcdefABCDEF-")
    return switches >= (2 if is_hexadecimal else len(word) / 6)


def _secrets_of(name: str, value: str) -> Iterator[str]:
    if len(value) < MIN_SECRET_CHARS or _is_path(value):
        return
    if _is_secret_name(name):
        yield value
        yield from re.findall(_AFTER_SCHEME_OR_USER, value)
    if "://" in value:
        for password in re.findall(_URL_PASSWORD, value):
            yield from (password, _percent_decoded(password))
    if "=" in value or "{" in value:  # For example `host=db password=…`, `-Dapi.token=…`, or JSON.
        for setting, text in re.findall(_SETTING, value):
            if _is_secret_name(setting.upper()) and not _is_path(text := text.strip("\"'")):
                yield text
    if len(value) >= MIN_RANDOM_CHARS and _PUBLIC_NAME_PARTS.isdisjoint(name.split("_")):
        words = re.findall(r"[\w-]+" if "://" in value else r"""[^\s"',;]+""", value)
        # The id of a CI job may be part of the working directory, which printed paths include.
        yield from (word for word in words if looks_random(word) and word not in os.environ.get("PWD", ""))


def _is_secret_name(name: str) -> bool:
    return _SECRET_NAME.search(name) is not None and not name.endswith(_LOCATION_SUFFIXES)


def _is_path(value: str) -> bool:
    """Whether the value is a path, or a list of them. A slash is not enough, because Base64 has slashes."""
    top_folder = re.match(r"(?:[A-Z]:)?[/\\]?[^/\\]+(?=[/\\])", value)
    return top_folder is not None and os.path.isdir(os.path.expanduser(top_folder[0]))


def _percent_decoded(text: str) -> str:
    data = re.sub(rb"%([0-9A-Fa-f]{2})", lambda escape: bytes([int(escape[1], 16)]), os.fsencode(text))
    return os.fsdecode(data)
