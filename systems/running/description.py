"""Builds the `System` for a cluster that is already running, from a URL, a cluster file (TOML) or a compose file.

1. The input is converted to the keys of a cluster file. For example, `etcd://a:2379` gives the `client` "etcd" and
   the `nodes` `{"a:2379": "a:2379"}`.
2. `_cluster` validates the keys, and works out the shell commands that inject faults. They derive from the `recipe`,
   a tool such as `docker compose`, and the `target`, a node's name in that tool.
3. `system_of` adapts the bundled system of the same database to these servers.

In the resulting `RunningCluster`, `refusals` say why a fault cannot be injected, and `kill_risk` is None only if kills
were shown to be safe. Its `masked` hides secrets in a text, and `unmasked` puts them back.
"""

import json
import os
import re
import tomllib
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.encoding import read_text
from splitbrain.support.units import SECOND, parse_duration

from ..cluster import Address, Risk, RunningCluster, is_secret, parse_address
from ..external.catalogue import missing_driver
from ..external.cluster_client import ClusterClient
from ..node import ClientNode, Node
from ..system import TRANSACTIONAL, Deployment, FaultModel, System, Tolerance, one_or_minority
from .clients import ALIASES, CLIENTS, client_named, client_of
from .containers import Found, of_compose_file, of_recipe, target_of, through_shell
from .interpolation import interpolated
from .names import is_url, public, secrets_of
from .pods import pinning_options, pod_risk
from .recipes import ENGINES, commands_of, container_commands, engine_of, filled, remarks_of, tool_of
from .settings import COMMON, SYNONYMS, settings_of

DEFAULTS: Final = {"time": 60 * SECOND, "rate": 100}
WORKLOADS: Final = ("register", "readers", "objects", "set", "bank", "queue", *TRANSACTIONAL, "ranges")
"""The workloads that touch nothing outside the run's own data. Compaction, for example, would."""
OF_DRIVERS: Final = ("application_name", "connect_timeout", "target_session_attrs", "heartbeat", "charset")
"""Driver parameters that are common in application URLs, and that a test ignores."""
UNSEEN: Final = "Splitbrain cannot tell whether the servers restart with their data"
OWN_KILL: Final = "Splitbrain cannot tell what the custom kill and start commands do to the data"


class _File(msgspec.Struct, kw_only=True):
    """The keys of a cluster file. All others are settings."""

    client: str
    nodes: dict[str, str] = {}
    recipe: str = ""
    target: str = ""
    commands: dict[str, str] = {}
    options: dict[str, str | int] = {}
    fault_time: str | float | None = None
    recovery_time: str | float | None = None
    failover_time: str | float | None = None


def system_of(name: str) -> System:
    """Return the system under test for a cluster URL or file. Raises UsageError."""
    cluster = cluster_of(name)
    client = client_of(cluster)

    def deploy(servers: int, bug: str | None) -> Deployment:
        return Deployment(dict.fromkeys(cluster.nodes, Node), dict.fromkeys(cluster.nodes, "server"), ClientNode)

    options = client.option_values()
    for option, value in cluster.options.items():
        options[option] = tuple(dict.fromkeys((value, *options[option])))  # the first value is the default
    return replace(
        client.system,
        name=public(name),  # Without passwords.
        deploy=deploy,
        fault_model=FaultModel(
            groups={"server": Tolerance(kill=one_or_minority, pause=one_or_minority)},
            liveness=cluster.recovery_time,
            note=client.system.fault_model.note,
            foreign=True,  # The servers are external programs, whose messages and state are not visible.
            interval=cluster.fault_time,
            failover=cluster.failover_time,
        ),
        servers=len(cluster.nodes),
        workloads=tuple(workload for workload in client.system.workloads if workload in WORKLOADS),
        database=None,
        options=options,
        knobs={},  # The servers are already configured.
        defaults={**client.system.defaults, **DEFAULTS, "clients": max(6, 2 * len(cluster.nodes))},
        cluster=cluster,
    )


def cluster_of(name: str) -> RunningCluster:
    """Describe the cluster of a URL or file. This queries the container engine, but no server. Raises UsageError."""
    if is_url(name):
        name = public(name)
        try:
            return _cluster(name, Path.cwd(), _url(name))
        except UsageError as error:  # the URL is not quoted, because a password may be in the wrong place
            raise UsageError(f"invalid URL: {error}") from None
    # A suffix chooses the client, as in `compose.yaml#etcd`.
    file, _, choice = (name, "", "") if name.lower().endswith((".toml", ".yaml", ".yml")) else name.rpartition("#")
    text, path = read_text(Path(file)), Path(os.path.abspath(file))
    try:
        if path.suffix.lower() == ".toml":
            return _cluster(str(path), path.parent, _toml(text))
        discovered = of_compose_file(path, choice)
        return _cluster(os.path.abspath(name), path.parent, discovered.keys, discovered)
    except (UsageError, tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise UsageError(f"{file}: {error}") from None


def known_keys() -> set[str]:
    """Return the cluster keys that a compose file may have, for all databases whose driver is installed."""
    settings = (name for client in CLIENTS if not missing_driver(client) for name in client_named(client).settings)
    return {"services", *_File.__struct_fields__, *COMMON, *SYNONYMS, *settings}


def _toml(text: str) -> dict[str, Any]:
    data = tomllib.loads(text)
    if "client" not in data or not data.get("nodes"):
        raise UsageError('a cluster file needs client = "NAME" and [nodes] with name = "host:port"')
    shell_keys = ("commands", "recipe", "target")  # A shell expands the variables in these when it runs them.
    return {key: value if key in shell_keys else interpolated(value, os.environ) for key, value in data.items()}


def _url(url: str) -> dict[str, Any]:
    """Parse a URL into the content of an equivalent cluster file."""
    scheme, _, rest = url.partition("://")
    rest, _, query = rest.partition("?")
    user, _, rest = rest.rpartition("@")
    hosts, _, path = rest.partition("/")
    # `rediss+sentinel` gives the scheme "rediss", the client "redis" with TLS, and the extras ["sentinel"].
    scheme, *extras = re.sub(r"^redis[-+]cluster", "redis_cluster", scheme.lower()).replace("-", "+").split("+")
    client = scheme if scheme in ALIASES else scheme.removesuffix("s")
    if client not in ALIASES or scheme not in (client, *client_named(client).tls_schemes):
        raise UsageError(f"it must begin with one of {'://, '.join(CLIENTS)}://")
    cluster_client = client_named(client)
    port = next(
        (cluster_client.scheme_ports[word] for word in (scheme, *extras) if word in cluster_client.scheme_ports),
        cluster_client.port,
    )
    addresses = [str(parse_address(host, port)) for host in hosts.split(",")]
    settings = {"user": user, "database": path, "tls": "on" if scheme != client or "tls" in extras else ""}
    # For Redis, the path is a database number, or the primary's name as in `/mymaster/0`.
    if "master" in cluster_client.settings and not path.isdecimal():
        settings["master"], _, settings["database"] = path.partition("/")
    settings |= dict(pair.partition("=")[::2] for pair in query.split("&") if pair)
    settings = {name: unquote(value) for name, value in settings.items() if name not in OF_DRIVERS} | secrets_of(url)
    if settings.keys() & {"recipe", "target", "commands"}:
        raise UsageError("commands belong in a cluster file")
    options = {name: settings.pop(name) for name in cluster_client.options if name in settings}
    return {**settings, "client": client, "nodes": {address: address for address in addresses}, "options": options}


def _cluster(source: str, directory: Path, data: Mapping[str, Any], found: Found | None = None) -> RunningCluster:
    """Build a cluster from the keys of a cluster file. For a compose file, `found` has its containers."""
    file = msgspec.convert(data, _File)
    client = client_named(file.client, str(directory))
    settings = {name: str(value) for name, value in data.items() if name not in _File.__struct_fields__}
    times: dict[str, Any] = {
        name: _time(name, data[name]) for name in ("fault_time", "recovery_time", "failover_time") if name in data
    }
    cluster = RunningCluster(
        source=source,
        directory=str(directory),
        client=file.client,
        nodes=_nodes(file.nodes, client) or dict(found.nodes if found else {}),
        settings=settings_of(client, settings, directory, _File.__struct_fields__),
        options=_options(file.options, client.option_values()),
        commands=commands_of(file.recipe or ("docker" if found else ""), file.target, file.commands),
        remarks=remarks_of(file.recipe, file.commands),
        kill_risk=Risk(UNSEEN),
        **times,
    )

    # Find the servers' containers. The engine can be run without a shell only if the recipe is a plain Docker or Podman
    # command, and `{node}` is the target's only placeholder.
    needs_shell = not engine_of(file.recipe) or "{" in target_of(file.target, "")
    if file.recipe and needs_shell:
        cluster = _by_other_tool(cluster, file, found)
    elif file.recipe and found is None:
        targets = {node: target_of(file.target, node) for node in file.nodes}
        cluster = _in_containers(cluster, of_recipe(file.recipe, targets, directory), file.commands)
    elif found:
        cluster = _in_containers(cluster, found, file.commands)
    if cluster.kill_risk is None and file.commands.keys() & {"kill", "start"}:
        return msgspec.structs.replace(cluster, kill_risk=Risk(OWN_KILL))
    return cluster


def _by_other_tool(cluster: RunningCluster, file: _File, found: Found | None) -> RunningCluster:
    """Complete the description through a recipe that needs a shell, such as `ssh db1 docker` or `kubectl`.

    If the recipe cannot be queried, its commands stay unchanged, and the risk of a kill is unknown.
    """
    if found and found.containers:
        cluster = msgspec.structs.replace(cluster, containers=found.containers, refusals=dict(found.refusals))
    directory, recipes_and_targets = Path(cluster.directory), {}
    for node, address in cluster.nodes.items():
        values = {"node": node, "host": address.host, "port": address.port}
        recipe, target = (cluster.unmasked(filled(text, values)) for text in (file.recipe, file.target or "{node}"))
        recipes_and_targets[node] = recipe, target
    try:
        if tool_of(file.recipe) == "kubectl":
            # Pin the current context and namespace, so that a later switch cannot redirect the faults.
            options = pinning_options(next(iter(recipes_and_targets.values()))[0], directory)
            commands = commands_of(f"{file.recipe} {options}".strip(), file.target, file.commands)
            cluster = msgspec.structs.replace(cluster, commands=commands)
            return msgspec.structs.replace(cluster, kill_risk=pod_risk(recipes_and_targets, directory))
        if tool_of(file.recipe) not in ENGINES:
            return cluster
        discovered = through_shell(recipes_and_targets, directory)
    except (UsageError, json.JSONDecodeError) as error:
        reason = cluster.masked(f"the recipe does not show how the servers run: {error}")
        return msgspec.structs.replace(cluster, kill_risk=Risk(reason))
    placements = {
        node: msgspec.structs.replace(each, engine=cluster.masked(each.engine))
        for node, each in discovered.placements.items()
    }
    commands = container_commands(file.commands)
    return msgspec.structs.replace(cluster, commands=commands, placements=placements, kill_risk=discovered.kill_risk)


def _in_containers(cluster: RunningCluster, found: Found, custom: Mapping[str, str]) -> RunningCluster:
    """Add commands that act on the containers. Faults with `custom` commands are the user's responsibility."""
    custom_verbs = {*custom, *["kill"] * ("start" in custom)}  # A custom `start` makes the kill fault custom too.
    refusals = {verb: reason for verb, reason in found.refusals.items() if verb not in custom_verbs}
    if custom.get("cut") == "":
        refusals["cut"] = 'the file has cut = ""'
    if found.containers is None:
        return msgspec.structs.replace(cluster, refusals=refusals)
    return msgspec.structs.replace(
        cluster,
        commands=container_commands(custom),
        notes=found.notes,
        refusals=refusals,
        containers=found.containers,
        placements=dict(found.placements),
        kill_risk=found.kill_risk,
    )


def _nodes(addresses: Mapping[str, str], client: ClusterClient) -> dict[str, Address]:
    nodes: dict[str, Address] = {}
    for name, text in addresses.items():
        # In TOML, a setting that is written below the [nodes] header becomes a node.
        if name in (*COMMON, *_File.__struct_fields__) or is_secret(name):
            raise UsageError(f"{name} is in the [nodes] table: move it above that table")
        try:
            address = parse_address(text, client.port)
        except UsageError as error:
            raise UsageError(f"node {name}: {error}") from None
        if address in nodes.values():
            raise UsageError(f"node {name}: another node has the address {address}: give each its own")
        nodes[name] = address
    return nodes


def _options(options: Mapping[str, object], known: Mapping[str, tuple[str, ...]]) -> dict[str, str]:
    for name, value in options.items():
        if name not in known:
            raise UsageError(f"unknown option {name!r}: choose from {', '.join(known) or 'none'}")
        if str(value) not in known[name]:
            raise UsageError(f"option {name} must be {' or '.join(known[name])}, not {value!r}")
    return {name: str(value) for name, value in options.items()}


def _time(name: str, value: object) -> int:
    length = parse_duration(str(value)) or 0
    if length < SECOND:
        raise UsageError(f'{name} is {value!r}: use at least one second, as in "10s"')
    return length
