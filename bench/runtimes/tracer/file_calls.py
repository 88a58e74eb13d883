"""Records a traced machine's file changes and syncs for the failure report.

A write or rename takes one call of `add`. A sync takes three calls, because the machine's *slice* (a stretch of
execution) ends when the sync starts, and again when it finishes:

    add(details, 10, …)           appends a provisional entry with the path
    end_slice("sync_start", 12)   replaces it by an entry at time 12
    end_slice("sync_done", 15)    sets that entry's duration, `takes`, to 3

A call `is_stopped` if a fault began just before it. If such a sync still starts, as it does on a stalled disk, its
entry keeps its time: the other threads have run since the call.
"""

from itertools import count

from msgspec.structs import replace

from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.nemesis.injection.file_points import step_of
from splitbrain.reports.traffic.observations import FileCall

from .simulation import Simulation


class FileCalls:
    """Collects `calls` in time order. Overlapping syncs get no duration: the tracer does not report which one ended."""

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.calls: list[FileCall] = []
        self.is_disk_stalled = False
        """While set, a sync that starts will hang until the machine is killed."""
        self._simulation = simulation
        self._name = name
        self._numbers = count(1)
        self._pending_sync: FileCall | None = None
        """The latest call, if it is a sync that has not started yet."""
        self._stopped_sync_index: int | None = None
        """The index in `calls` of a sync that a fault has stopped, and that has not started yet."""
        self._active_syncs = 0
        self._sole_sync_index: int | None = None
        """The index in `calls` of the sync in progress, unless another sync has overlapped it."""

    def add(self, details: bytes, time: int, *, is_stopped: bool) -> None:
        """Record a call that the machine is about to make. `details` is the tracer's encoding of it."""
        step, extent = step_of(details)
        start = extent.start
        size = extent.size
        data = self._simulation.truncate_for_report("write", extent.data)
        call = FileCall(self._name, time, step.call, step.path, step.new_path, start, size, data, is_stopped)
        self.calls.append(replace(call, number=next(self._numbers)))
        self._pending_sync = self.calls[-1] if step.call == "sync" and not is_stopped else None
        if step.call == "sync" and is_stopped:
            self._stopped_sync_index = len(self.calls) - 1

    def end_slice(self, event: TriggerEvent | None, time: int) -> None:
        """Record the sync start or completion that ended a slice, if any. The slice's data is sent at that time too."""
        if event == "sync_start":
            self._start_sync(time)
        elif event == "sync_done":
            self._active_syncs -= 1
            self._end_sync(ended=time)
        # A sync that did not start by the end of its slice has failed, or is asynchronous.
        self._pending_sync = None

    def kill(self) -> None:
        """Record that the machine was killed, which cuts short a sync in progress."""
        self._active_syncs = 0
        self._pending_sync = self._stopped_sync_index = None
        self.is_disk_stalled = False
        self._end_sync(is_cut_short=True)

    def _start_sync(self, time: int) -> None:
        if self._pending_sync is not None:
            index = len(self.calls) - 1
        elif self._stopped_sync_index is not None:
            index, self._stopped_sync_index = self._stopped_sync_index, None
            time = self.calls[index].time
        else:  # A sync of all files or of a mapping has no provisional entry.
            index = len(self.calls)
            self.calls.append(FileCall(self._name, time, "sync", ""))

        call = self.calls[index]
        hangs = self.is_disk_stalled
        self.calls[index] = FileCall(
            self._name, time, "sync", call.path, is_cut_short=hangs, number=call.number, hangs=hangs
        )
        if not hangs:
            self._sole_sync_index = None if self._active_syncs else index
            self._active_syncs += 1

    def _end_sync(self, ended: int | None = None, *, is_cut_short: bool = False) -> None:
        if (index := self._sole_sync_index) is not None:
            call = self.calls[index]
            duration = None if ended is None else ended - call.time
            self.calls[index] = replace(call, takes=duration, is_cut_short=is_cut_short)
            self._sole_sync_index = None
