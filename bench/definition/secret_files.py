"""Recognizes files that probably contain credentials. They are bundled only if the user asks for them."""

import os
import re
from pathlib import Path
from typing import Final

from splitbrain.support.elf import ELF_MAGIC

HEADER_BYTES: Final = 16_384

VERSION_CONTROL: Final = frozenset((".git", ".hg", ".svn", ".bzr", ".jj", "_darcs", "CVS"))
"""These folders can have access tokens, and secrets that were deleted from the project."""

_HIDDEN: Final = re.compile(
    r"\.(env(rc|\..*)?|netrc|npmrc|pypirc|pgpass|htpasswd|my\.cnf|git-credentials|ssh|aws|azure|kube|gnupg|docker)"
)
_KEY_FILE: Final = re.compile(
    r".*\.(env|key|p12|pfx|ppk|jks|keystore|keytab|tfvars|tfstate)|id_(rsa|dsa|ecdsa|ed25519)|key-?file|kubeconfig"
)
_SECRET_WORD: Final = re.compile(
    r"(secret|credential|(?<![a-z])cred|password|passwd|passphrase|token|(api|access|private)[-_]?key)s?(?![a-z])"
)
_CAMEL_CASE_BOUNDARY: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")
_CODE_FILE: Final = re.compile(
    r".*\.(py[ci]?|[cm]?[jt]sx?|rb|lua|p[lm]|php|(ba)?sh|go|rs|[ch](pp)?|cc|cs|java|kt|scala|clj|exs?|erl|proto"
    r"|jar|class|beam|wasm|dll|exe|dylib)"
)
_PRIVATE_KEY: Final = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----")
_PROGRAM_HEADERS: Final = (ELF_MAGIC, b"#!")


def is_likely_secret(path: Path) -> bool:
    """For example `.env`, `.git/config`, `db.password` and `secrets/prod/db.json`, but not code such as `token.py`."""
    names = _own_names(path)
    file_names = path.name, os.path.basename(os.path.realpath(path))
    is_key_file = any(_KEY_FILE.fullmatch(name.lower()) for name in file_names)
    if is_hidden_secret(path) or is_key_file or not VERSION_CONTROL.isdisjoint(names):
        return True
    if not is_data(path):
        return False
    words = _CAMEL_CASE_BOUNDARY.sub("-", "/".join(names)).lower()
    return bool(_SECRET_WORD.search(words) or _PRIVATE_KEY.search(_header(path)))


def is_hidden_secret(path: Path) -> bool:
    """Return whether the path is or is inside an entry such as `.env` or `.ssh`, which `ls` does not show.

    A symbolic link to such an entry, or into a repository's folder, counts too.
    """
    targets = _own_names(path) if os.path.realpath(path) != os.path.abspath(path) else []
    return any(map(_HIDDEN.fullmatch, (*path.parts, *targets))) or not VERSION_CONTROL.isdisjoint(targets)


def is_hidden_data(path: Path) -> bool:
    """For example `.config/tool.json`, which may have a login, but not the program `.build/server`."""
    return any(name.startswith(".") for name in _own_names(path)) and is_data(path)


def is_data(path: Path) -> bool:
    """Return whether the path is a file, but neither code nor part of a Node.js dependency."""
    if _CODE_FILE.fullmatch(path.name) or "node_modules" in _own_names(path):
        return False
    return os.path.isfile(path) and not _header(path).startswith(_PROGRAM_HEADERS)


def _own_names(path: Path) -> list[str]:
    """Return the parts of the path, and of a link's target, that the working directory does not share.

    A project in `~/.cache/token-service` is neither hidden nor secret.
    """
    here = Path.cwd()
    shared = {here, *here.parents}
    spellings = Path(os.path.abspath(path)), Path(os.path.realpath(path))
    return [entry.name for spelling in spellings for entry in (spelling, *spelling.parents) if entry not in shared]


def _header(path: Path) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read(HEADER_BYTES)
    except OSError:
        return b""
