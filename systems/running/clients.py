"""Finds the client for an existing cluster, and builds a `Site` for each of its servers."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.loading import resolve

from ..cluster import RunningCluster
from ..database import Site, dial
from ..external.catalogue import DATABASES, missing_driver
from ..external.cluster_client import ClusterClient
from .own_client import OwnClient
from .settings import tls_context

CLIENTS: Final = {entry.schemes[0]: entry.client for entry in DATABASES.values() if entry.client}
"""The bundled clients by canonical name."""
ALIASES: Final = {scheme: entry.schemes[0] for entry in DATABASES.values() for scheme in entry.schemes}
"""Maps each name of a bundled client to its canonical name."""


def client_named(name: str, directory: str = "") -> ClusterClient:
    """Return a bundled client, or load `module:Class`, searching `directory` too. Raise UsageError on failure."""
    if ":" in name:
        return OwnClient(name, directory)
    if name not in ALIASES:
        raise UsageError(f"unknown client {name!r}: choose from {', '.join(CLIENTS)}, or use module:Class")
    if missing := missing_driver(ALIASES[name]):
        raise UsageError(f"{name} {missing}")
    client: ClusterClient = resolve(CLIENTS[ALIASES[name]])
    return client


def client_of(cluster: RunningCluster) -> ClusterClient:
    return client_named(cluster.client, cluster.directory)


def sites_of(
    cluster: RunningCluster, prefix: str, timeout: float, options: Mapping[str, str], keys: Sequence[str] = ()
) -> list[Site]:
    """Return a `Site` for each server. Raise UsageError if the TLS files are unusable."""
    # A `Site` is a client's view of one server. `prefix` begins the names of the run's data, and `keys` are the keys to
    # compare or remove. `others` copies the site for each other server.
    first = Site(
        name=next(iter(cluster.nodes)),
        addresses={name: address.host for name, address in cluster.nodes.items()},
        ports={name: address.port for name, address in cluster.nodes.items()},
        directory=Path(cluster.directory),
        options=options,
        binaries={},
        dial=dial,
        timeout=timeout,
        keys=keys,
        prefix=prefix,
        settings=cluster.settings,
        tls=tls_context(cluster.settings),
        may_be_pooled=True,
    )
    return [first, *first.others]
