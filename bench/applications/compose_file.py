"""Reads a compose file into a `Project`: its services in start order, and our own settings (`x-splitbrain`).

If Docker Compose is installed, it resolves the file. Otherwise a built-in parser does, without `include` or `extends`.

The file may declare options: with `options: {MODE: [safe, fast]}`, `${MODE}` is `safe` unless the user passes
`-o MODE=fast`. A *job* is a service that runs once and exits, such as a migration.
"""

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
from splitbrain.support.encoding import read_text
from splitbrain.systems.running.compose import EXTENSION, split_extension
from splitbrain.systems.running.engine import output_of
lazy from splitbrain.systems.running.description import known_keys

from .compose_merge import documents_in, files_of, merged
from .keys import ONLY_BY_COMPOSE, Variables, converted
from .service import Service, environment_of, service_of
from .setup_errors import WITHOUT_OPTION, SetupErrors
from .variables import interpolate, read_env_file

PROJECT_NAME: Final = "COMPOSE_PROJECT_NAME"
TOP_KEYS: Final = ("version", "name", "services", "volumes", "networks", "secrets", "configs", "models")


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The key `x-splitbrain` at the top of the file. docs/how-to/applications.md explains its keys."""

    environment: Variables = {}
    tests: str = ""
    within: str = "120s"
    images: str | list[str] = []
    options: dict[str, list[str]] = {}
    expiry: bool | None = None
    fail_on_log: list[str] = []
    ignore_in_log: list[str] = []


@dataclass(frozen=True)
class Project:
    """A parsed compose file, with `services` in start order. `environment` applies to the test programs."""

    name: str
    folder: Path
    services: Mapping[str, Service]
    settings: Settings
    environment: Mapping[str, str]
    files: Sequence[Path]
    setup_errors: SetupErrors = field(repr=False, compare=False)
    """Setup errors. If there are any, `services` may be incomplete."""

    @property
    def tests(self) -> Path:
        """The folder of the tests."""
        return self.folder / (self.settings.tests or "tests")


def read(path: Path, options: Mapping[str, str]) -> Project:
    """Read a project. `options` sets the variables that the file declares as options.

    Raises UsageError, naming the key, for a file-level error. Errors in a single service go to `setup_errors`.
    """
    read_text(path)  # Fail early, so that the error shows the path as the user wrote it.
    files = files_of(path, _variables(path.absolute().parent, {}))
    folder = files[0].parent
    texts = tuple((file, read_text(file)) for file in files)
    # Parse the files even if Compose is installed: they declare the options whose values it needs as variables.
    data = merged(_documents(texts, path))

    option_choices = _settings_of(data).options
    variables = _variables(
        folder, {name: options.get(name, values[0]) for name, values in option_choices.items() if values}
    )
    folder_name = re.sub(r"[^a-z0-9_-]", "", folder.name.lower()).lstrip("_-")
    default_name = interpolate(data.get("name"), variables) or folder_name
    name = str(variables.get(PROJECT_NAME) or default_name)

    if compose := _find_compose_command(os.environ.get("PATH")):
        data = merged(documents_in(_run_compose_config(compose, texts, tuple(variables.items()))))
    variables[PROJECT_NAME] = name
    data = interpolate(data, variables)
    _check_top_level_keys(data)

    settings = _settings_of(data)
    excluded = [service.strip() for service in options.get(WITHOUT_OPTION, "").split(",") if service.strip()]
    errors = SetupErrors(excluded)
    services = _in_start_order(_identify_jobs(_services(data, folder, variables, errors)))
    return Project(name, folder, services, settings, environment_of(settings.environment, variables), files, errors)


@contextmanager
def at_key(key: str) -> Iterator[None]:
    """Begin the message of a UsageError with this key."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{key}: {error}") from None


def _check_top_level_keys(data: Mapping[str, Any]) -> None:
    for key in data:
        if key == "include":
            raise UsageError(f"{key} {ONLY_BY_COMPOSE}")
        if key not in TOP_KEYS and not str(key).startswith("x-"):
            raise UsageError(f"{key} is not a valid top-level key: services belong under `services`")


def _variables(folder: Path, chosen: Mapping[str, str]) -> dict[str, str]:
    """Return the variables to interpolate. Chosen options override the environment, which overrides `.env`."""
    overrides = {**os.environ, **chosen}
    return read_env_file(folder / ".env", overrides) | overrides if (folder / ".env").is_file() else overrides


def _documents(texts: Sequence[tuple[Path, str]], user_file: Path) -> Iterator[dict[str, Any]]:
    for file, text in texts:
        # The caller already prefixes errors with the file that the user named.
        with nullcontext() if file == user_file.absolute() else at_key(file.name):
            yield from documents_in(text)


def _settings_of(data: Mapping[str, Any]) -> Settings:
    """Parse `x-splitbrain`. Keys for running clusters are ignored, and unknown keys are rejected."""
    with at_key(EXTENSION):
        own, others = split_extension(converted(data.get(EXTENSION) or {}, dict[str, Any]))
        unknown = others.keys() - known_keys() if others else ()
        return converted(own | dict.fromkeys(sorted(unknown)), Settings)  # `Settings` raises for the unknown keys.


@lru_cache
def _find_compose_command(search_path: str | None) -> tuple[str, ...]:
    """The command of Docker Compose; () if it is not installed."""
    for command in (("docker", "compose"), ("docker-compose",)):
        is_there = shutil.which(command[0], path=search_path)
        if is_there and subprocess.run([*command, "version"], capture_output=True).returncode == 0:
            return command
    return ()


@lru_cache(maxsize=16)
def _run_compose_config(
    compose: tuple[str, ...], texts: tuple[tuple[Path, str], ...], variables: tuple[tuple[str, str], ...]
) -> str:
    """Return the output of `docker compose config`. The file contents are part of the cache key."""
    return output_of((*compose, *(f"--file={file}" for file, _ in texts), "config"), env=dict(variables)).decode()


def _services(
    data: Mapping[str, Any], folder: Path, variables: Mapping[str, str], errors: SetupErrors
) -> dict[str, Service]:
    """Return the services that `docker compose up` would start.

    They are sorted, as in Compose's output, so that a run does not depend on whether Compose is installed.
    """
    active_profiles = set(variables.get("COMPOSE_PROFILES", "").split(","))
    with at_key("services"):
        definitions = converted(data.get("services") or {}, dict[str, dict[str, Any]])
    if unknown := [name for name in errors.excluded if name not in definitions]:
        raise UsageError(
            f"-o {WITHOUT_OPTION}: unknown service {unknown[0]}: choose from {', '.join(sorted(definitions))}"
        )

    services = {}
    # In the end, this holds the services that the user excluded or that could not be parsed. Dependencies on them are
    # dropped, whereas a dependency on a disabled service is an error.
    dropped = set(definitions)
    for name in sorted(definitions.keys() - errors.excluded):
        with errors.collecting(name):
            profiles = converted(definitions[name].get("profiles") or [], list[str])
            if not profiles or active_profiles & {"*", *profiles}:
                service = service_of(name, definitions[name], data, folder, variables)
                if service.replicas:
                    services[name] = service
                    errors.add(name, *service.setup_errors)
            dropped.remove(name)

    if not services:
        errors.raise_if_any()
    return {name: _without_dependencies(service, dropped) for name, service in services.items()}


def _without_dependencies(service: Service, dropped: set[str]) -> Service:
    return replace(
        service,
        dependencies={name: dependency for name, dependency in service.dependencies.items() if name not in dropped},
    )


def _identify_jobs(services: Mapping[str, Service]) -> dict[str, Service]:
    """Mark each service as a job if it runs once or another service waits for its completion."""
    conditions = [
        (name, dependency.condition)
        for service in services.values()
        for name, dependency in service.dependencies.items()
    ]
    awaited = {name for name, condition in conditions if condition == "service_completed_successfully"}
    return {
        name: _as_job(service) if service.runs_once or name in awaited else service
        for name, service in services.items()
    }


def _as_job(service: Service) -> Service:
    """Convert a service to a job. Jobs have no dedicated machine, so `hostname` is not applied."""
    not_applied = (*service.not_applied, "hostname") if service.hostname else service.not_applied
    return replace(service, runs_once=True, not_applied=not_applied)


def _in_start_order(services: Mapping[str, Service]) -> dict[str, Service]:
    """Sort services by dependency. Jobs come early, because other services may not become ready without them."""
    if not services:
        raise UsageError("services: no service to start: add one, or choose profiles with COMPOSE_PROFILES")
    for name, service in services.items():
        for needed, need in service.dependencies.items():
            if needed not in services and need.required:
                raise UsageError(
                    f"services.{name}: depends_on: service {needed} is undefined or disabled: check its name and "
                    "profile"
                )

    needs = {
        name: [dependency for dependency in service.dependencies if dependency in services]
        for name, service in services.items()
    }
    sorter = TopologicalSorter(needs)
    order = list[str]()
    try:
        sorter.prepare()
    except CycleError as error:
        raise UsageError(f"depends_on: dependency cycle: {', '.join(error.args[1])}") from None

    while ready := sorter.get_ready():
        # Jobs with dependencies go first (False sorts before True). A job without any is not moved forward, because it
        # may rely on other services without declaring it.
        order += sorted(ready, key=lambda name: not (services[name].runs_once and needs[name]))
        sorter.done(*ready)
    return {name: services[name] for name in order}
