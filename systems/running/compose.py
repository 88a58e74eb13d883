"""Finds a database in a compose file: its client by the images, its nodes by the ports, and its login."""

import os
import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml
from dotenv import dotenv_values

from ...errors import UsageError
from .clients import ALIASES, client_named
from .interpolation import interpolated
from .settings import read_text

EXTENSION: Final = "x-splitbrain"
"""The key under which a compose file may have anything that a cluster file has."""
IMAGES: Final = {
    "etcd": "etcd",
    "redis": "(redis|valkey)(-sentinel|-stack|-stack-server)?",
    "postgres": r"postgres(ql)?(-repmgr)?|postgis|pgvector|timescaledb(-ha)?|patroni|spilo-\d+",
    "zookeeper": "(cp-)?zookeeper",
    "nats": "nats",
    "rabbitmq": "rabbitmq",
    "mariadb": "mariadb(-galera)?",
}
LOGINS: Final[Mapping[str, Mapping[str, str]]] = {
    "etcd": {"password": "ETCD_ROOT_PASSWORD"},
    "redis": {
        "password": "--requirepass REDIS_PASSWORD VALKEY_PASSWORD REDIS_MASTER_PASSWORD",
        "sentinel_password": "REDIS_SENTINEL_PASSWORD VALKEY_SENTINEL_PASSWORD",
    },
    "postgres": {
        "user": "POSTGRES_USER POSTGRESQL_USERNAME PATRONI_SUPERUSER_USERNAME",
        "password": "POSTGRES_PASSWORD POSTGRESQL_PASSWORD PATRONI_SUPERUSER_PASSWORD PGPASSWORD_SUPERUSER",
        "database": "POSTGRES_DB POSTGRESQL_DATABASE",
    },
    "nats": {"user": "--user", "password": "--pass --auth"},
    "rabbitmq": {
        "user": "RABBITMQ_DEFAULT_USER RABBITMQ_USERNAME",
        "password": "RABBITMQ_DEFAULT_PASS RABBITMQ_PASSWORD",
        "database": "RABBITMQ_DEFAULT_VHOST RABBITMQ_VHOST",
    },
    "mariadb": {
        "user": "MARIADB_USER MYSQL_USER",
        "password": "MARIADB_PASSWORD MYSQL_PASSWORD MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD",
        "database": "MARIADB_DATABASE MYSQL_DATABASE",
    },
}
"""For each setting, the flags and variables by which the official and Bitnami's images take it."""
SENTINEL_PORT: Final = 26379
LOCAL: Final = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]"}


class _Service(msgspec.Struct):
    image: str = ""
    command: str | list[str] | None = None
    ports: list[str | dict[str, Any]] | None = None
    environment: dict[str, str | None] | list[str] | None = None
    env_file: str | list[str | dict[str, Any]] = []
    network_mode: str = ""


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
        data = _merged(data, _load(file))
    if not isinstance(data, dict) or "services" not in data:
        raise UsageError("it has no `services`, so it is not a compose file: describe the cluster in a TOML file")
    compose = msgspec.convert(interpolated(data, variables), _Compose)
    client = _client(compose, choice or str(compose.extension.get("client", "")))
    services = {name: service for name, service in compose.services.items() if _kind(service) == client}
    recipe = shlex.join(["docker", "compose", *(word for file in files for word in ("-f", file.name))])
    found: dict[str, Any] = {"recipe": recipe, **compose.extension, "client": client}
    notes: tuple[str, ...] = ()
    if not found.get("nodes"):
        found["nodes"], notes = _nodes(services or compose.services, client, by_image=bool(services))
    values: dict[str, str] = {}
    for name in found["nodes"]:
        if name in compose.services:
            values = _values(compose.services[name], compose, path.parent, variables) | values
    return _login(client, values) | found, notes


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
    return next((client for client, pattern in IMAGES.items() if re.fullmatch(pattern, image)), "")


def _client(compose: _Compose, choice: str) -> str:
    if choice:
        return ALIASES.get(choice, choice)
    kinds = sorted({_kind(service) for service in compose.services.values()} - {""})
    if len(kinds) != 1:
        problem = f"it has {' and '.join(kinds)}" if kinds else f"no image is one of {', '.join(IMAGES)}"
        raise UsageError(f"{problem}: add the client to the file's name, as in compose.yaml#{[*kinds, 'etcd'][0]}")
    return kinds[0]


def _nodes(services: Mapping[str, _Service], client: str, by_image: bool) -> tuple[dict[str, str], tuple[str, ...]]:
    if ":" in client:
        raise UsageError(f"the ports of {client} are not known: add `nodes` to {EXTENSION}")
    usual = client_named(client).port
    nodes = {}
    for name, service in services.items():
        flags, published = _flags(service), dict(_published(service))
        ports = [flags.get("--port", "") if by_image else "", str(usual), str(SENTINEL_PORT) * (client == "redis")]
        if by_image and service.network_mode == "host":
            published = {port: f"127.0.0.1:{port}" for port in ports if port}
        if by_image and len(published) == 1:
            ports += published
        if address := next((published[port] for port in ports if port in published), None):
            nodes[name] = address
    if not nodes:
        raise UsageError(f'no service of {client} publishes a fixed port: add ports: ["{usual}:{usual}"] or the like')
    hidden = ", ".join(name for name in services if name not in nodes and by_image)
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


def _flags(service: _Service) -> dict[str, str]:
    """The long options of the service's command, also inside `sh -c`."""
    try:
        words = shlex.split(service.command) if isinstance(service.command, str) else service.command or []
        if len(words) == 3 and words[0].endswith("sh"):
            words = shlex.split(words[2])
    except ValueError:
        return {}
    pairs = zip(words, [*words[1:], ""], strict=False)
    return dict(word.partition("=")[::2] if "=" in word else (word, after) for word, after in pairs if word[:2] == "--")


def _values(service: _Service, compose: _Compose, directory: Path, variables: Mapping[str, str]) -> dict[str, str]:
    """The service's variables and flags. `NAME_FILE` with the path of a secret counts as `NAME`."""
    values: dict[str, str] = {}
    for file in [service.env_file] if isinstance(service.env_file, str) else service.env_file:
        values |= _dotenv(directory / (file if isinstance(file, str) else str(file.get("path"))))
    for name, value in _mapping(service.environment).items():
        values[name] = variables.get(name, "") if value is None else value
    for name, value in list(values.items()):
        secret = compose.secrets.get(value.removeprefix("/run/secrets/"))
        if name.endswith("_FILE") and secret:
            file, variable = secret.get("file", ""), secret.get("environment", "")
            text = read_text(directory / str(file)).rstrip("\r\n") if file else variables.get(variable, "")
            values[name.removesuffix("_FILE")] = text
    for flag, value in _flags(service).items():
        values[flag] = values.get(value.strip("${}"), value) if value.startswith("$") else value
    return values


def _login(client: str, values: Mapping[str, str]) -> dict[str, str]:
    login = {
        setting: values[name]
        for setting, names in LOGINS.get(client, {}).items()
        for name in reversed(names.split())
        if values.get(name)
    }
    return {"user": "root", **login} if client == "etcd" and login else login


def _dotenv(path: Path) -> dict[str, str]:
    return {name: value for name, value in dotenv_values(path).items() if value is not None}
