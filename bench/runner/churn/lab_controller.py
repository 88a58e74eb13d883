"""Adapts quorum churn, which keeps changing the majority, to course labs. Read controller.py first.

A lab's clients choose a server themselves, and retry until they succeed. Those retries are under test, and a timeout
would end them by killing the client's process. So every request has the test's full timeout (None), and only the
network steers it. For example, `Scene(writes=1, packets=3, message_faults=["loss"], keeps_clients=True)`:

1. One client finds the leader, reads and writes. The idle clients still believe in an earlier leader.
2. All clients send a request, and most responses are lost.
3. After three packets, the leader is cut off together with the clients, so their retries reach only its log.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import MessageFault, Scene
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Undo
from ..controllers.interface import Until
from ..controllers.stepped import Steps
from .controller import SIDE_FAULT_NS, Attempt, ChurnController
from .requests import ChurnRequests, TargetedRequest


class LabChurnController(ChurnController):
    def __init__(
        self, test: Test, plan: Plan, model: FaultModel, groups: Mapping[str, str], requests: ChurnRequests
    ) -> None:
        super().__init__(test, plan, model, groups, requests)
        self._max_wait = max(self._max_wait, test.timeout)  # A kit cannot know the solution's election timeout.
        self._failover = model.failover or search_tuning.MIN_ELECTION_NS
        self._clients = requests.pending_reads.contacts  # Requests are addressed to clients, not to servers.
        self._side_faults: list[int] = []
        """The ids of the message faults, and of the partition that keeps clients from the majority."""

    @property
    def reported_changes(self) -> tuple[()]:
        """Empty, because a summary of packet counts would omit the elections and the faults on clients."""
        return ()

    # The requests

    def _read_and_write(self, scene: Scene) -> Attempt:
        """Give retries time to finish. Then read all keys, which may differ at this leader, and write."""
        requests = self._requests
        self._end_side_faults()
        yield Until(self._now + self._failover, lambda: not requests.in_flight)
        requests.skip_key()
        reads = [partial(requests.read_key, key=key, timeout=None) for key in requests.pending_reads.reads]
        writes = [partial(requests.write, timeout=None)] * scene.writes
        for send in (*reads, *writes):
            if not (yield from self._send_until_served(send)):
                return False
        return True

    def _send_until_served(self, send: Callable[[str], TargetedRequest]) -> Attempt:
        """Use the first idle client. It may be stuck at an absent server, so add another after each failover time."""
        deadline = self._now + self._max_wait
        attempts = list[TargetedRequest]()

        def is_served() -> bool:
            return any(attempt.has_succeeded for attempt in attempts)

        while not is_served() and self._now < deadline:
            yield Until(deadline, lambda: bool(self._requests.idle_contacts))
            attempts += map(send, self._requests.idle_contacts[:1])
            yield Until(self._now + self._failover, is_served)
        return is_served()

    def _start_requests(self) -> None:
        """Give each client a request. Most write, and the others read the latest write, perhaps at an old leader."""
        for number, client in enumerate(self._requests.idle_contacts, len(self.changes)):
            if number % search_tuning.LAB_READ_EVERY == 0:
                self._requests.read(client, None)
            else:
                self._start_write(client)

    def _strand_writes(self, scene: Scene, departing: str) -> None:
        if scene.keeps_clients:
            links = f"{','.join(self._clients)} > {','.join(self._present)}"
            self._side_faults.append(self._inject(family="partition", on=links, reject=True, lasts=SIDE_FAULT_NS))
        for client in self._requests.idle_contacts[: scene.stranded]:
            self._start_write(client)

    def _start_write(self, client: str) -> None:
        self._requests.skip_key()
        self._requests.write(client, None)

    def _read_everywhere(self) -> Steps:
        """Do nothing: clients cannot choose a server, and all keys were just read."""
        yield from ()

    # The faults

    def _run_scene(self, scene: Scene) -> Steps:
        if scene.writes:
            yield from self._find_leader()
            self._start_message_faults(scene.message_faults)
            self._start_requests()
            yield from self._await_packets(scene.packets, search_tuning.LAB_REQUESTS_NS)
        else:
            self._start_message_faults(scene.message_faults)
            yield from self._count_in_election(scene.packets)
        self._end_side_faults()
        yield from self._sleep(search_tuning.INSTANT_NS)  # Held messages must arrive before their link is cut.
        self._change_majority(scene)

    def _count_in_election(self, packets: int) -> Steps:
        """If servers report their roles, the count begins with the vote that elects a leader."""
        if not self._has_roles or self._leader in self._present:
            yield from super()._count_in_election(packets)
            return
        yield from self._await_new_leader()
        yield from self._await_packets(packets - 1, self._election_timeout)

    def _await_new_leader(self) -> Steps:
        """A server that has just returned may still claim to lead, so wait until one gains that role."""
        deadline = self._now + self._max_wait
        elected = set[str]()
        while not elected and self._now < deadline:
            before = self._leaders
            yield Until(deadline, lambda: self._leaders != before)  # noqa: B023
            elected = self._leaders - before
        self._leader = min(elected or self._leaders or self._present)

    @property
    def _leaders(self) -> set[str]:
        return set(filter(self._is_leader, self._present))

    def _start_message_faults(self, names: Sequence[MessageFault]) -> None:
        for name in names:
            family, shape, rate, _ = search_tuning.LAB_MESSAGE_FAULTS[name]
            self._side_faults.append(self._inject(family=family, on="all", shape=shape, rate=rate, lasts=SIDE_FAULT_NS))

    def _end_side_faults(self) -> None:
        self._outbox += map(Undo, self._side_faults)
        self._side_faults.clear()
