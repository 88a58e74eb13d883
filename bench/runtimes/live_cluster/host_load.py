"""Notices when this machine is so busy that servers on it show symptoms without any fault."""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.support.units import MILLISECOND, SECOND

from .observers import SILENCE, SILENT, SLOW, UNANSWERED, Symptom

STALL: Final = 500 * MILLISECOND
"""A longer gap between two samples means that Splitbrain itself was stalled."""
WAITING: Final = 0.5
"""The machine is busy if tasks wait for a processor, a disk or memory for more than this share of the time."""
AFTERMATH: Final = 3 * SECOND
"""A load spike may cause symptoms for this long, such as an election."""
LASTING: Final = 4 * SECOND
"""Load cannot explain a symptom that lasts this long while Splitbrain itself keeps running."""


class Strain:
    """Records when the machine was `busy`, and when Splitbrain `stalled`. Call `sample` many times a second."""

    def __init__(self, now: Callable[[], int]) -> None:
        self.busy: list[int] = []
        self.stalled: list[int] = []
        self._now = now
        self._looked = self._measured = now()
        self._waited = _waited()
        if os.getloadavg()[0] > 2 * (os.cpu_count() or 1):
            self.busy.append(self._looked)

    def look(self) -> None:
        now = self._now()
        if now - self._looked > STALL:
            self.stalled.append(now)
        self._looked = now

        elapsed = now - self._measured
        if elapsed <= STALL:
            return
        pressure = _waited()
        increases = [new - old for new, old in zip(pressure, self._waited, strict=False)]
        is_busy = max(increases) > WAITING * elapsed if increases else os.getloadavg()[0] > (os.cpu_count() or 1)
        if is_busy:
            self.busy.append(now)
        self._measured = now
        self._waited = pressure


def beyond_doubt(symptoms: Sequence[Symptom], strain: Strain) -> bool:
    """Whether any of the symptoms, oldest first, cannot be explained by a busy machine.

    That is a broken connection, a symptom while the machine was calm, or one that has persisted without a gap.
    """
    latest_spikes = (*strain.busy[-1:], *strain.stalled[-1:])
    present_since: dict[str, int] = {}
    last_seen: dict[str, int] = {}
    for symptom in symptoms:
        failed_before_timeout = symptom.text == SILENT and symptom.seen - symptom.onset < SILENCE // 2
        was_calm = all(time <= symptom.onset - AFTERMATH for time in latest_spikes)
        if failed_before_timeout or was_calm:
            return True

        key = str(symptom)
        if key not in last_seen or symptom.seen - last_seen[key] > SILENCE + STALL:
            present_since[key] = symptom.onset
        last_seen[key] = symptom.seen

        has_persisted = symptom.seen - present_since[key] >= LASTING
        was_stalled = any(present_since[key] < time < symptom.seen + STALL for time in strain.stalled)
        if symptom.text not in (SLOW, UNANSWERED) and has_persisted and not was_stalled:
            return True
    return False


def _waited() -> list[int]:
    """Return the total CPU, I/O and memory stall times since boot (Linux PSI, nanoseconds), or [] if unavailable."""
    with suppress(OSError):
        lines = (Path("/proc/pressure", name).read_text().splitlines()[0] for name in ("cpu", "io", "memory"))
        return [1000 * int(line.rpartition("total=")[2]) for line in lines]
    return []
