"""Counts the file system calls of traced servers, so that a fault can begin in the middle of a write or a compaction.

A *rare* call creates, renames, truncates or removes a file, which a running server mostly does to compact its data.
"""

from collections.abc import Callable, Collection
from typing import Final

from ..fault import Fault, Trigger
from .file_points import DESTRUCTIVE_CALLS, rare_step
from .point_selector import PointSelector

RARE_CALLS: Final = ("create", *DESTRUCTIVE_CALLS)

type FaultAtCall = Callable[[str, Trigger], Fault]
"""Makes the fault for a server that is about to make the call which the trigger describes."""


class FileCallCount(PointSelector):
    def __init__(self) -> None:
        super().__init__()
        self.compacting: list[str] = []
        """The servers that have made a rare call, in order, since the caller last cleared this list."""
        self._make_fault: FaultAtCall | None = None
        self._remaining = 0
        self._among: Collection[str] = ()

    def begin(self, target: int, among: Collection[str], make_fault: FaultAtCall) -> None:
        """Start a fault just before call number `target` of these servers. They may be `compacting` itself."""
        self._remaining = target
        self._among = among
        self._make_fault = make_fault

    def cancel(self) -> None:
        self._make_fault = None

    def _fault_at(self, server: str, site: str, now: int) -> Fault | None:
        if server not in self.compacting and rare_step(site).startswith(RARE_CALLS):
            self.compacting.append(server)
        if self._make_fault is None or server not in self._among:
            return None
        self._remaining -= 1
        if self._remaining:
            return None
        make_fault, self._make_fault = self._make_fault, None
        return make_fault(server, self._trigger_for_last_visit(server, site))
