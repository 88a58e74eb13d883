"""Decides whether a fault explains a server's exit. Only disk stalls, disk errors and faults beyond the model can.

For example, a server may exit when its disk is full, but not because of a partition that it claims to tolerate. An
explained exit does not end the run, and bench/checking/decision.py decides whether it may pass.
A *time skip* (the fault type `idle`) advances all clocks.
"""

from collections.abc import Container, Sequence
from typing import Final

from splitbrain.support.units import SECOND

from ..family import FILE_ERRORS, KILLS
from ..fault import Effect

DEADLINE_DETECTION_NS: Final = SECOND
"""The time within which a server notices that a time skip has expired a deadline."""
DISK_STALL: Final = "disk stall"
"""The explanation of an exit while a sync hangs. The run can then pass only with `Tolerance.watchdog`."""
DISK_ERRORS: Final = "disk errors"
"""The explanation of an exit after a failed write or sync that `Tolerance.disk_errors` covers."""


def follows_time_skip(server: str, effects: Sequence[Effect], now: int) -> bool:
    """Return whether time was skipped just before `now`, and the server has not been killed since."""
    recent = [effect for effect in effects if now < (effect.started or 0) + DEADLINE_DETECTION_NS]
    last_kill_time = _last_kill_time(server, recent)
    return any(effect.family == "idle" and (effect.started or 0) >= last_kill_time for effect in recent)


def fault_explaining_exit(server: str, effects: Sequence[Effect], untolerated_ids: Container[int]) -> str:
    """Return the type of the fault beyond the model (`untolerated_ids`) that explains the server's exit, or ""."""
    last_kill_time = _last_kill_time(server, effects)
    untolerated = (effect for effect in effects if effect.unit in untolerated_ids and effect.family != "idle")
    return next((effect.family for effect in untolerated if _outlasts(effect, last_kill_time)), "")


def _last_kill_time(server: str, effects: Sequence[Effect]) -> int:
    kills = (effect for effect in effects if effect.family in KILLS and server in effect.targets)
    return max((effect.started or 0 for effect in kills), default=0)


def _outlasts(effect: Effect, kill_time: int) -> bool:
    """Return whether a fault can still affect a server after its last kill.

    A restart clears the effects of the faults that had ended before the kill, unless they may have lost data.
    """
    may_lose_data = effect.family in (*KILLS, *FILE_ERRORS)
    return may_lose_data or effect.stopped is None or effect.stopped >= kill_time
