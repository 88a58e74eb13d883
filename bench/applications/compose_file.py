"""Reads a compose file: with Docker Compose where that is installed, and else by itself."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import lru_cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml

from splitbrain.errors import UsageError
from splitbrain.systems.running.compose import EXTENSION
from splitbrain.systems.running.engine import output_of
from splitbrain.systems.running.settings import read_text

from .keys import ONLY_BY_COMPOSE, Variables, converted
from .service import Service, environment_of, service_of
from .variables import defined_in, filled

TOP_KEYS: Final = ("version", "name", "services", "volumes", "networks", "secrets", "configs")


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The key `x-splitbrain` at the top of the file. docs/how-to/applications.md explains its keys."""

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

    @property
    def tests(self) -> Path:
        """The folder of the tests."""
        return self.folder / (self.settings.tests or "tests")


class _Loader(yaml.SafeLoader):
    """Reads all values but null as texts. YAML 1.1 would take `no` for false, and the ports `22:22` for a number."""

    yaml_implicit_resolvers = {  # noqa: RUF012
        letter: [(tag, pattern) for tag, pattern in rules if tag.endswith((":null", ":merge"))]
        for letter, rules in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }


def read(path: Path, options: Mapping[str, str]) -> Project:
    """The project in a file. `options` set the variables that the file declares as options.

    Raises UsageError, which names the key, for whatever is wrong or cannot be simulated.
    """
    folder, written = path.absolute().parent, read_text(path)
    data = _parsed(written)
    declared = _settings_of(data).options
    chosen = {name: options.get(name, values[0]) for name, values in declared.items() if values}
    variables = {**os.environ, **chosen}
    if (folder / ".env").is_file():
        variables = defined_in(folder / ".env", variables) | variables
    if compose := _compose(os.environ.get("PATH")):
        data = _parsed(_config(compose, path.absolute(), written, tuple(variables.items())))
    data = filled(data, variables)
    for key in data:
        if key not in TOP_KEYS and not str(key).startswith("x-"):
            reason = ONLY_BY_COMPOSE if key == "include" else "is no key at the top of a compose file: see `services`"
            raise UsageError(f"{key} {reason}")
    name = variables.get("COMPOSE_PROJECT_NAME") or data.get("name") or re.sub(r"[^\w-]", "", folder.name.lower())
    settings = _settings_of(data)
    services = _in_order(_with_jobs(dict(_services(data, folder, variables))))
    return Project(str(name), folder, services, settings, environment_of(settings.environment, variables))


@contextmanager
def at_key(key: str) -> Iterator[None]:
    """Begin the message of a UsageError with this key."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{key}: {error}") from None


def _parsed(text: str) -> dict[str, Any]:
    try:
        data = yaml.load(text, _Loader)
    except (yaml.YAMLError, RecursionError) as error:
        line = f" in line {mark.line + 1}" if (mark := getattr(error, "problem_mark", None)) else ""
        raise UsageError(f"it is no valid YAML{line}: {getattr(error, 'problem', error)}") from None
    if not isinstance(data, dict):
        raise UsageError("it has no keys: a compose file begins with `services:`")
    return data


def _settings_of(data: Mapping[str, Any]) -> Settings:
    with at_key(EXTENSION):
        return converted(data.get(EXTENSION) or {}, Settings)


@lru_cache
def _compose(search_path: str | None) -> tuple[str, ...]:
    """The command of Docker Compose; () if it is not installed."""
    for command in (("docker", "compose"), ("docker-compose",)):
        is_there = shutil.which(command[0], path=search_path)
        if is_there and subprocess.run([*command, "version"], capture_output=True).returncode == 0:
            return command
    return ()


@lru_cache(maxsize=16)
def _config(compose: tuple[str, ...], path: Path, written: str, variables: tuple[tuple[str, str], ...]) -> str:
    """The file as Compose understands it. The text is an argument so that a changed file is read again."""
    return output_of((*compose, f"--file={path}", "config"), env=dict(variables)).decode()


def _services(data: Mapping[str, Any], folder: Path, variables: Mapping[str, str]) -> Iterator[tuple[str, Service]]:
    """The services that `docker compose up` would start. Compose sorts keys, and a seed must not depend on that."""
    active = set(variables.get("COMPOSE_PROFILES", "").split(","))
    with at_key("services"):
        written = converted(data.get("services") or {}, dict[str, dict[str, Any]])
    for name, keys in sorted(written.items()):
        with at_key(f"services.{name}"):
            profiles = converted(keys.get("profiles") or [], list[str])
            if not profiles or active & {"*", *profiles}:
                service = service_of(name, keys, data, folder, variables)
                if service.replicas:
                    yield name, service


def _with_jobs(services: Mapping[str, Service]) -> dict[str, Service]:
    """A service runs once if another waits for its end."""
    needs = [(name, need.condition) for each in services.values() for name, need in each.needs.items()]
    awaited = {name for name, condition in needs if condition == "service_completed_successfully"}
    return {name: replace(each, runs_once=each.runs_once or name in awaited) for name, each in services.items()}


def _in_order(services: Mapping[str, Service]) -> dict[str, Service]:
    """Each service comes after those that it needs. Jobs come early, because others may not be ready without them."""
    if not services:
        raise UsageError("services: there is none to start: add one, or choose profiles with COMPOSE_PROFILES")
    for name, service in services.items():
        for needed, need in service.needs.items():
            if needed not in services and need.required:
                raise UsageError(f"services.{name}: depends_on: no service {needed} is started: check name and profile")
    needs = {name: [each for each in service.needs if each in services] for name, service in services.items()}
    sorter, order = TopologicalSorter(needs), list[str]()
    try:
        sorter.prepare()
    except CycleError as error:
        raise UsageError(f"depends_on: the services wait for each other: {', '.join(error.args[1])}") from None
    while ready := sorter.get_ready():
        # A job that names no needs may still count on the others.
        order += sorted(ready, key=lambda name: not (services[name].runs_once and needs[name]))
        sorter.done(*ready)
    return {name: services[name] for name in order}
