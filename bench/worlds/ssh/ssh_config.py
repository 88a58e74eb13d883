"""Reads `~/.ssh/config`: the real name, user, port and keys of a host, and the way to it."""

from collections.abc import Iterator
from dataclasses import dataclass
from glob import glob
from os.path import expanduser
from pathlib import Path
from typing import Final

import paramiko

from ....errors import UsageError
from ...definition.hosts import Host, parse_host

CONFIG: Final = "~/.ssh/config"
DEEPEST: Final = 16


@dataclass(frozen=True)
class Route:
    """How a host is reached: directly, through the hosts `jumps` in turn, or through a proxy `command`."""

    name: str
    port: int
    user: str | None
    identities: list[str]
    known_hosts: list[str]
    key_alias: str | None
    jumps: list[Host]
    command: str | None


def route_to(host: Host) -> Route:
    """The host's entry in the configuration. A user or a port in `host` comes first. Raises UsageError."""
    given = [f"Port {host.port}" if host.has_port else "", f"User {host.user}" if host.user else ""]
    try:
        entry = paramiko.SSHConfig.from_text("\n".join((*given, *_lines(Path(expanduser(CONFIG)), 0)))).lookup(
            host.name
        )
        port = int(entry.get("port", host.port))
    except (OSError, ValueError, paramiko.SSHException) as error:
        raise UsageError(f"{CONFIG} cannot be used: {error}") from None
    jumps = entry.get("proxyjump", "none")
    return Route(
        name=entry["hostname"],
        port=port,
        user=entry.get("user"),
        identities=[path for path in map(expanduser, entry.get("identityfile", ())) if Path(path).is_file()],
        known_hosts=entry.get("userknownhostsfile", "~/.ssh/known_hosts").split(),
        key_alias=entry.get("hostkeyalias"),
        jumps=[] if jumps == "none" else [parse_host(each.strip().removeprefix("ssh://")) for each in jumps.split(",")],
        command=entry.get("proxycommand"),
    )


def _lines(path: Path, depth: int) -> Iterator[str]:
    """The lines of a file, with the files that it includes, which paramiko does not read."""
    if depth > DEEPEST:
        raise ValueError(f"{path} includes itself")
    section = "Host *"
    for line in path.read_text(encoding="utf-8").splitlines() if path.is_file() else ():
        keyword, *patterns = line.split() or [""]
        if keyword.lower() in ("host", "match"):
            section = line
        if keyword.lower() != "include":
            yield line
            continue
        for pattern in patterns:
            for included in sorted(glob(str(Path(expanduser(CONFIG)).parent / expanduser(pattern.strip('"'))))):
                yield from _lines(Path(included), depth + 1)
                yield section
