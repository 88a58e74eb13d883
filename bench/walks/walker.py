"""Performs the steps of a walk, on any kind of system.

A step is a list of *moves* (moves.py). For example, `heal, isolate actor, requests 2, watch election, wait` brings all
servers back, cuts off the one at which the last step ended, sends up to two requests, and runs until another server is
elected. That server is the next step's *actor*.

A walk ends with an *audit* (audit.py), or earlier if clients are not served without faults (healing.py).

Methods that wait are coroutines: read `yield from` as `await`.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import cycle
from random import Random
from typing import Final

from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.search_tuning import DOWNTIME_NS, INSTANT_NS
from splitbrain.nemesis.walk_steps import WalkStep
from splitbrain.systems.admin import operations_of
from splitbrain.systems.system import System
from splitbrain.systems.traits import clients_choose_server, promises_progress

from ..definition.catalogue import is_users
from ..definition.generators import Request
from ..definition.test import Test
from ..definition.workload import Calls
from ..runner.controllers.stepped import Steps
from ..runner.progress import Extent
from ..runner.recovery.spare_key import compares_replicas, with_spare_key
from ..runner.requests.read_only import reads_of
from ..setup.setup import Setup
from .abilities import abilities_of
from .audit import audit
from .cluster import NO_MOMENT, Cluster, Pace
from .driver import Attempt, Clients, Driver
from .healing import Healing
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
        closing = _closing_requests(test, system, calls, operations, contacts)
        super().__init__(test, first_unit, pace.max_wait, clients, closing)

        self.moments = Moments(random)
        cluster = Cluster(self, self.moments, abilities, model, random)
        traffic = Traffic(self, cluster, self.moments, pace, operations, calls, system, contacts, random)
        admin = operations_of(system.database) if system.database else {}
        self._scope = Scope(self, cluster, traffic, self.moments, pace, model, random, admin)
        self._walk = steps
        checks_progress = promises_progress(system) and not test.beyond_tolerance
        self._healing = Healing(self._scope, test.timeout, checks_progress=checks_progress)
        self._outdated = [*cluster.group_of] if test.upgrade else []
        """The servers that still run the old version."""

    @property
    def extent(self) -> Extent:
        return Extent(len(self.step_starts), len(self._walk), "steps")

    def _run_steps(self) -> Steps:
        self._scope.random.seed(0)
        yield from self.sleep(INSTANT_NS)
        if not (yield from self._scope.traffic.serve(self._healing.start_limit)):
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
        self._healing.end_message_faults(but={verb for verb, _ in moves})
        for verb, argument in moves:
            move = MOVES[verb]
            cluster.move = verb
            if moments.reached and (move.families or verb == "heal"):  # Later waits run their course again.
                yield from self._stop_watching()
            has_target = argument != "degraded" or cluster.degraded
            if has_target and move.is_possible(group, group.tolerated):
                yield from move.run(scope, argument) or ()
            if verb == "serve" and not (scope.traffic.is_served or moments.reached):
                return (yield from self._healing.restore_service())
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
        self._healing.end_message_faults()
        if (yield from scope.traffic.serve(scope.pace.patience)):
            yield from scope.traffic.read_all_keys()
        if (yield from self._healing.restore_service()) and (yield from self._upgrade(1)):
            yield from audit(scope, self._healing)

    def _upgrade(self, progress: float) -> Attempt:
        """Upgrade the servers that are due. Each mix of versions gets an equal share of the walk, from one new on."""
        cluster = self._scope.cluster
        server_count = len(cluster.group_of)
        while self._outdated and server_count - len(self._outdated) <= progress * server_count:
            if not ((yield from self._healing.restore_service()) and (yield from self._healing.await_restarts())):
                return False
            self.start_fault(DOWNTIME_NS, family="upgrade", on=self._outdated.pop(0))
            cluster.disturbed_at = self.now
            yield from self.sleep(DOWNTIME_NS)
            yield from self._healing.await_restarts()
        return True


def _closing_requests(
    test: Test, system: System, calls: Calls, operations: Operations, contacts: Sequence[str]
) -> list[Request]:
    """Return the final requests, then a write to each key, and a probe of each kind. The servers take turns.

    A recording must list them, because their values depend on the earlier requests. They run concurrently, and a
    failed one is repeated unchanged, which is fair only in the bundled workloads that read and write single keys.
    A queue's drain must come last, and a bank may refuse one transfer forever. Such workloads get no list: their walks
    have the usual recovery, and are stored as their steps.
    """
    if not operations.keys or is_users(test.workload):
        return []
    calls = with_spare_key(calls, test, system)
    assert isinstance(calls.final, tuple)
    threads = [contacts.index(server) for server in dict.fromkeys(contacts)]
    thread_of = dict(zip(operations.keys, cycle(threads)))  # One client reads a key before it overwrites it.
    written_keys = [] if compares_replicas(system) else operations.keys  # A write would repair a diverged replica.
    writes = filter(None, map(operations.write, written_keys))
    requests = (*calls.final, *writes, *(probe() for probe in calls.probes))
    closing = [
        request if request.thread is not None else replace(request, thread=thread_of.get(request.key, thread))
        for request, thread in zip(requests, cycle(threads))
    ]
    # The liveness check requires that every client is served.
    idle_threads = sorted({*range(test.clients)}.difference(request.thread for request in closing))
    reads = cycle(operations.reads.values())
    return closing + [replace(read, thread=thread) for thread, read in zip(idle_threads, reads, strict=False)]
