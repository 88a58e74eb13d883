"""Formats times as seconds since the start of a run, or as the timestamps of an imported history.

`Labels.times` says which kind of times a history has: `clock` for a Splitbrain run, or another key of `_LEGENDS` for an
imported file. `Labels.unit` is the file's time unit and `Labels.zone` its UTC offset, both in nanoseconds.
"""

from collections.abc import Set
from decimal import Decimal
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.labels import NO_LABELS, Labels
from splitbrain.support.units import SECOND

MIN_MEASURED_GAP_NS: Final = 2_000
"""If operations are fewer nanoseconds apart on average, their timestamps are treated as sequence numbers."""

MIN_EPOCH_TIME_NS: Final = SECOND * SECOND  # 10**9 seconds: September 2001.
"""Larger timestamps count from the Unix epoch, not from the start of a test."""

_DAY_NS: Final = 86_400 * SECOND
_WORDS: Final = {"numbers": "time", "positions": "event"}
_LEGENDS: Final = {
    "clock": "Times are seconds since the run began.",
    "nanoseconds": "Times are the file's timestamps, in seconds.",
    "numbers": "Times are the file's timestamps.",
    "dates": "Times are the file's timestamps, without the date.",
    "positions": "The file has no timestamps, so its events are numbered from 1.",
    "none": "The file has no timestamps.",
}


class TimeFormat(Struct, frozen=True):
    """Formats nanoseconds as seconds since `origin` with `digits` decimals, or in the style given by `labels`."""

    origin: int = 0
    digits: int = 3
    labels: Labels = NO_LABELS

    @property
    def legend(self) -> str:
        """A sentence that says how times are shown."""
        return _LEGENDS[self.labels.times]

    @property
    def is_in_seconds(self) -> bool:
        """Whether times are shown in seconds since the origin."""
        return self.labels.times in ("clock", "nanoseconds")

    def distinguishing(self, times: Set[int]) -> TimeFormat:
        """Return this format with the fewest decimals (3, 6 or 9) that distinguish all the `times`."""
        for digits in (3, 6):
            candidate = replace(self, digits=digits)
            if len({candidate.at(time) for time in times}) == len(times):
                return candidate
        return replace(self, digits=9)

    def at(self, time: int) -> str:
        """Format a time as `1.204 s`, `12:30:01.204`, `time 1204` or `event 17`. Return "" if the file has no times."""
        if self.labels.times in _WORDS:
            return f"{_WORDS[self.labels.times]} {self._number(time)}"
        return self._number(time) + (" s" if self.is_in_seconds else "")

    def when(self, time: int | None) -> str:
        """Return a suffix such as ` at 1.204 s`, or "" if the time is unknown."""
        return "" if time is None or self.labels.times == "none" else f" at {self.at(time)}"

    def between(self, start: int | None, stop: int | None) -> str:
        """Format an interval, as in `0.500–2.000 s`, `events 3–4` or `from 0.500 s on`."""
        if start is None:
            return "never began"
        if self.labels.times == "none":
            return ""
        if stop is None:
            return f"from {self.at(start)} on"
        both = f"{self._number(start)}–{self._number(stop)}"
        if self.labels.times in _WORDS:
            return f"{_WORDS[self.labels.times]}s {both}"
        return f"{both} s" if self.is_in_seconds else both

    def _number(self, time: int) -> str:
        kind, unit = self.labels.times, self.labels.unit
        if self.is_in_seconds:
            return f"{(time - self.origin) / SECOND:.{self.digits}f}"
        if kind == "dates":
            seconds, fraction = divmod((time + self.labels.zone) % _DAY_NS, SECOND)
            digits = f"{fraction:09}".rstrip("0").ljust(3, "0")
            return f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}.{digits}"
        if kind == "numbers":
            return format(Decimal(repr(time / unit)), "f") if time % unit else str(time // unit)
        return str(time + 1) if kind == "positions" else ""


def format_of(history: History, origin: int | None = None) -> TimeFormat:
    """Return a history's time format. A run's times count from `origin`, which defaults to the history's start."""
    labels = history.labels
    origin = history.began if origin is None else origin
    if labels.times == "nanoseconds" and (history.span[0] >= MIN_EPOCH_TIME_NS or not has_durations(history)):
        labels = replace(labels, times="numbers")
    if labels.times == "clock":
        return TimeFormat(history.span[0] if origin is None else origin)
    # Positions are shown from 1. With the origin -1, axis ticks fall on round displayed numbers.
    return TimeFormat(-1 if labels.times == "positions" else 0, labels=labels)


def has_durations(history: History) -> bool:
    """Return whether the history has measured times, so that latencies and rates are meaningful."""
    first, last = history.span
    return history.labels.times == "clock" or last - first >= MIN_MEASURED_GAP_NS * len(history)
