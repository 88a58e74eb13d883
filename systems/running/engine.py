"""Queries a Docker or Podman engine through its command line. Nothing here changes a container."""

import io
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import tarfile
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from splitbrain.errors import UsageError

from ..cluster import Address

TIMEOUT_SECONDS: Final = 120
"""The timeout of an engine command, in seconds."""
SHELL: Final = ("/bin/sh", "-c")
_LISTENING: Final = "0A"  # The state LISTEN in /proc/net/tcp.
# A port that is published on a wildcard address is reached through loopback.
_EVERYWHERE: Final = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}
_CHOOSES_ENGINE: Final = re.compile(r"docker\s(.*\s)?(-c|--context|-H\S*|--host)[\s=]")
_SIGNS_OF_CONTAINER: Final = ("/.dockerenv", "/run/.containerenv")


@dataclass(frozen=True)
class Container:
    """A container, as described by `docker inspect`."""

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
        state = self.described["State"]
        # Podman clears `Running` while a container is paused.
        return bool(state["Running"] or state.get("Paused")) and not state.get("Restarting")

    @property
    def health(self) -> Mapping[str, Any]:
        """The `Status` and the `FailingStreak` of its health check, if it has one."""
        return self.described["State"].get("Health") or {}

    @property
    def mounts(self) -> list[Mapping[str, Any]]:
        return list(self.described.get("Mounts") or ())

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
        return self.owner("NetworkMode")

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

    def owner(self, mode: str) -> str:
        """Return the container whose namespace this one shares through a setting such as `PidMode`, or ""."""
        kind, _, owner = str(self.host.get(mode)).partition(":")
        return owner if kind == "container" else ""

    def label(self, name: str) -> str:
        """Return a Compose label such as `service`, or "" if it is missing."""
        return str((self.config.get("Labels") or {}).get(f"com.docker.compose.{name}", ""))

    def is_called(self, name: str) -> bool:
        """Return whether `name` is the container's name, or at least the first 12 characters of its id."""
        return name == self.name or (len(name) >= len(self.id) and self.described["Id"].startswith(name))


@dataclass(frozen=True)
class Engine:
    """A container engine, reached by a command such as `sudo docker`. Methods raise UsageError if that fails.

    With `shell_in`, the command is a shell line that runs in that directory, such as `ssh db1 docker`. A remote shell
    may parse the arguments a second time, so they must not contain spaces or quotes.
    """

    command: tuple[str, ...] = ("docker",)
    environment: Mapping[str, str] | None = field(default=None, compare=False, repr=False)
    shell_in: str = ""

    @property
    def line(self) -> str:
        """The command as a shell line."""
        return " ".join(self.command) if self.shell_in else shlex.join(self.command)

    @property
    def is_podman(self) -> bool:
        return bool(re.search(r"(^|[\s/])podman(\s|$)", self.line))

    def ask(self, *words: str, stdin: bytes = b"", ignored_error: str = "") -> bytes:
        """Run a subcommand and return its output. Ignore an error that contains `ignored_error`."""
        command = (*SHELL, f"{self.line} {shlex.join(words)}") if self.shell_in else (*self.command, *words)
        return output_of(command, ignored_error, input=stdin, env=self.environment, cwd=self.shell_in or None)

    def pinned(self) -> Engine:
        """Return the engine with an explicit context, so that a later `docker context use` does not redirect it."""
        if self.is_podman or _CHOOSES_ENGINE.search(self.line):
            return self
        contexts = json.loads(self.ask("context", "inspect") or "[]")  # Podman under the name docker has none
        return replace(self, command=(*self.command, "--context", contexts[0]["Name"])) if contexts else self

    def identity(self) -> str:
        """Return a string that identifies this engine across restarts."""
        return self._information("{{.ID}}", "{{.Host.Hostname}}:{{.Store.GraphRoot}}")

    def architecture(self) -> str:
        """Return the CPU architecture of the engine's host, such as `x86_64` (Docker) or `amd64` (Podman)."""
        return self._information("{{.Architecture}}", "{{.Host.Arch}}")

    def running(self) -> list[Container]:
        """Return all running containers."""
        return self.inspect(self.ask("ps", "--quiet").decode().split())

    def labelled(self, label: str) -> list[str]:
        """Return the ids of the containers with this Compose label, including stopped ones."""
        return self.ask("ps", "--all", "--quiet", "--filter", f"label=com.docker.compose.{label}").decode().split()

    def inspect(self, names: Iterable[str]) -> list[Container]:
        """Inspect the named containers, skipping any that do not exist."""
        if not (names := list(names)):
            return []
        output = self.ask("container", "inspect", *names, ignored_error="no such container")
        return [*map(Container, json.loads(output or "[]"))]

    def processes(self, container: Container) -> list[str]:
        """Return the command lines of a container's processes, or [] if the engine cannot list them."""
        with suppress(UsageError):
            columns = ("pid", "args") if self.is_podman else ("-o", "pid,args")
            lines = self.ask("top", container.id, *columns).decode(errors="replace").splitlines()
            return [" ".join(line.split()[1:]) for line in lines[1:]]
        return []

    def listening(self, container: Container) -> list[int]:
        """Return a container's listening TCP ports, except on 127.x.x.x. Return [] if its image has no `cat`."""
        rows: list[list[str]] = []
        with suppress(UsageError):
            tables = self.ask("exec", container.id, "cat", "/proc/net/tcp", "/proc/net/tcp6", ignored_error="tcp6")
            rows = [line.split() for line in tables.decode().splitlines()]
        # A row begins with its number, the local address, the remote address and the state: `0: 00000000:18EB … 0A`.
        endpoints = [row[1].split(":") for row in rows if row[3:4] == [_LISTENING]]
        # Addresses are little-endian, so 127.x.x.x ends with 7F.
        return sorted({int(port, 16) for host, port in endpoints if not host.endswith("7F")})

    def text(self, container: Container, path: str) -> str:
        """Return the text of a file in the container, or "" if it cannot be read."""
        with suppress(UsageError, tarfile.TarError, UnicodeDecodeError):
            packed = self.ask(*self._copy(container, path))
            with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
                file = archive.extractfile(archive.getmembers()[0])
                return file.read().decode() if file else ""
        return ""

    def has_on_disk(self, container: Container, path: str) -> bool:
        """Return whether `cp` finds this path. Docker's `cp` sees volumes and image layers, but not tmpfs mounts."""
        copy = f"{self.line} {shlex.join(self._copy(container, path))}"
        # The first tar header is enough, so a large folder is not copied.
        start = output_of((*SHELL, f"{copy} | head -c 512"), env=self.environment, cwd=self.shell_in or None)
        return bool(start)

    def resolved(self, container: Container, folder: str) -> str:
        """Resolve the symbolic links in a folder's path with the container's shell, or return the path unchanged."""
        with suppress(UsageError):
            return self.ask("exec", f"--workdir={folder}", container.id, "sh", "-c", "pwd").decode().strip() or folder
        return folder

    def is_local(self) -> bool:
        """Return whether the engine publishes ports on this machine.

        A Unix socket does not prove this: a dev container mounts its host's socket, but does not share its network.
        """
        if self.is_podman:
            return True
        if not self.ask("context", "inspect", "--format", "{{.Endpoints.docker.Host}}").startswith(b"unix:"):
            return False
        # If the bridge docker0 is visible, this process shares the engine's network.
        if sys.platform != "linux" or "docker0" in (name for _, name in socket.if_nameindex()):
            return True
        kind = self.ask("info", "--format", "{{.OperatingSystem}}{{.SecurityOptions}}")
        forwards_ports = b"Docker Desktop" in kind or b"rootless" in kind
        return forwards_ports and not any(map(os.path.exists, _SIGNS_OF_CONTAINER))

    def _copy(self, container: Container, path: str) -> tuple[str, ...]:
        """Return the arguments that print a file or folder as a tar archive. Podman always follows links."""
        return ("cp", *["--follow-link"] * (not self.is_podman), f"{container.id}:{path}", "-")

    def _information(self, docker_format: str, podman_format: str) -> str:
        """Return fields of `info`. Podman may be installed as `docker`, so fall back to its fields."""
        output = (
            b"" if self.is_podman else self.ask("info", "--format", docker_format, ignored_error="can't evaluate field")
        )
        return (output.strip() or self.ask("info", "--format", podman_format).strip()).decode()


def format_command(command: Sequence[str]) -> str:
    """Format a command as the user would type it, in backquotes."""
    return f"`{command[-1] if tuple(command[:-1]) == SHELL else shlex.join(command)}`"


def output_of(command: Iterable[str], ignored_error: str = "", **how: Any) -> bytes:
    """Run a command and return its output. Raise UsageError if it fails, unless its error contains `ignored_error`."""
    words = list(command)
    try:
        result = subprocess.run(
            words, capture_output=True, timeout=TIMEOUT_SECONDS, start_new_session=True, **{"input": b"", **how}
        )
    except OSError as error:
        raise UsageError(f"{words[0]} cannot be run: {error.strerror}: install it, or put it on the PATH") from None
    except subprocess.TimeoutExpired:
        raise UsageError(f"{format_command(words)} did not finish within {TIMEOUT_SECONDS} s") from None
    message = " ".join(result.stderr.decode(errors="replace").split())
    if result.returncode and not (ignored_error and ignored_error in message.lower()):
        raise UsageError(f"{format_command(words)} failed: {message[-300:]}")
    return bytes(result.stdout)
