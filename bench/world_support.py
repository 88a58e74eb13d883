"""Decides which faults the world and the network of a test can inject into a system."""

import sys
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from ..errors import UsageError
from ..nemesis.family import DISKS, FAMILIES, PACKETS, PROCESSES
from ..nemesis.handwritten import is_plan
from ..nemesis.partitions import SHAPES
from ..nemesis.schedule import SHAPE_WEIGHTS
from ..nemesis.selection import NONE, SWARM, parse
from ..systems.system import System
from .definition.network_names import CAPTURING, CARRIED, NETWORKS
from .definition.test import Test
from .definition.world_names import RUNNING

NEED_CUTS: Final = ("partition", "moving")
FOR_DATABASES: Final = ("loopback", "proxies", "namespaces", "nftables")
"""The networks in which servers find each other that know nothing of a bench."""
OF_HOSTS = ("loopback", "nftables")
"""The networks of the remote world: the hosts' own, and that with rules for partitions on every host."""


def within(system: System, test: Test) -> System:
    """The system as it runs in the test's world, with a fault model that leaves out what the network cannot do.

    Raises UsageError for faults that were asked for by name and cannot be done there, and for a world in which the
    system cannot run.
    """
    if system.cluster is not None:
        return _running(system, test)
    if test.world == RUNNING or test.probe is not None:
        raise UsageError(f"{system.name} is not a cluster that already runs: give its URL or its file")
    if test.workload in system.adapters:
        system = replace(system, database=system.adapters[test.workload])
    if test.world == "remote" and system.database is not None:
        return _on_hosts(system, test)
    if test.world != "simulated" and system.processes is not None:
        system = system.processes
    if system.database is None and not system.program:
        return system
    if test.world != "local":
        raise UsageError(f"{system.name} is made of programs: it runs in --world local")
    if system.database is None:
        if test.network != "loopback":
            raise UsageError(f"{system.name} has a network of its own: leave out --network {test.network}")
        return system
    if test.network not in FOR_DATABASES:
        raise UsageError(f"{system.name} runs in --network {' or '.join(FOR_DATABASES)}, not {test.network}")
    system = replace(system, fault_model=replace(system.fault_model, holds="links.hold" in CARRIED[test.network]))
    if "partition" in CARRIED[test.network]:
        return system
    asked = parse(test.faults, system.fault_model, beyond_tolerance=True) if _named(test) else ()
    if any(name in NEED_CUTS for name in asked):
        raise UsageError("faults: partition needs a network that can be cut: --network namespaces")
    model = system.fault_model
    groups = {group: replace(tolerance, cut=False) for group, tolerance in model.groups.items()}
    return replace(system, fault_model=replace(model, groups=groups))


def refuse(test: Test, families: Iterable[str], capture: bool, foreign: bool = False) -> None:
    """Raise UsageError if the test's world and network cannot carry out these families, or capture packets.

    `families` may name patterns as well: these are made of what every world can do. `foreign` says that servers are
    programs of a database.
    """
    if test.world not in ("simulated", RUNNING) and not sys.platform.startswith("linux"):
        raise UsageError(
            f"--world {test.world} starts processes, which needs Linux, and this is {sys.platform}: "
            "bundled systems run in --world simulated"
        )
    remote = test.world == "remote"
    if remote != (test.remote is not None):
        raise UsageError("hosts (--host, --hosts) and --world remote need each other")
    wired = test.world == "local" or (remote and foreign and test.network == "proxies")
    if test.network != "loopback" and not wired and not (remote and test.network in OF_HOSTS):
        raise UsageError(f"--network {test.network} is for --world local: the {test.world} world has its own")
    if test.network not in NETWORKS:
        raise UsageError(f"no network named {test.network!r}: there are {', '.join(NETWORKS)}")
    where = f"--network {test.network}" if test.world == "local" else f"the {test.world} world"
    wire = CARRIED[test.network] if wired else frozenset()
    beyond = [family for family in FAMILIES if family in families and family in PACKETS and family not in wire]
    if beyond:
        able = " or ".join(name for name in NETWORKS if CARRIED[name].issuperset(beyond))
        raise UsageError(f"faults: {where} cannot do {', '.join(beyond)}: use --world local --network {able}")
    processes = [family for family in PROCESSES if family in families]
    if processes and test.world != "local":
        raise UsageError(f"faults: {where} has no processes here: use --world local for {', '.join(processes)}")
    if foreign and "links.hold" in families and "links.hold" not in wire:
        raise UsageError(f"faults: {where} cannot hold data: use --world local with --network namespaces or proxies")
    if test.upgrade and not (foreign and test.world == "local"):
        raise UsageError("--upgrade is for databases that the bench starts on this machine: leave it out")
    if "upgrade" in families and not test.upgrade:
        raise UsageError("faults: upgrade needs two versions: give --upgrade OLD:NEW")
    disks = [family for family in (*DISKS, "power") if family in families]
    if disks and not foreign:
        raise UsageError(f"faults: {', '.join(disks)} is for databases: use families of disk.* here")
    if capture and not (test.world == "local" and test.network in CAPTURING):
        raise UsageError(f"--pcap: {where} has no packets: use --world local --network {' or '.join(CAPTURING)}")


def _on_hosts(system: System, test: Test) -> System:
    """A database on remote hosts. It has kills and pauses, and the faults between servers that its network has."""
    cuts, holds, model = test.network in ("nftables", "proxies"), test.network == "proxies", system.fault_model
    swarm = ("kill", "pause", *(NEED_CUTS if cuts else ()), *(("late-answers",) if holds else ()))
    able = (*swarm, *(("links.hold", "clients.timeout", "packets.delay") if holds else ()))
    asked = parse(test.faults, model, beyond_tolerance=True) if _named(test) else [f.family for f in test.schedule]
    if others := ", ".join(sorted({*asked} - {*able})):
        hint = "" if holds else "; partitions need --network nftables or proxies, and holds need proxies"
        raise UsageError(f"faults: a database on hosts cannot have {others}: choose among {', '.join(able)}{hint}")
    shapes = {name: SHAPE_WEIGHTS.get(name, 1) for name, shape in SHAPES.items() if not shape.clients}
    return replace(system, fault_model=replace(model, swarm=swarm, shapes=shapes, holds=holds))


def _running(system: System, test: Test) -> System:
    """A cluster that already runs. Liveness is not judged in a probe, because its command may never be undone."""
    if sys.platform == "win32":
        raise UsageError("the commands for a running cluster need a POSIX shell: on Windows use WSL")
    if (test.world, test.servers, test.remote, test.binaries) != (RUNNING, system.servers, None, ()):
        raise UsageError(f"{system.name} already runs: leave out --world, --servers, --hosts and --binary")
    return replace(system, fault_model=replace(system.fault_model, liveness=None)) if test.probe else system


def _named(test: Test) -> bool:
    return test.faults not in (SWARM, NONE) and not test.schedule and not is_plan(test.faults)
