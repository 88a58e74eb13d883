"""Normalizes the different syntaxes of a compose service into a `Service`.

For example, `command: serve -v` and `command: [serve, -v]` give the same tuple. `definition` is the YAML of one
service, `keys` its validated form, and `document` or `top` the whole file. `variables` come from the host and `.env`.
"""

import os
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from signal import Signals
from typing import Any, Final, Literal

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND, parse_duration
from splitbrain.systems.log_patterns import LogPatterns, log_patterns

from ..runtimes.arch.host import host_image_platform
from .archives import is_runnable
from .keys import (
    Build,
    CommandLine,
    Dependency,
    EnvFile,
    Network,
    Port,
    Secret,
    SecretReference,
    ServiceKeys,
    Variables,
    VolumeMount,
    converted,
    keys_of,
)
from .variables import read_env_file

Restart = Literal["no", "always", "on-failure"]
RESTARTS: Final[Mapping[str, Restart]] = {
    "no": "no",
    "none": "no",
    "false": "no",
    "on-failure": "on-failure",
    "always": "always",
    "unless-stopped": "always",
    "any": "always",
}
HEALTHCHECK_TIMEOUT_SECONDS: Final = 8.0
"""Seconds that a health check may take."""
RESERVED_FOLDERS: Final = re.compile(r"/|/dev|/(proc|sys)(/.*)?")
"""The simulator needs its own files there."""


@dataclass(frozen=True)
class Volume:
    """Files at `target`. `source` is the name of a volume ("" if it has none), a bound path, or the text of a file."""

    kind: Literal["volume", "bind", "tmpfs", "text"]
    source: str
    target: str
    is_readonly: bool = False


@dataclass(frozen=True)
class Service:
    """A service. `command`, `entrypoint` and `health` are None to use the image's. `hosts` are its DNS names."""

    name: str
    image: str = ""
    build: Build | None = None
    command: tuple[str, ...] | None = None
    entrypoint: tuple[str, ...] | None = None
    health: tuple[str, ...] | None = None
    working_dir: str = ""
    user: str = ""
    environment: Mapping[str, str] = field(default_factory=dict)
    dependencies: Mapping[str, Dependency] = field(default_factory=dict)
    restart: Restart = "no"
    replicas: int = 1
    volumes: tuple[Volume, ...] = ()
    ports: tuple[int, ...] = ()
    hosts: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    zeros: bool = True  # whether a power failure may leave trailing zeros in its files
    watchdog: bool | None = None  # whether it may exit while its sync hangs
    expiry: bool | None = None  # whether skipped time may make it fail
    log_patterns: LogPatterns = field(default_factory=LogPatterns)
    faults: tuple[str, ...] = ()  # the fault types that may hit it
    runs_once: bool = False
    not_applied: tuple[str, ...] = ()
    """The keys that the simulator ignores."""
    setup_errors: tuple[str, ...] = ()
    """The reasons why it cannot be simulated."""
    hostname: str = ""
    stop_signal: int = 0  # 0 to use the image's
    grace: float = 10  # seconds between the stop signal and SIGKILL
    starts_within: float = 0
    """The seconds after which Docker would call it unhealthy."""


def service_of(
    name: str, definition: Mapping[str, Any], document: Mapping[str, Any], folder: Path, variables: Mapping[str, str]
) -> Service:
    """Parse a service's definition. Raises UsageError that names the invalid key."""
    keys, not_applied, errors = keys_of(definition)
    if not keys.image and keys.build is None:
        raise UsageError("; ".join(errors) or "the service has neither `image` nor `build`: add one")
    if keys.platform and not _is_host_platform(keys.platform):
        errors.append(f"platform {keys.platform} is not simulated on this machine: use {host_image_platform()}")

    restart, has_restart_limit = _restart_policy(keys)
    if has_restart_limit:
        not_applied.append("the restart limit")
    replicas = keys.scale if keys.deploy.replicas is None else keys.deploy.replicas
    if replicas < 0:
        raise UsageError(f"replicas must be 0 or more, not {replicas}")

    build = Build(keys.build) if isinstance(keys.build, str) else keys.build
    needs = keys.depends_on if isinstance(keys.depends_on, dict) else dict.fromkeys(keys.depends_on, Dependency())
    needs = {link.partition(":")[0]: Dependency() for link in keys.links} | needs
    environment = environment_of(keys.environment, variables, _read_env_files(keys, folder, variables))

    volumes = {
        volume.target: volume for volume in (*_volumes(keys, folder), *_secrets(keys, document, folder, variables))
    }
    refused = {target: reason for target, volume in volumes.items() if (reason := _unsupported_reason(volume))}
    errors += refused.values()

    health = keys.healthcheck
    if _seconds("timeout", health.timeout) > HEALTHCHECK_TIMEOUT_SECONDS:
        not_applied.append(f"healthcheck.timeout above {HEALTHCHECK_TIMEOUT_SECONDS:g} s")
    networks = [network for network in keys.networks.values() if network] if isinstance(keys.networks, dict) else []
    if any(network.ipv4_address or network.ipv6_address for network in networks):
        not_applied.append("its fixed address")

    return Service(
        name=name,
        image=keys.image,
        build=build and replace(build, context=_path(build.context, folder)),
        command=_parse_command("command", keys.command),
        entrypoint=_parse_command("entrypoint", keys.entrypoint),
        health=() if keys.healthcheck.disable else health_command(keys.healthcheck.test),
        working_dir=keys.working_dir,
        user=keys.user,
        environment=dict(sorted(environment.items())),
        dependencies=dict(sorted(needs.items())),
        restart=restart,
        replicas=replicas,
        volumes=tuple(volume for volume in volumes.values() if volume.target not in refused),
        ports=tuple(dict.fromkeys(port for spec in (*keys.ports, *keys.expose) for port in tcp_ports(spec))),
        hosts=tuple(sorted({name, keys.container_name, keys.hostname, *_aliases(name, networks, document)} - {""})),
        networks=tuple(sorted(keys.networks)) or ("default",),
        zeros=keys.extension.zeros,
        watchdog=keys.extension.watchdog,
        expiry=keys.extension.expiry,
        log_patterns=log_patterns(keys.extension.fail_on_log, keys.extension.ignore_in_log, "x-splitbrain."),
        faults=tuple(keys.extension.faults),
        runs_once=keys.extension.once,
        not_applied=tuple(sorted(not_applied)),
        setup_errors=tuple(sorted(errors)),
        hostname=keys.hostname,
        stop_signal=signal_of(keys.stop_signal),
        grace=_seconds("stop_grace_period", keys.stop_grace_period),
        starts_within=_seconds("start_period", health.start_period)
        + health.retries * _seconds("interval", health.interval),
    )


def environment_of(
    definition: Variables, variables: Mapping[str, str], earlier: Mapping[str, str] = {}
) -> dict[str, str]:
    """Parse an `environment` key. A variable without a value is looked up in `variables`, or omitted."""
    if isinstance(definition, list):
        definition = {
            name: value if sign else None for name, sign, value in (entry.partition("=") for entry in definition)
        }
    resolved = {name: variables.get(name) if value is None else value for name, value in definition.items()}
    return {name: value for name, value in sorted({**earlier, **resolved}.items()) if value is not None}


def health_command(test: CommandLine) -> tuple[str, ...] | None:
    """Return the command of a health check: () if it is disabled, or None if it is unspecified."""
    match test:
        case None | []:
            return None
        case str(line) | ["CMD-SHELL", line, *_]:
            return ("/bin/sh", "-c", line)
        case ["CMD", *words]:
            return tuple(words)
        case ["NONE", *_]:
            return ()
    raise UsageError(f"healthcheck.test must start with CMD, CMD-SHELL or NONE, not {test[0]!r}")


def tcp_ports(entry: str | Port) -> list[int]:
    """The port in the container of an entry such as `8080:80/tcp`, or the first of a range; none for UDP."""
    text = f"{entry.target}/{entry.protocol}" if isinstance(entry, Port) else entry
    found = re.fullmatch(r"(?:.*:)?(\d+)(?:-\d+)?(?:/(\w+))?", text)
    if found is None:
        raise UsageError(f"ports: {text!r} is not a valid port: use a form such as 8000 or 8080:8000")
    return [int(found[1])] if found[2] in (None, "tcp") else []


def signal_of(text: str) -> int:
    """The number of a signal such as `SIGQUIT`, `QUIT` or `3`; 0 for none."""
    name, _, above = text.upper().removeprefix("SIG").partition("+")  # as in `SIGRTMIN+3`
    try:
        if text.isdecimal() or not text:
            return int(text or 0)
        return Signals[f"SIG{name}"] + int(above or 0)
    except KeyError, ValueError:
        raise UsageError(f"stop_signal: {text!r} is not a valid signal: use a name such as SIGTERM") from None


def _is_host_platform(platform: str) -> bool:
    """A platform is `OS[/ARCHITECTURE[/VARIANT]]`, such as `linux/arm64/v8`."""
    system, _, processor = platform.partition("/")
    return system == "linux" and is_runnable(processor.partition("/")[0])


def _restart_policy(keys: ServiceKeys) -> tuple[Restart, bool]:
    """Return the restart policy, and whether it limits the number of attempts."""
    policy = keys.deploy.restart_policy
    restart, _, attempts = (policy.condition if policy else keys.restart).partition(":")
    if restart not in RESTARTS:
        raise UsageError(f"restart must be no, always, on-failure or unless-stopped, not {restart!r}")
    return RESTARTS[restart], bool(attempts or (policy and policy.max_attempts))


def _seconds(key: str, text: str) -> float:
    """Parse a Go duration such as `1m30s`, in which only 0 needs no unit."""
    length = 0 if text == "0" else parse_duration(text, default_unit="")
    if length is None:
        raise UsageError(f"{key}: {text!r} is not a valid duration: use a form such as 1m30s")
    return length / SECOND


def _parse_command(key: str, command: CommandLine) -> tuple[str, ...] | None:
    try:
        return None if command is None else tuple(shlex.split(command) if isinstance(command, str) else command)
    except ValueError as error:
        raise UsageError(f"{key}: {str(error).lower()}: check its quotes") from None


def _path(path: str, folder: Path) -> str:
    return os.path.normpath(folder / os.path.expanduser(path))


def _read_env_files(keys: ServiceKeys, folder: Path, variables: Mapping[str, str]) -> dict[str, str]:
    defined: dict[str, str] = {}
    env_files: Sequence[str | EnvFile] = [keys.env_file] if isinstance(keys.env_file, str) else keys.env_file
    for entry in env_files:
        file = EnvFile(entry) if isinstance(entry, str) else entry
        path = Path(_path(file.path, folder))
        if path.exists():
            defined |= read_env_file(path, {**defined, **variables}, is_raw=file.format == "raw")
        elif file.required:
            raise UsageError(f"env_file: {file.path} does not exist: create it")
    return defined


def _volumes(keys: ServiceKeys, folder: Path) -> Iterator[Volume]:
    for entry in keys.volumes:
        mounted = _parse_volume(entry) if isinstance(entry, str) else entry
        source = _path(mounted.source, folder) if mounted.type == "bind" else mounted.source
        target = posixpath.normpath(f"/{mounted.target.lstrip('/')}")
        if mounted.volume.subpath:
            raise UsageError("volumes: subpath is not simulated: mount the whole volume")
        yield Volume(mounted.type, source, target, mounted.read_only)
    tmpfs_mounts = [keys.tmpfs] if isinstance(keys.tmpfs, str) else keys.tmpfs
    for tmpfs in tmpfs_mounts:
        yield Volume("tmpfs", "", posixpath.normpath(tmpfs.partition(":")[0]))


def _unsupported_reason(volume: Volume) -> str:
    source = volume.source
    if RESERVED_FOLDERS.fullmatch(volume.target):
        return f"volumes: nothing can be mounted at {volume.target} in the simulator"
    is_special = os.path.exists(source) and not os.path.isfile(source) and not os.path.isdir(source)
    if volume.kind == "bind" and (is_special or source.endswith(".sock")):
        return f"volumes: {source} is a socket or special file outside the simulator, so it is unreachable"
    return ""


def _parse_volume(text: str) -> VolumeMount:
    """Parse `[SOURCE:]TARGET[:MODES]`, such as `./conf:/etc/app:ro` (a bind mount) or `data:/data` (a volume)."""
    source, _, rest = text.partition(":")
    if not rest.startswith("/") and source.startswith("/"):  # a target alone, perhaps with a mode
        return VolumeMount(source)
    target, _, modes = rest.partition(":")
    return VolumeMount(
        target or source, "bind" if source[:1] in "./~" else "volume", source, read_only="ro" in modes.split(",")
    )


def _secrets(keys: ServiceKeys, top: Mapping[str, Any], folder: Path, variables: Mapping[str, str]) -> Iterator[Volume]:
    for key, granted, home in (("secrets", keys.secrets, "/run/secrets"), ("configs", keys.configs, "/")):
        defined = converted(top.get(key) or {}, dict[str, Secret | None]) if granted else {}
        for entry in granted:
            reference = SecretReference(entry) if isinstance(entry, str) else entry
            secret = defined.get(reference.source) or Secret()
            target = posixpath.join(home, reference.target or reference.source)
            text = variables.get(secret.environment) if secret.environment else secret.content
            if secret.file and os.path.exists(_path(secret.file, folder)):
                yield Volume("bind", _path(secret.file, folder), target)
            elif text is not None:
                yield Volume("text", text, target)
            else:
                raise UsageError(f"{key}: {reference.source} has no content: set `file` to an existing file")


def _aliases(name: str, networks: Sequence[Network], top: Mapping[str, Any]) -> Iterator[str]:
    """Yield the service's other DNS names: its network aliases, and those from any `links: [SERVICE:ALIAS]`."""
    for network in networks:
        yield from network.aliases
    for other in top["services"].values():
        links = converted(other.get("links") or [], list[str])
        yield from (link.partition(":")[2] for link in links if link.partition(":")[0] == name)
