"""Reads the events of Jepsen's nemesis, which writes one line before and one line after each action.

For example, the lines `kill`, `kill`, `start`, `start` are one fault, which lasts from the first line to the fourth.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from typing import Any, Final

from msgspec.structs import replace

from ...event import NemesisEvent
from ..parsers.forms import text_of, value_of

ENDING_ACTIONS: Final = {
    "kill": "start restart",
    "pause": "resume",
    "partition": "heal",
    "clock": "reset",
    "sigstop": "sigcont",
}
"""For a part of the name of a fault, the first words of the actions that end it."""


def faults(lines: Iterable[tuple[str, Any, int]], *, once: bool = False) -> Iterator[NemesisEvent]:
    """Infer when faults started and stopped from (name, value, time) lines. The result is only for display.

    A fault starts at the line before its action, and stops at the line after the action that ends it. With `once`, as
    in the `events` format, each action has one line, and `who` (a leader query) is ignored. A value that is already a
    `NemesisEvent` is used directly.
    """
    fault_ids = count()
    active: dict[int, str] = {}
    pending_action: str | None = None
    for name, value, time in lines:
        if isinstance(value, NemesisEvent):
            yield replace(value, time=time)
            continue
        if once and name.startswith("who"):
            continue

        is_second_line = pending_action == name and not once
        pending_action = None if is_second_line else name
        detail = None if value is None else text_of(value_of(value))
        ended = [fault_id for fault_id, fault in active.items() if _ends(name, fault)]
        if ended:
            if is_second_line or once:
                for fault_id in ended:
                    yield NemesisEvent(what="stop", time=time, unit=fault_id, fault=active.pop(fault_id), detail=detail)
        elif once and name.startswith(("heal", "restart", "sigcont")):  # a recovery without a matching fault
            yield NemesisEvent(what="stop", time=time, fault=name, detail=detail)
        elif not is_second_line and not name.startswith("stop"):
            fault_id = next(fault_ids)
            active[fault_id] = _fault_started_by(name)
            yield NemesisEvent(what="start", time=time, unit=fault_id, fault=active[fault_id], detail=detail)


def faults_with_ends(lines: Sequence[tuple[str, Any, int]], ends: Sequence[int | None]) -> Iterator[NemesisEvent]:
    """Like `faults`, for one record per action. A fault that no later action ends lasts until the end of its record."""
    events = [*faults(lines, once=True)]
    end_of = {(_fault_started_by(name), time): end for (name, _, time), end in zip(lines, ends, strict=True)}
    stopped = {event.unit for event in events if event.what == "stop"}
    unended = [(event, end_of[str(event.fault), event.time]) for event in events if event.unit not in stopped]
    events += [replace(start, what="stop", time=end) for start, end in unended if end is not None]
    return iter(sorted(events, key=lambda event: event.time))


def _fault_started_by(name: str) -> str:
    """A bare `start` names no fault, and a bare `stop` ends it."""
    return "nemesis" if name == "start" else name.removeprefix("start-")


def _ends(name: str, fault: str) -> bool:
    """Whether the action of this name ends the fault."""
    if name.startswith("stop"):
        return fault == (name.removeprefix("stop").lstrip("-") or "nemesis")
    action = name.partition("-")[0]
    return name != fault and any(part in fault and action in ENDING_ACTIONS[part].split() for part in ENDING_ACTIONS)
