"""Discovers a containerized cluster by querying its engine, given a compose file or a cluster file's recipe.

A *recipe* is the command that controls the servers, such as `docker compose`. A node's *target* is its service or
container name.

There are three entry points: `of_compose_file`, `of_recipe` for a cluster file with a plain Docker or Podman recipe,
and `through_shell` for one such as `ssh db1 docker`. The *extension* is a compose file's `x-splitbrain` section. An
`Occupied` is a running container with its processes, and a `Member` is a container's id, name and client ports.
"""

import json
import os
import re
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any, Final, TypeVar

from splitbrain.errors import UsageError

from ..cluster import Address, Containers, Member, Placement, Risk
from .clients import client_named
from .compose import extension_of, files_of, members_of, named, project_of
from .engine import SHELL, Container, Engine, output_of
from .images import login_of, port_of
from .kill_risks import kill_risk, worst
from .obstacles import refusals_of
from .recipes import engine_of, is_compose, local_engine_of, without_compose
from .roles import PROXIES, Occupied, client_for, may_be_proxy, servers_among

K = TypeVar("K")
T = TypeVar("T")
R = TypeVar("R")
VERBS: Final = ("kill", "pause", "cut", "delay")
FRESH: Final = 3.0
"""How many seconds a result is cached. A run describes its cluster several times before it starts."""
_CACHE: Final[dict[object, tuple["Found", float]]] = {}


@dataclass(frozen=True)
class Found:
    """The result of discovery. `keys` are cluster file keys, and `nodes` are the addresses if no file lists them."""

    containers: Containers | None  # None if discovery failed, or went through a shell.
    refusals: Mapping[str, str]  # Why a fault cannot be injected, keyed by one of VERBS.
    keys: Mapping[str, Any] = field(default_factory=dict, repr=False)
    nodes: Mapping[str, Address] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    placements: Mapping[str, Placement] = field(default_factory=dict)  # Each node's container and engine.
    kill_risk: Risk | None = None  # Why a kill is not known to be safe.


def of_compose_file(path: Path, choice: str) -> Found:
    """Discover the cluster that runs this file. `choice` selects the client if several fit. Raises UsageError."""
    mtime = path.stat().st_mtime_ns
    extension = _extension(path, mtime, tuple(os.environ.items()))
    recipe = str(extension.get("recipe", ""))
    engine = Engine(local_engine_of(recipe) or Engine.command).pinned()
    project = re.search(r"\s(?:-p|--project-name)[ =](\S+)", recipe)
    name = project[1] if project else os.environ.get("COMPOSE_PROJECT_NAME", "")
    ids = engine.labelled("project")
    cache_key = (path, mtime, choice, name, engine, *ids)
    if cache_key not in _CACHE or time.monotonic() > _CACHE[cache_key][1]:
        all_containers = named(project_of(path, engine.inspect(ids), name))
        _CACHE[cache_key] = (
            _of_project(engine, all_containers, _keys(engine, path, all_containers, extension), choice),
            time.monotonic() + FRESH,
        )
    return _CACHE[cache_key][0]


def of_recipe(recipe: str, targets: Mapping[str, str], directory: Path) -> Found:
    """Find each node's container by its target. If that fails, the result refuses all faults."""
    try:
        engine = Engine(engine_of(recipe)).pinned()
        if is_compose(recipe):
            ids = output_of((*SHELL, f"{recipe} ps --all --quiet"), cwd=directory)
            containers = [each for each in engine.inspect(ids.decode().split()) if each.label("oneoff") != "True"]
            return _of_targets(engine, targets, named(containers))
        containers = engine.inspect(targets.values())
        if project := next((each.label("project") for each in containers), ""):
            siblings = members_of(project, engine.inspect(engine.labelled(f"project={project}")))
            containers += [each for each in siblings if all(each.id != other.id for other in containers)]
        return _of_targets(engine, targets, {each.name: each for each in containers})
    except UsageError as error:
        return Found(None, dict.fromkeys(VERBS, str(error)))


def through_shell(access: Mapping[str, tuple[str, str]], directory: Path) -> Found:
    """Find containers through recipes that need a shell. Raises UsageError.

    `access` maps each node to its recipe and target. Each node may have its own engine, as with `ssh {node} docker`.
    """
    placements: dict[str, Placement] = {}
    risks = []
    for recipe in dict.fromkeys(recipe for recipe, _ in access.values()):
        engine = Engine((without_compose(recipe),), shell_in=str(directory)).pinned()
        targets = {node: target for node, (node_recipe, target) in access.items() if node_recipe == recipe}
        servers = _at_once(partial(_container_through, engine, recipe), targets)
        placements |= _placements(engine, servers)
        risks.append(kill_risk(engine, servers))
    return Found(None, {}, placements=placements, kill_risk=worst(risks))


def target_of(template: str, node: str) -> str:
    """Return a node's service or container name."""
    return (template or "{node}").replace("{node}", node)


@lru_cache(8)
def _extension(path: Path, mtime: int, environment: object) -> Mapping[str, Any]:
    """Read the extension of this file alone. `mtime` and `environment` serve only as cache keys."""
    try:
        return extension_of(Engine(), [path])
    except UsageError:  # The file may depend on the project's other files. `_keys` rereads it with them.
        return {}


def _keys(engine: Engine, path: Path, containers: Mapping[str, Container], alone: Mapping[str, Any]) -> dict[str, Any]:
    """Return the extension merged from all of the project's files. `alone` is the extension of `path` only."""
    first = next(each for each in containers.values() if path.resolve() in map(Path.resolve, files_of(each)))
    files, variables = files_of(first), first.label("project.environment_file")
    return dict(alone) if alone and len(files) == 1 and not variables else extension_of(engine, files, variables)


def _of_project(engine: Engine, containers: Mapping[str, Container], keys: dict[str, Any], choice: str) -> Found:
    """Choose the client and the servers of a compose project. `keys` override the login found in containers."""
    services = keys.pop("services", None)
    occupied = _occupied(engine, containers)
    chosen = _of_services(occupied, services) if services else occupied
    keys["client"] = client = client_for(list(chosen.values()), choice or str(keys.get("client", "")))
    if isinstance(keys.get("nodes"), dict):
        targets = {node: target_of(str(keys.get("target", "")), node) for node in keys["nodes"]}
        try:
            cluster = _of_targets(engine, targets, containers)
        except UsageError as error:
            return Found(None, dict.fromkeys(VERBS, str(error)), keys)
    else:
        servers = {name: chosen[name] for name in servers_among(chosen, client)}
        cluster = _of_programs(engine, servers, containers, occupied, client)
    assert cluster.containers is not None
    ids = {member.id for member in cluster.containers.servers.values()}
    return replace(
        cluster, keys=login_of(engine, [each for each in containers.values() if each.id in ids], client) | keys
    )


def _of_services(occupied: Mapping[str, Occupied], services: object) -> dict[str, Occupied]:
    """Select containers by service or replica name."""
    names = {name: (name, each.container.label("service")) for name, each in occupied.items()}
    known = sorted({name for pair in names.values() for name in pair})
    if not isinstance(services, list) or any(name not in known for name in services):
        raise UsageError(f"`services` must be a list of running services: choose from {', '.join(known)}")
    return {name: each for name, each in occupied.items() if any(word in services for word in names[name])}


def _of_programs(
    engine: Engine,
    servers: Mapping[str, Occupied],
    all_containers: Mapping[str, Container],
    occupied: Mapping[str, Occupied],
    client: str,
) -> Found:
    """Describe a cluster whose addresses come from the ports on which the servers listen."""

    def ports(each: Occupied) -> tuple[int, ...]:
        """Return a server's client port, all ports of a possible proxy, and none for other containers."""
        if each in servers.values():
            return (port_of(engine, each, client),)
        if each.container.on_host or not may_be_proxy(each, client_named(client).port):
            return ()
        return tuple(engine.listening(each.container) or sorted(each.container.published))

    ports_by_name = _at_once(ports, occupied)
    members = {
        name: Member(each.container.id, each.container.name, ports_by_name[name]) for name, each in occupied.items()
    }
    nodes = {
        name: each.container.published.get(ports_by_name[name][0])
        or Address(each.container.name, ports_by_name[name][0])
        for name, each in servers.items()
    }
    return _found(engine, {name: each.container for name, each in servers.items()}, members, all_containers, nodes)


def _of_targets(engine: Engine, targets: Mapping[str, str], containers: Mapping[str, Container]) -> Found:
    """Describe a cluster whose nodes and addresses a file lists."""
    servers = {}
    for node, target in targets.items():
        matches = [each for name, each in containers.items() if name == target or each.is_called(target)]
        if not matches:
            hint = (
                f"found {', '.join(containers)}"
                if containers
                else "check that it is running, and check its project name"
            )
            raise UsageError(f"the engine has no container for {target} ({hint})")
        servers[node] = matches[0]
    others = _occupied(engine, {name: each for name, each in containers.items() if each not in servers.values()})
    # Leave proxies out, because clients may need them.
    non_proxies = {name: each.container for name, each in others.items() if not each.runs(PROXIES)}
    members = {name: Member(each.id, each.name) for name, each in (non_proxies | servers).items()}
    return _found(engine, servers, members, containers, {})


def _found(
    engine: Engine,
    servers: Mapping[str, Container],
    members: Mapping[str, Member],
    all_containers: Mapping[str, Container],
    nodes: Mapping[str, Address],
) -> Found:
    ended = {name: each for name, each in all_containers.items() if not each.runs and each not in servers.values()}
    containers = Containers(
        engine=engine.command,
        project=next(iter(servers.values())).label("project"),
        servers={name: members[name] for name in servers},
        others={name: member for name, member in members.items() if name not in servers},
        ended=tuple(ended),
    )
    failed = ", ".join(name for name, each in ended.items() if each.described["State"]["ExitCode"])
    notes = (f"{failed}: it failed or was killed; if it is a server, start it before the test",) if failed else ()
    return Found(
        containers,
        refusals_of(servers),
        nodes=nodes,
        notes=notes,
        placements=_placements(engine, servers),
        kill_risk=kill_risk(engine, servers),
    )


def _container_through(engine: Engine, recipe: str, target: str) -> Container:
    names = f"$({recipe} ps --all --quiet {target})" if is_compose(recipe) else target
    output = output_of((*SHELL, f"{engine.line} container inspect {names}"), cwd=engine.shell_in)
    described = json.loads(output or "[]")
    if len(described) != 1:
        raise UsageError(f"{target} matches {len(described)} containers")
    return Container(described[0])


def _placements(engine: Engine, servers: Mapping[str, Container]) -> dict[str, Placement]:
    identity = engine.identity()
    return {
        node: Placement(
            engine=engine.line,
            identity=identity,
            id=each.id,
            name=each.name,
            networks={name: network.get("IPAddress", "") for name, network in each.networks.items()},
            published={port: address.port for port, address in each.published.items()},
        )
        for node, each in servers.items()
    }


def _occupied(engine: Engine, containers: Mapping[str, Container]) -> dict[str, Occupied]:
    running = {name: each for name, each in containers.items() if each.runs}
    return _at_once(lambda each: Occupied(each, engine.processes(each)), running)


def _at_once(function: Callable[[T], R], items: Mapping[K, T]) -> dict[K, R]:
    """Apply the function to each value, in parallel."""
    with ThreadPoolExecutor(8) as pool:
        return dict(zip(items, pool.map(function, items.values()), strict=True))
