"""The description of a cluster that already runs."""

import re
from typing import Final
from urllib.parse import quote, urlsplit

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

SHORTEST_SECRET: Final = 4


class Address(msgspec.Struct, frozen=True):
    """The address at which clients reach a server."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Member(msgspec.Struct, frozen=True):
    """A container, with the ports at which clients may be served in it. There are none if a file gives its address."""

    id: str
    name: str
    ports: tuple[int, ...] = ()


class Containers(msgspec.Struct, frozen=True, kw_only=True):
    """The containers of a cluster. `engine` is the command that leads to their engine, such as `sudo docker`.

    `servers` are those of the nodes. `others` are the running containers beside them, of which those with ports may be
    proxies. `ended` are the names of those that do not run.
    """

    engine: tuple[str, ...]
    project: str = ""
    servers: dict[str, Member]
    others: dict[str, Member] = {}
    ended: tuple[str, ...] = ()


class Placement(msgspec.Struct, frozen=True, kw_only=True):
    """The container of a node, and the way to it.

    `engine` is a shell command with a fixed context, such as `ssh db1 docker --context default`. `identity` tells the
    engine that answered there at the start from any other. `networks` has the container's address in each network, and
    `published` the host's port for each of its ports, both as they were at the start.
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
    """A cluster, and how faults are injected into it.

    `source` is its URL or the absolute path of its file. `commands` are shell templates by verb, which run in
    `directory`. `settings` include passwords. `fault_time` is the mean length of a fault, and `recovery_time` how
    long the cluster may take to recover, `failover_time` how long to replace a server (nanoseconds). `notes` are
    warnings about the description. `refusals` say by verb why a fault cannot be injected, and `remarks` in which way
    it differs from what its name says. With `containers`, the addresses of nodes are looked up when they are needed.
    `placements` has the nodes whose containers are known. `kill_risk` is None only if kills were shown to be safe.
    """

    source: str
    directory: str
    client: str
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
        """The servers in a form that outlives their restarts: their addresses, or their containers if these move."""
        members = self.containers.servers if self.containers else {}
        moving = {node: member.id for node, member in members.items() if member.ports}
        return {moving.get(node, address) for node, address in self.nodes.items()}

    @property
    def secrets(self) -> dict[str, str]:
        return {name: value for name, value in self.settings.items() if is_secret(name)}

    def masked(self, text: str) -> str:
        """The text with `{password}` in place of the password.

        A password such as `postgres`, which is also part of a name, stays. Masking the name would reveal it.
        """
        names = " ".join((self.client, *self.nodes, self.settings.get("user", ""), self.settings.get("database", "")))
        for placeholder, secret in sorted(self._placeholders().items(), key=lambda pair: -len(pair[1])):
            if len(secret) >= SHORTEST_SECRET and secret not in names and secret not in placeholder:
                text = text.replace(secret, placeholder)
        return text

    def unmasked(self, text: str) -> str:
        """The inverse of `masked`, for a command that is about to run."""
        secrets = self._placeholders()
        return re.sub(r"(?<!\$)\{[\w:]+\}", lambda found: secrets.get(found[0], found[0]), text)

    def _placeholders(self) -> dict[str, str]:
        plain = {f"{{{name}}}": secret for name, secret in self.secrets.items()}
        return plain | {f"{{{name}:url}}": quote(secret, safe="") for name, secret in self.secrets.items()}


def address_of(text: str, port: int) -> Address:
    """The address `host:port`, or `host` with the default port. Raises UsageError, without quoting the text."""
    try:
        parts = urlsplit(f"//{text}")
        if parts.hostname and parts.netloc == text and not set(text) & set("@ ,") and (parts.port or port):
            return Address(parts.hostname, parts.port or port)
    except ValueError:
        pass
    raise UsageError("an address must be host:port, as in 127.0.0.1:2379")


def is_secret(setting: str) -> bool:
    """Whether the value of a setting must never be stored or shown."""
    return setting.endswith(("password", "token"))
