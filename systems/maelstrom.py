"""Programs that speak Maelstrom's protocol (JSON lines on standard input and output), as systems under test."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from splitbrain.checkers.transactions.levels import EVERY
from splitbrain.support.units import SECOND

from .node import ClientNode, Node
from .system import TRANSACTIONAL, Deployment, FaultModel, System, Tolerance, everyone

SYSTEMS = ("maelstrom", "maelstrom_restarts")
WORKLOADS: Final[Mapping[str, str]] = {
    "echo": "echo",
    "unique-ids": "unique_ids",
    "broadcast": "broadcast",
    "g-set": "g_set",
    "g-counter": "g_counter",
    "pn-counter": "pn_counter",
    "lin-kv": "lin_kv",
    "kafka": "maelstrom_kafka",
    "txn-list-append": "txn_list_append",
    "txn-rw-register": "txn_rw_register",
}
"""Maelstrom's names of workloads, and ours."""


class Times(tuple[str, ...]):
    """The values of a setting that is a length of time: the default, some others, and any like them."""

    __slots__ = ()

    def __contains__(self, value: object) -> bool:
        return isinstance(value, str) and re.fullmatch(r"\d+(\.\d+)?m?s", value) is not None


class Shares(tuple[str, ...]):
    """The values of a setting that is a part of something: the default, some others, and any number from 0 to 1."""

    __slots__ = ()

    def __contains__(self, value: object) -> bool:
        return value == "total" or (isinstance(value, str) and re.fullmatch(r"0?\.\d+|[01](\.0*)?", value) is not None)


class Counts(tuple[str, ...]):
    """The values of a setting that is a number of things: the default, some others, and any whole number above 0."""

    __slots__ = ()

    def __contains__(self, value: object) -> bool:
        return isinstance(value, str) and re.fullmatch(r"[1-9]\d*", value) is not None


OPTIONS: Final[Mapping[str, tuple[str, ...]]] = {
    "latency": Times(("5ms", "0ms", "100ms")),
    "topology": ("grid", "line", "tree", "tree2", "tree3", "tree4", "total"),
    "availability": Shares(("0", "0.99", "total")),
    "consistency": EVERY[::-1],
    "settle": Times(("10s", "0s", "30s")),
    "startup": Times(("30s", "10s", "120s")),
    "flood": Counts(("10000", "100000")),
}
"""What may be chosen, the default first. `consistency` is what transactions are judged by, `settle` the time between
the last fault and the last reads, `startup` the time to answer `init`. None is shorter than Maelstrom's.
`flood` is how many messages a node may send in a second of virtual time."""


def nanoseconds(time: str) -> int:
    """A length of time in `ms` or `s`."""
    return round(float(time.removesuffix("s").removesuffix("m")) * (SECOND // 1000 if time.endswith("ms") else SECOND))


def settle(options: Iterable[tuple[str, str]]) -> int:
    """The time between the last fault and the last reads that these options give (nanoseconds)."""
    return nanoseconds(dict(options).get("settle", OPTIONS["settle"][0]))


def own_name(system: str, workload: str) -> str:
    """What a workload is called here, whether it is named so or as Maelstrom names it."""
    return WORKLOADS.get(workload.replace("_", "-"), workload) if speaks(system) else workload


def names_of(servers: int) -> tuple[str, ...]:
    """n0, n1, …, as Maelstrom calls them."""
    return tuple(f"n{number}" for number in range(servers))


def impatient(workload: str | None) -> Mapping[str, int]:
    """The time within which a request must be answered, where that is not the same as in other workloads: whoever waits
    for a register asks nothing else meanwhile."""
    return {"timeout": SECOND} if workload in ("lin-kv", "lin_kv") else {}


def speaks(system: str) -> bool:
    """Whether the servers of the system of that name are such programs."""
    return system.replace("-", "_") in SYSTEMS


def deploy(servers: int, bug: str | None) -> Deployment:
    """Servers into which the bench cannot look."""
    names = names_of(servers)
    return Deployment(servers=dict.fromkeys(names, Node), groups=dict.fromkeys(names, "server"), client=ClientNode)


system = System(
    name="maelstrom",
    summary="your own program, speaking the Maelstrom protocol (--bin)",
    deploy=deploy,
    fault_model=FaultModel(
        groups={"server": Tolerance(cut=True)},
        liveness=None,
        note="links between nodes may fail, but links to clients and services are reliable; to kill and pause nodes, "
        "use maelstrom_restarts",
        swarm=("partition",),
        shapes={"with-one": 2, "random-halves": 1, "isolate": 1, "majorities-ring": 1},
        interval=10 * SECOND,
    ),
    workloads=(*WORKLOADS.values(), *TRANSACTIONAL),
    servers=5,
    program="node",
    options=OPTIONS,
    defaults={"time": 60 * SECOND, "timeout": 5 * SECOND, "operations": 1_000_000, "rate": 10},
)

restarting = replace(
    system,
    name="maelstrom_restarts",
    summary="like maelstrom, for a program that keeps its state in files and survives kills and pauses",
    fault_model=replace(
        system.fault_model,
        groups={"server": Tolerance(kill=everyone, pause=everyone, cut=True)},
        swarm=("partition", "kill", "pause"),
        note="any number of nodes may be killed or paused; files in their working directories survive",
    ),
)
