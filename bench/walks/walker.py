"""Performs the steps of a walk, on any kind of system.

A step is a list of *moves* (moves.py). For example, `heal, isolate actor, requests 2, watch election, wait` brings all
servers back, cuts off the one at which the last step ended, sends up to two requests, and runs until another server is
elected. That server is the next step's *actor*.

A walk ends early if clients are not served without faults. The runner then decides, as in any other run.

Methods that wait are coroutines: read `yield from` as `await`.
"""

from collections.abc import Collection, Sequence
from random import Random
from typing import Final

from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.search_tuning import DOWNTIME_NS, INSTANT_NS, RECOVERY_TIMEOUT_NS
from splitbrain.nemesis.walk_steps import WalkStep
from splitbrain.systems.admin import operations_of
from splitbrain.systems.traits import clients_choose_server

from ..definition.catalogue import is_users
from ..definition.workload import Calls
from ..runner.controllers.stepped import Steps
from ..runner.progress import Extent
from ..runner.requests.read_only import reads_of
from ..setup.setup import Setup
from .abilities import abilities_of
from .cluster import NO_MOMENT, Cluster, Pace
from .driver import Attempt, Clients, Driver
from .moves import MOVES, Scope
from .operations import Operations
from .traffic import Traffic

UNSYNCED_STARTS: Final = 0.1
"""The share of steps that do not let the actor's last handler sync its writes and send its messages."""


class Walker(Driver):
    def __init__(self, setup: Setup, calls: Calls, steps: Sequence[WalkStep], first_unit: int) -> None:
        test, system = setup.test, setup.system
        model = system.fault_model
        self._abilities = abilities = abilities_of(setup)
        has_routing = any("routing" in group.traits for group in abilities.values())
        contacts = [""] * test.clients if has_routing else setup.contacts
        random = Random()  # Each step seeds it, so that removing one does not change the choices of the others.
        pace = Pace(model, test.timeout)
        if clients_choose_server(system):  # A course kit cannot know the solution's election timeout.
            pace.max_wait = max(pace.max_wait, test.timeout)
        operations = Operations(calls, reads_of(setup.workload, calls), random)
        clients = Clients(lambda call, update: traffic.update(call, update))
        # A recording cannot restore the state of a workload, such as the elements that a queue's drain expects.
        is_recordable = bool(operations.keys) and not is_users(test.workload)
        super().__init__(test, first_unit, pace.max_wait, clients, is_recordable=is_recordable)

        self.moments = Moments(random)
        cluster = Cluster(self, self.moments, abilities, model, random)
        traffic = Traffic(self, cluster, self.moments, pace, operations, calls, system, contacts, random)
        admin = operations_of(system.database) if system.database else {}
        self._scope = Scope(self, cluster, traffic, self.moments, pace, model, random, admin)
        self._walk = steps
        self._max_service_wait = 2 * max(model.liveness or 0, pace.max_wait)  # The runner reports a violation before.
        self._outdated = [*cluster.group_of] if test.upgrade else []
        """The servers that still run the old version."""

    @property
    def extent(self) -> Extent:
        return Extent(len(self.step_starts), len(self._walk), "steps")

    def _run_steps(self) -> Steps:
        self._scope.random.seed(0)
        yield from self.sleep(INSTANT_NS)
        if not (yield from self._scope.traffic.serve(self._max_service_wait + RECOVERY_TIMEOUT_NS)):
            return
        self._scope.pace.elections.clear()  # The first election may be unlike the others.
        for number, step in enumerate(self._walk):
            if not ((yield from self._upgrade(number / len(self._walk))) and (yield from self._perform(step))):
                return
        yield from self._finish()

    def _perform(self, step: WalkStep) -> Attempt:
        """Return False if clients are not served, even without faults."""
        scope, moments = self._scope, self.moments
        cluster, random = scope.cluster, scope.random
        random.seed(step.seed)
        self.step_starts.append(self.now)
        group = self._abilities.get(step.group) or cluster.group_of[scope.traffic.home]
        cluster.moment = NO_MOMENT
        yield from self._stop_watching()
        if group is not cluster.group or cluster.moment == NO_MOMENT:
            moments.actor = moments.peer = ""
        cluster.group, cluster.recently_absent = group, cluster.absent
        scope.traffic.begin_step()

        moves = step.split()
        self._end_message_faults(but={verb for verb, _ in moves})
        for verb, argument in moves:
            move = MOVES[verb]
            cluster.move = verb
            if moments.reached and (move.families or verb == "heal"):  # Later waits run their course again.
                yield from self._stop_watching()
            has_target = argument != "degraded" or cluster.degraded
            if has_target and move.is_possible(group, group.tolerated):
                yield from move.run(scope, argument) or ()
            if verb == "serve" and not (scope.traffic.is_served or moments.reached):
                return (yield from self._restore_service())
        yield from self.sleep(INSTANT_NS)
        return True

    def _stop_watching(self) -> Steps:
        """If the moment has come, a Python node usually syncs the writes of that handler and sends its messages."""
        moments = self.moments
        if moments.reached:
            self._scope.cluster.moment = moments.reached
            sync_left = moments.sync_end(moments.actor) - self.now
            if sync_left > 0 and self._scope.random.random() >= UNSYNCED_STARTS:
                yield from self.sleep(sync_left + INSTANT_NS)
        moments.watch("", (), self.now)

    def _finish(self) -> Steps:
        """Read every key in the remaining majority, before the other servers return."""
        scope = self._scope
        self.moments.watch("", (), self.now)
        self._end_message_faults()
        if (yield from scope.traffic.serve(scope.pace.patience)):
            yield from scope.traffic.read_all_keys()
        yield from self._upgrade(1)

    def _restore_service(self) -> Attempt:
        """End all faults. A server may refuse requests after disk errors, so restart it if that is not enough."""
        scope = self._scope
        cluster = scope.cluster
        self.moments.watch("", (), self.now)
        self._end_message_faults()
        cluster.heal()
        if cluster.degraded and not (yield from scope.traffic.serve(scope.pace.patience)):
            cluster.group = cluster.group_of[min(cluster.degraded)]
            cluster.move, cluster.moment = "restart", NO_MOMENT
            if MOVES["restart"].is_possible(cluster.group, cluster.group.tolerated):
                yield from MOVES["restart"].run(scope, "degraded") or ()
        return (yield from scope.traffic.serve(self._max_service_wait))

    def _await_restarts(self) -> Attempt:
        cluster = self._scope.cluster
        return (yield from self.poll(lambda: all(map(cluster.is_serving, cluster.group_of)), self._max_service_wait))

    def _end_message_faults(self, but: Collection[str] = ()) -> None:
        active = self._scope.message_faults
        for name in [name for name in active if name not in but]:
            self.end_fault(active.pop(name))

    def _upgrade(self, progress: float) -> Attempt:
        """Upgrade the servers that are due. Each mix of versions gets an equal share of the walk, from one new on."""
        cluster = self._scope.cluster
        server_count = len(cluster.group_of)
        while self._outdated and server_count - len(self._outdated) <= progress * server_count:
            if not ((yield from self._restore_service()) and (yield from self._await_restarts())):
                return False
            self.start_fault(DOWNTIME_NS, family="upgrade", on=self._outdated.pop(0))
            cluster.disturbed_at = self.now
            yield from self.sleep(DOWNTIME_NS)
            yield from self._await_restarts()
        return True
