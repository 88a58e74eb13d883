"""Kills, pauses, resumes and restarts servers for the injector, and applies disk faults to killed servers.

A *unit* is a fault with resolved targets. `effect.downgraded` tells the user why a fault was weaker than planned.
`model.traced` means that external programs run in simulated mode, where their writes and syncs are visible.
"""

from collections.abc import Mapping, Sequence

from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ..effects import add_losses
from ..family import KILLS, STORAGE
from ..fault import Effect, Unit
from ..loss import Loss
from .primitives import FaultPrimitives, require

RESTART_DELAY_NS = 1_000_000_000
"""The delay before restarting a server whose exit is explained by a fault."""

_NEEDS_SIMULATOR = "this disk is real: use --mode simulated"


class ServerLifecycle:
    """Tracks why each server is stopped. `effects` is the injector's table, in which it records losses and downtime."""

    def __init__(
        self,
        primitives: FaultPrimitives,
        groups: Mapping[str, str],
        model: FaultModel,
        seed: int,
        effects: Mapping[int, Effect],
    ) -> None:
        self._stopped_by: dict[str, int] = {}
        """The last unit to kill or pause each server. Only the end of that unit resumes or restarts the server."""
        self._exited: set[str] = set()
        """Servers that exited without being killed, and await a restart."""
        self._restarting: dict[str, int] = {}
        """For each restarted server that does not serve yet, the unit that killed it."""
        self.losing_power: set[str] = set()  # The servers between a power failure's `stop` and its `cut_power`.
        self._syncing_in_stall: set[str] = set()  # Those of them that have started a sync since.
        self._primitives = primitives
        self._time = primitives.time
        self._servers = primitives.servers
        self._server_states = primitives.servers.states
        self._groups = groups
        self._model = model
        self._seed = seed
        self._effects = effects

    def stop(self, unit: Unit, effect: Effect) -> None:
        """Kill or pause the unit's servers. A power failure kills them after a delay, during which they still write."""
        family = unit.fault.family
        losses: list[Loss] = []
        for name in unit.nodes:
            self._stopped_by[name] = effect.unit
            if family == "power":
                self._servers.pause(name)
                # `track_writes` needs a paused server. It returns a reason if the writes cannot be dropped later.
                if reason := require(self._primitives.power, family).track_writes(name):
                    effect.downgraded = f"{name} was only killed, since {reason}"
                elif not self._model.traced and self._tolerates_torn_writes(name):
                    effect.downgraded = f"no write is torn, since {_NEEDS_SIMULATOR}"
                if unit.fault.rate and self._primitives.simulator:  # A rate of 1 loses all unsynced data.
                    self._primitives.simulator.lose_all(name)
                self.losing_power.add(name)
                self._servers.resume(name)
            elif family in KILLS:
                self._servers.kill(name, family)
                losses += self._damage_disk(name, effect)
            else:
                self._servers.pause(name)
        add_losses(effect, losses)
        if family == "power":
            self._time.call(unit.fault.disk_stall, self.cut_power, unit)

    def cut_power(self, unit: Unit) -> None:
        """Complete a power failure: kill the unit's servers that are losing power, and drop their unsynced writes."""
        unit_id = unit.fault.unit
        names = [name for name in unit.nodes if name in self.losing_power and self._stopped_by.get(name) == unit_id]
        self.losing_power.difference_update(names)
        self._syncing_in_stall.difference_update(names)
        for name in names:
            self._servers.kill(name, "power")
        if names:
            power = require(self._primitives.power, "power")
            add_losses(self._effects[unit_id], [loss for name in names for loss in power.drop_writes(name)])

    def record_sync_start(self, name: str) -> None:
        if name in self.losing_power:
            self._syncing_in_stall.add(name)

    def has_hanging_sync(self, name: str) -> bool:
        """Return whether a disk stall blocks a sync of the server. If syncs are not visible, assume that it does."""
        return name in (self._syncing_in_stall if self._model.traced else self.losing_power)

    def release(self, name: str, unit_id: int) -> None:
        """Resume or restart a server, if this unit was the last to stop it."""
        if self._stopped_by.get(name) == unit_id:
            self._resume_or_restart(name)

    def mark_serving(self, name: str) -> None:
        if name in self._restarting:
            unit_id = self._restarting.pop(name)
            self._effects[unit_id].stopped = self._time.now

    def mark_exited(self, name: str, *, restarts_soon: bool) -> None:
        """Queue a server for a restart, either after `RESTART_DELAY_NS` or at `restart_all_exited`."""
        self._exited.add(name)
        if restarts_soon:
            self._time.call(RESTART_DELAY_NS, self._restart_exited, name)

    def restart_all_exited(self) -> None:
        for name in sorted(self._exited):
            self._restart_exited(name)

    def _tolerates_torn_writes(self, name: str) -> bool:
        tolerance = self._model.tolerance(self._groups[name])
        return tolerance.torn or tolerance.reorder

    def _damage_disk(self, name: str, effect: Effect) -> Sequence[Loss]:
        """Apply the fault to a killed server's files. Return the files that lost unsynced changes."""
        family, power = effect.family, self._primitives.power
        if family == "corruption":
            damage = require(power, family).corrupt(name, stream(self._seed, family, str(effect.unit), name))
            if damage:
                effect.detail += f" (damaged {name}/{damage})"
            else:
                effect.count -= 1  # The count began as the number of targets.
                effect.downgraded = f"{name} was only killed, since it has no data files"
        elif self._primitives.disks:  # Simulated Maelstrom nodes, which lose unsynced writes in every kill.
            return self._primitives.disks.lose_unsynced(name, family)
        elif power and family in STORAGE:  # An external program's lost disk, or its reordered or torn writes.
            if self._model.traced and family != "disk.loss":
                return power.drop_writes(name)
            reason = "no real server can lose its disk" if family == "disk.loss" else _NEEDS_SIMULATOR
            effect.downgraded = f"{name} was only killed, since {reason}"
        return ()

    def _resume_or_restart(self, name: str) -> None:
        unit_id = self._stopped_by.pop(name)
        server = self._server_states[name]
        if server.up:
            self._servers.resume(name)
            return
        self._exited.discard(name)
        self._servers.start(name)
        if server.start_attempts:  # It does not serve yet.
            if name in self._restarting:
                # It was killed again during startup, so the earlier kill's effect lasted until this one began.
                self._effects[self._restarting[name]].stopped = self._effects[unit_id].started
            self._restarting[name] = unit_id

    def _restart_exited(self, name: str) -> None:
        if name in self._exited and name not in self._stopped_by:
            self._exited.remove(name)
            self._servers.start(name)
