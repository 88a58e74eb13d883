"""Decides whether containers may be killed.

A kill is safe only if the container comes back as it was, and its server is known to keep its data (storage.py).
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address
from pathlib import PurePosixPath
from typing import Any, Final

from ..cluster import Risk
from .engine import Container, Engine
from .storage import storage_of

SCRATCH: Final = ("/tmp", "/run", "/dev/shm", "/var/run", "/var/tmp", "/var/log", "/var/cache")
"""A tmpfs in these folders is assumed to hold no data, unless the server's settings point to it."""
_DATA_SETTING: Final = re.compile(r"(?i)(?:data[-_]?(?:dir)?|--dir|store_dir|dbpath|\s-D|\s-sd)[= ]+(/\S*)")


def kill_risk(engine: Engine, servers: Mapping[str, Container]) -> Risk | None:
    """Return the worst risk of killing any of the servers, or None. Raise UsageError if an engine query fails."""
    running, in_memory = engine.running(), _volumes_in_memory(engine, servers.values())
    return worst(
        Risk(f"{name} {risk.reason}", risk.is_certain)
        for name, server in servers.items()
        for risk in risks_of(engine, server, running, in_memory)
    )


def risks_of(
    engine: Engine, server: Container, running: Sequence[Container], in_memory: Sequence[str] = ()
) -> Iterator[Risk]:
    """Yield the risks of killing one server. `running` lists the engine's containers, `in_memory` tmpfs volumes."""
    storage = storage_of(engine, server)
    folders = [*storage.folders, *(engine.resolved(server, folder) for folder in storage.folders)]
    yield from (Risk(reason, is_certain=True) for reason in _lost_containers(server, running))
    yield from (Risk(reason, is_certain=True) for reason in _lost_files(server, folders, in_memory))
    if storage.risk:
        yield storage.risk
    if server.runs:
        for path in storage.witnesses:  # Paths that the server has certainly created.
            if not engine.has_on_disk(server, path):
                yield Risk(f"has no {path} on a disk, so a kill may erase its data")
    yield from map(Risk, _changes(server, running))


def worst(risks: Iterable[Risk | None]) -> Risk | None:
    """Return the first certain risk, or else the first risk."""
    return max(filter(None, risks), key=lambda risk: risk.is_certain, default=None)


def _lost_containers(server: Container, running: Sequence[Container]) -> Iterator[str]:
    if server.host.get("AutoRemove"):
        yield "was started with --rm, so a kill would remove it permanently"
    if "com.docker.swarm.task.id" in (server.config.get("Labels") or {}):
        yield "is a Swarm task, so a kill would replace it with a new container"
    for other in running:
        if server.is_called(other.network_owner):
            yield f"shares its network with {other.name}, which would lose it permanently after a kill"
        if server.is_called(other.owner("PidMode")):
            yield f"shares its PID namespace with {other.name}, which would be killed too"


def _lost_files(server: Container, data: Sequence[str], in_memory: Sequence[str]) -> Iterator[str]:
    """Describe each tmpfs that may hold data. `data` lists the server's known data folders."""
    settings = " ".join((*server.command, *map("=".join, server.variables.items())))
    data_paths = [*data, *_DATA_SETTING.findall(settings), server.config["WorkingDir"] or "/"]
    mounted = [
        each["Destination"] for each in server.mounts if each["Type"] == "tmpfs" or each.get("Name") in in_memory
    ]
    for folder in (*(server.host.get("Tmpfs") or ()), *mounted, "/dev/shm"):
        is_scratch = any(PurePosixPath(folder).is_relative_to(each) for each in SCRATCH)
        if not is_scratch or any(PurePosixPath(path).is_relative_to(folder) for path in data_paths):
            yield f"has {folder} on a tmpfs, which a kill would erase"


def _changes(server: Container, running: Sequence[Container]) -> Iterator[str]:
    """Describe each thing that may change when the container restarts."""
    for other in running:
        if server.is_called(other.owner("IpcMode")):
            yield f"shares its memory with {other.name}, and a kill would break that sharing"
    bindings = [each for some in (server.host.get("PortBindings") or {}).values() for each in some or ()]
    # The engine chooses the port if `HostPort` is empty, 0 or a range such as 8000-8010.
    if server.host.get("PublishAllPorts") or any(not each["HostPort"].lstrip("0").isdecimal() for each in bindings):
        yield "would restart on a different port, because the engine chooses it"
    for name, network in server.networks.items():
        if network.get("IPAddress") and not _keeps_address(server, network, running):
            yield f"may restart with an address other than {network['IPAddress']} in the network {name}"


def _keeps_address(server: Container, network: Mapping[str, Any], running: Sequence[Container]) -> bool:
    if "CreateCommand" in server.config:  # Podman gives each start a new address, unless the user has chosen one
        return any(word.endswith(network["IPAddress"]) for word in server.config["CreateCommand"] or ())
    return bool((network.get("IPAMConfig") or {}).get("IPv4Address")) or _is_first_free(network, running)


def _is_first_free(network: Mapping[str, str], running: Sequence[Container]) -> bool:
    """Return whether all lower addresses are taken. Docker assigns a starting container the first free one."""
    own = int(ip_address(network["IPAddress"]))
    size = 1 << (32 - int(network.get("IPPrefixLen") or 24))
    gateway = own - own % size + 1  # The subnet's first host address, such as 172.18.0.1.
    taken = {int(ip_address(address)) for each in running for address in each.addresses}
    return all(address in taken for address in range(gateway + 1, own))


def _volumes_in_memory(engine: Engine, servers: Iterable[Container]) -> list[str]:
    names = {mount["Name"] for each in servers for mount in each.mounts if mount["Type"] == "volume"}
    volumes = json.loads(engine.ask("volume", "inspect", *names)) if names else ()
    return [each["Name"] for each in volumes if (each.get("Options") or {}).get("type") in ("tmpfs", "ramfs")]
