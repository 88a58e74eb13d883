"""The kinds of sites at which a traced server can be stopped.

A *point* is a moment at which a server is about to take a step, and its *site* is the name of that place in the
server's work. A site begins with its kind, as in `send: VOTE`. Only the sites of files have no such prefix.

A new kind needs a call of `stops_at_site` in the tracer (points.hpp), a module with a `Namer`, and a row in `KINDS`.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple, Protocol

from ..family import Family
from ..plan import Aim
from . import file_points
from .suspension_points import STALL


class Point(Protocol):
    @property
    def site(self) -> str: ...

    @property
    def place(self) -> str:
        """The point in a sentence, such as: before it wrote to `log.7`."""

    @property
    def operation(self) -> str:
        """The step in a summary, such as `remove snap/#.db`."""


class Namer(Protocol):
    """Names the points of one server, from its start until it ends."""

    def point_of(self, details: bytes, time: int) -> Point:
        """`details` are those of the tracer's question. The time is that of the server's clock (nanoseconds)."""


class SiteKind(NamedTuple):
    namer: Callable[[], Namer] | None
    """None if the points are named from the program's code. The staller then chooses among them, and not the aimer."""
    family: Family = "kill"
    """The fault that begins at its sites."""
    rank: Callable[[str], int] = lambda site: 0
    """0 for the sites at which bugs are likeliest, else 1."""
    repeated_step: Callable[[str], str] = lambda site: ""
    """The step that a server may take again after it was stopped at a site, so that the run waits for it."""


FILE: Final = "file"
"""Every run asks about these sites, because its summary and its story need the calls on files."""
KINDS: Final[Mapping[str, SiteKind]] = {
    FILE: SiteKind(file_points.Sites, rank=file_points.rank, repeated_step=file_points.rare_step),
    STALL: SiteKind(None, family=STALL),
}


def kind_of(site: str) -> str:
    prefix = site.partition(": ")[0]
    return prefix if prefix in KINDS else FILE


def rank(site: str) -> int:
    return KINDS[kind_of(site)].rank(site)


def repeated_step(site: str) -> str:
    return KINDS[kind_of(site)].repeated_step(site)


def family_at(site: str, aim: Aim) -> Family | None:
    """The fault that the aim has for this site, if it has one."""
    kind = kind_of(site)
    if kind == FILE:
        return aim.at_syncs if file_points.is_at_sync(site) else aim.at_changes
    return KINDS[kind].family if kind in aim.kinds else None
