"""Describes thread suspensions, whose fault type is `stall`.

An `Effect` is the record of one fault. Its `place` has the server and, in `words`, the code location. `stopped` is None
if the fault never ended.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.nemesis.family import KILLS, fault_predicate
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.search_tuning import KILL_DELAY_NS
from splitbrain.support.units import MILLISECOND, SECOND

CRASH_WINDOW_NS: Final = SECOND
"""A crash up to this long after a suspension may have been caused by it."""


def stall_sentence(stall: Effect, effects: Sequence[Effect] = ()) -> str:
    """Describe a suspension, as in "a thread of n1 was suspended for 91 ms in `store` (kv.c:41)"."""
    assert stall.place is not None
    server = stall.place.server
    start = stall.started or 0
    length = "" if stall.stopped is None else f" for {max(1, round((stall.stopped - start) / MILLISECOND)):,} ms"
    kill = next(kills_during(stall, effects), None)
    ending = kill and f"; then {server} {fault_predicate(kill.family)}"
    return f"a thread of {server} was suspended{length} {stall.place.words}{ending or ''}"


def kills_during(stall: Effect, effects: Sequence[Effect]) -> Iterator[Effect]:
    """Return the faults that killed the server while its thread was suspended, or just after."""
    kills = (effect for effect in effects if effect.family in KILLS and {*effect.targets} & {*stall.targets})
    # A kill may be scheduled `KILL_DELAY_NS` after the suspension, so that the thread can respond first.
    return (kill for kill in kills if _covers(stall, kill.started or 0, KILL_DELAY_NS))


def stall_before_crash(server: str, time: int, effects: Sequence[Effect]) -> str:
    """Return a warning if the server crashed during or just after a thread suspension, or "" otherwise."""
    stalls = [effect for effect in effects if effect.family == "stall" and effect.place and server in effect.targets]
    recent = [stall for stall in stalls if _covers(stall, time, CRASH_WINDOW_NS)]
    if not recent:
        return ""
    return (
        f"{server} crashed during or just after a thread suspension: {stall_sentence(recent[-1])}. "
        "To confirm the race, add a sleep at that location"
    )


def _covers(stall: Effect, time: int, margin: int = 0) -> bool:
    return (stall.started or 0) <= time and (stall.stopped is None or time <= stall.stopped + margin)
