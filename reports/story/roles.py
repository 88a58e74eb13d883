"""The roles that real servers have reported, for the steps of a story."""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster import PRIMARY_ROLES
from splitbrain.support.units import MILLISECOND

from ..faults import Span, active
from ..server_record import RoleSpan, ServerRecord
from ..words import plain
from .story import Mark, Sentence

ROLE_LAG: Final = 500 * MILLISECOND
"""Real servers are asked for their roles a few times a second, so a change of role may be noticed this much later."""


def role_during(servers: ServerRecord, server: str, first: int, last: int) -> str:
    """The role in brackets, if the server had it during the whole time."""
    span = _span(servers, server, first, last)
    if span is None:
        return ""
    may_have_changed = span.end < last + ROLE_LAG
    later = _span(servers, server, last + ROLE_LAG, last + ROLE_LAG)
    if may_have_changed and later is not None and later.role in PRIMARY_ROLES and later.role != span.role:
        return ""  # It was probably elected already.
    return f" ({'last seen as ' * may_have_changed}{plain(span.role, 40)})"


def leading_role(servers: ServerRecord | None, server: str, time: int) -> str:
    """The role, such as `leader`, with which a server led when a fault began at this time; "" if it did not lead.

    In real time, the server is stopped a little before the fault is recorded.
    """
    own = [each for each in (servers.roles if servers else ()) if each.server == server and each.start < time]
    last = max(own, key=lambda each: each.start, default=None)
    return last.role if last and last.role in PRIMARY_ROLES and last.end > time - ROLE_LAG else ""


def next_role(servers: ServerRecord | None, server: str, time: int | None) -> str:
    """The first role that a server is known to have after a time; "" if there is none."""
    roles = servers.roles if servers and time is not None else ()
    later = sorted((each.start, each.role) for each in roles if each.server == server and each.end > (time or 0))
    return later[0][1] if later else ""


def failovers(servers: ServerRecord, first: int, last: int, faults: Sequence[Span]) -> list[Sentence]:
    """The first and the last change of leader between two times, or else the last one under a fault of that time."""
    changes = list(new_leaders(servers, faults))
    between = [each for each in changes if first < each.time <= last]
    between = [each for each in between if each is not changes[0]] or between
    during = active(faults, first, last)
    before = [each for each in changes if any(fault.start <= each.time <= first for fault in during)]
    return list(dict.fromkeys((*between[:1], *between[-1:]))) or before[-1:]


def new_leaders(servers: ServerRecord, faults: Sequence[Span]) -> Iterator[Sentence]:
    """Each report of a server that it has become leader. A leader that only continues after a pause has not."""
    before = ""
    previous: dict[str, RoleSpan] = {}
    for span in sorted(servers.roles, key=lambda each: each.start):
        earlier, previous[span.server] = previous.get(span.server), span
        if span.role not in PRIMARY_ROLES or _continues(earlier, span, faults):
            continue
        text = f"{span.server} reports that it is {span.role}"
        rival = _span(servers, before, span.start, span.start + ROLE_LAG)
        if before == span.server:
            if earlier is None or earlier.role == span.role:  # It may only have been slow to answer.
                continue
            text += " again"
        elif rival is not None and rival.role == span.role:
            text += f", while {before} still acts as {rival.role}"
        elif before:
            text += f", after {before}"
        mark = Mark(time=span.start, kind="note", node=span.server, label=span.role)
        yield Sentence(time=span.start, node=span.server, text=text, marks=(mark,))
        before = span.server


def terms(servers: ServerRecord, faults: Sequence[Span]) -> list[RoleSpan]:
    """The times in which servers have acted as leaders, by their starts. A pause does not end such a time."""
    found: list[RoleSpan] = []
    last: dict[str, int] = {}
    for span in sorted(servers.roles, key=lambda each: each.start):
        place = last.pop(span.server, None)
        if place is not None and _continues(found[place], span, faults):
            found[place], last[span.server] = replace(found[place], end=span.end), place
        elif span.role in PRIMARY_ROLES:
            last[span.server] = len(found)
            found.append(span)
    return found


def _continues(earlier: RoleSpan | None, span: RoleSpan, faults: Sequence[Span]) -> bool:
    """Whether the server has kept its role from its earlier span: nothing but a pause lies between the two."""
    if earlier is None or earlier.role != span.role:
        return False
    between = active(faults, earlier.end, span.start)
    is_paused = any(each.family == "pause" and span.server in each.targets for each in between)
    return is_paused or span.start - earlier.end < MILLISECOND


def _span(servers: ServerRecord, server: str, first: int, last: int) -> RoleSpan | None:
    covering = (each for each in servers.roles if each.start <= first and last <= each.end)
    return next((each for each in covering if each.server == server and each.role), None)
