"""The description of a cluster that already runs.

It comes from a URL or a cluster file. A *verb* names one of the cluster's shell commands, such as `kill`, `pause` or
`cut`. A `Member` is a container that was discovered; a `Placement` records how to reach a node's container.
"""

import re
from typing import Final
from urllib.parse import quote, urlsplit

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

MIN_SECRET_LENGTH: Final = 4


class Address(msgspec.Struct, frozen=True):
    """The address at which clients reach a server."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Member(msgspec.Struct, frozen=True):
    """A container and its candidate client ports. `ports` is empty if a cluster file specifies the address."""

    id: str
    name: str
    ports: tuple[int, ...] = ()


class Containers(msgspec.Struct, frozen=True, kw_only=True):
    """The containers of a cluster. `engine` is the container engine's command, such as `sudo docker`.

    `servers` holds each node's container. `others` holds the remaining running containers, which may be proxies if they
    have ports. `ended` names the stopped containers.
    """

    engine: tuple[str, ...]
    project: str = ""
    servers: dict[str, Member]
    others: dict[str, Member] = {}
    ended: tuple[str, ...] = ()


class Placement(msgspec.Struct, frozen=True, kw_only=True):
    """A node's container, and how to reach it.

    `engine` is a shell command with a fixed context, such as `ssh db1 docker --context default`. `identity` identifies
    the engine that this command reached at startup. `networks` maps each network to the container's address, and
    `published` maps container ports to host ports, both as of startup.
    """

    engine: str
    identity: str
    id: str
    name: str
    networks: dict[str, str] = {}
    published: dict[int, int] = {}


class Risk(msgspec.Struct, frozen=True):
    """Why a kill is not known to be safe. If the risk `is_certain`, a kill destroys data or a server."""

    reason: str
    is_certain: bool = False


class RunningCluster(msgspec.Struct, frozen=True, kw_only=True):
    """A running cluster, and how to inject faults into it.

    Attributes:
        source: Its URL, or the absolute path of its cluster file.
        directory: The working directory of the commands.
        settings: Connection settings, including passwords.
        commands: Shell command templates, by verb.
        fault_time: The mean duration of a fault (nanoseconds).
        recovery_time: How long the cluster may take to recover (nanoseconds).
        failover_time: How long it may take to replace a server (nanoseconds).
        notes: Warnings about this description.
        refusals: Why a fault cannot be injected, by verb.
        remarks: How a fault differs from its usual meaning, by verb.
        containers: If set, node addresses are looked up on demand.
        placements: The container of each node, where known.
        kill_risk: None only if kills were shown to be safe.
    """

    source: str
    directory: str
    client: str  # The name of a bundled client, or a reference to the user's own.
    nodes: dict[str, Address]
    settings: dict[str, str] = {}
    options: dict[str, str] = {}
    commands: dict[str, str] = {}
    fault_time: int = 4 * SECOND
    recovery_time: int = 60 * SECOND
    failover_time: int | None = None
    notes: tuple[str, ...] = ()
    refusals: dict[str, str] = {}
    remarks: dict[str, str] = {}
    containers: Containers | None = None
    placements: dict[str, Placement] = {}
    kill_risk: Risk | None = None

    def __repr__(self) -> str:
        return f"<RunningCluster: {self.source}>"

    @property
    def servers(self) -> set[Address | str]:
        """Server identities that survive restarts: addresses, or container IDs where the address may change."""
        members = self.containers.servers if self.containers else {}
        container_ids = {node: member.id for node, member in members.items() if member.ports}
        return {container_ids.get(node, address) for node, address in self.nodes.items()}

    @property
    def secrets(self) -> dict[str, str]:
        return {name: value for name, value in self.settings.items() if is_secret(name)}

    def masked(self, text: str) -> str:
        """Replace the secrets in the text with placeholders such as `{password}`.

        Very short secrets are left as they are. So is a password such as `postgres` that is also part of a name,
        because masking the name would reveal it.
        """
        names = " ".join((self.client, *self.nodes, self.settings.get("user", ""), self.settings.get("database", "")))
        longest_first = sorted(self._placeholders().items(), key=lambda pair: -len(pair[1]))
        for placeholder, secret in longest_first:
            if len(secret) >= MIN_SECRET_LENGTH and secret not in names and secret not in placeholder:
                text = text.replace(secret, placeholder)
        return text

    def unmasked(self, text: str) -> str:
        """The inverse of `masked`, for a command that is about to run."""
        secrets = self._placeholders()
        # `${name}` is a shell variable, and stays as it is.
        return re.sub(r"(?<!\$)\{[\w:]+\}", lambda match: secrets.get(match[0], match[0]), text)

    def _placeholders(self) -> dict[str, str]:
        plain = {f"{{{name}}}": secret for name, secret in self.secrets.items()}
        return plain | {f"{{{name}:url}}": quote(secret, safe="") for name, secret in self.secrets.items()}


def parse_address(text: str, port: int) -> Address:
    """Parse `host:port`, or `host` with the default `port`. Raise UsageError, which does not quote the input."""
    try:
        parts = urlsplit(f"//{text}")
        is_only_address = parts.netloc == text and set(text).isdisjoint("@ ,")
        if parts.hostname and is_only_address and (parts.port or port):
            return Address(parts.hostname, parts.port or port)
    except ValueError:
        pass
    raise UsageError("an address must be host:port, as in 127.0.0.1:2379")


def is_secret(setting: str) -> bool:
    """Whether the value of a setting must never be stored or shown."""
    return setting.endswith(("password", "token"))
