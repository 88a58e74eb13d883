"""Reads a compose file: with Docker Compose where that is installed, and else by itself."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from functools import lru_cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Any, Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.loading import resolve
from splitbrain.systems.running.compose import EXTENSION, split_extension
from splitbrain.systems.running.engine import output_of
from splitbrain.systems.running.settings import read_text

from .compose_merge import documents_in, files_of, merged
from .keys import ONLY_BY_COMPOSE, Variables, converted
from .service import Service, environment_of, service_of
from .setup_errors import WITHOUT, Obstacles
from .variables import defined_in, filled

CLUSTER_KEYS: Final = "splitbrain.systems.running.description:known_keys"
PROJECT_NAME: Final = "COMPOSE_PROJECT_NAME"
TOP_KEYS: Final = ("version", "name", "services", "volumes", "networks", "secrets", "configs", "models")


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The key `x-splitbrain` at the top of the file. docs/reference/applications.md explains its keys."""

    environment: Variables = {}
    tests: str = ""
    within: str = "120s"
    images: str | list[str] = []
    options: dict[str, list[str]] = {}


@dataclass(frozen=True)
class Project:
    """A compose file. `services` are in the order of their start. `environment` is that of the tests."""

    name: str
    folder: Path
    services: Mapping[str, Service]
    settings: Settings
    environment: Mapping[str, str]
    files: Sequence[Path]
    obstacles: Obstacles = field(repr=False, compare=False)
    """If there are any, services may be missing."""

    @property
    def tests(self) -> Path:
        """The folder of the tests."""
        return self.folder / (self.settings.tests or "tests")


def read(path: Path, options: Mapping[str, str]) -> Project:
    """The project in a file. `options` set the variables that the file declares as options.

    Raises UsageError, which names the key, for an error of the file. An error of one service is an obstacle.
    """
    read_text(path)  # so that its error has the name that the user gave
    files = files_of(path, _variables(path.absolute().parent, {}))
    folder, texts = files[0].parent, tuple((file, read_text(file)) for file in files)
    data = merged(_documents(texts, path))
    declared = _settings_of(data).options
    variables = _variables(folder, {name: options.get(name, values[0]) for name, values in declared.items() if values})
    usual_name = filled(data.get("name"), variables) or re.sub(r"[^a-z0-9_-]", "", folder.name.lower()).lstrip("_-")
    name = str(variables.get(PROJECT_NAME) or usual_name)
    if compose := _compose(os.environ.get("PATH")):
        data = merged(documents_in(_config(compose, texts, tuple(variables.items()))))
    variables[PROJECT_NAME] = name
    data = filled(data, variables)
    for key in data:
        if key not in TOP_KEYS and not str(key).startswith("x-"):
            reason = (
                ONLY_BY_COMPOSE
                if key == "include"
                else "is not a valid top-level key: services belong under `services`"
            )
            raise UsageError(f"{key} {reason}")
    settings = _settings_of(data)
    obstacles = Obstacles([each.strip() for each in options.get(WITHOUT, "").split(",") if each.strip()])
    services = _in_order(_with_jobs(_services(data, folder, variables, obstacles)))
    return Project(name, folder, services, settings, environment_of(settings.environment, variables), files, obstacles)


@contextmanager
def at_key(key: str) -> Iterator[None]:
    """Begin the message of a UsageError with this key."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{key}: {error}") from None


def _variables(folder: Path, chosen: Mapping[str, str]) -> dict[str, str]:
    given = {**os.environ, **chosen}
    return defined_in(folder / ".env", given) | given if (folder / ".env").is_file() else given


def _documents(texts: Sequence[tuple[Path, str]], named: Path) -> Iterator[dict[str, Any]]:
    for file, text in texts:
        with nullcontext() if file == named.absolute() else at_key(file.name):
            yield from documents_in(text)


def _settings_of(data: Mapping[str, Any]) -> Settings:
    """The keys for a running cluster are passed over. A key that is for neither is refused."""
    with at_key(EXTENSION):
        own, others = split_extension(converted(data.get(EXTENSION) or {}, dict[str, Any]))
        unknown = others.keys() - resolve(CLUSTER_KEYS)() if others else ()
        return converted(own | dict.fromkeys(sorted(unknown)), Settings)


@lru_cache
def _compose(search_path: str | None) -> tuple[str, ...]:
    """The command of Docker Compose; () if it is not installed."""
    for command in (("docker", "compose"), ("docker-compose",)):
        is_there = shutil.which(command[0], path=search_path)
        if is_there and subprocess.run([*command, "version"], capture_output=True).returncode == 0:
            return command
    return ()


@lru_cache(maxsize=16)
def _config(
    compose: tuple[str, ...], texts: tuple[tuple[Path, str], ...], variables: tuple[tuple[str, str], ...]
) -> str:
    """The files as Compose understands them. Their texts are an argument so that a changed file is read again."""
    return output_of((*compose, *(f"--file={file}" for file, _ in texts), "config"), env=dict(variables)).decode()


def _services(
    data: Mapping[str, Any], folder: Path, variables: Mapping[str, str], obstacles: Obstacles
) -> dict[str, Service]:
    """The services that `docker compose up` would start. Compose sorts keys, and a seed must not depend on that."""
    active = set(variables.get("COMPOSE_PROFILES", "").split(","))
    with at_key("services"):
        written = converted(data.get("services") or {}, dict[str, dict[str, Any]])
    if unknown := [name for name in obstacles.left_out if name not in written]:
        raise UsageError(f"-o {WITHOUT}: unknown service {unknown[0]}: choose from {', '.join(sorted(written))}")
    services, gone = {}, set(written)
    for name in sorted(written.keys() - obstacles.left_out):
        with obstacles.of(name):
            profiles = converted(written[name].get("profiles") or [], list[str])
            if not profiles or active & {"*", *profiles}:
                service = service_of(name, written[name], data, folder, variables)
                if service.replicas:
                    services[name] = service
                    obstacles.add(name, *service.obstacles)
            gone.remove(name)
    if not services:
        obstacles.require_none()
    return {name: _without(each, gone) for name, each in services.items()}


def _without(service: Service, gone: set[str]) -> Service:
    return replace(service, needs={name: need for name, need in service.needs.items() if name not in gone})


def _with_jobs(services: Mapping[str, Service]) -> dict[str, Service]:
    """A service runs once if another waits for its end."""
    needs = [(name, need.condition) for each in services.values() for name, need in each.needs.items()]
    awaited = {name for name, condition in needs if condition == "service_completed_successfully"}
    return {name: _as_job(each) if each.runs_once or name in awaited else each for name, each in services.items()}


def _as_job(service: Service) -> Service:
    """A job has no machine of its own."""
    return replace(service, runs_once=True, not_applied=service.not_applied + ("hostname",) * bool(service.hostname))


def _in_order(services: Mapping[str, Service]) -> dict[str, Service]:
    """Each service comes after those that it needs. Jobs come early, because others may not be ready without them."""
    if not services:
        raise UsageError("services: no service to start: add one, or choose profiles with COMPOSE_PROFILES")
    for name, service in services.items():
        for needed, need in service.needs.items():
            if needed not in services and need.required:
                raise UsageError(
                    f"services.{name}: depends_on: service {needed} is undefined or disabled: check its name and "
                    "profile"
                )
    needs = {name: [each for each in service.needs if each in services] for name, service in services.items()}
    sorter, order = TopologicalSorter(needs), list[str]()
    try:
        sorter.prepare()
    except CycleError as error:
        raise UsageError(f"depends_on: dependency cycle: {', '.join(error.args[1])}") from None
    while ready := sorter.get_ready():
        # A job that names no needs may still count on the others.
        order += sorted(ready, key=lambda name: not (services[name].runs_once and needs[name]))
        sorter.done(*ready)
    return {name: services[name] for name in order}
