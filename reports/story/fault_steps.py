"""Chooses the faults of a story about real servers, and tells their starts and their ends."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.nemesis.cluster import PRIMARY_ROLES
from splitbrain.nemesis.family import KILLS, STOPS
from splitbrain.nemesis.fault import NO_TARGET, Effect, Place
from splitbrain.support.lists import listed
from splitbrain.support.units import SECOND

from ..faults import DAMAGE, LOST_CHANGES, Span, active, fault_sentence, spans
from ..server_record import ServerRecord
from ..words import plain
from .causes import of_fault
from .roles import leading_role, next_role
from .story import Mark, Sentence

MOST_SUSPECTS, MOST_OTHERS = 3, 2
"""Maximum number of faults in a story: of those that hit its data or its servers, and if others are among them."""

ELECTION: Final = SECOND
"""A new leader may be seen so long after the end of the fault that has caused the change."""

BLOCKING: Final = (*STOPS, "partition", "links.hold", "messages.hold", "stall")
"""Under these faults a node cannot act or cannot be reached, so later steps depend on their ends."""

_NOUNS: Final = {"partition": "partition", "links.hold": "hold on links", "messages.hold": "hold on messages"}
_MOST_DISRUPTIVE: Final = (*STOPS, "partition")


@dataclass(frozen=True)
class Hit(Span):
    """A fault with all that a story says of it. A power failure starts when the power fails, after the `stall`.

    `leaders` are the stopped servers that led, with their roles, and `still_leading` those that reported the same role
    afterwards. `place` is where in its work a server was stopped, if repeats have shown that this matters. `losses`
    replaces the files of `detail`. `holds_value` says that the fault has held up the value of the missed write.
    `stall_point` is where a thread stood, whether or not that matters.
    """

    leaders: tuple[tuple[str, str], ...] = ()
    still_leading: tuple[tuple[str, str], ...] = ()
    place: str = ""
    losses: str | None = None
    holds_value: bool = False
    stall: int = 0
    stall_point: str = ""

    @property
    def harms_files(self) -> bool:
        return _harms_files(self.detail)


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


def hits_of(history: History, servers: ServerRecord | None = None, effects: Sequence[Effect] = ()) -> list[Hit]:
    """The faults of a run that had targets. Only their effects know which files they have damaged."""
    details: dict[int | None, str] = {each.unit: each.detail for each in effects if _harms_files(each.detail)}
    points = _stall_points(effects)
    hits = []
    for span in (each for each in spans(history.nemesis) if not each.detail.startswith(NO_TARGET)):
        stopped = span.targets if span.family in STOPS else ()
        leaders = tuple((name, role) for name in stopped if (role := leading_role(servers, name, span.start)))
        detail = details.get(span.unit, span.detail)
        unaware = tuple((name, role) for name, role in leaders if next_role(servers, name, span.stop) == role)
        hit = Hit(span.unit, span.family, span.start, span.stop, span.targets, detail, leaders, unaware)
        hits.append(replace_data(hit, stall_point=points.get(span.unit, "")))
    return hits


def place_in_words(place: Place, *, is_alone: bool) -> str:
    """Such as: after it removed `log`. If other servers are stopped too, "it" becomes the name of the server."""
    words = f"{'during its recovery, ' * place.in_recovery}{place.words.partition('; meanwhile')[0]}"
    named = re.sub(r"\b(its)\b|\bit\b", lambda found: place.server + "'s" * bool(found[1]), words, count=1)
    return words if is_alone else named


def suspects(faults: Sequence[Hit], scene: Scene) -> list[Hit]:
    """The faults that are most likely to bear on a violation, the likeliest first."""
    earlier, during = active(faults, 0, scene.last), active(faults, scene.first, scene.last)
    recent = active(faults, scene.since, scene.last)
    losses = [each for each in earlier if DAMAGE.search(each.detail) or (each in recent and each.harms_files)]
    losses[1:] = sorted(losses[1:], key=lambda each: "(torn" not in each.detail)[:1]
    stops = [each for each in recent if each.family in STOPS and scene.server in each.targets]
    at_failover = () if scene.failover is None else active(during, scene.failover, scene.failover)
    known = [each for each in earlier if each.place or each.holds_value]
    likely = dict.fromkeys((*known, *losses, *stops[:1], *_by_weight(at_failover)[:1], *stops[-1:]))
    hits = list(likely)[: max(len(known) + 1, MOST_SUSPECTS)]
    kills = [each for each in earlier if each.family in KILLS and (scene.server in each.targets or not scene.server)]
    last_kill = kills[-1:] if scene.is_alone or not during else []
    others = dict.fromkeys((*hits, *_by_weight(recent)[:1], *last_kill, *_by_weight(recent), *_by_weight(during)))
    return list(others)[: max(len(hits), MOST_OTHERS)]


def start_of(fault: Hit) -> Sentence:
    """Such as: n1 (leader) loses power before it synced `log`, and the disk loses unsynced changes of n1/log."""
    targets = fault.detail or " ".join(fault.targets)
    place = fault.place or fault.stall_point
    text = fault_sentence(fault.family, targets, roles=dict(fault.leaders), place=place, losses=fault.losses)
    start = of_fault(fault.start, fault.family, targets, () if fault.unit is None else (fault.unit,))
    return replace(start, text=text, aside=not (fault.place or fault.harms_files))


def end_of(fault: Hit, servers: Sequence[str] = ()) -> Sentence:
    """The end of a fault that has one. Of a kill or a pause, it is the return of these `servers`."""
    assert fault.stop is not None
    text, label = _end(fault, [plain(name, 40) for name in servers])
    mark = Mark(time=fault.stop, kind="fault", node=servers[0] if len(servers) == 1 else "", label=label, text=text)
    return Sentence(time=fault.stop, node="", text=text, marks=(mark,))


def holder(fault: Hit, server: str, faults: Sequence[Hit]) -> Hit:
    """The fault whose end lets a stopped server go on. A later kill or pause takes it over from an earlier one."""
    stops = sorted((each for each in faults if each.family in STOPS and server in each.targets), key=_injected)
    for later in stops[stops.index(fault) + 1 :]:
        if fault.stop is not None and _injected(later) >= fault.stop:
            break
        if fault.family == "pause" and later.stall:  # The server runs while its disk stalls.
            return replace_data(fault, stop=_injected(later))
        fault = later
    return fault


def is_forestalled(fault: Hit, faults: Sequence[Hit]) -> bool:
    """Whether other faults took all its servers over during the stall, so that the power never failed."""
    during = (each for each in faults if each.family in STOPS and _injected(fault) < _injected(each) < fault.start)
    return bool(fault.stall) and {name for each in during for name in each.targets}.issuperset(fault.targets)


def deposing(faults: Sequence[Hit], servers: ServerRecord, failover: Sentence) -> list[Hit]:
    """The last fault that stopped the former leader or cut its links, if it lasted until shortly before a failover."""
    led = [each for each in servers.roles if each.role in PRIMARY_ROLES and each.start < failover.time]
    if not led:
        return []
    former = max(led, key=lambda each: each.start)
    recent = active(faults, min(former.end, failover.time) - ELECTION, failover.time)
    return _by_weight([each for each in recent if former.server in each.targets and each.family in BLOCKING])[:1]


def _stall_points(effects: Sequence[Effect]) -> dict[int | None, str]:
    stalls = (each for each in effects if each.family == "stall")
    return {each.unit: place_in_words(each.place, is_alone=True) for each in stalls if each.place}


def _injected(fault: Hit) -> int:
    return fault.start - fault.stall


def _end(fault: Hit, names: Sequence[str]) -> tuple[str, str]:
    """The sentence on the end of a fault, and the label of its mark."""
    s = "s" * (len(names) == 1)
    if fault.family == "pause" and names:
        still = "".join(
            f", and {'' if s else f'{name} '}still acts as {role}"
            for name, role in fault.still_leading
            if name in names
        )
        return f"{listed(names)} continue{s}{still}", f"continue {' '.join(names)}"
    if fault.family in KILLS and fault.family != "members" and names:
        return f"{listed(names)} start{s} again", f"restart {' '.join(names)}"
    if fault.family == "stall":
        return f"The stall of that thread of {plain(fault.detail)} ends", "end of stall"
    what = _NOUNS.get(fault.family, f"fault {plain(fault.family)}")
    targets = plain(fault.detail.partition(" (")[0].partition(", released")[0] or " ".join(fault.targets))
    return f"The {what} ends{targets and f': {targets}'}", f"end of {fault.family}"


def _by_weight(faults: Sequence[Hit]) -> list[Hit]:
    """Stops and partitions first, then other faults on servers; of each kind, the latest first."""
    return sorted(faults, key=lambda each: (each.family not in _MOST_DISRUPTIVE, not each.targets, -each.start))


def _harms_files(detail: str) -> bool:
    return bool(DAMAGE.search(detail) or LOST_CHANGES.search(detail))
