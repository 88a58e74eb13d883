"""Ends a walk's faults, and waits until its clients are served again.

If they are not, the walk stops, and leaves the verdict to the liveness checks (checking/runs/outages.py).
Methods that wait are coroutines: read `yield from` as `await`.
"""

from collections.abc import Collection

from splitbrain.nemesis.search_tuning import RECOVERY_TIMEOUT_NS

from ..runner.controllers.stepped import Steps
from .cluster import NO_MOMENT
from .driver import Attempt
from .moves import MESSAGE_FAULTS, MOVES, Scope


class Healing:
    """`timeout` is that of the test's requests. With `checks_progress`, a long outage is a violation."""

    def __init__(self, scope: Scope, timeout: int, *, checks_progress: bool) -> None:
        self.checks_progress = checks_progress
        self.start_limit = max(scope.model.liveness or 0, RECOVERY_TIMEOUT_NS)
        self._recovery_limit = max(scope.model.liveness or 0, scope.pace.max_wait)
        self._scope = scope
        self._timeout = timeout

    def restore_service(self) -> Attempt:
        """End all faults. A server may refuse requests after disk errors, so restart it if that is not enough."""
        scope = self._scope
        scope.moments.watch("", (), scope.driver.now)
        self.end_message_faults()
        scope.cluster.heal()
        if scope.cluster.degraded:
            if (yield from scope.traffic.serve(scope.pace.patience)):
                return True
            yield from self.restart_degraded()
        return (yield from self.await_service(self._recovery_limit))

    def await_service(self, limit: int) -> Attempt:
        """A violation needs a request at each server after the limit."""
        traffic = self._scope.traffic
        if not (yield from traffic.serve(limit + self._scope.pace.election)) and self.checks_progress:
            yield from traffic.try_everywhere(self._timeout)
        return traffic.is_served

    def await_restarts(self) -> Attempt:
        driver, cluster = self._scope.driver, self._scope.cluster
        return (yield from driver.poll(lambda: all(map(cluster.is_serving, cluster.group_of)), self.start_limit))

    def end_message_faults(self, but: Collection[str] = ()) -> None:
        active = self._scope.message_faults
        for name in MESSAGE_FAULTS:
            if name in active and name not in but:
                self._scope.driver.end_fault(active.pop(name))

    def restart_degraded(self) -> Steps:
        cluster = self._scope.cluster
        group = cluster.group = cluster.group_of[min(cluster.degraded)]
        if MOVES["restart"].is_possible(group, group.tolerated):
            yield from self.restart("restart", "degraded")

    def restart(self, verb: str, target: str) -> Steps:
        self._scope.cluster.move, self._scope.cluster.moment = verb, NO_MOMENT
        yield from MOVES[verb].run(self._scope, target) or ()
