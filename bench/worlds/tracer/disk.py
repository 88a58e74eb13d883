"""The disk of a traced machine: a real directory, and the tracer's record of the changes in it that are not synced."""

from pathlib import Path
from typing import Final

from splitbrain.nemesis.family import Family
from splitbrain.systems.random_streams import derive

from ..processes.shims.disk import Syncs, Writes
from .power_cut import ONLY_NAMES, cut_power
from .simulation import Simulation

REMOVED: Final = ".removed"
"""The folder of the workspace in which the tracer keeps removed files (_native/disk.hpp)."""


class TracedDisk:
    """The files in the workspace's folder `name`, as the machine with this number changes them.

    With `has_journal`, each sync also makes all earlier changes of names durable, as the journal of ext4 does.
    Without it, a name is durable only after a sync of its directory.
    """

    def __init__(self, simulation: Simulation, number: int, name: str, *, has_journal: bool) -> None:
        self._simulation = simulation
        self._tracer = simulation.tracer
        self._number = number
        self._name = name
        self._has_journal = has_journal
        self.leaves_holes = False
        """Whether a power failure may leave zeros in place of appended data."""
        self._mounts = 0
        self._turn = self._seed("turn")
        """Counts the power failures that had something to lose, from a seeded number."""
        self._is_mounted = False
        self._failing = (0.0, 0.0)

    @property
    def directory(self) -> Path:
        return self._simulation.workspace / self._name

    def mount(self) -> None:
        """Begin to record changes. All that is in the directory now is durable."""
        self._mounts += 1
        self._is_mounted = True
        self._tracer.mount(self._number, self._name, self._seed("syncs"), has_journal=self._has_journal)

    def stall(self) -> None:
        """Let no sync return any more, until the next mount."""
        self._tracer.stall(self._number)

    def set(self, syncs: Syncs = "well", writes: Writes = "well", rate: float = 1.0) -> None:
        """From now on this share of the syncs fail with EIO, or of the writes with ENOSPC, unless they go "well"."""
        self._failing = (rate * (syncs != "well"), rate * (writes != "well"))
        self._tracer.fail(self._number, *self._failing)

    @property
    def count(self) -> int:
        """How many calls have failed so far."""
        return self._tracer.fail(self._number, *self._failing)

    def lose_unsynced(self, family: Family) -> list[str]:
        """Lose changes as this family of faults does. The machine must be down.

        Returns the paths that have changed, each perhaps with its loss, as in `log (torn: 3 of 40 sectors)`.
        """
        if not self._is_mounted:
            return []
        self._is_mounted = False
        if family != "disk.loss":
            self._simulation.mapped.update(self._mapped_files())
        changes = self._tracer.unsynced(self._number)
        removed = self._simulation.workspace / REMOVED
        turn = ONLY_NAMES if self._name in self._simulation.losing_all else self._turn
        self._simulation.losing_all.discard(self._name)
        losses = cut_power(self.directory, removed, changes, family, self._draw, turn=turn, holes=self.leaves_holes)
        self._turn += bool(changes)
        return [f"{path} ({loss})" if loss else path for path, loss in losses.items()]

    def _mapped_files(self) -> list[str]:
        inodes = self._tracer.mapped(self._number)
        paths = self.directory.rglob("*") if inodes else ()
        return [str(path.relative_to(self.directory)) for path in paths if path.lstat().st_ino in inodes]

    def _seed(self, *names: object) -> int:
        return derive(self._simulation.seed, "disk", self._name, *map(str, (self._mounts, *names)))

    def _draw(self, *numbers: int) -> float:
        return (self._seed("loss", *numbers) >> 11) / (1 << 53)
