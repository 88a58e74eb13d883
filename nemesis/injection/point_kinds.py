"""The kinds of sites at which a traced server can be stopped.

A *site* names a location in a server's execution, and a *point* is one visit to it, just before the server's next step.
A site's name starts with its kind, as in `stall: …`. Only file sites have no such prefix.

A new kind needs a `stops_at_fault_point` call in the tracer, a module with a `Namer`, and a row in `KINDS`.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple, Protocol

from ..cluster.suspension_points import STALL
from ..family import Family
from ..plan import Aim
from . import file_points


class Point(Protocol):
    @property
    def site(self) -> str: ...

    @property
    def description(self) -> str:
        """A description of the point, such as: before it wrote to `log.7`."""

    @property
    def operation(self) -> str:
        """A short name for the step, such as `remove snap/#.db`."""


class Namer(Protocol):
    """Names the points of one server process, from its start until it exits."""

    def point_of(self, details: bytes, time: int) -> Point:
        """Return the point that the tracer's `details` describe. `time` is on the server's clock, in nanoseconds."""


class SiteKind(NamedTuple):
    namer: Callable[[], Namer] | None
    """None if the names come from the program's code. `ThreadSuspender` then selects points, not `CrashPointSelector`.
    """
    family: Family = "kill"
    """The fault type to inject at these sites."""
    rank: Callable[[str], int] = lambda site: 0
    """Returns 0 for the sites that are most likely to expose bugs, and 1 for the rest."""
    repeated_step: Callable[[str], str] = lambda site: ""
    """Returns the step that a server may retry after it was stopped at a site, so that the run can wait for it."""


FILE: Final = "file"
"""Every run observes file sites, because its summary and key events need the file system calls."""
KINDS: Final[Mapping[str, SiteKind]] = {
    FILE: SiteKind(file_points.FileSiteNamer, rank=file_points.rank, repeated_step=file_points.rare_step),
    STALL: SiteKind(None, family=STALL),  # Locations at which one thread can be suspended.
}


def kind_of(site: str) -> str:
    prefix = site.partition(": ")[0]
    return prefix if prefix in KINDS else FILE


def coverage_key(site: str, *, in_upgrade: bool) -> str:
    """Return the name under which tries are counted. A migration may make the same calls as an ordinary recovery."""
    return f"{site} (upgrade)" if in_upgrade else site


def rank(site: str) -> int:
    return KINDS[kind_of(site)].rank(site)


def repeated_step(site: str) -> str:
    return KINDS[kind_of(site)].repeated_step(site)


def family_at(site: str, aim: Aim) -> Family | None:
    """Return the fault type that the crash-point settings assign to this site, if any."""
    kind = kind_of(site)
    if kind == FILE:
        return aim.at_syncs if file_points.is_at_sync(site) else aim.at_changes
    return KINDS[kind].family if kind in aim.kinds else None
