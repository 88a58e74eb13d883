"""Finds a database in a compose file: its client by the images, its nodes by the ports, and its login."""

import os
import re
import shlex
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml
from dotenv import dotenv_values

from ...errors import UsageError
from ..external.catalogue import missing_driver
from .clients import ALIASES, CLIENTS, client_named
from .interpolation import interpolated
from .settings import read_text

EXTENSION: Final = "x-splitbrain"
"""The key under which a compose file may have anything that a cluster file has."""
SENTINEL_PORT: Final = 26379
LOCAL: Final = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]"}
LAST_CHOICES: Final = ("mongodb", "redis_cluster")
"""Chosen only if the file has no other database, because release 0.1.0 chose that other one."""


class _Service(msgspec.Struct):
    image: str = ""
    entrypoint: str | list[str] | None = None
    command: str | list[str] | None = None
    ports: list[str | dict[str, Any]] | None = None
    environment: dict[str, str | None] | list[str] | None = None
    env_file: str | list[str | dict[str, Any]] = []
    network_mode: str = ""
    profiles: list[str] = []


class _Base(msgspec.Struct):
    service: str
    file: str = ""


class _Include(msgspec.Struct):
    path: str | list[str]


class _Compose(msgspec.Struct):
    services: dict[str, _Service]
    secrets: dict[str, dict[str, Any] | None] = {}
    extension: dict[str, Any] = msgspec.field(name=EXTENSION, default={})


class _Loader(yaml.SafeLoader):
    """Keeps numbers and truth values as they are written, since a password may be 0123 or `no`."""


@dataclass(frozen=True)
class _Replacement:
    """A value with the tag `!override` or `!reset`, which is not merged with that of the first file."""

    value: Any


def _overriding(loader: _Loader, node: yaml.Node) -> _Replacement:
    if isinstance(node, yaml.MappingNode):
        return _Replacement(loader.construct_mapping(node, deep=True))
    return _Replacement(loader.construct_sequence(node, True) if isinstance(node, yaml.SequenceNode) else node.value)


_Loader.add_constructor("!override", _overriding)
_Loader.add_constructor("!reset", lambda loader, node: _Replacement(None))
for _tag in ("int", "float", "bool", "timestamp"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", lambda loader, node: node.value)


def read_compose(path: Path, choice: str) -> tuple[dict[str, Any], tuple[str, ...]]:
    """The content of a cluster file for the database, and warnings. `choice` names the client if there are several."""
    override = path.with_suffix(f".override{path.suffix}")
    files = [path, override] if override.exists() else [path]
    variables = {**_dotenv(path.parent / ".env"), **os.environ}
    data = None
    for file in files:
        data = _merged(data, _with_others(file, variables))
    if not isinstance(data, dict) or "services" not in data:
        raise UsageError("it has no `services`, so it is not a compose file: describe the cluster in a TOML file")
    compose = msgspec.convert(interpolated(data, variables), _Compose)
    client = _client(compose, choice or str(compose.extension.get("client", "")))
    recipe = shlex.join(["docker", "compose", *(word for file in files for word in ("-f", file.name))])
    found: dict[str, Any] = {"recipe": recipe, **compose.extension, "client": client}
    notes: tuple[str, ...] = ()

    def values_of(name: str) -> dict[str, str]:
        return _values(compose.services[name], compose, path.parent, variables) if name in compose.services else {}

    if not found.get("nodes"):
        found["nodes"], notes = _nodes(_candidates(compose, client, variables), client, values_of)
    return _login(client, dict(ChainMap(*map(values_of, found["nodes"])))) | found, notes


def _with_others(path: Path, variables: Mapping[str, str], around: tuple[Path, ...] = ()) -> Any:
    """The content of a file, with the files that it includes and the services that its services extend."""
    if path.resolve() in around:
        raise UsageError(f"{path.name} includes or extends itself: remove the cycle")
    data, around = _load(path), (*around, path.resolve())
    if not isinstance(data, dict) or not isinstance(services := data.get("services", {}), dict):
        return data
    if len(around) > 1:
        _anchor(data, str(path.parent).replace("$", "$$"))

    def extended(name: str, chain: tuple[str, ...] = ()) -> Any:
        service = services.get(name)
        if not isinstance(service, dict) or "extends" not in service or name in chain:
            return service
        base = msgspec.convert(interpolated(service["extends"], variables), str | _Base)
        base = _Base(base) if isinstance(base, str) else base
        if not base.file or (path.parent / base.file).resolve() == around[-1]:
            return _merged(extended(base.service, (*chain, name)), service)
        return _merged(_services(_with_others(path.parent / base.file, variables, around)).get(base.service), service)

    if services:
        data["services"] = {name: extended(name) for name in services}
    included = None
    for entry in msgspec.convert(interpolated(data.get("include") or [], variables), list[str | _Include]):
        names = entry if isinstance(entry, str) else entry.path
        for name in [names] if isinstance(names, str) else names:
            included = _merged(included, _with_others(path.parent / name, variables, around))
    return data if included is None else _merged(included, data)


def _anchor(data: dict[str, Any], directory: str) -> None:
    """Make the paths of `env_file` and of secrets begin at the directory of the file that has them."""
    for service in _services(data).values():
        if isinstance(service, dict) and (given := service.get("env_file")):
            service["env_file"] = [os.path.join(directory, name) for name in _paths(given)]
    for secret in data["secrets"].values() if isinstance(data.get("secrets"), dict) else ():
        if isinstance(secret, dict) and "file" in secret:
            secret["file"] = os.path.join(directory, str(secret["file"]))


def _paths(env_file: Any) -> list[str]:
    entries = env_file if isinstance(env_file, list) else [env_file]
    return [str(each.get("path") if isinstance(each, dict) else each) for each in entries]


def _services(data: Any) -> dict[str, Any]:
    return data["services"] if isinstance(data, dict) and isinstance(data.get("services"), dict) else {}


def _load(path: Path) -> Any:
    try:
        return yaml.load(read_text(path), _Loader)
    except yaml.YAMLError as error:  # its text quotes the line, which may have a password
        mark = getattr(error, "problem_mark", None)
        raise UsageError(f"{path.name} is not valid YAML" + (f" at line {mark.line + 1}" if mark else "")) from None


def _merged(base: Any, override: Any, key: str = "") -> Any:
    if isinstance(override, _Replacement):
        return override.value
    if key == "environment":
        base, override = _mapping(base), _mapping(override)
    if isinstance(base, dict) and isinstance(override, dict):
        return base | {name: _merged(base.get(name), value, name) for name, value in override.items()}
    if key == "ports" and isinstance(base, list) and isinstance(override, list):
        return base + override
    return base if override is None else override


def _mapping(environment: Any) -> Any:
    if not isinstance(environment, list):
        return environment or {}
    return {name: value if sign else None for name, sign, value in (str(each).partition("=") for each in environment)}


def _kind(service: _Service) -> str:
    image = re.split("[:@]", service.image.rpartition("/")[2])[0]
    usable = (client for client in CLIENTS if image and not missing_driver(client))
    return next((client for client in usable if re.fullmatch(client_named(client).images, image)), "")


def _client(compose: _Compose, choice: str) -> str:
    if choice:
        return ALIASES.get(choice, choice)
    kinds = sorted({_kind(service) for service in compose.services.values()} - {""})
    kinds = [kind for kind in kinds if kind not in LAST_CHOICES] or kinds
    if len(kinds) != 1:
        problem = f"it has {' and '.join(kinds)}" if kinds else f"no image is one of {', '.join(CLIENTS)}"
        raise UsageError(f"{problem}: add the client to the file's name, as in compose.yaml#{[*kinds, 'etcd'][0]}")
    return kinds[0]


def _candidates(compose: _Compose, client: str, variables: Mapping[str, str]) -> dict[str, _Service]:
    """The services that may be servers. A service with a profile runs only on request, so the others are preferred."""
    chosen = {*variables.get("COMPOSE_PROFILES", "").split(",")}
    possible = {name: service for name, service in compose.services.items() if _kind(service) in (client, "")}
    running = {name: each for name, each in possible.items() if not each.profiles or chosen & {"*", *each.profiles}}
    services = running if client in map(_kind, running.values()) else possible
    if client not in map(_kind, services.values()):
        return services
    # Beside known images, other services are proxies or exporters. But sentinels are often built from a Dockerfile.
    return {name: each for name, each in services.items() if _kind(each) or (client == "redis" and not each.image)}


def _nodes(
    services: Mapping[str, _Service], client: str, values_of: Callable[[str], Mapping[str, str]]
) -> tuple[dict[str, str], tuple[str, ...]]:
    if ":" in client:
        raise UsageError(f"the ports of {client} are not known: add `nodes` to {EXTENSION}")
    usual = client_named(client).port
    nodes = {}
    for name, service in services.items():
        published, ports = dict(_published(service)), [str(usual), *[str(SENTINEL_PORT)] * (client == "redis")]
        if "sentinel" in f"{service.image} {service.entrypoint} {service.command}":
            ports.reverse()
        if _kind(service):
            values = values_of(name)
            given = ",".join(values.get(each, "") for each in client_named(client).image_ports.split())
            ports = [*re.findall(r"(?:^|[:,])(\d+)/?(?=,|$)", given), *ports]
            if service.network_mode == "host":
                published = {port: f"127.0.0.1:{port}" for port in ports}
            ports += published if len(published) == 1 else ()
        if address := next((published[port] for port in ports if port in published), None):
            nodes[name] = address
    if not nodes:
        raise UsageError(f'no service of {client} publishes a fixed port: add ports: ["{usual}:{usual}"] or the like')
    hidden = ", ".join(name for name, service in services.items() if name not in nodes and _kind(service))
    return nodes, (f"{hidden}: no fixed port is published, so no client and no fault goes there",) if hidden else ()


def _published(service: _Service) -> Iterator[tuple[str, str]]:
    """Each TCP port of the container that has a fixed port on the host, with the address there."""
    for entry in service.ports or ():
        if isinstance(entry, dict):
            entry = ":".join(str(entry.get(part, "")) for part in ("host_ip", "published", "target"))
        if found := re.fullmatch(r"(?:(.*):)?(\d+)(?:-\d+)?:(\d+)(?:-(\d+))?(?:/tcp)?", entry):
            host, outer, first, last = found.groups("")
            host = f"[{host.strip('[]')}]" if ":" in host else host
            for step, port in enumerate(range(int(first), int(last or first) + 1)):
                yield str(port), f"{LOCAL.get(host, host)}:{int(outer) + step}"


def _flags(*commands: str | list[str] | None) -> dict[str, str]:
    """The options in the commands, also inside `sh -c`. All get two dashes, and PostgreSQL's `-c a=b` is `--a=b`."""
    try:
        words = [word for each in commands for word in (shlex.split(each) if isinstance(each, str) else each or ())]
        if len(words) > 2 and words[0].endswith("sh") and words[-2].endswith("c"):
            words = shlex.split(words[-1].replace("\\\n", " "), comments=True)
    except ValueError:
        return {}
    flags = {}
    for word, after in pairwise([*words, ""]):
        if word.startswith("-"):
            name, sign, value = (after if word == "-c" else word).partition("=")
            flags[f"--{name.lstrip('-')}"] = value if sign else after
    return flags


def _values(service: _Service, compose: _Compose, directory: Path, variables: Mapping[str, str]) -> dict[str, str]:
    """The service's variables and flags. `NAME_FILE` with the path of a secret counts as `NAME`."""
    values: dict[str, str] = {}
    for file in _paths(service.env_file):
        values |= _dotenv(directory / file)
    for name, value in _mapping(service.environment).items():
        values[name] = variables.get(name, "") if value is None else value
    for name, value in list(values.items()):
        secret = compose.secrets.get(value.removeprefix("/run/secrets/"))
        if name.endswith("_FILE") and secret:
            file, variable = secret.get("file", ""), secret.get("environment", "")
            text = read_text(directory / str(file)).rstrip("\r\n") if file else variables.get(variable, "")
            values[name.removesuffix("_FILE")] = text
    for flag, value in (_flags(service.entrypoint, service.command) | _flags(values.get("REDIS_ARGS"))).items():
        values[flag] = values.get(value.strip("${}"), value) if value.startswith("$") else value
    return values


def _login(client: str, values: Mapping[str, str]) -> dict[str, str]:
    logins = client_named(client).image_logins if client in CLIENTS else {}
    login = {
        setting: values[name]
        for setting, names in logins.items()
        for name in reversed(names.split())
        if values.get(name)
    }
    root = values.get("MARIADB_ROOT_PASSWORD") or values.get("MYSQL_ROOT_PASSWORD")
    if client == "mariadb" and root and not login.keys() >= {"user", "password", "database"}:
        return {**login, "user": "root", "password": root}  # any other user has rights only in the database
    return {"user": "root", **login} if client == "etcd" and login else login


def _dotenv(path: Path) -> dict[str, str]:
    return {name: value for name, value in dotenv_values(path).items() if value is not None}
