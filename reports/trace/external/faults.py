"""Determines when each fault took effect and ended, and builds the trace events for both.

These times can differ from those in the history:

- A power failure is injected as a *disk stall*, during which syncs do not finish. It starts when the power fails.
- Kills and pauses (`STOPS`) may overlap. If n1 is paused from 1 s to 3 s, and killed from 2 s to 5 s, it does not
  resume at 3 s. Both faults end with its restart at 5 s: the kill is the *last holder* of n1.

The fault type `stall` suspends a thread, and is unrelated to a disk stall. Events get their ids later.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from splitbrain.histories.history import History
from splitbrain.nemesis.family import FAMILIES, INTERRUPTING, STOPS
from splitbrain.nemesis.fault import NO_TARGET, Effect, FaultLocation
from splitbrain.nemesis.loss import Loss

from ...events.schema import Event
from ...formatting.fault_spans import Span, spans
from ...formatting.text import duration
from ..history_events import fault_text
from .refs import Ref

MAX_LOSSES: Final = 20


@dataclass(frozen=True)
class InjectedFault(Span):
    """A fault that had targets. A power failure starts when the power fails, `disk_stall` after its injection.

    `location` is its crash point or suspension point. `is_localized` means that reruns traced the failure to it.
    """

    disk_stall: int = 0
    location: FaultLocation | None = None
    is_localized: bool = False
    losses: tuple[Loss, ...] = field(default=(), compare=False)
    restarted: int | None = None

    @property
    def injected(self) -> int:
        return self.start - self.disk_stall

    @property
    def ref(self) -> Ref:
        return Ref(self.start, "interruption" if self.family in INTERRUPTING else "fault", self)


class FaultEnd(NamedTuple):
    """The end of a fault, and the `servers` that restart or resume then."""

    fault: InjectedFault
    servers: tuple[str, ...] = ()


def injected_faults(
    history: History,
    effects: Sequence[Effect],
    power_failures: Mapping[int | None, int] | None = None,
    localized_ids: Collection[int] = (),
) -> list[InjectedFault]:
    """Return the faults in start order. `power_failures` maps a fault id to the time at which the power failed."""
    effects_by_id: dict[int | None, Effect] = {effect.unit: effect for effect in effects}
    faults = []
    for span in spans(history):
        if span.detail.startswith(NO_TARGET):
            continue
        planned_start = (power_failures or {}).get(span.unit, span.start)
        start = min(planned_start, span.stop or planned_start)
        fault = InjectedFault(span.unit, span.family, start, span.stop, span.targets, span.detail, start - span.start)
        if effect := effects_by_id.get(span.unit):
            fault = replace(
                fault,
                # The history is written before the damage or an operation's outcome is known.
                detail="; ".join(filter(None, (effect.detail, effect.downgraded))) or span.detail,
                location=effect.place,
                is_localized=effect.unit in localized_ids,
                losses=effect.losses,
                restarted=effect.restarted,
            )
        faults.append(fault)
    return sorted((fault for fault in faults if not _is_preempted(fault, faults)), key=lambda fault: fault.start)


def fault_ends(faults: Sequence[InjectedFault]) -> dict[InjectedFault, list[Ref]]:
    """Map each fault to the events that end it. A paused server that is then killed recovers when the kill ends."""
    stops = sorted((fault for fault in faults if fault.family in STOPS), key=lambda fault: fault.injected)
    last_holders: defaultdict[InjectedFault, list[InjectedFault]] = defaultdict(list)
    released_servers: defaultdict[InjectedFault, set[str]] = defaultdict(set)
    for index, fault in enumerate(stops):
        for server in fault.targets:
            holder = _last_holder(fault, server, stops[index + 1 :])
            last_holders[fault].append(holder)
            released_servers[holder].add(server)
    ends = {
        fault: [
            Ref(ending_fault.stop, "fault end", FaultEnd(ending_fault, tuple(sorted(released_servers[ending_fault]))))
            for ending_fault in dict.fromkeys(last_holders[fault] or [fault])
            if ending_fault.stop is not None
        ]
        for fault in faults
    }
    for fault in faults:
        if fault.restarted is not None:
            ends[fault].append(Ref(fault.restarted, "fault end", FaultEnd(fault, fault.targets)))
    return ends


def start_event(fault: InjectedFault) -> Event:
    fault_type = FAMILIES.get(fault.family)  # An imported history has its own names.
    text = fault_text((fault_type and fault_type.start_label) or fault.family, fault.detail or " ".join(fault.targets))
    if fault.family == "stall":
        location = fault.location.words.partition(";")[0] if fault.location else ""  # The rest is about later events.
        text = f"thread suspended {location}".strip()
    return _event(fault, fault.start, text, fault.targets, dict(_details(fault)))


def disk_stall_event(fault: InjectedFault) -> Event:
    return _event(fault, fault.injected, f"disk stall {' '.join(fault.targets)}", fault.targets, {})


def end_event(end: FaultEnd, time: int) -> Event:
    fault, servers = end
    if fault.family == "stall":
        text = f"end of suspension after {duration(time - fault.start)}"
    elif servers and fault.restarted is not None:
        text = f"restart {' '.join(servers)} after its disk errors"
    elif servers and (label := FAMILIES[fault.family].end_label):
        text = f"{label} {' '.join(servers)}"
    else:
        text = f"end of {fault_text(fault.family, fault.detail or ' '.join(fault.targets))}"
    return _event(fault, time, text, servers or fault.targets, {}, is_end=True)


def loss_text(loss: Loss) -> str:
    """Describe lost data, as in `1 sector; oldest change 851 ms earlier`."""
    parts = [loss.what or "unsynced changes"]
    if loss.age is not None:
        parts.append(f"oldest change {duration(loss.age)} earlier")
    if loss.ext4_keeps:
        parts.append("possible on XFS, not on default ext4")
    return "; ".join(parts)


def _event(
    fault: InjectedFault, time: int, text: str, targets: tuple[str, ...], details: dict[str, str], is_end: bool = False
) -> Event:
    if fault.family == "stall" and targets:
        return Event(id=0, time=time, kind="stall", node=targets[0], text=text, fault=fault.unit, details=details)
    return Event(
        id=0,
        time=time,
        kind="heal" if is_end else "fault",
        text=text,
        fault=fault.unit,
        targets=targets,
        details=details,
    )


def _details(fault: InjectedFault) -> Iterator[tuple[str, str]]:
    if point := fault.location:
        yield "location", f"{point.server}{' (recovering)' if point.in_recovery else ''}: {point.words}"
    losses = [loss for loss in fault.losses if not loss.is_source_of_rename] or fault.losses
    for loss in losses[:MAX_LOSSES]:
        yield f"lost in {loss.server}/{loss.path}", loss_text(loss)
    if len(losses) > MAX_LOSSES:
        yield "other files with losses", f"{len(losses) - MAX_LOSSES:,}"


def _last_holder(fault: InjectedFault, server: str, later_stops: Sequence[InjectedFault]) -> InjectedFault:
    """Return the fault whose end lets a stopped server run again. A later kill or pause supersedes an earlier one."""
    for later in later_stops:
        if server not in later.targets:
            continue
        if fault.stop is not None and later.injected >= fault.stop:
            break
        if fault.family == "pause" and later.disk_stall:  # The server runs while its disk stalls.
            return replace(fault, stop=later.injected)
        fault = later
    return fault


def _is_preempted(fault: InjectedFault, faults: Sequence[InjectedFault]) -> bool:
    """Return whether other faults stopped all targets during the disk stall, so that the power never failed."""
    during = (other for other in faults if other.family in STOPS and fault.injected < other.injected < fault.start)
    return bool(fault.disk_stall) and {name for other in during for name in other.targets}.issuperset(fault.targets)
