"""Recognizes files that probably contain credentials. They are bundled only if the user asks for them."""

import re
from pathlib import Path
from typing import Final

HEADER_BYTES: Final = 16_384

_HIDDEN: Final = re.compile(r"\.(env(rc|\..*)?|netrc|npmrc|pypirc|pgpass|git-credentials|ssh|aws|kube|gnupg|docker)")
_KEY_FILE: Final = re.compile(r".*\.(env|key|p12|pfx|jks|keystore|tfvars)|id_(rsa|dsa|ecdsa|ed25519)|key-?file")
_SECRET_WORD: Final = re.compile(r"(?<![a-z])(secret|credential|password|passwd|token|api[-_]?key)s?(?![a-z])")
_DATA_SUFFIXES: Final = ("", ".txt", ".json", ".yaml", ".yml", ".toml", ".ini", ".cfg", ".conf", ".properties")
_PRIVATE_KEY: Final = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----")
_PROGRAM_HEADERS: Final = (b"\x7fELF", b"#!")


def is_likely_secret(path: Path) -> bool:
    """For example `.env`, `server.key` and `token.txt`, but not `token.py` or a program called `token-ring`."""
    name = path.name.lower()
    if is_hidden_secret(path) or _KEY_FILE.fullmatch(name):
        return True
    try:
        with open(path, "rb") as file:
            header = file.read(HEADER_BYTES)
    except OSError:
        return False
    if header.startswith(_PROGRAM_HEADERS) or path.suffix in (".py", ".js"):
        return False
    has_secret_name = _SECRET_WORD.search(name) is not None or path.parent.name == "secrets"
    return (has_secret_name and path.suffix in _DATA_SUFFIXES) or _PRIVATE_KEY.search(header) is not None


def is_hidden_secret(path: Path) -> bool:
    """Return whether the path is or is inside an entry such as `.env` or `.ssh`, which `ls` does not show."""
    return any(map(_HIDDEN.fullmatch, path.parts))
