"""Finds handlers that never return, from the reports of a course kit's hosts.

A host reports a call that has blocked for seconds, and withdraws the report when the call returns or gains a reason to
wait (`templates/kits/labrpc/watchdog.go`). A host cannot see faults, so the verdict waits until all of them are over.
"""

from collections import Counter
from collections.abc import Callable
from typing import Final, NamedTuple

from msgspec import Struct

from splitbrain.reports.model.record import Finding

HANDLERS_RETURN: Final = "handlers-return"
GRACE_SECONDS: Final = 10
"""The time that a blocked call gets at the end of a run."""
MAX_OTHER_LOCATIONS: Final = 8


class Blocked(Struct, frozen=True, tag="blocked"):
    """A caller's only call is blocked. `others` has the innermost frame of each other goroutine of the server."""

    caller: int
    method: str
    stack: tuple[str, ...]
    others: tuple[str, ...]


class Unblocked(Struct, frozen=True, tag="unblocked"):
    """Withdraws the server's report about one caller, or about all."""

    caller: int | None = None


class _Report(NamedTuple):
    server: str
    time: int
    call: Blocked


class BlockedCalls:
    """The reports that have not been withdrawn."""

    def __init__(self) -> None:
        self._reports: tuple[_Report, ...] = ()  # Immutable, because another thread may call `add`.

    def add(self, server: str, fact: Blocked | Unblocked, time: int) -> None:
        def is_withdrawn(report: _Report) -> bool:
            return report.server == server and fact.caller in (None, report.call.caller)

        if isinstance(fact, Blocked):
            self._reports += (_Report(server, time, fact),)
        else:
            self._reports = tuple(report for report in self._reports if not is_withdrawn(report))

    def check(self, wait: Callable[[float], None], origin: int) -> tuple[Finding, ...]:
        """Return a finding for the first call that stays blocked while `wait` runs the servers without faults."""
        remaining = list(self._reports)
        for _ in range(GRACE_SECONDS):
            if not remaining:
                break
            wait(1)
            remaining = [report for report in remaining if report in self._reports]
        return tuple(_finding(report, origin) for report in remaining[:1])


def _finding(report: _Report, origin: int) -> Finding:
    call = report.call
    lines = [f"Stack of {call.method}:", *(f"  {frame}" for frame in call.stack)] if call.stack else []
    if others := Counter(call.others):
        lines.append(f"Other goroutines of {report.server}:")
        # In a deadlock, many goroutines wait for the lock, but only one holds it.
        rarest = sorted(others, key=others.__getitem__)[:MAX_OTHER_LOCATIONS]
        lines += [f"  {frame}" + (f" ({others[frame]} times)" if others[frame] > 1 else "") for frame in rarest]
    return Finding(
        monitor=HANDLERS_RETURN,
        sentence=f"{call.method} on {report.server} did not return, even {GRACE_SECONDS} s after the workload",
        node=report.server,
        time=max(0, report.time - origin),
        reason=HANDLERS_RETURN,
        stack=tuple(lines),
    )
