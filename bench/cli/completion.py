"""Completes the names of systems, bugs, workloads and faults in a shell."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from glob import escape, glob
from typing import Final

import click

from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.selection import NONE, PATTERNS, SWARM
from splitbrain.systems.system import System

from ..definition import catalogue

Completer = Callable[[click.Context, click.Parameter, str], list[str]]


def systems(context: click.Context, parameter: click.Parameter, prefix: str) -> list[str]:
    """Complete system names, and files that can define a system."""
    files = (file for suffix in ("py", "toml", "yaml", "yml") for file in glob(f"{escape(prefix)}*.{suffix}"))
    return _matching((*catalogue.system_names(), *files), prefix)


def bugs(context: click.Context, parameter: click.Parameter, prefix: str) -> list[str]:
    """Complete the planted bugs of the systems on the command line."""
    return _matching((name for system in _named_systems(context) for name in system.bugs), prefix)


def workloads(context: click.Context, parameter: click.Parameter, prefix: str) -> list[str]:
    """Complete the workloads of the systems on the command line, or else all workloads."""
    served = [name for system in _named_systems(context) for name in catalogue.supported_workloads(system)]
    return _matching(served or catalogue.WORKLOADS, prefix)


def faults(context: click.Context, parameter: click.Parameter, prefix: str) -> list[str]:
    """Complete the last name in a comma-separated list of faults."""
    before, comma, last = prefix.rpartition(",")
    return [before + comma + name for name in _matching((*FAMILIES, *PATTERNS, SWARM, NONE), last)]


BY_OPTION: Final[Mapping[str, Completer]] = {"bug": bugs, "workload": workloads, "faults": faults}


def _named_systems(context: click.Context) -> Iterator[System]:
    """The bundled systems on the command line. Others are left out: a key press must not run the user's code."""
    # `system` is the argument of `run`, and `what` that of `campaign`.
    for name in (context.params.get("system"), *(context.params.get("what") or ()), *context.args):
        if isinstance(name, str) and catalogue.bundled(name):
            with suppress(SplitbrainError):
                yield catalogue.system(name)


def _matching(names: Iterable[str], prefix: str) -> list[str]:
    return sorted({name for name in names if name.startswith(prefix)})
