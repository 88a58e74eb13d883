"""The settings that all labs share. Each server and clerk runs in its own process."""

from collections.abc import Sequence
from pathlib import Path

from splitbrain import (
    SECOND,
    CourseLab,
    Group,
    Knob,
    Process,
    Site,
    System,
    Tolerance,
    UsageError,
    store,
)

PROJECT = Path(__file__).resolve().parent
BUILD = "@@build@@"  # Run this after each change.
LABS_WITH_ROLES = "@@labs_with_roles@@"  # Their hosts report the leader.


def few(servers: int) -> int:
    """Return the size of a minority, but at least one."""
    return max(1, (servers - 1) // 2)


# All servers may lose power together. Nothing in the labs expires, or exits by design.
TOLERANCE = Tolerance(
    kill=few, pause=few, power=lambda servers: servers, expiry=False, watchdog=False
)
# Reports leave out the code of the course and of the kit.
FRAMEWORK = (
    "labrpc/*",
    "labgob/*",
    "tester1/*",
    "tester1/*/*",
    "kvtest1/*",
    "raft/persister.go",
    "splitbrain/host/*",
    "splitbrain/*/main.go",
    "splitbrain/*_library/*",
)


def lab(
    name: str,
    groups: dict[str, Group],
    *,
    has_append: bool = True,
    maxraftstate: int | None = None,
    unfinished: Sequence[str] = (),
    **settings: object,
) -> System:
    """Declare a lab. `settings` are further arguments of `store`.

    `maxraftstate` is the default snapshot threshold in bytes. Searches also try lower
    ones, unless it is -1, which turns snapshots off.
    """
    clerk = Process(
        command="{host} -role clerk -number {client} {endpoints}",
        read="get {key}",
        write="put {key} {value}",
        append="append {key} {value}" if has_append else None,
        value="{value}",
        unknown=("Get returned", "Put returned"),  # Errors such as ErrMaybe.
    )
    server = "{host} -role {role} -number {number} -listen {endpoint}"
    if maxraftstate:
        server += " -maxraftstate {maxraftstate}"
    if maxraftstate == -1:
        settings["options"] = {"maxraftstate": ("-1", "1000")}
    elif maxraftstate:
        knob = Knob(default=maxraftstate, low=1, high=maxraftstate, off=-1)
        settings["knobs"] = {"maxraftstate": knob}
    return store(
        server + " {endpoints}",
        name=name,
        client=clerk,
        groups=groups,
        port=7000,
        tolerance=TOLERANCE,
        failover="2s",
        fields={"host": lambda site: host(name), "role": role, "endpoints": endpoints},
        defaults={"clients": 3, "rate": 15, "time": 10 * SECOND},
        lab=CourseLab(
            framework=FRAMEWORK,
            reports_roles=name in LABS_WITH_ROLES,
            partitions_reject="@@partitions_reject@@",
            unfinished=tuple(unfinished),
        ),
        **settings,
    )


def host(name: str) -> Path:
    program = PROJECT / f"splitbrain_{name}.bin"
    if not program.exists():
        build = BUILD.replace("{lab}", name)
        raise UsageError(f"the host is not compiled: in {PROJECT}, run {build}")
    return program


def role(site: Site) -> str:
    return site.group if site.group in ("view", "config", "admin") else "server"


def endpoints(site: Site) -> str:
    """Return one argument for each group, as in "a:7000 b:7000,c:7000"."""
    groups = {}
    for server in site.servers():
        if server.group != "admin":
            groups.setdefault(server.group, []).append(server.endpoint)
    return " ".join(",".join(members) for members in groups.values())
