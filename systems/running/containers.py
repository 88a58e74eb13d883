"""Describes a cluster in containers by asking their engine: for a compose file, or for a cluster file's recipe."""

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
"""Seconds for which an answer is kept, because a run describes its cluster several times before it begins."""
_ANSWERS: Final[dict[object, tuple["Found", float]]] = {}


@dataclass(frozen=True)
class Found:
    """What the engine has told. `keys` are those of a cluster file, and `nodes` the addresses that no file gives."""

    containers: Containers | None
    refusals: Mapping[str, str]
    keys: Mapping[str, Any] = field(default_factory=dict, repr=False)
    nodes: Mapping[str, Address] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    placements: Mapping[str, Placement] = field(default_factory=dict)
    kill_risk: Risk | None = None


def of_compose_file(path: Path, choice: str) -> Found:
    """The cluster that runs this file. `choice` names the client if there are several. Raises UsageError."""
    changed = path.stat().st_mtime_ns
    extension = _extension(path, changed, tuple(os.environ.items()))
    recipe = str(extension.get("recipe", ""))
    engine = Engine(local_engine_of(recipe) or Engine.command).pinned()
    project = re.search(r"\s(?:-p|--project-name)[ =](\S+)", recipe)
    name = project[1] if project else os.environ.get("COMPOSE_PROJECT_NAME", "")
    ids = engine.labelled("project")
    question = (path, changed, choice, name, engine, *ids)
    if question not in _ANSWERS or time.monotonic() > _ANSWERS[question][1]:
        everyone = named(project_of(path, engine.inspect(ids), name))
        _ANSWERS[question] = (
            _of_project(engine, everyone, _keys(engine, path, everyone, extension), choice),
            time.monotonic() + FRESH,
        )
    return _ANSWERS[question][0]


def of_recipe(recipe: str, targets: Mapping[str, str], directory: Path) -> Found:
    """The containers of the nodes with these targets. If they cannot be found, all faults are refused."""
    try:
        engine = Engine(engine_of(recipe)).pinned()
        if is_compose(recipe):
            ids = output_of((*SHELL, f"{recipe} ps --all --quiet"), cwd=directory)
            everyone = [each for each in engine.inspect(ids.decode().split()) if each.label("oneoff") != "True"]
            return _of_targets(engine, targets, named(everyone))
        everyone = engine.inspect(targets.values())
        if project := next((each.label("project") for each in everyone), ""):
            beside = members_of(project, engine.inspect(engine.labelled(f"project={project}")))
            everyone += [each for each in beside if all(each.id != other.id for other in everyone)]
        return _of_targets(engine, targets, {each.name: each for each in everyone})
    except UsageError as error:
        return Found(None, dict.fromkeys(VERBS, str(error)))


def through_shell(ways: Mapping[str, tuple[str, str]], directory: Path) -> Found:
    """The containers of nodes with these recipes and targets, which only a shell can follow. Raises UsageError.

    Each node may have an engine of its own, as with `ssh {node} docker`.
    """
    placements: dict[str, Placement] = {}
    risks = []
    for recipe in dict.fromkeys(recipe for recipe, _ in ways.values()):
        engine = Engine((without_compose(recipe),), shell_in=str(directory)).pinned()
        targets = {node: target for node, (its, target) in ways.items() if its == recipe}
        servers = _at_once(partial(_container_through, engine, recipe), targets)
        placements |= _placements(engine, servers)
        risks.append(kill_risk(engine, servers))
    return Found(None, {}, placements=placements, kill_risk=worst(risks))


def target_of(template: str, node: str) -> str:
    """The service or container of a node."""
    return (template or "{node}").replace("{node}", node)


@lru_cache(8)
def _extension(path: Path, changed: int, environment: object) -> Mapping[str, Any]:
    try:
        return extension_of(Engine(), [path])
    except UsageError:  # it may need the other files of its project, with which it is read again
        return {}


def _keys(engine: Engine, path: Path, everyone: Mapping[str, Container], alone: Mapping[str, Any]) -> dict[str, Any]:
    """The extension in all files from which the project was started. `alone` is that of this file by itself."""
    first = next(each for each in everyone.values() if path.resolve() in map(Path.resolve, files_of(each)))
    files, variables = files_of(first), first.label("project.environment_file")
    return dict(alone) if alone and len(files) == 1 and not variables else extension_of(engine, files, variables)


def _of_project(engine: Engine, everyone: Mapping[str, Container], keys: dict[str, Any], choice: str) -> Found:
    services = keys.pop("services", None)
    occupied = _occupied(engine, everyone)
    chosen = _of_services(occupied, services) if services else occupied
    keys["client"] = client = client_for(list(chosen.values()), choice or str(keys.get("client", "")))
    if isinstance(keys.get("nodes"), dict):
        targets = {node: target_of(str(keys.get("target", "")), node) for node in keys["nodes"]}
        try:
            found = _of_targets(engine, targets, everyone)
        except UsageError as error:
            return Found(None, dict.fromkeys(VERBS, str(error)), keys)
    else:
        servers = {name: chosen[name] for name in servers_among(chosen, client)}
        found = _of_programs(engine, servers, everyone, occupied, client)
    assert found.containers is not None
    ids = {member.id for member in found.containers.servers.values()}
    return replace(found, keys=login_of(engine, [each for each in everyone.values() if each.id in ids], client) | keys)


def _of_services(occupied: Mapping[str, Occupied], services: object) -> dict[str, Occupied]:
    """The containers of these services, or of these replicas."""
    names = {name: (name, each.container.label("service")) for name, each in occupied.items()}
    known = sorted({name for pair in names.values() for name in pair})
    if not isinstance(services, list) or any(name not in known for name in services):
        raise UsageError(f"`services` must be a list of running services: choose from {', '.join(known)}")
    return {name: each for name, each in occupied.items() if any(word in services for word in names[name])}


def _of_programs(
    engine: Engine,
    servers: Mapping[str, Occupied],
    everyone: Mapping[str, Container],
    occupied: Mapping[str, Occupied],
    client: str,
) -> Found:
    """The cluster of these servers, at the ports on which they listen."""

    def ports(each: Occupied) -> tuple[int, ...]:
        if each in servers.values():
            return (port_of(engine, each, client),)
        if each.container.on_host or not may_be_proxy(each, client_named(client).port):
            return ()
        return tuple(engine.listening(each.container) or sorted(each.container.published))

    found = _at_once(ports, occupied)
    members = {name: Member(each.container.id, each.container.name, found[name]) for name, each in occupied.items()}
    nodes = {
        name: each.container.published.get(found[name][0]) or Address(each.container.name, found[name][0])
        for name, each in servers.items()
    }
    return _found(engine, {name: each.container for name, each in servers.items()}, members, everyone, nodes)


def _of_targets(engine: Engine, targets: Mapping[str, str], everyone: Mapping[str, Container]) -> Found:
    """The cluster of the nodes that a file lists with their addresses."""
    servers = {}
    for node, target in targets.items():
        fitting = [each for name, each in everyone.items() if name == target or each.is_called(target)]
        if not fitting:
            known = (
                f"found {', '.join(everyone)}" if everyone else "check that it is running, and check its project name"
            )
            raise UsageError(f"the engine has no container for {target} ({known})")
        servers[node] = fitting[0]
    others = _occupied(engine, {name: each for name, each in everyone.items() if each not in servers.values()})
    beside = {name: each.container for name, each in others.items() if not each.runs(PROXIES)}  # clients may need them
    members = {name: Member(each.id, each.name) for name, each in (beside | servers).items()}
    return _found(engine, servers, members, everyone, {})


def _found(
    engine: Engine,
    servers: Mapping[str, Container],
    members: Mapping[str, Member],
    everyone: Mapping[str, Container],
    nodes: Mapping[str, Address],
) -> Found:
    ended = {name: each for name, each in everyone.items() if not each.runs and each not in servers.values()}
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
    printed = output_of((*SHELL, f"{engine.line} container inspect {names}"), cwd=engine.shell_in)
    described = json.loads(printed or "[]")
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
    with ThreadPoolExecutor(8) as pool:
        return dict(zip(items, pool.map(function, items.values()), strict=True))
