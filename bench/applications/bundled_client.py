"""Tests the database services of a compose file with a bundled database client.

For example, `--workload register` finds the service with a Redis image, and sends the workload's operations to it. The
test programs do not run.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.systems.database import Connection, Site
from splitbrain.systems.external.catalogue import missing_driver
from splitbrain.systems.external.cluster_client import ClusterClient
from splitbrain.systems.running.clients import CLIENTS, client_named
from splitbrain.systems.running.images import flags_of

from .application import Application
from .container import Container
from .service import Service

PREFIX: Final = "splitbrain"
"""Prefixes the names of the workload's data, to separate it from the application's."""


@dataclass
class WithBundledClient(Application):
    """An application tested with a bundled client, which connects to the groups that have `clients` set."""

    client: str = ""

    def set_up(self, site: Site) -> None:
        super().set_up(site)
        client_named(self.client).set_up(self._for_client(site))

    def connect(self, site: Site) -> Connection:
        return client_named(self.client).connect(self._for_client(site))

    def translated(self, error: Exception) -> Exception:
        return client_named(self.client).database.translated(error)

    def _for_client(self, site: Site) -> Site:
        """Return the server as the client must see it: in a cluster of only the database services, with their login."""
        client = client_named(self.client)
        targets = [server for server in site.servers() if self.groups[server.group].clients]
        parts = {server.name: self._service_of(server) for server in targets}
        ports = {
            name: client.port if client.port in service.ports else next(iter(service.ports), client.port)
            for name, service in parts.items()
        }
        addresses = {server.name: server.address for server in targets}
        settings = _login(client, parts[site.name].container)
        return replace(site, addresses=addresses, ports=ports, prefix=PREFIX, settings=settings)


def client_for(workload: str, services: Mapping[str, Service], choice: str) -> tuple[str, Sequence[str]]:
    """Return the client that supports the workload, and its services. `choice` selects among several databases."""
    candidates: dict[str, list[str]] = {}
    for name, service in services.items():
        client = _client_for_image(service.image)
        if client and workload in client_named(client).system.workloads:
            candidates.setdefault(client, []).append(name)

    if choice in services:  # `compose.yaml#CHOICE` names one service, or a client and thereby all its services.
        candidates = {client: [choice] for client, names in candidates.items() if choice in names}
    elif choice:
        candidates = {client: names for client, names in candidates.items() if client == choice}
    if not candidates:
        qualifier = f" named {choice}" if choice else ""
        raise UsageError(f"no service{qualifier} is a database that supports the workload {workload}")

    client, names = next(iter(candidates.items()))
    is_ambiguous = len(candidates) > 1 or (len(names) > 1 and not choice)
    if is_ambiguous:
        raise UsageError(
            f"several services support the workload {workload}: append one to the file name, as in "
            f"compose.yaml#{names[0]}, or append #{client} for all servers of a cluster"
        )
    return client, names


def _client_for_image(image: str) -> str | None:
    """Return the name of an installed client for an image such as `docker.io/library/redis:7`."""
    name_and_tag = image.partition("@")[0].rpartition("/")[2]
    name = name_and_tag.partition(":")[0]
    if not name:
        return None
    installed = (client for client in CLIENTS if not missing_driver(client))
    return next((client for client in installed if re.fullmatch(client_named(client).images, name)), None)


def _login(client: ClusterClient, container: Container) -> dict[str, str]:
    """Extract the user, password and database from the server's flags and environment."""
    # For each setting, `image_logins` lists the flags and variables that can set it. The first one present wins.
    configured = {**container.environment, **flags_of(container.command)}
    candidates = {
        setting: [configured[key] for key in names.split() if key in configured]
        for setting, names in client.image_logins.items()
    }
    return {setting: values[0] for setting, values in candidates.items() if values}
