"""Declares a database as a system under test: servers that are all alike, and faults that last long enough."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

from ...support.units import SECOND
from ..database import Database, Site
from ..node import ClientNode, Node
from ..system import Deployment, FaultModel, System, Tolerance, everyone, one_or_minority

DEFAULTS: Mapping[str, int] = MappingProxyType(
    {"time": 30 * SECOND, "operations": 1_000_000, "rate": 300, "timeout": 2 * SECOND, "clients": 6, "keys": 5}
)
"""Of a test: faults must last as long as a database takes to notice them, with enough asked meanwhile."""
PATIENCE = 5.0
"""Seconds that servers have to become equal once nothing is asked any more."""
SOON = 0.5
"""Seconds for each step of finding out whether a server takes writes, before the next server is asked."""
MINORITY = Tolerance(kill=one_or_minority, pause=one_or_minority, cut=True, power=everyone)
"""What a database survives whose servers agree by majority, or that has one."""


def external(
    name: str,
    summary: str,
    database: Database,
    *,
    note: str,
    workloads: tuple[str, ...],
    options: Mapping[str, tuple[str, ...]] = MappingProxyType({}),
    tolerance: Tolerance = MINORITY,
    liveness: int | None = 30 * SECOND,
    tempo: float = 4.0,
    servers: int = 3,
    defaults: Mapping[str, int] = MappingProxyType({}),
    isolation: str | Mapping[str, str] = System.isolation,
) -> System:
    """A database as a system: servers n1, n2, … that are all alike. See `System` and `FaultModel` for the arguments."""
    return System(
        name=name,
        summary=summary,
        deploy=deploy,
        fault_model=FaultModel(
            groups={"server": tolerance}, liveness=liveness, note=note, leaders=True, foreign=True, tempo=tempo
        ),
        workloads=workloads,
        servers=servers,
        database=database,
        options=options,
        isolation=isolation,
        defaults={**DEFAULTS, **defaults},
    )


def deploy(servers: int, bug: str | None) -> Deployment:
    """Servers n1, n2, …, into which the bench cannot look."""
    names = [f"n{number}" for number in range(1, servers + 1)]
    return Deployment(servers=dict.fromkeys(names, Node), groups=dict.fromkeys(names, "server"), client=ClientNode)


def writable(site: Site, takes_writes: Callable[[Site], bool]) -> Site:
    """The first server that takes writes, beginning with this one. Raises OSError if there is none."""
    problem = ""
    for each in (site, *site.others):
        try:
            if takes_writes(replace(each, timeout=max(SOON, site.timeout / 10)) if site.others else each):
                return each
        except OSError as error:
            problem = f": {error}"
    raise ConnectionRefusedError(f"no primary{problem}")


def unequal(sites: Sequence[Site], state: Callable[[Site], object]) -> str:
    """In which way the servers have not become equal within `PATIENCE`, in a sentence; "" if they are.

    `state` asks a server for all that must be equal. Raises OSError if one cannot be reached.
    """
    end = time.monotonic() + PATIENCE
    while True:
        states = {site.name: state(site) for site in sites}
        groups: dict[object, list[str]] = {}
        for name, found in states.items():
            groups.setdefault(found, []).append(name)
        if len(groups) == 1:
            return ""
        if time.monotonic() > end:
            sides = " | ".join(" ".join(names) for names in groups.values())
            return f"after {PATIENCE:g} s without operations servers still hold different data: {sides}"
        time.sleep(0.1)
