"""Which explanation can cover which exit."""

import pytest

from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.injection.expected_exits import DISK_STALL
from splitbrain.reports.model.origin import CRASH, ROUTINE, SHUTDOWN, Origin, may_excuse

UNLISTED = {"", "an invented excuse"}
ONLY_CORRUPTION = {"corruption"}
ALL_BUT_SHUTDOWN = {*FAMILIES, DISK_STALL, ROUTINE}
ALL = {*ALL_BUT_SHUTDOWN, SHUTDOWN}


def with_stack(reason, error="exit code 1"):
    return Origin(CRASH, reason, error, file="store.py", line=7)


EXITS = [
    (Origin(CRASH, error="SIGSEGV"), ONLY_CORRUPTION),
    (Origin(CRASH, error="SIGILL"), ONLY_CORRUPTION),
    (Origin(CRASH, error="SIGFPE"), ONLY_CORRUPTION),
    (Origin(CRASH, error="exit code 139"), ONLY_CORRUPTION),
    (Origin(CRASH, error="exit code 132"), ONLY_CORRUPTION),
    (Origin(CRASH, error="exit code 136"), ONLY_CORRUPTION),
    (with_stack("KeyboardInterrupt", "SIGSEGV"), ONLY_CORRUPTION),
    (Origin(CRASH, error="SIGABRT"), ALL_BUT_SHUTDOWN),
    (Origin(CRASH, error="SIGBUS"), ALL_BUT_SHUTDOWN),
    (Origin(CRASH, error="exit code 134"), ALL_BUT_SHUTDOWN),
    (with_stack("KeyboardInterrupt", "SIGABRT"), ALL_BUT_SHUTDOWN),
    (with_stack("panic: close of closed channel", "exit code 2"), ALL_BUT_SHUTDOWN),
    (with_stack("RuntimeError: unexpected KeyboardInterrupt"), ALL_BUT_SHUTDOWN),
    (with_stack("KeyboardInterrupt"), ALL),
    (with_stack("asyncio.exceptions.CancelledError: stop: now"), ALL),
    (Origin(CRASH, "cannot close the log", "exit code 1"), ALL),
    (Origin(CRASH, error="exit code 11"), ALL),
    (Origin(CRASH, error="SIGKILL"), ALL),
    (None, ALL),  # Releases up to 0.7 stored no origin.
]


@pytest.mark.parametrize(("origin", "expected"), EXITS)
def test_the_excuses_that_cover_an_exit(origin, expected):
    assert {excuse for excuse in ALL | UNLISTED if may_excuse(excuse, origin)} == expected
