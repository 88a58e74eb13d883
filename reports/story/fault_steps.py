"""Chooses the faults of a story about real servers, and tells their starts and their ends."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import KILLS, STOPS
from splitbrain.nemesis.fault import Effect

from ..faults import DAMAGE, LOST_CHANGES, Span, active
from ..server_record import ServerRecord
from ..words import plain
from .causes import of_fault
from .event_sentences import listed
from .roles import leading_role
from .story import Sentence

MOST_SUSPECTS, MOST_OTHERS = 3, 2
"""Maximum number of faults in a story: of those that hit its data or its servers, and if others are among them."""

ENDS: Final = ("continue ", "restart ", "end of ")
"""The label of the end of a fault begins with one of these."""

_MOST_DISRUPTIVE: Final = (*STOPS, "partition")


@dataclass(frozen=True)
class Scene:
    """The times of a violation (nanoseconds), and the `server` of its wrong answer ("" if that is not known).

    The evidence lasts from `first` to `last`. The operation that the wrong answer contradicts began at `since`.
    `failover` is the time of the last change of leader, and `is_alone` says that the evidence has one operation.
    """

    first: int
    since: int
    last: int
    server: str
    failover: int | None
    is_alone: bool


def with_details(faults: Sequence[Span], effects: Sequence[Effect]) -> list[Span]:
    """The faults with the files that they have damaged, which the history does not know."""
    details: dict[int | None, str] = {each.unit: each.detail for each in effects if _harms_files(each.detail)}
    return [replace_data(each, detail=details.get(each.unit, each.detail)) for each in faults]


def suspects(faults: Sequence[Span], scene: Scene) -> list[Span]:
    """The faults that are most likely to bear on a violation, the likeliest first."""
    earlier, during = active(faults, 0, scene.last), active(faults, scene.first, scene.last)
    recent = active(faults, scene.since, scene.last)
    losses = [each for each in earlier if DAMAGE.search(each.detail) or (each in recent and _harms_files(each.detail))]
    losses[1:] = sorted(losses[1:], key=lambda each: "(torn" not in each.detail)[:1]
    stops = [each for each in recent if each.family in STOPS and scene.server in each.targets]
    at_failover = () if scene.failover is None else active(during, scene.failover, scene.failover)
    hits = list(dict.fromkeys((*losses, *stops[:1], *_by_weight(at_failover)[:1], *stops[-1:])))[:MOST_SUSPECTS]
    kills = [each for each in earlier if each.family in KILLS and (scene.server in each.targets or not scene.server)]
    last_kill = kills[-1:] if scene.is_alone or not during else []
    others = dict.fromkeys((*hits, *_by_weight(recent)[:1], *last_kill, *_by_weight(recent), *_by_weight(during)))
    return list(others)[: max(len(hits), MOST_OTHERS)]


def fault_steps(fault: Span, faults: Sequence[Span], servers: ServerRecord | None, until: int) -> Iterator[Sentence]:
    """The start of a fault, and its end if that came by the time `until`. `faults` are all those of the run."""
    units = () if fault.unit is None else (fault.unit,)
    start = of_fault(fault.start, fault.family, fault.detail or " ".join(fault.targets), units)
    hit = fault.targets if fault.family in STOPS else ()
    leaders = {name: role for name in hit if (role := leading_role(servers, name, fault.start))}
    text = start.text
    for name, role in leaders.items():
        text = re.sub(rf"(?<![\w/]){re.escape(name)}(?![\w/])", rf"\g<0> ({role})", text, count=1)
    yield replace(start, text=text, aside=not _harms_files(fault.detail))
    if fault.stop is not None and fault.stop <= until:
        text, label = _end(fault, faults, leaders)
        mark = replace(start.marks[0], time=fault.stop, label=label, text=text)
        yield Sentence(time=fault.stop, node="", text=text, aside=True, marks=(mark,))


def _end(fault: Span, faults: Sequence[Span], leaders: dict[str, str]) -> tuple[str, str]:
    """The sentence on the end of a fault, and the label of its mark."""
    assert fault.stop is not None
    others = [each for each in active(faults, fault.stop + 1, fault.stop) if each.start < fault.stop]
    stopped = {name for each in others if each.family in STOPS for name in each.targets}
    names = [plain(name, 40) for name in fault.targets if name not in stopped]
    s = "s" * (len(names) == 1)
    if fault.family == "pause" and names:
        still = "".join(
            f", and {'' if s else f'{name} '}still acts as {role}" for name, role in leaders.items() if name in names
        )
        return f"{listed(names)} continue{s}{still}", f"continue {' '.join(names)}"
    if fault.family in KILLS and fault.family != "members" and names:
        return f"{listed(names)} start{s} again", f"restart {' '.join(names)}"
    what = "partition" if fault.family == "partition" else f"fault {plain(fault.family)}"
    targets = plain(fault.detail.partition(" (")[0].partition(", released")[0] or " ".join(fault.targets))
    return f"The {what} ends{targets and f': {targets}'}", f"end of {fault.family}"


def _by_weight(faults: Sequence[Span]) -> list[Span]:
    """Stops and partitions first, then other faults on servers; of each kind, the latest first."""
    return sorted(faults, key=lambda each: (each.family not in _MOST_DISRUPTIVE, not each.targets, -each.start))


def _harms_files(detail: str) -> bool:
    return bool(DAMAGE.search(detail) or LOST_CHANGES.search(detail))
