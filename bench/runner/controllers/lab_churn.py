"""Adapts quorum churn, which keeps changing the majority, to course labs. Read churn.py first.

A lab's clients choose a server themselves, and retry until they succeed. Those retries are under test, and a timeout
would end them by killing the client's process. So every request has the test's full timeout (None), and only the
network steers it. For example, `Scene(writes=1, packets=3, message_faults=["loss"], keeps_clients=True)`:

1. One client finds the leader, reads and writes. The idle clients still believe in an earlier leader.
2. All clients send a request, and most responses are lost.
3. After three packets, the leader is cut off together with the clients, so their retries reach only its log.
"""

from collections.abc import Mapping, Sequence

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import MessageFault, Scene
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Undo
from ..requests.churn import ChurnRequests
from .churn import SIDE_FAULT_NS, Attempt, ChurnController
from .interface import Until
from .stepped import Steps


class LabChurnController(ChurnController):
    def __init__(
        self, test: Test, plan: Plan, model: FaultModel, groups: Mapping[str, str], requests: ChurnRequests
    ) -> None:
        super().__init__(test, plan, model, groups, requests)
        self._max_wait = max(self._max_wait, test.timeout)  # A kit cannot know the solution's election timeout.
        self._clients = [f"c{thread}" for thread in range(test.clients)]
        self._side_faults: list[int] = []
        """The ids of the message faults, and of the partition that keeps clients from the majority."""
        self._contact = requests.pending_reads.contacts[0]
        """All requests are attributed to this server, because the one that responds is unknown."""
        requests.route_to(self._contact)

    @property
    def reported_changes(self) -> tuple[()]:
        """Empty, because a summary of packet counts would omit the elections and the faults on clients."""
        return ()

    # The requests

    def _read_and_write(self, scene: Scene) -> Attempt:
        """Let all retries finish. Then one client reads all keys, which may differ at this leader, and writes."""
        requests = self._requests
        self._end_side_faults()
        yield Until(self._now + self._max_wait, lambda: not requests.in_flight)
        for key in requests.pending_reads.reads:
            if not (yield from self._complete(requests.read_key(self._contact, key, None))):
                return False
        requests.skip_key()
        for _ in range(scene.writes):
            if not (yield from self._complete(requests.write(self._contact, None))):
                return False
        self._longest_wait = max(self._longest_wait, self._now - self._changed_at)
        return True

    def _start_requests(self) -> None:
        """Give each client a request. Most write, and the others read the latest write, perhaps at an old leader."""
        for number in range(self._idle_clients):
            if (number + len(self.changes)) % search_tuning.LAB_READ_EVERY == 0:
                self._requests.read(self._contact, None)
            else:
                self._start_write()

    def _strand_writes(self, scene: Scene, departing: str) -> None:
        if scene.keeps_clients:
            links = f"{','.join(self._clients)} > {','.join(self._present)}"
            self._side_faults.append(self._inject(family="partition", on=links, reject=True, lasts=SIDE_FAULT_NS))
        for _ in range(min(scene.stranded, self._idle_clients)):
            self._start_write()

    def _start_write(self) -> None:
        self._requests.skip_key()
        self._requests.write(self._contact, None)

    def _read_everywhere(self) -> Steps:
        yield from self._read_and_write(Scene(writes=1))

    @property
    def _idle_clients(self) -> int:
        return len(self._clients) - self._requests.in_flight

    # The faults

    def _run_scene(self, scene: Scene) -> Steps:
        if scene.writes:
            yield from self._find_leader()
            self._start_message_faults(scene.message_faults)
            self._start_requests()
            yield from self._await_packets(scene.packets, self._short_timeout)
        else:
            self._start_message_faults(scene.message_faults)
            yield from self._count_in_election(scene.packets)
        self._end_side_faults()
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
