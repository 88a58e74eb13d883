"""Asks a Docker engine about its containers, through the command `docker`. Nothing here changes a container."""

import io
import json
import os
import shlex
import subprocess
import tarfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

from splitbrain.errors import UsageError

from ..cluster import Address

PATIENCE: Final = 120
"""Seconds that the engine has for an answer."""
_LISTENING: Final = "0A"
_EVERYWHERE: Final = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}


@dataclass(frozen=True)
class Container:
    """A container as `docker inspect` has described it."""

    described: Mapping[str, Any] = field(repr=False)

    @property
    def id(self) -> str:
        return str(self.described["Id"][:12])

    @property
    def name(self) -> str:
        return str(self.described["Name"].lstrip("/"))

    @property
    def config(self) -> Mapping[str, Any]:
        return dict(self.described["Config"])

    @property
    def host(self) -> Mapping[str, Any]:
        return dict(self.described["HostConfig"])

    @property
    def runs(self) -> bool:
        """Whether it has processes, which may be paused."""
        return bool(self.described["State"]["Running"]) and not self.described["State"].get("Restarting")

    @property
    def command(self) -> list[str]:
        return [self.described["Path"], *(self.described["Args"] or ())]

    @property
    def variables(self) -> dict[str, str]:
        return dict(each.partition("=")[::2] for each in self.config.get("Env") or ())

    @property
    def networks(self) -> Mapping[str, Mapping[str, Any]]:
        return self.described["NetworkSettings"].get("Networks") or {}

    @property
    def on_host(self) -> bool:
        """Whether it uses the network of the engine's machine."""
        return bool(self.host["NetworkMode"] == "host")

    @property
    def network_owner(self) -> str:
        """The container whose network it uses; "" if it has its own."""
        kind, _, owner = str(self.host["NetworkMode"]).partition(":")
        return owner if kind == "container" else ""

    @property
    def addresses(self) -> list[str]:
        """Its addresses in all its networks."""
        kinds = ("IPAddress", "GlobalIPv6Address")
        return [network[kind] for network in self.networks.values() for kind in kinds if network.get(kind)]

    @property
    def published(self) -> dict[int, Address]:
        """For each published TCP port, the address on the engine's machine."""
        ports = self.described["NetworkSettings"].get("Ports") or {}
        return {
            int(port.removesuffix("/tcp")): Address(_EVERYWHERE.get(to["HostIp"], to["HostIp"]), int(to["HostPort"]))
            for port, bindings in ports.items()
            if port.endswith("/tcp")
            for to in (bindings or ())[:1]
        }

    def label(self, name: str) -> str:
        """A label that Compose has given it, such as `service`; "" if there is none."""
        return str((self.config.get("Labels") or {}).get(f"com.docker.compose.{name}", ""))

    def is_called(self, name: str) -> bool:
        """Whether this is its name, or the beginning of its id."""
        return name == self.name or (len(name) >= len(self.id) and self.described["Id"].startswith(name))


@dataclass(frozen=True)
class Engine:
    """The engine that this command leads to, such as `sudo docker`. Methods raise UsageError if it does not answer."""

    command: tuple[str, ...] = ("docker",)
    environment: Mapping[str, str] | None = field(default=None, compare=False, repr=False)

    def ask(self, *words: str, given: bytes = b"", excused: str = "") -> bytes:
        """The output of the command with these further words and this input. It may fail with the `excused` words."""
        return output_of((*self.command, *words), excused, input=given, env=self.environment)

    def labelled(self, label: str) -> list[str]:
        """The ids of the containers with this label of Compose, also of those that have ended."""
        return self.ask("ps", "--all", "--quiet", "--filter", f"label=com.docker.compose.{label}").decode().split()

    def inspect(self, names: Iterable[str]) -> list[Container]:
        """Those of these containers that exist."""
        if not (names := list(names)):
            return []
        output = self.ask("container", "inspect", *names, excused="no such container")
        return [*map(Container, json.loads(output or "[]"))]

    def processes(self, container: Container) -> list[str]:
        """The command lines of its processes; none if the engine cannot list them."""
        with suppress(UsageError):
            lines = self.ask("top", container.id, "-o", "pid,args").decode(errors="replace").splitlines()
            return [" ".join(line.split()[1:]) for line in lines[1:]]
        return []

    def listening(self, container: Container) -> list[int]:
        """The TCP ports on which it listens for other machines; none if its image has no `cat` to tell."""
        rows: list[list[str]] = []
        with suppress(UsageError):
            tables = self.ask("exec", container.id, "cat", "/proc/net/tcp", "/proc/net/tcp6", excused="tcp6")
            rows = [line.split() for line in tables.decode().splitlines()]
        ends = [row[1].split(":") for row in rows if row[3:4] == [_LISTENING]]
        return sorted({int(port, 16) for host, port in ends if not host.endswith("7F")})  # 127.x.x.x, backwards

    def text(self, container: Container, path: str) -> str:
        """The content of a file in the container; "" if there is none."""
        with suppress(UsageError, tarfile.TarError, UnicodeDecodeError):
            packed = self.ask("cp", "--follow-link", f"{container.id}:{path}", "-")
            with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
                file = archive.extractfile(archive.getmembers()[0])
                return file.read().decode() if file else ""
        return ""

    def is_local(self) -> bool:
        """Whether the ports that it publishes are on this machine."""
        if os.path.basename(self.command[-1]) == "podman":
            return True
        endpoint = self.ask("context", "inspect", "--format", "{{.Endpoints.docker.Host}}")
        return endpoint.startswith(b"unix:")


def output_of(command: Iterable[str], excused: str = "", **how: Any) -> bytes:
    """The output of a command. Raises UsageError if it fails, unless its message has the `excused` words."""
    words = list(command)
    try:
        ended = subprocess.run(
            words, capture_output=True, timeout=PATIENCE, start_new_session=True, **{"input": b"", **how}
        )
    except OSError as error:
        raise UsageError(f"{words[0]} cannot be run: {error.strerror}: install it, or put it on the PATH") from None
    except subprocess.TimeoutExpired:
        raise UsageError(f"`{shlex.join(words)}` did not end within {PATIENCE} s") from None
    message = " ".join(ended.stderr.decode(errors="replace").split())
    if ended.returncode and not (excused and excused in message.lower()):
        raise UsageError(f"`{shlex.join(words)}` failed: {message[-300:]}")
    return bytes(ended.stdout)
