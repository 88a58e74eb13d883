"""Stalls of threads in words."""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.search_tuning import AFTER_END
from splitbrain.support.units import MILLISECOND, SECOND

RECENT: Final = SECOND
"""A crash is seen within so long after the stall that has led to it."""


def stall_sentence(stall: Effect, effects: Sequence[Effect] = ()) -> str:
    """Such as: a thread of n1 was suspended for 91 ms in `store` (kv.c:41), before `pthread_mutex_lock`."""
    assert stall.place is not None
    server, start = stall.place.server, stall.started or 0
    length = "" if stall.stopped is None else f" for {max(1, round((stall.stopped - start) / MILLISECOND)):,} ms"
    kill = next(kills_during(stall, effects), None)
    ending = kill and f"; then {server} {'lost power' if kill.family == 'power' else 'was killed'}"
    return f"a thread of {server} was suspended{length} {stall.place.words}{ending or ''}"


def kills_during(stall: Effect, effects: Sequence[Effect]) -> Iterator[Effect]:
    """The faults that have killed the server while its thread stood, or just after."""
    kills = (each for each in effects if each.family in KILLS and {*each.targets} & {*stall.targets})
    return (each for each in kills if _covers(stall, each.started or 0, AFTER_END))


def stall_before_crash(server: str, time: int, effects: Sequence[Effect]) -> str:
    """A warning if a thread of the server stood when it crashed, or just before; "" if none did."""
    stalls = [each for each in effects if each.family == "stall" and each.place and server in each.targets]
    recent = [each for each in stalls if _covers(each, time, RECENT)]
    if not recent:
        return ""
    return (
        f"{server} crashed during or just after a thread suspension: {stall_sentence(recent[-1])}. "
        "To confirm the race, add a sleep at that location"
    )


def _covers(stall: Effect, time: int, margin: int = 0) -> bool:
    return (stall.started or 0) <= time and (stall.stopped is None or time <= stall.stopped + margin)
