"""Tracks which fault has stopped each server, and resumes or restarts the server when that fault ends."""

from collections.abc import Mapping

from ..fault import Effect, Unit
from .primitives import FaultPrimitives
from .role_log import RoleLog

RESTART_DELAY_NS = 1_000_000_000
"""The delay before restarting a server whose exit is explained by a fault."""


class ServerLifecycle:
    """`effects` is the injector's table, in which it records downtime. A *unit* is a fault with resolved targets."""

    def __init__(self, primitives: FaultPrimitives, effects: Mapping[int, Effect], roles: RoleLog) -> None:
        self._stopped_by: dict[str, int] = {}
        """The last unit to kill or pause each server. Only the end of that unit resumes or restarts the server."""
        self._exited: set[str] = set()
        """Servers that exited without being killed, and await a restart."""
        self._restarting: dict[str, int] = {}
        """For each restarted server that does not serve yet, the unit that killed it."""
        self.losing_power: set[str] = set()  # The servers whose disk stalls before a power failure.
        self._syncing_in_stall: set[str] = set()  # Those of them that have started a sync since.
        self._disk_errors: dict[str, list[Effect]] = {}
        """Each server's tolerated `files.errors` and `files.full`, except those that ended before its last start."""
        self._power = primitives.power
        self._sees_syncs = primitives.simulator is not None
        self._time = primitives.time
        self._servers = primitives.servers
        self._server_states = primitives.servers.states
        self._effects = effects
        self._roles = roles

    def pause(self, name: str, effect: Effect) -> None:
        self._stopped_by[name] = effect.unit
        self._servers.pause(name)

    def kill(self, name: str, effect: Effect) -> None:
        self._stopped_by[name] = effect.unit
        self._servers.kill(name, effect.family)
        # Polling alone would miss a kill and a restart between two polls.
        self._roles.record(self._time.now, name, "")

    def end_disk_stall(self, unit: Unit) -> list[str]:
        """Return the servers that a power failure has yet to kill. They no longer count as `losing_power`."""
        unit_id = unit.fault.unit
        names = [name for name in unit.nodes if name in self.losing_power and self._stopped_by.get(name) == unit_id]
        self.losing_power.difference_update(names)
        self._syncing_in_stall.difference_update(names)
        return names

    def record_sync_start(self, name: str) -> None:
        if name in self.losing_power:
            self._syncing_in_stall.add(name)

    def has_hanging_sync(self, name: str) -> bool:
        """Return whether a disk stall blocks a sync of the server. If syncs are not visible, assume that it does."""
        return name in (self._syncing_in_stall if self._sees_syncs else self.losing_power)

    def record_disk_errors(self, name: str, effect: Effect) -> None:
        self._disk_errors.setdefault(name, []).append(effect)

    def has_had_disk_error(self, name: str) -> bool:
        """Return whether a tolerated fault has failed a call since the server last started on a healthy disk."""
        return any(
            effect.count or (effect.stopped is None and self._power and self._power.has_failed_call(name))
            for effect in self._disk_errors.get(name, ())
        )

    def degraded(self) -> frozenset[str]:
        """Return the servers that have had such an error, or may still get one."""
        faults = self._disk_errors.items()
        return frozenset(name for name, effects in faults for each in effects if each.count or each.stopped is None)

    def restart_degraded(self) -> None:
        """Restart the running servers that may refuse requests because of past disk errors."""
        for name in sorted(self.degraded()):
            if self._server_states[name].up:
                effects = self._disk_errors[name]
                last = next((effect for effect in reversed(effects) if effect.count), effects[-1])
                last.detail += " (restarted after fault injection)"
                last.restarted = self._time.now
                self._servers.kill(name, "kill")
                self._roles.record(self._time.now, name, "")
                self._start(name)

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

    def _resume_or_restart(self, name: str) -> None:
        unit_id = self._stopped_by.pop(name)
        server = self._server_states[name]
        if server.up:
            self._servers.resume(name)
            return
        self._exited.discard(name)
        self._start(name)
        if server.start_attempts:  # It does not serve yet.
            if name in self._restarting:
                # It was killed again during startup, so the earlier kill's effect lasted until this one began.
                self._effects[self._restarting[name]].stopped = self._effects[unit_id].started
            self._restarting[name] = unit_id

    def _restart_exited(self, name: str) -> None:
        if name in self._exited and name not in self._stopped_by:
            self._exited.remove(name)
            self._start(name)

    def _start(self, name: str) -> None:
        if name in self._disk_errors:
            self._disk_errors[name] = [effect for effect in self._disk_errors[name] if effect.stopped is None]
        self._servers.start(name)
