"""The virtual time of a run with traced programs, and the tracer that all its machines share.

At a *point*, such as a file call, the tracer asks the bench whether to start a fault. A *stall* here is the suspension
of one thread. A *remark* is the tracer's warning about behavior that it could not simulate.
"""

import os
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from datetime import UTC, datetime
from pathlib import Path
from time import time_ns
from typing import Final, Literal

from splitbrain.errors import OverloadError, UsageError
from splitbrain.nemesis.cluster.primitives import Named
from splitbrain.nemesis.cluster.suspension_points import STALL, SuspensionDecision, SuspensionPoint
from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.nemesis.injection.point_kinds import Point
from splitbrain.support.units import SECOND
from splitbrain.systems.random_streams import derive

from ...definition.dates import SEEDED
from ..permission_hints import remedy
from ..runtime import FatalSignal
from .call_log import ADAPTER, TracerFiles
from .data_flow import DataFlow
from .environment import shim_warning
from .isolation import has_random_addresses
from .quotas import quotas
from .self_test import best_isolation, tracer_unavailable_reason
from .tracer import Slice, Tracer
lazy from ..arch.decoder import decoder
lazy from .machine import Machine
lazy from .suspension.callbacks import SuspensionHandlers

WORKSPACE: Final = Path("/sys/nodes")
"""The path at which traced programs see the workspace."""
MIN_EPOCH_SECONDS: Final = 1_900_000_000
"""Without a date, wall clocks begin within a year after this second, which is in March 2030."""
YEAR_SECONDS: Final = 365 * 86_400
START_SPREAD_SECONDS: Final = 1000
"""With a date, wall clocks start within this many seconds after midnight."""
MAX_LISTED_FILES: Final = 3
"""The number of files that a warning names."""
MAX_RECORDED_BYTES: Final = 64 << 20
"""The report's limit for transferred data, and separately for written data. Later items are truncated."""
TRUNCATED_ITEM_BYTES: Final = 256
OVERLOADED: Final = "overloaded"
"""The remark with which the native tracer reports an overload, such as a retry storm."""
_NONDETERMINISM_REMARK: Final = re.compile(r".*(was interrupted by force|which is outside the run)")
"""Matches the nondeterminism remarks of _native/watchdog.hpp and _native/outside.hpp, without their conclusions."""


def require_tracer() -> None:
    """Raise UsageError if this machine cannot run the tracer, or a quota setting is invalid."""
    quotas(os.environ)
    if reason := tracer_unavailable_reason():
        remedies = "; or ".join(filter(None, (remedy(reason), "use --mode real")))
        raise UsageError(f"programs cannot be simulated here, because {reason}: {remedies}")


def with_subjects(machines: Mapping[str, Iterable[str]]) -> list[str]:
    """Build sentences such as `n1 and n2 each called mq_open` from a mapping of phrases to machine names."""
    sentences = []
    for predicate, names in machines.items():
        *others, last = sorted(names)
        sentences.append(f"{', '.join(others)} and {last} each {predicate}" if others else f"{last} {predicate}")
    return sentences


class VirtualTimers:
    """Implements the `Time` fault primitive on the tracer's event loop."""

    def __init__(self, tracer: Tracer) -> None:
        self._loop = tracer.loop

    @property
    def now(self) -> int:
        return self._loop.now()

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds."""
        self._loop.schedule(delay, function, arguments)

    def standstill(self) -> AbstractContextManager[None]:
        """Do nothing, because programs never run during a callback."""
        return nullcontext()


class Simulation:
    """A discrete-event simulation of traced machines. Times are in nanoseconds."""

    suspension_handlers: SuspensionHandlers
    """Set before the tracer starts querying at suspension points."""

    def __init__(self, workspace: Path, seed: int, date: str = SEEDED) -> None:
        self.workspace = workspace
        self.seed = seed
        self.epoch = _first_second(seed, date) * SECOND
        """The wall clock time at simulation time 0, since the Unix epoch."""
        self.names: list[str] = []
        """The machine names, indexed by the tracer's node numbers."""
        self.forced = False
        """Whether a thread was interrupted at a point that depended on real time."""

        self.fire: Callable[[TriggerEvent, str, Named], object] = lambda event, type_, machine: None
        """Notifies the injector of a machine's disk event (`Slice.disk_event`). Set by the runtime."""
        self.at_point: Callable[[str, Point], bool] = lambda machine, point: False
        """Asks the injector whether a fault starts at the crash point that a machine reached. Set by the runtime."""
        self.stops_at_signal: Callable[[FatalSignal], bool] = lambda signal: False
        """Decides whether to stop before a signal ends a process, after `report_points("signal")`."""

        self.machines: dict[str, Machine] = {}
        self._is_overloaded = False
        self._queried_kinds: set[str] = set()
        self.losing_all: set[str] = set()
        """The machines whose next power failure keeps no unsynced data."""
        self.mapped: set[str] = set()
        """The files that kept their writes in a power failure only because the tracer cannot see writes to memory."""
        self.advice: defaultdict[str, set[str]] = defaultdict(set)
        """Additional warnings: each phrase maps to the machines that it applies to."""
        self._remarks: defaultdict[str, set[str]] = defaultdict(set)
        self._bytes_left = {"transfer": MAX_RECORDED_BYTES, "write": MAX_RECORDED_BYTES}
        self.data_flow = DataFlow(self.names, WORKSPACE, lambda path: os.path.exists(self.locate(path)))
        self._log = TracerFiles()
        self._started_ns = time_ns()

        self.tracer = Tracer(workspace, best_isolation())
        self.loop = self.tracer.loop
        self.timers = VirtualTimers(self.tracer)
        self.step = self.loop.step  # advances the simulation

    @property
    def now(self) -> int:
        return self.loop.now()

    @property
    def date(self) -> str:
        """The day on which the run begins."""
        return f"{datetime.fromtimestamp(self.epoch // SECOND, UTC):%Y-%m-%d}"

    @property
    def remarks(self) -> list[str]:
        """Warnings about behavior that was not simulated, each naming the machines involved."""
        return [*with_subjects(self._remarks), *self.data_flow.remarks]

    @property
    def warnings(self) -> list[str]:
        """The remarks, the advice, and warnings about a shim and about mapped files that power failures missed."""
        messages = [*self.remarks, *with_subjects(self.advice)]
        if shim := shim_warning((*self.server_files(), *self.client_files())):
            messages.append(shim)
        if not self.mapped:
            return messages
        files = ", ".join(sorted(self.mapped)[:MAX_LISTED_FILES])
        if len(self.mapped) > MAX_LISTED_FILES:
            files += ", …"
        untested = "memory-mapped files that are too large or too numerous to track never lose data"
        return [*messages, f"{untested}, so a missing sync goes undetected in: {files}"]

    def slice_counts(self) -> Counter[str]:
        """Count how often each machine has run."""
        return Counter({name: self.loop.count_slices(each.number) for name, each in self.machines.copy().items()})

    def skip(self, servers: Sequence[str], time: int) -> None:
        """Advance all clocks of the servers, as if they had been paused for `time`.

        The clients' wall clock follows, so that their signatures stay current. Their monotonic clock does not, because
        each open request would time out.
        """
        for name in servers:
            self.machines[name].skip(time)
        if ADAPTER in self.machines:
            self.machines[ADAPTER].jump(time)

    def lose_all(self, name: str) -> None:
        """Make the machine's next power failure lose all unsynced data."""
        self.losing_all.add(name)

    def report_points(self, kind: str) -> None:
        """Make the tracer query the bench at each point of this kind."""
        if kind not in self._queried_kinds:
            self._queried_kinds.add(kind)
            self.tracer.ask_at(kind)

    def report_stall_points(self, decide: Callable[[str, SuspensionPoint, int], SuspensionDecision]) -> None:
        """Make the tracer consult `decide` at suspension points."""
        decoder.require_installed("thread suspensions")
        self.suspension_handlers = SuspensionHandlers(
            decide, self.locate, lambda server, warning: self.advice[warning].add(server)
        )
        self.report_points(STALL)

    def locate(self, path: Path) -> Path:
        """Return this machine's path for one that a traced program sees."""
        return self.workspace / path.relative_to(WORKSPACE) if path.is_relative_to(WORKSPACE) else path

    def end_stall(self, name: str, unit: int) -> None:
        """End the thread suspension with fault id `unit`."""
        self.machines[name].end_stall(unit)

    def truncate_for_report(self, kind: Literal["transfer", "write"], data: bytes) -> bytes:
        """Charge `data` to the report's size limit, and return the part to record."""
        self._bytes_left[kind] -= len(data)
        return data if self._bytes_left[kind] >= 0 else data[:TRUNCATED_ITEM_BYTES]

    def record_remarks(self, machine: str, done: Slice) -> None:
        """Record a slice's remarks and forced interruptions. Raise OverloadError at the first overload."""
        if OVERLOADED in done.remarks:
            self._raise_overload(machine)
        self.forced |= done.forced
        for remark in done.remarks:
            if remark != OVERLOADED:
                self._remarks[remark].add(machine)

    def close(self) -> None:
        """End all programs."""
        self.tracer.close()
        if not self._log.entries:  # A second call must not replace the log, whose files are gone.
            self._log = TracerFiles.take(self.workspace)

    def call_log(self, origin: int = 0) -> bytes:
        """Return the compressed call log, after `close`. Its times are relative to `origin`."""
        causes = [match[0] for remark in self.remarks if (match := _NONDETERMINISM_REMARK.match(remark))]
        if has_random_addresses():
            causes.append("memory addresses are random in this container, unless it has no seccomp profile")
        return self._log.packed(self.names, origin, causes)

    def files_read(self) -> tuple[str, ...]:
        """Return the files outside the workspace that the programs have read, after `close`."""
        return self._log.files_read(self._started_ns)

    def server_files(self) -> list[str]:
        """Return the paths that the servers have executed or tried to read, after `close`."""
        return self._log.server_files()

    def client_files(self) -> list[str]:
        """Return the same for the adapter and the programs that it starts."""
        return self._log.client_files()

    def _raise_overload(self, machine: str) -> None:
        """Raise OverloadError, but only once, so that the runtime can still shut down."""
        if not self._is_overloaded:
            self._is_overloaded = True
            raise OverloadError(
                f"overloaded: {machine} did far more work than a real machine could, as in a retry storm. The run was "
                "stopped without checking recovery: try --mode real, or lower --rate"
            )


def _first_second(seed: int, date: str) -> int:
    if date == SEEDED:
        return MIN_EPOCH_SECONDS + derive(seed, "epoch") % YEAR_SECONDS
    midnight = datetime.fromisoformat(date).replace(tzinfo=UTC)
    return int(midnight.timestamp()) + derive(seed, "epoch") % START_SPREAD_SECONDS
