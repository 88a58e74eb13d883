"""Reads the events of Jepsen's nemesis, which writes one line before and one line after each action."""

from collections.abc import Iterable, Iterator
from itertools import count
from typing import Any, Final

from msgspec.structs import replace

from ...event import NemesisEvent
from ..parsers.forms import text_of, value_of

ENDS: Final = {"kill": "start restart", "pause": "resume", "partition": "heal", "clock": "reset", "sigstop": "sigcont"}
"""For a part of the name of a fault, the first words of the actions that end it."""


def faults(lines: Iterable[tuple[str, Any, int]], *, once: bool = False) -> Iterator[NemesisEvent]:
    """Infer when faults started and stopped from (name, value, time) lines. The result is only for display.

    A fault starts at the line before its action, and stops at the line after the action that ends it. With `once`, as
    in the `events` format, each action has one line, and `who` (a leader query) is ignored. A value that is already a
    `NemesisEvent` is used directly.
    """
    units, active, doing = count(), dict[int, str](), None
    for name, value, time in lines:
        if isinstance(value, NemesisEvent):
            yield replace(value, time=time)
        elif not (once and name.startswith("who")):
            is_done = doing == name and not once
            doing, detail = None if is_done else name, None if value is None else text_of(value_of(value))
            ended = [unit for unit, fault in active.items() if _ends(name, fault)]
            if is_done or once:
                for unit in ended:
                    yield NemesisEvent(what="stop", time=time, unit=unit, fault=active.pop(unit), detail=detail)
            if once and not ended and name.startswith(("heal", "restart", "sigcont")):
                yield NemesisEvent(what="stop", time=time, fault=name, detail=detail)
            elif not ended and not is_done and not name.startswith("stop"):
                active[unit := next(units)] = "nemesis" if name == "start" else name.removeprefix("start-")
                yield NemesisEvent(what="start", time=time, unit=unit, fault=active[unit], detail=detail)


def _ends(name: str, fault: str) -> bool:
    """Whether the action of this name ends the fault."""
    if name.startswith("stop"):
        return fault == (name.removeprefix("stop").lstrip("-") or "nemesis")
    return name != fault and any(part in fault and name.partition("-")[0] in ENDS[part].split() for part in ENDS)
