"""Finds the crash at which `replay --stop-at crash` stops."""

from typing import Final

from .record import COMMAND_LABELS, Crash, RunRecord

FATAL_SIGNALS: Final = ("SIGSEGV", "SIGILL", "SIGFPE", "SIGBUS", "SIGABRT", "SIGTRAP")
"""The signals at which the tracer can stop a process."""


def signal_crash(record: RunRecord) -> Crash | None:
    """Return the first crash by a fatal signal that fails the run. A replay cannot stop while the servers start."""
    failures = (crash for crash in record.crashes if not crash.excuse and crash.time > record.started_at)
    return next((crash for crash in failures if crash.origin and crash.origin.died_of(*FATAL_SIGNALS)), None)


def has_replayable_signal(record: RunRecord) -> bool:
    """Return whether the run has such a crash, and nothing casts doubt on its replay."""
    return signal_crash(record) is not None and record.again in COMMAND_LABELS
