"""The service keys of a compose file: schemas for the simulated ones, and which others are ignored or rejected."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, Literal

import msgspec
from msgspec import Struct, field

from splitbrain.errors import UsageError

type Variables = dict[str, str | None] | list[str]
type CommandLine = str | list[str] | None
type Fault = Literal["kill", "pause", "partition", "power", "deploy"]

READ_ELSEWHERE: Final = re.compile(r"x-.*|profiles")
NOT_APPLIED: Final = re.compile(
    r"blkio_config|cap_(add|drop)|cgroup_parent|cpu(s|set|_\w+)|dns(_opt|_search)?|domainname|group_add|mac_address"
    r"|mem(swap)?_\w+|oom_\w+|pids_limit|privileged|read_only|security_opt|shm_size|stdin_open|sysctls|tty|ulimits"
    r"|annotations|attach|develop|init|label_file|labels|logging|pull_policy|pull_refresh_after|post_start|pre_stop"
    r"|cgroup|credential_spec|device_cgroup_rules|external_links|extra_hosts|isolation|storage_opt|userns_mode|uts"
    r"|deploy\.(endpoint_mode|labels|mode|placement|resources|rollback_config|update_config)"
)
"""Most services work without these keys. The output names them."""
OWN_NAMESPACES: Final = {
    "network_mode": ("bridge", "default"),
    "ipc": ("private", "shareable", "host"),
    "pid": ("host",),
}
"""These values share nothing with another service, so they are ignored instead of rejected."""
ONLY_BY_COMPOSE: Final = "requires Docker Compose: install it, or inline the referenced content"
REJECTION_REASONS: Final = {
    "extends": ONLY_BY_COMPOSE,
    "runtime": "is not simulated, because only native Linux programs are supported",
    "volumes_from": "is not simulated: give both services the same named volume",
    **dict.fromkeys(("network_mode", "pid", "ipc"), "is not simulated, because each service runs on its own machine"),
    **dict.fromkeys(
        ("models", "provider", "use_api_socket"), "needs the container engine, which the simulator cannot reach"
    ),
    **dict.fromkeys(("devices", "gpus"), "is not simulated, because services get no real devices"),
}


class Build(Struct, frozen=True):
    context: str = "."
    dockerfile: str = "Dockerfile"
    dockerfile_inline: str = ""
    target: str = ""


class Dependency(Struct, frozen=True):
    condition: Literal["service_started", "service_healthy", "service_completed_successfully"] = "service_started"
    required: bool = True


class EnvFile(Struct, frozen=True, forbid_unknown_fields=True):
    path: str
    format: Literal["", "raw"] = ""
    required: bool = True


class Healthcheck(Struct, frozen=True):
    test: CommandLine = None
    disable: bool = False
    start_period: str = "0s"
    interval: str = "30s"
    retries: int = 3
    timeout: str = "0s"


class RestartPolicy(Struct, frozen=True):
    condition: Literal["none", "on-failure", "any"] = "any"
    max_attempts: int = 0


class Deploy(Struct, frozen=True):
    replicas: int | None = None
    restart_policy: RestartPolicy | None = None


class Subpath(Struct, frozen=True):
    subpath: str = ""


class VolumeMount(Struct, frozen=True):
    target: str
    type: Literal["volume", "bind", "tmpfs"] = "volume"
    source: str = ""
    volume: Subpath = Subpath()
    read_only: bool = False


class Port(Struct, frozen=True):
    target: str
    protocol: str = "tcp"


class Network(Struct, frozen=True):
    aliases: list[str] = []
    ipv4_address: str = ""
    ipv6_address: str = ""


class SecretReference(Struct, frozen=True):
    """A service's reference to a secret or config."""

    source: str
    target: str = ""


class Secret(Struct, frozen=True):
    """The top-level definition of a secret or config."""

    file: str = ""
    environment: str = ""
    content: str | None = None


class Extension(Struct, frozen=True, forbid_unknown_fields=True):
    """The key `x-splitbrain` of a service."""

    # The faults that may hit the service. `kill` implies `deploy`.
    faults: list[Fault] = field(default_factory=lambda: ["kill", "pause", "partition", "power"])
    once: bool = False  # whether it is a one-off job
    zeros: bool = True  # whether a power failure may leave trailing zeros in its files
    watchdog: bool | None = None  # whether it may exit while its sync hangs
    expiry: bool | None = None  # whether skipped time may make it fail
    fail_on_log: list[str | tuple[str, str]] = []
    ignore_in_log: list[str] = []


class ServiceKeys(Struct, frozen=True):
    """The simulated keys of a service."""

    image: str = ""
    build: str | Build | None = None
    platform: str = ""
    command: CommandLine = None
    entrypoint: CommandLine = None
    working_dir: str = ""
    user: str = ""
    environment: Variables = []
    env_file: str | list[str | EnvFile] = []
    depends_on: list[str] | dict[str, Dependency] = []
    links: list[str] = []
    healthcheck: Healthcheck = Healthcheck()
    restart: str = "no"
    deploy: Deploy = Deploy()
    scale: int = 1
    volumes: list[str | VolumeMount] = []
    tmpfs: str | list[str] = []
    secrets: list[str | SecretReference] = []
    configs: list[str | SecretReference] = []
    ports: list[str | Port] = []
    expose: list[str] = []
    container_name: str = ""
    hostname: str = ""
    stop_signal: str = ""
    stop_grace_period: str = "10s"
    networks: list[str] | dict[str, Network | None] = []
    extension: Extension = field(default_factory=Extension, name="x-splitbrain")


def converted[T](data: Any, form: type[T]) -> T:
    """Convert `data` to the type `form`. Raises UsageError that names the invalid key."""
    try:
        return msgspec.convert(data, form, strict=False)  # The YAML loader leaves numbers and booleans as strings.
    except msgspec.ValidationError as error:
        problem, _, location = str(error).partition(" - at `$")
        raise UsageError(f"{location.strip('.`')}: {problem}" if location else problem) from None


def keys_of(definition: Mapping[str, Any]) -> tuple[ServiceKeys, list[str], list[str]]:
    """Return the simulated keys, the names of ignored keys, and an error message for each rejected key."""
    non_null = {key: value for key, value in definition.items() if value is not None}
    keys = converted(non_null, ServiceKeys)
    not_applied = []
    refusals = []
    for key in _other_keys(non_null):
        if READ_ELSEWHERE.fullmatch(key):
            continue
        if NOT_APPLIED.fullmatch(key) or non_null.get(key) in OWN_NAMESPACES.get(key, ()):
            not_applied.append(key)
        else:
            reason = REJECTION_REASONS.get(key, "is not a known key: check its spelling, or remove it")
            # A reason with a colon already ends with advice.
            refusals.append(f"{key} {reason}" if ":" in reason else f"{key} {reason}: remove it for this test")
    return keys, not_applied, refusals


def _other_keys(definition: Mapping[str, Any]) -> Iterator[str]:
    yield from (str(key) for key in definition if key not in ServiceKeys.__struct_encode_fields__)
    yield from (f"deploy.{key}" for key in definition.get("deploy") or () if key not in Deploy.__struct_fields__)
