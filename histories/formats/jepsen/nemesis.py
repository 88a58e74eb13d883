"""Reads the events of Jepsen's nemesis, which writes one line before and one line after each action."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec

from ....errors import HistoryError
from ...event import NemesisEvent
from ...operation import Value
from .forms import text_of, value_of

ENDS: Final = {
    "start": "kill",
    "restart": "kill",
    "resume": "pause",
    "heal": "partition",
    "reset": "clock",
    "sigcont": "sigstop",
}
"""What begins the name of something that the nemesis does to end a fault, and what the fault's name holds."""


def recorded(fields: Mapping[str, Any], time: int) -> NemesisEvent:
    """The event in the fields that `jepsen.write` gives it. Raises `HistoryError` if there is none in them."""
    try:
        return msgspec.convert(
            {name: value_of(fields.get(f":{name}")) for name in ("what", "unit", "fault", "detail")}
            | {"targets": value_of(fields.get(":targets")) or (), "time": time},
            NemesisEvent,
        )
    except msgspec.ValidationError as error:
        raise HistoryError(f"what the nemesis did makes no sense: {error}") from None


class Nemesis:
    """Guesses from names, and from their order, which faults began and ended. For people only."""

    def __init__(self, *, once: bool = False) -> None:
        self.once = once
        """Whether there is one line for each action, as in the format `events`. There, `who` only asks who leads."""
        self.units = 0
        self.faults: list[tuple[int, str]] = []
        """Unit and name of each fault that has begun and not ended."""
        self.doing: str | None = None
        """What it has begun to do and not reported as done."""

    def events(self, name: str, value: Value, time: int) -> Iterator[NemesisEvent]:
        """The events of one line. The beginning of a fault comes when it is begun, the end when it is done."""
        if self.once and name.startswith("who"):
            return
        done = self.doing == name and not self.once
        self.doing = None if done else name
        detail = None if value is None else text_of(value)
        ended = [fault for fault in self.faults if _ends(name, fault[1])]
        if self.once and not ended and name.startswith(("heal", "restart", "sigcont")):
            yield NemesisEvent(what="stop", time=time, fault=name, detail=detail)
        elif not ended and not done and not name.startswith("stop"):
            unit, self.units = self.units, self.units + 1
            fault = "nemesis" if name == "start" else name.removeprefix("start-")
            self.faults.append((unit, fault))
            yield NemesisEvent(what="start", time=time, unit=unit, fault=fault, detail=detail)
        elif ended and (done or self.once):
            for unit, fault in ended:
                self.faults.remove((unit, fault))
                yield NemesisEvent(what="stop", time=time, unit=unit, fault=fault, detail=detail)


def _ends(name: str, fault: str) -> bool:
    """Whether what the nemesis does under this name ends the fault."""
    if name.startswith("stop"):
        return fault == (name.removeprefix("stop").lstrip("-") or "nemesis")
    verb = name.partition("-")[0]
    return verb in ENDS and ENDS[verb] in fault and name != fault
