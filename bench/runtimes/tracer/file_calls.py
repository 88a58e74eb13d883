"""Keeps the calls with which a traced machine changes and syncs its files, for the report of a failure."""

from itertools import count

from msgspec.structs import replace

from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.nemesis.injection.file_points import step_of
from splitbrain.reports.traffic.observations import FileCall

from .simulation import Simulation


class FileCalls:
    """`calls` are in the order of time. The tracer does not say which sync ends, so overlapping ones get no end."""

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.calls: list[FileCall] = []
        self._simulation = simulation
        self._name = name
        self._numbers = count(1)
        self._asked: FileCall | None = None
        """The latest call, if it is a sync that is still to begin."""
        self._syncs = 0
        """The number of syncs that are under way."""
        self._only_sync: int | None = None
        """The place of the sync that is under way, unless another one has overlapped with it."""

    def add(self, details: bytes, time: int, *, is_stopped: bool) -> None:
        """The machine is about to make a call."""
        step, extent = step_of(details)
        start, size, data = extent.start, extent.size, self._simulation.kept("write", extent.data)
        call = FileCall(self._name, time, step.call, step.path, step.new_path, start, size, data, is_stopped)
        self.calls.append(replace(call, number=next(self._numbers)))
        self._asked = self.calls[-1] if step.call == "sync" else None

    def end_slice(self, moment: TriggerEvent | None, time: int) -> None:
        """The start and the end of a sync each end a slice. The data of that slice leaves at the same time."""
        if moment == "sync_start":
            asked, self._asked = self._asked, None
            if asked is not None and not asked.is_stopped:
                self.calls.pop()
            self._only_sync = None if self._syncs else len(self.calls)
            self._syncs += 1
            path, number = (asked.path, asked.number) if asked else ("", 0)
            self.calls.append(FileCall(self._name, time, "sync", path, number=number))
        elif moment == "sync_done":
            self._syncs -= 1
            self._end_sync(ended=time)
        if self._asked is not None and not self._asked.is_stopped:  # It has failed, or is asynchronous.
            self._asked = None

    def kill(self) -> None:
        self._syncs, self._asked = 0, None
        self._end_sync(is_cut_short=True)

    def _end_sync(self, ended: int | None = None, *, is_cut_short: bool = False) -> None:
        if (place := self._only_sync) is not None:
            call = self.calls[place]
            takes = None if ended is None else ended - call.time
            self.calls[place], self._only_sync = replace(call, takes=takes, is_cut_short=is_cut_short), None
