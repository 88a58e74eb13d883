"""Reads a server's port and credentials from the flags and environment variables of common images."""

import re
import shlex
from collections import ChainMap
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Final

from .clients import CLIENTS, client_named
from .engine import Container, Engine
from .roles import SENTINEL, Occupied

SENTINEL_PORT: Final = 26379
NOT_FOR_CLIENTS: Final = (2380, 2888, 3888, 4369, 4444, 4567, 4568, 6222, 8008, 8080, 8222, 15672, 15692, 25672)
"""Ports for peers and for monitoring, on which a server that is starting may listen first."""


def port_of(engine: Engine, server: Occupied, client: str) -> int:
    """Return the client port inside the container."""
    container, cluster_client = server.container, client_named(client)
    values = values_of(container)
    # Redis shows its address in its process title: `redis-server *:6379`.
    configured = [
        match[1] for line in server.processes if (match := re.match(r"\S*(?:redis|valkey)-\w+ \S+:(\d+)", line))
    ]
    for name in cluster_client.image_ports.split():
        # Finds the ports in `5432` and in `http://a:2379,http://b:2379/`.
        configured += re.findall(r"(?:^|[:,])(\d+)/?(?=,|$)", values.get(name, ""))
    if configured:
        return int(configured[0])
    default = SENTINEL_PORT if server.runs(SENTINEL) else cluster_client.port
    # On the host's network, the listening ports would include those of other programs.
    if container.on_host or default in container.published:
        return default
    listening = [port for port in engine.listening(container) if port not in NOT_FOR_CLIENTS]
    return default if default in listening or not listening else listening[0]


def login_of(engine: Engine, servers: Sequence[Container], client: str) -> dict[str, str]:
    """Return the login settings. A variable `NAME_FILE` points to a file that holds the value of `NAME`."""
    logins = client_named(client).image_logins if client in CLIENTS else {}
    values_by_server = [(each, values_of(each)) for each in servers]
    values = ChainMap(*(server_values for _, server_values in values_by_server))

    def value_of(names: str) -> str:
        """Return the first value that is set for these space-separated flags and variables, or ""."""
        for name in names.split():
            if values.get(name):
                return values[name]
            for container, server_values in values_by_server:
                if f"{name}_FILE" in server_values:
                    return engine.text(container, server_values[f"{name}_FILE"]).rstrip("\r\n")
        return ""

    login = {setting: value for setting, names in logins.items() if (value := value_of(names))}
    root = value_of("MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD") if client == "mariadb" else ""
    if root and not login.keys() >= {"user", "password", "database"}:
        return {**login, "user": "root", "password": root}  # any other user has rights only in the database
    # The etcd image has a variable only for root's password.
    return {"user": "root", **login} if client == "etcd" and login else login


def values_of(container: Container) -> dict[str, str]:
    """Return the container's environment variables and command-line flags."""
    values = container.variables
    for flag, value in {**flags_of(container.command), **flags_of(_words(values.get("REDIS_ARGS", "")))}.items():
        if not value.startswith("$("):  # only the container's shell knows the output of a command
            # Resolve a flag that refers to a variable, as in `--requirepass ${PASS}`.
            values[flag] = values.get(value.strip("${}"), value) if value.startswith("$") else value
    return values


def flags_of(words: Sequence[str]) -> Mapping[str, str]:
    """Parse a command's flags, even inside `sh -c`. All get two dashes, and PostgreSQL's `-c a=b` becomes `--a=b`."""
    if len(words) > 2 and words[-3].endswith("sh") and re.fullmatch(r"-\w*c", words[-2]):
        words = _words(words[-1].replace("\\\n", " "))
    flags = {}
    for word, after in pairwise([*words, ""]):
        if word.startswith("-"):
            name, sign, value = (after if word == "-c" else word).partition("=")
            flags[f"--{name.lstrip('-')}"] = value if sign else after
    return flags


def _words(line: str) -> list[str]:
    try:
        return shlex.split(line, comments=True)
    except ValueError:
        return []
