"""Finds the faults that must not or cannot be injected into containers, such as a kill that cannot be undone."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Final

from .engine import Container, Engine

SCRATCH: Final = ("/tmp", "/run", "/dev/shm", "/var/run", "/var/tmp", "/var/log", "/var/cache")
"""A tmpfs in these folders is not taken for the place of data, unless the container's settings say so."""


def refusals_of(engine: Engine, servers: Mapping[str, Container], everyone: Sequence[Container]) -> dict[str, str]:
    """For each verb whose fault is refused, the reason. `everyone` are all containers of the cluster."""
    in_memory = _volumes_in_memory(engine, list(servers.values()))
    kills = (f"{name} {why}" for name, each in servers.items() for why in _against_kill(each, everyone, in_memory))
    cuts = (f"{name} {why}" for name, each in servers.items() for why in _against_cut(each))
    kill, cut = next(kills, ""), next(cuts, "")
    if not cut and len(servers) < 2:
        cut = "there is only one server"
    has_six = [name for name, each in servers.items() if any(":" in address for address in each.addresses)]
    delay = cut or next((f"{name} has an IPv6 address, and only IPv4 can be delayed" for name in has_six), "")
    return {verb: why for verb, why in (("kill", kill), ("cut", cut), ("delay", delay)) if why}


def _against_kill(server: Container, everyone: Sequence[Container], in_memory: Sequence[str]) -> Iterator[str]:
    if server.host.get("AutoRemove"):
        yield "was started with --rm, so a kill would remove it for good"
    mounts = server.described.get("Mounts") or ()
    folders = [each["Destination"] for each in mounts if each["Type"] == "tmpfs" or each.get("Name") in in_memory]
    for folder in (*(server.host.get("Tmpfs") or ()), *folders):
        if _may_have_data(server, folder):
            yield f"has {folder} on a tmpfs, which a kill would erase: use a volume"
    for other in everyone:
        if other.runs and server.is_called(other.network_owner):
            yield f"shares its network with {other.name}, which would lose it for good by a kill"


def _against_cut(server: Container) -> Iterator[str]:
    if server.on_host:
        yield "uses the network of the host, whose firewall Splitbrain leaves alone"
    if server.network_owner:
        yield "uses the network of another container"


def _may_have_data(server: Container, folder: str) -> bool:
    if not any(PurePosixPath(folder).is_relative_to(each) for each in SCRATCH):
        return True
    settings = " ".join((*server.command, *map("=".join, server.variables.items())))
    places = re.findall(r"(?i)(?:data[-_]?(?:dir)?|--dir|store_dir|dbpath|\s-D)[= ]+(/\S*)", settings)
    return any(PurePosixPath(place).is_relative_to(folder) for place in (*places, server.config["WorkingDir"] or "/"))


def _volumes_in_memory(engine: Engine, servers: Sequence[Container]) -> list[str]:
    mounts = [mount for each in servers for mount in each.described.get("Mounts") or ()]
    names = {mount["Name"] for mount in mounts if mount["Type"] == "volume"}
    volumes = json.loads(engine.ask("volume", "inspect", *names)) if names else ()
    return [each["Name"] for each in volumes if (each.get("Options") or {}).get("type") in ("tmpfs", "ramfs")]
