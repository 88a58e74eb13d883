"""Replacements for time and randomness, which a node takes from the simulation.

`machine.clock` is the monotonic clock and `machine.date` the wall clock, in nanoseconds. Both stand still while code
runs. install.py installs the tables at the end.
"""

import datetime
import os
import random
import socket
import ssl
import time
import uuid
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from splitbrain.support.units import MILLISECOND, SECOND

from ..machine.machine import Machine

CLOCK_REALTIME_COARSE: Final = 5
UUID_EPOCH_TICKS: Final = 0x01B21DD213814000
"""The 100 ns intervals from 1582-10-15 to the Unix epoch."""
PERF_COUNTER: Final = -1
"""A pseudo clock ID for `perf_counter`, which no real clock has."""

Function = Callable[..., Any]
Replacement = Callable[..., Any]
"""It takes the machine, followed by the arguments of the function that it replaces."""


# Time


def _defaulting_to_now(real: Function, at: int = 0) -> Replacement:
    """Build the replacement for a function whose argument at index `at` defaults to the current time."""

    def replacement(machine: Machine, *args: Any) -> Any:
        timestamp = args[at] if len(args) > at else None
        if timestamp is None:
            seconds = machine.date / SECOND
            timestamp = REAL_LOCALTIME(seconds) if real in STRUCT_TIME_FUNCTIONS else seconds
        return real(*args[:at], timestamp, *args[at + 1 :])

    return replacement


REAL_LOCALTIME: Final = time.localtime
STRUCT_TIME_FUNCTIONS: Final = time.strftime, time.asctime


def _clock_ns(machine: Machine, clock: int = time.CLOCK_MONOTONIC) -> int:
    """Read a clock in nanoseconds. Successive wall-clock readings differ, because programs order writes by them."""
    machine.scheduler.poll()  # A loop that only reads the clock must eventually let time pass.
    if clock not in (time.CLOCK_REALTIME, CLOCK_REALTIME_COARSE, PERF_COUNTER):
        return machine.clock
    # Stay at least a microsecond ahead of the previous reading. The wall clock gets the same lead.
    unique_ns = machine.last_clock_value = max(machine.last_clock_value + 1000, machine.clock)
    return unique_ns if clock == PERF_COUNTER else machine.date + unique_ns - machine.clock


def _seconds(machine: Machine, clock: int = time.CLOCK_MONOTONIC) -> float:
    return _clock_ns(machine, clock) / SECOND


def _date(machine: Machine, kind: type[datetime.datetime], tz: datetime.tzinfo | None = None) -> datetime.datetime:
    return kind.fromtimestamp(_seconds(machine, time.CLOCK_REALTIME), tz)


def _sleep(machine: Machine, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    if seconds:
        machine.scheduler.wait(seconds)
    else:
        machine.scheduler.turn()  # `sleep(0)` yields to the other threads.


CLOCKS: Final = ("clock_gettime", "monotonic", "process_time", "thread_time")

TIME: Final[dict[str, Replacement]] = {
    "time": lambda machine: _seconds(machine, time.CLOCK_REALTIME),
    "time_ns": lambda machine: _clock_ns(machine, time.CLOCK_REALTIME),
    "perf_counter": lambda machine: _seconds(machine, PERF_COUNTER),
    "perf_counter_ns": lambda machine: _clock_ns(machine, PERF_COUNTER),
    **dict.fromkeys(CLOCKS, _seconds),
    **{f"{name}_ns": _clock_ns for name in CLOCKS},
    "sleep": _sleep,
    "localtime": _defaulting_to_now(time.localtime),
    "gmtime": _defaulting_to_now(time.gmtime),
    "ctime": _defaulting_to_now(time.ctime),
    "asctime": _defaulting_to_now(time.asctime),
    "strftime": _defaulting_to_now(time.strftime, 1),
}


# Randomness


def _wrap_random(name: str) -> Replacement:
    def replacement(machine: Machine, *args: Any, **kwargs: Any) -> Any:
        if name in ("seed", "setstate"):
            # Detach it from `machine.random`, so that seeding does not affect `os.urandom`. The call replaces the 0.
            machine.generator = random.Random(0)
        return getattr(machine.generator, name)(*args, **kwargs)

    return replacement


def _bytes(machine: Machine, size: int, *_: Any) -> bytes:
    return machine.random.randbytes(size)


def _uuid1(machine: Machine, node: int | None = None, clock_seq: int | None = None) -> uuid.UUID:
    ticks = _clock_ns(machine, time.CLOCK_REALTIME) // 100 + UUID_EPOCH_TICKS
    low, middle, high = ticks & 0xFFFFFFFF, ticks >> 32 & 0xFFFF, ticks >> 48 & 0x0FFF
    sequence = machine.random.getrandbits(14) if clock_seq is None else clock_seq
    fields = (low, middle, high, sequence >> 8 & 0x3F, sequence & 0xFF, _mac_address(machine) if node is None else node)
    return uuid.UUID(fields=fields, version=1)


# Python's own `uuid6` and `uuid7` remember their last time, which would carry over from one node or run to the next.


def _uuid6(machine: Machine, node: int | None = None, clock_seq: int | None = None) -> uuid.UUID:
    """Version 1, with the most significant bits of its time first."""
    first = _uuid1(machine, node, clock_seq)
    high, low = divmod(first.time, 1 << 12)
    return uuid.UUID(int=high << 80 | low << 64 | first.int % (1 << 64), version=6)


def _uuid7(machine: Machine) -> uuid.UUID:
    """Twelve bits hold the fraction of the millisecond, so that the values increase (RFC 9562, section 6.2)."""
    milliseconds, rest_ns = divmod(_clock_ns(machine, time.CLOCK_REALTIME), MILLISECOND)
    fraction = (rest_ns << 12) // MILLISECOND
    return uuid.UUID(int=milliseconds << 80 | fraction << 64 | machine.random.getrandbits(62), version=7)


def _mac_address(machine: Machine) -> int:
    """Return the node's MAC address, which is derived from its IP address."""
    return int.from_bytes(socket.inet_aton(machine.address)) | 0x02_00 << 32  # 02:00, then the four bytes


FUNCTIONS: Final[dict[ModuleType, dict[str, Replacement]]] = {
    time: TIME,
    random: {name: _wrap_random(name) for name in random.__all__ if not isinstance(getattr(random, name), type)},
    os: {"urandom": _bytes, "getrandom": _bytes},
    ssl: {"RAND_bytes": _bytes},
    uuid: {"uuid1": _uuid1, "uuid6": _uuid6, "uuid7": _uuid7, "getnode": _mac_address},
}

REAL_SEED: Final[Any] = random.Random.seed

METHODS: Final[dict[tuple[Any, str], Replacement]] = {
    (datetime.datetime, "now"): _date,
    (datetime.datetime, "utcnow"): lambda machine, kind: _date(machine, kind, datetime.UTC).replace(tzinfo=None),
    (datetime.date, "today"): lambda machine, kind: kind.fromtimestamp(_seconds(machine, time.CLOCK_REALTIME)),
    (random.Random, "seed"): lambda machine, this, a=None, version=2: REAL_SEED(
        this, machine.random.getrandbits(64) if a is None else a, version
    ),
}
