"""The hosts and SSH settings of remote mode."""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories import files
from splitbrain.support.encoding import decode

SSH_PORT: Final = 22
PYTHON: Final = "python3"


class Remote(msgspec.Struct, frozen=True, kw_only=True):
    """The `hosts` that run a test's servers, each as `[user@]host[:port]`.

    `known_hosts` is the host key file (default: the user's), and `check` enables host key verification. `identity` is a
    private key file (default: the agent's and the user's keys). `python` is the interpreter on the hosts.
    """

    hosts: tuple[str, ...]
    known_hosts: str | None = None
    check: bool = True
    identity: str | None = None
    python: str = PYTHON


class Host(msgspec.Struct, frozen=True):
    """One host. The user and the port come from `~/.ssh/config` unless they were given."""

    user: str | None
    name: str
    port: int
    # Whether the user wrote `:22`, which overrides a different port in `~/.ssh/config`.
    names_default_port: bool = False

    @property
    def has_port(self) -> bool:
        """Whether the port was given."""
        return self.names_default_port or self.port != SSH_PORT

    def __str__(self) -> str:
        user = "" if self.user is None else f"{self.user}@"
        return f"{user}{self.name}" + (f":{self.port}" if self.has_port else "")


def parse_host(text: str) -> Host:
    """Parse `[user@]host[:port]`. Raises UsageError if it is invalid."""
    user, at, address = text.rpartition("@")
    name, colon, port = address.rpartition(":")
    if not colon:
        name, port = address, str(SSH_PORT)
    number = int(port) if port.isascii() and port.isdigit() else 0
    has_empty_part = not name or (at and not user)
    has_invalid_character = set(text) & set(" \t/[],") or ":" in name
    if has_empty_part or has_invalid_character or not 0 < number < 1 << 16:
        raise UsageError(f"{text!r} is not a valid host: expected [user@]host[:port]")
    return Host(user or None, name, number, names_default_port=bool(colon) and number == SSH_PORT)


def read_hosts(path: Path) -> tuple[str, ...]:
    """Read one host per line; `#` starts a comment. Raises UsageError if the file is unreadable or invalid."""
    try:
        lines = decode(files.read(path), path).splitlines()
    except HistoryError as error:
        raise UsageError(f"{path}: cannot be read: {error.reason.removeprefix('cannot be read: ')}") from None
    return tuple(_lines(path, lines))


def _lines(path: Path, lines: Iterable[str]) -> Iterable[str]:
    for number, line in enumerate(lines, 1):
        if text := line.partition("#")[0].strip():
            try:
                parse_host(text)
            except UsageError as error:
                raise UsageError(f"{path}:{number}: {error}") from None
            yield text
