"""Notices when this machine is so busy that servers on it show symptoms without any fault."""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.support.units import MILLISECOND, SECOND

from .observers import SILENCE, SILENT, SLOW, UNANSWERED, Symptom

STALL: Final = 500 * MILLISECOND
"""A longer gap between two calls of `look` means that Splitbrain itself was stalled."""
WAITING: Final = 0.5
"""The machine is busy if tasks wait for a processor, a disk or memory for more than this share of the time."""
AFTERMATH: Final = 3 * SECOND
"""A busy moment may cause symptoms for this long, such as an election."""
LASTING: Final = 4 * SECOND
"""Load cannot explain a symptom that lasts this long while Splitbrain itself keeps running."""


class Strain:
    """The times at which the machine was `busy`, and at which the bench `stalled`. Call `look` many times a second."""

    def __init__(self, now: Callable[[], int]) -> None:
        self.busy: list[int] = []
        self.stalled: list[int] = []
        self._now = now
        self._looked = self._measured = now()
        self._waited = _waited()
        if os.getloadavg()[0] > 2 * (os.cpu_count() or 1):
            self.busy.append(self._looked)

    def look(self) -> None:
        before, self._looked = self._looked, self._now()
        if self._looked - before > STALL:
            self.stalled.append(self._looked)
        if (length := self._looked - self._measured) > STALL:
            waited = _waited()
            most = max((new - old for new, old in zip(waited, self._waited, strict=False)), default=None)
            crowded = os.getloadavg()[0] > (os.cpu_count() or 1) if most is None else most > WAITING * length
            self.busy += [self._looked] * crowded
            self._measured, self._waited = self._looked, waited


def beyond_doubt(symptoms: Sequence[Symptom], strain: Strain) -> bool:
    """Whether any of the symptoms, oldest first, cannot be explained by a busy machine.

    That is a broken connection, a symptom while the machine was calm, or one that has lasted.
    """
    began: dict[str, Symptom] = {}
    last: dict[str, int] = {}
    for each in symptoms:
        if each.text == SILENT and each.seen - each.onset < SILENCE // 2:  # it was refused, and did not time out
            return True
        if not any(time > each.onset - AFTERMATH for time in (*strain.busy[-1:], *strain.stalled[-1:])):
            return True
        if each.seen - last.get(str(each), -LASTING) > SILENCE + STALL:
            began[str(each)] = each
        start, last[str(each)] = began.setdefault(str(each), each).onset, each.seen
        is_steady = not any(start < time < each.seen + STALL for time in strain.stalled)
        if each.text not in (SLOW, UNANSWERED) and each.seen - start >= LASTING and is_steady:
            return True
    return False


def _waited() -> list[int]:
    """Return the total CPU, I/O and memory stall times since boot (Linux PSI, nanoseconds), or [] if unavailable."""
    with suppress(OSError):
        lines = (Path("/proc/pressure", name).read_text().splitlines()[0] for name in ("cpu", "io", "memory"))
        return [1000 * int(line.rpartition("total=")[2]) for line in lines]
    return []
