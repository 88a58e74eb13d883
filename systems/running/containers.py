"""Asks Docker or Podman (the *engine*) which containers form a running cluster, and which faults are safe for them.

For a compose file with three etcd services and a web application, the result (`Found`) has the client "etcd", the three
servers' addresses and containers, their login, and any risk of killing them. There are three entry points:

- `of_compose_file` recognizes the servers by their programs. The file's *extension*, its `x-splitbrain` section, may
  override the result with `keys` such as `client`, `nodes` and `password`.
- `of_recipe` is for a cluster file (TOML). That file names each node's service or container (its *target*), and the
  command that controls them (the *recipe*), such as `docker compose`.
- `through_shell` does the same for a recipe that needs a shell, such as `ssh db1 docker`.

A `Container` is the output of `docker inspect`. `Occupied` adds the processes of a running one, and `Member` keeps only
its ID, name and client ports.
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
from typing import Any, Final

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

VERBS: Final = ("kill", "pause", "cut", "delay")
FRESH: Final = 3.0
"""How many seconds a result is cached. A run describes its cluster several times before it starts."""
_CACHE: Final[dict[object, tuple[Found, float]]] = {}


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
        # If the containers belong to a compose project, add its other containers.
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
    running = _occupied(engine, containers)
    chosen = _of_services(running, services) if services else running
    keys["client"] = client = client_for(list(chosen.values()), choice or str(keys.get("client", "")))

    # Use the servers that the user has listed, or else those that run the client's database.
    if isinstance(keys.get("nodes"), dict):
        targets = {node: target_of(str(keys.get("target", "")), node) for node in keys["nodes"]}
        try:
            cluster = _of_targets(engine, targets, containers)
        except UsageError as error:
            return Found(None, dict.fromkeys(VERBS, str(error)), keys)
    else:
        servers = {name: chosen[name] for name in servers_among(chosen, client)}
        cluster = _of_programs(engine, servers, containers, running, client)
    assert cluster.containers is not None
    ids = {member.id for member in cluster.containers.servers.values()}
    return replace(
        cluster,
        keys=login_of(engine, [container for container in containers.values() if container.id in ids], client) | keys,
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

    def ports(running: Occupied) -> tuple[int, ...]:
        """Return a server's client port, all ports of a possible proxy, and none for other containers."""
        if running in servers.values():
            return (port_of(engine, running, client),)
        if running.container.on_host or not may_be_proxy(running, client_named(client).port):
            return ()
        return tuple(engine.listening(running.container) or sorted(running.container.published))

    ports_by_name = _at_once(ports, occupied)
    members = {
        name: Member(running.container.id, running.container.name, ports_by_name[name])
        for name, running in occupied.items()
    }
    # Prefer the address that is published on the host to the one inside the container network.
    nodes = {
        name: running.container.published.get(ports_by_name[name][0])
        or Address(running.container.name, ports_by_name[name][0])
        for name, running in servers.items()
    }
    return _found(
        engine, {name: running.container for name, running in servers.items()}, members, all_containers, nodes
    )


def _of_targets(engine: Engine, targets: Mapping[str, str], containers: Mapping[str, Container]) -> Found:
    """Describe a cluster whose nodes and addresses a file lists."""
    servers = {}
    for node, target in targets.items():
        matches = [candidate for name, candidate in containers.items() if name == target or candidate.is_called(target)]
        if not matches:
            hint = (
                f"found {', '.join(containers)}"
                if containers
                else "check that it is running, and check its project name"
            )
            raise UsageError(f"the engine has no container for {target} ({hint})")
        servers[node] = matches[0]
    others = _occupied(
        engine, {name: candidate for name, candidate in containers.items() if candidate not in servers.values()}
    )
    # Leave proxies out, because clients may need them.
    non_proxies = {name: candidate.container for name, candidate in others.items() if not candidate.runs(PROXIES)}
    members = {name: Member(candidate.id, candidate.name) for name, candidate in (non_proxies | servers).items()}
    return _found(engine, servers, members, containers, {})


def _found(
    engine: Engine,
    servers: Mapping[str, Container],
    members: Mapping[str, Member],
    all_containers: Mapping[str, Container],
    nodes: Mapping[str, Address],
) -> Found:
    """Assemble the result. `members` has the servers, and the other running containers to record."""
    ended = {
        name: container
        for name, container in all_containers.items()
        if not container.runs and container not in servers.values()
    }
    containers = Containers(
        engine=engine.command,
        project=next(iter(servers.values())).label("project"),
        servers={name: members[name] for name in servers},
        others={name: member for name, member in members.items() if name not in servers},
        ended=tuple(ended),
    )
    failed = ", ".join(name for name, container in ended.items() if container.described["State"]["ExitCode"])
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
            id=container.id,
            name=container.name,
            networks={name: network.get("IPAddress", "") for name, network in container.networks.items()},
            published={port: address.port for port, address in container.published.items()},
        )
        for node, container in servers.items()
    }


def _occupied(engine: Engine, containers: Mapping[str, Container]) -> dict[str, Occupied]:
    running = {name: each for name, each in containers.items() if each.runs}
    return _at_once(lambda each: Occupied(each, engine.processes(each)), running)


def _at_once[T, R, K](function: Callable[[T], R], items: Mapping[K, T]) -> dict[K, R]:
    """Apply the function to each value, in parallel."""
    with ThreadPoolExecutor(8) as pool:
        return dict(zip(items, pool.map(function, items.values()), strict=True))
