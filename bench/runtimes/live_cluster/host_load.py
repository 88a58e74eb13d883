"""Notices when this machine is so busy that servers on it show symptoms without any fault.

`splitbrain probe` uses this to decide whether the user's command had an effect. A *symptom* (observers.py) is a sign
such as "db1 did not respond". Its `onset` is when the request began, and `seen` is when its result was known.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.support.units import MILLISECOND, SECOND

from .observers import RESPONSE_TIMEOUT_NS, SILENT, SLOW, TIMED_OUT, Symptom

STALL_THRESHOLD_NS: Final = 500 * MILLISECOND
"""A longer gap between two samples means that Splitbrain itself was stalled."""
BUSY_PRESSURE_RATIO: Final = 0.5
"""The machine is busy if tasks wait for a processor, a disk or memory for more than this share of the time."""
LOAD_EFFECT_NS: Final = 3 * SECOND
"""A load spike may cause symptoms for this long, such as an election."""
PERSISTENT_SYMPTOM_NS: Final = 4 * SECOND
"""Load cannot explain a symptom that lasts this long while Splitbrain itself keeps running."""


class LoadMonitor:
    """Lists the times at which the machine was `busy` or Splitbrain had `stalled`. Call `sample` many times a second.

    Load is measured by Linux's *pressure* counters: the total time for which tasks have waited for a resource. Without
    them, the load average is used.
    """

    def __init__(self, now: Callable[[], int]) -> None:
        self.busy: list[int] = []
        self.stalled: list[int] = []
        self._now = now
        self._sampled_at = self._measured_at = now()
        self._pressure = _read_pressure()
        if os.getloadavg()[0] > 2 * (os.cpu_count() or 1):  # Pressure needs two samples, so begin with the load.
            self.busy.append(self._sampled_at)

    def sample(self) -> None:
        now = self._now()
        if now - self._sampled_at > STALL_THRESHOLD_NS:
            self.stalled.append(now)
        self._sampled_at = now

        elapsed = now - self._measured_at
        if elapsed <= STALL_THRESHOLD_NS:
            return
        pressure = _read_pressure()
        increases = [new - old for new, old in zip(pressure, self._pressure, strict=False)]
        is_busy = (
            max(increases) > BUSY_PRESSURE_RATIO * elapsed if increases else os.getloadavg()[0] > (os.cpu_count() or 1)
        )
        if is_busy:
            self.busy.append(now)
        self._measured_at = now
        self._pressure = pressure


def has_symptom_beyond_load(symptoms: Sequence[Symptom], load: LoadMonitor) -> bool:
    """Whether any of the symptoms, oldest first, cannot be explained by a busy machine. There are three cases:

    1. A poll failed in under half its timeout. Load only delays a poll, so the connection must have broken.
    2. The symptom began at least `LOAD_EFFECT_NS` after the last load spike, or there was no spike.
    3. It lasted for `PERSISTENT_SYMPTOM_NS` while Splitbrain never stalled. Slow or timed-out operations do not count.
    """
    latest_spikes = (*load.busy[-1:], *load.stalled[-1:])
    present_since: dict[str, int] = {}
    last_seen: dict[str, int] = {}
    for symptom in symptoms:
        # Cases 1 and 2.
        failed_before_timeout = symptom.text == SILENT and symptom.seen - symptom.onset < RESPONSE_TIMEOUT_NS // 2
        was_calm = all(time <= symptom.onset - LOAD_EFFECT_NS for time in latest_spikes)
        if failed_before_timeout or was_calm:
            return True

        # Case 3.
        key = str(symptom)
        # A lasting symptom recurs at every poll. After a longer gap than a poll can take, it counts as new.
        if key not in last_seen or symptom.seen - last_seen[key] > RESPONSE_TIMEOUT_NS + STALL_THRESHOLD_NS:
            present_since[key] = symptom.onset
        last_seen[key] = symptom.seen

        has_persisted = symptom.seen - present_since[key] >= PERSISTENT_SYMPTOM_NS
        was_stalled = any(present_since[key] < time < symptom.seen + STALL_THRESHOLD_NS for time in load.stalled)
        if symptom.text not in (SLOW, TIMED_OUT) and has_persisted and not was_stalled:
            return True
    return False


def _read_pressure() -> list[int]:
    """Return the total CPU, I/O and memory stall times since boot (Linux PSI, nanoseconds), or [] if unavailable."""
    with suppress(OSError):
        lines = (Path("/proc/pressure", name).read_text().splitlines()[0] for name in ("cpu", "io", "memory"))
        return [1000 * int(line.rpartition("total=")[2]) for line in lines]
    return []
