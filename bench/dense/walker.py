"""Performs the steps of a dense walk. A step never waits until clients are served.

For example, `Step(change="actor", requests=2, ending="election")` isolates the server that ended the last step, sends
two requests, and runs until another server is elected. That server is the next step's actor.
"""

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Final

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.search_tuning import MIN_ELECTION_NS
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.system import FaultModel

from ..runtimes.node_simulator.runtime import Simulation
from ..runtimes.node_simulator.simulator import HandlerFilter
from ..runtimes.nodes.host import Host
from . import endings
from .chains import ChainRequests
from .driver import Driver
from .steps import Departure, Step, Walk

DELIVERY_NS: Final = 5 * MILLISECOND
"""The longest normal message delay."""
NEW_CLIENTS: Final = 0.25
"""The share of requests from a new client. It does not know the leader, so it may reach an outdated server."""
# These times are relative to the system's failover time.
STEP_TIME: Final = 0.7
CATCH_UP_TIME: Final = 0.3
RACE_PAUSE: Final = 0.35
CLIENT_TIMEOUT: Final = 2
"""It spans several elections, because a late response is often the only evidence of a wrong commit."""


class Walker:
    """`steps` counts the completed steps."""

    def __init__(
        self,
        simulation: Simulation,
        driver: Driver,
        requests: ChainRequests,
        groups: Mapping[str, str],
        model: FaultModel,
    ) -> None:
        self.steps = 0
        self._simulation = simulation
        self._hosts = simulation.hosts
        self._driver = driver
        self._requests = requests
        self._groups = groups
        self._failover = model.failover or MIN_ELECTION_NS
        self._random = Random()
        self._transitions = endings.RareTransitions()
        self._members: list[str] = []  # the servers of the step's group
        self._absent: list[str] = []
        self._bridge: list[str] = []  # the server that both majorities share, if any
        self._actor = ""
        self._faults: list[int] = []  # the ids of the faults that last until the next change

    def walk(self, walk: Walk) -> None:
        """Perform the steps, up to the first that breaks an invariant."""
        for family, shape, rate, relative_delay in walk.message_faults:
            self._driver.inject(family=family, shape=shape, rate=rate, delay=self._time(relative_delay))
        for step in walk.steps:
            if self._driver.broken_invariants:
                return
            self._begin(step)
            self._inject_faults(step)
            self._send_requests(step)
            self._await_ending(step)
            self.steps += 1

    def _begin(self, step: Step) -> None:
        self._random.seed(step.seed)
        self._members = [name for name, group in self._groups.items() if group == step.group]
        if self._actor not in self._members:
            self._actor = self._leader() or self._random.choice(self._members)
        if step.start != "unsynced":
            self._await_sync()
        if step.start == "delivered":
            self._driver.sleep(self._random.randrange(DELIVERY_NS))

    # Faults

    def _inject_faults(self, step: Step) -> None:
        if step.loses_quorum:
            self._lose_quorum()
        old_majority = self._present()
        if step.change != "none":
            self._change_majority(step)
        if step.restart != "nobody":
            survivors = [name for name in old_majority if name not in self._absent] or self._members
            servers = {"actor": [self._actor], "survivor": [self._random.choice(survivors)], "all": self._members}
            self._stop(step.restart_fault, servers[step.restart])
        if step.races:
            self._stop("pause", self._members, self._time(RACE_PAUSE))
        if step.administers:
            self._faults.append(self._driver.inject(family="admin"))

    def _lose_quorum(self) -> None:
        """Leave the leader alone during a write. Unlike isolated servers, dead ones start no elections."""
        leader = self._leader() or self._actor
        self._invoke()
        self._driver.sleep(self._random.randrange(2 * DELIVERY_NS))
        self._stop("kill", [name for name in self._members if name != leader], self._failover)

    def _change_majority(self, step: Step) -> None:
        self._absent = [] if step.change in ("heal", "bridge") else self._minority(step)
        self._bridge = []
        while self._faults:
            self._driver.undo(self._faults.pop())
        if self._absent:
            self._depart(step.departure)
        elif step.change == "bridge" and len(self._members) >= 3:
            self._cut_around_bridge(step)

    def _minority(self, step: Step) -> list[str]:
        """Choose the servers that leave. In a large group, some absent servers stay away and fall further behind."""
        random = self._random
        if step.change == "other":
            first = random.choice([name for name in self._present() if name != self._actor] or self._members)
        elif step.change == "leader":
            first = self._leader() or self._actor
        else:
            first = self._actor
        further_count = (len(self._members) - 1) // 2 - 1
        candidates = random.choice((self._absent, self._members)) or self._members
        return sorted({first, *random.choices(candidates, k=further_count)})

    def _depart(self, departure: Departure) -> None:
        servers = ",".join(self._absent)
        if departure in ("pause", "kill"):
            self._faults.append(self._driver.inject(family=departure, on=servers))
        elif departure == "messages.hold":
            self._faults.append(self._driver.inject(family=departure, on=servers, shape="servers", rate=1.0))
        elif departure == "separate":
            for server in self._absent:
                self._partition(server, "isolate")
        else:
            self._partition(servers, departure)

    def _cut_around_bridge(self, step: Step) -> None:
        """Before a race, logs must converge and both sides must be followers, or only one candidate could win."""
        bridge = self._random.choice(self._members)
        if step.races:
            self._driver.sleep(self._time(CATCH_UP_TIME))
            bridge = self._leader() or bridge
        others = [name for name in self._members if name != bridge]
        self._random.shuffle(others)
        left, right = ",".join(others[::2]), ",".join(others[1::2])
        self._partition(f"{left} > {right}")
        self._partition(f"{right} > {left}")
        self._bridge = [bridge]

    def _partition(self, on: str, shape: str = "") -> None:
        self._faults.append(self._driver.partition(on, shape))

    def _stop(self, family: str, servers: Sequence[str], duration: int = 0) -> None:
        fault_id = self._driver.inject(family=family, on=",".join(servers))
        self._driver.sleep(duration)
        self._driver.undo(fault_id)

    # Requests

    def _send_requests(self, step: Step) -> None:
        self._driver.expire(self._time(CLIENT_TIMEOUT))
        for _ in range(step.requests):
            self._invoke()
        if step.hides and step.change != "none" and self._absent and step.departure in ("isolate", "separate"):
            self._driver.sleep(self._random.choice((0, DELIVERY_NS)))
            self._partition(",".join(self._absent), "deaf-fully")  # Their responses are evidence, and must get out.

    def _invoke(self) -> None:
        if idle := self._driver.idle_threads:
            request = self._requests.next(self._random)
            self._driver.invoke(self._random.choice(idle), request, new_client=self._random.random() < NEW_CLIENTS)

    # Endings

    def _await_ending(self, step: Step) -> None:
        if step.restarts_replier and self._await_handler(self._bridge or self._present(), self._is_uncommon_reply):
            self._await_sync()
            self._stop("kill", [self._actor])
        if step.restarts_replier and not self._driver.open:
            self._invoke()
        if step.ending == "operations":
            goal = self._driver.completions + step.operations + 1
            self._run_until(lambda: self._driver.completions >= goal, step.operations)
            self._actor = self._leader() or self._actor
        else:
            self._await_handler(self._present(), self._filter_of(step), step.operations)

    def _filter_of(self, step: Step) -> HandlerFilter:
        servers = self._groups
        hosts = [self._hosts[name] for name in self._present()]
        if step.ending == "rare":
            self._transitions.begin_step(hosts)
            return lambda host, event, _: self._transitions.is_rare(host, event, self._random)
        if step.ending == "response":
            return lambda host, _, sender: endings.is_response(host, sender, servers)
        roles = {host: host.believes() for host in hosts}

        def has_leader(host: Host, _: object, sender: str | None) -> bool:
            old_role, roles[host] = roles[host], host.believes()
            # After a response, no election is to be expected.
            return endings.is_elected(host, sender, servers, old_role) or endings.is_response(host, sender, servers)

        return has_leader

    def _is_uncommon_reply(self, host: Host, _: object, sender: str | None) -> bool:
        return endings.is_uncommon_reply(host, sender, self._groups)

    def _await_handler(self, servers: Sequence[str], accepts: HandlerFilter, operations: int = 0) -> bool:
        """Run until a handler of these servers is accepted, and make its server the actor. Return whether one was."""
        is_found = False

        def is_end(host: Host, event: object, sender: str | None) -> bool:
            nonlocal is_found
            if host.name in servers and not is_found:
                self._actor = host.name
                is_found = accepts(host, event, sender)
            return is_found

        with self._simulation.stopping_at(is_end):
            self._run_until(lambda: is_found, operations)
        return is_found

    def _run_until(self, is_done: Callable[[], bool], operations: int) -> None:
        """Run for at most `STEP_TIME`. Up to `operations` completions are followed by a new request."""
        driver = self._driver
        deadline = self._simulation.now + self._time(STEP_TIME)
        completions = driver.completions
        while driver.advance(deadline) and not is_done():
            if operations and driver.completions > completions:
                completions = driver.completions
                operations -= 1
                self._invoke()

    def _await_sync(self) -> None:
        self._driver.sleep(max(0, self._hosts[self._actor].last_sync - self._simulation.now))

    def _present(self) -> list[str]:
        return [name for name in self._members if name not in self._absent]

    def _leader(self) -> str:
        return next((name for name in self._present() if self._hosts[name].believes() in PRIMARY_ROLES), "")

    def _time(self, failovers: float) -> int:
        return int(failovers * self._failover)
