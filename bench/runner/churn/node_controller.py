"""Adapts quorum churn, which keeps changing the majority, to Python nodes and services. Read controller.py first.

Their clients choose a server themselves and retry, so a request cannot target a server. However, the simulator sees
what each handler sends, so a server can be cut off just as it is elected or commits, before its peers know.

`_run_scene` performs one such change, a *scene*. For example, `Scene(races=True, ends_at="broadcast", hides=True)`
makes several servers start an election at once, isolates the winner as it announces itself, and then cuts it off from
the clients too. `scene.writes` is 0 if the scene does not first wait for service.

Read `yield from` as `await`. A request timeout of None means the test's timeout.
"""

from collections.abc import Mapping, Sequence

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import MessageFault, Scene
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Arm, Undo
from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE, Steps
from .controller import SIDE_FAULT_NS, Attempt, ChurnController
from .requests import ChurnRequests, TargetedRequest


class NodeChurnController(ChurnController):
    def __init__(
        self, test: Test, plan: Plan, model: FaultModel, groups: Mapping[str, str], requests: ChurnRequests
    ) -> None:
        super().__init__(test, plan, model, groups, requests)
        self._failover = model.failover or search_tuning.MIN_ELECTION_NS
        self._clients = test.clients
        self._hidden: dict[str, int] = {}
        """The absent servers that clients cannot reach, each with its fault."""
        self._redeliveries: dict[str, int] = {}
        """The message class that is being redelivered, with its fault."""
        self._message_faults: dict[MessageFault, int] = {}
        self._contact = self._members[0]
        """The server that is assumed to respond to all clients."""
        requests.route_to(self._contact)

    @property
    def reported_changes(self) -> tuple[()]:
        """Empty, because the trace shows each fault next to the message that triggered it."""
        return ()

    # The requests

    def _read_and_write(self, scene: Scene) -> Attempt:
        """Find the server that responds, read the keys that were written since it was last read, and write."""
        requests = self._requests
        deadline = self._now + self._max_wait
        while not (yield from self._complete(requests.read(self._contact, None))):
            if self._now >= deadline:
                return False
            yield from self._sleep(search_tuning.PROBE_GAP_NS)
        self._contact = self.packet_count.responder or self._contact
        requests.route_to(self._contact)
        for key in requests.pending_reads.latest_keys_for(self._contact, search_tuning.MAX_READS_PER_STEP):
            if not (yield from self._complete(requests.read_key(self._contact, key, None))):
                return False
        if not scene.keeps_key:
            requests.skip_key()
        for _ in range(scene.writes - 1):  # `_start_requests` sends the last write.
            if not (yield from self._complete(requests.write(self._contact, None))):
                return False
        return True

    def _complete(self, request: TargetedRequest) -> Attempt:
        """Wait for the request. Sending one at a time reuses one client, which already knows the leader."""
        yield Until(self._now + self._max_wait, lambda: request.is_over)
        self._requests.drop_unsent()
        return request.has_succeeded

    def _start_requests(self, scene: Scene) -> None:
        if scene.writes or not self._requests.in_flight:
            self._start_write(scene)
        if scene.writes:
            self._requests.reconfigure(self._contact)
        if scene.ends_at == "packets":  # In other scenes, the response to a read would be taken for a commit.
            self._requests.send_workload_request(self._contact, None)
            self._requests.read(self._contact, None)

    def _start_write(self, scene: Scene) -> None:
        if not scene.keeps_key:
            self._requests.skip_key()
        self._requests.write(self._contact, None)

    def _strand_writes(self, scene: Scene, departing: str) -> None:
        """Start writes that should not commit: clients usually send them to the server that has just left."""
        idle = self._clients - self._requests.in_flight
        for _ in range(min(scene.stranded, idle - search_tuning.SPARE_CLIENTS)):
            self._start_write(scene)

    def _read_everywhere(self) -> Steps:
        yield from self._read_and_write(Scene(writes=1))

    # The faults

    def _run_scene(self, scene: Scene) -> Steps:
        # 1. Cause traffic, and set up the faults that act on it.
        self._set_message_faults(scene.message_faults)
        if scene.races:
            yield from self._race()
        else:
            self._start_requests(scene)
        armed_fault_ids = self._apply_rule(scene)
        if scene.interrupts_writes:
            armed_fault_ids.append(self._arm_kill_between_writes())

        # 2. Wait for the packet that ends the scene.
        yield from self._await_ending(scene)
        self._outbox += map(Undo, armed_fault_ids)
        self._leader = self._acting_leader(scene)

        # 3. Change the majority.
        if scene.loses_quorum:
            yield from self._lose_quorum()
        if scene.splits and self._minority_size >= 2:
            self._split(scene)
        else:
            self._change_majority(scene)
        self._reveal_present()
        if scene.hides:
            yield from self._hide([*self._absent][-1])  # the server that has just left

    def _split(self, scene: Scene) -> None:
        """Cut off the leader together with a follower. It still gets responses, but must not commit."""
        leader, follower = self._last_packet_servers()
        self._requests.drop_unsent()
        self._outbox += map(Undo, self._absent.values())
        partition = self._inject(family="partition", shape="isolate", on=f"{leader},{follower}", lasts=UNTIL_UNDONE)
        self._absent = {leader: partition, follower: partition}
        self._strand_writes(scene, leader)

    def _make_room(self, scene: Scene) -> str:
        """Bring a server back if necessary, along with any that left with it in a `_split`."""
        before = dict(self._absent)
        returning = super()._make_room(scene)
        self._absent = {name: fault for name, fault in before.items() if fault != before.get(returning)}
        return returning

    def _lose_quorum(self) -> Steps:
        """Leave the leader alone until its timers expire. Unlike isolated servers, dead ones start no elections."""
        others = ",".join(name for name in self._members if name != self._leader)
        self._inject(family="kill", on=others, lasts=self._failover)
        yield from self._sleep(self._failover + search_tuning.INSTANT_NS)

    def _set_message_faults(self, enabled: Sequence[MessageFault]) -> None:
        for name, (family, shape, rate, relative_delay) in search_tuning.MESSAGE_FAULTS.items():
            is_active = name in self._message_faults
            if is_active and name not in enabled:
                self._outbox.append(Undo(self._message_faults.pop(name)))
            elif not is_active and name in enabled:
                delay = int(relative_delay * self._failover)
                self._message_faults[name] = self._inject(
                    family=family, shape=shape, rate=rate, delay=delay, lasts=SIDE_FAULT_NS
                )

    def _await_ending(self, scene: Scene) -> Steps:
        """Wait up to one failover time for the packet that ends the scene.

        A write is kept in flight, because a client may give up during an election and leave nothing to commit.
        """
        self.packet_count.begin(scene.packets, self._present, self._now, scene.ends_at)
        for _ in range(search_tuning.WRITE_ATTEMPTS):
            yield Until(
                self._now + self._failover // search_tuning.WRITE_ATTEMPTS, lambda: self.packet_count.is_complete
            )
            if self.packet_count.is_complete:
                break
            if not self._requests.in_flight:
                self._start_write(scene)
        yield from self._sleep(search_tuning.INSTANT_NS)

    def _apply_rule(self, scene: Scene) -> list[int]:
        """Start the extra fault that `scene.rule` names. Return the ids of the faults to undo when the scene ends.

        "restart" restarts servers just after they send one class of reply, such as a vote. "redeliver" repeats old
        replies of that class, and "admin" requests an administrative operation.
        """
        # The scene has an index into the reply classes seen so far. The result is "" if there are none yet.
        message_class = self.packet_count.reply_class(scene.reply_class)
        self._redeliver(message_class if scene.rule == "redeliver" else "")
        if scene.rule == "admin":
            self._inject(family="admin", lasts=self._failover)
        if scene.rule == "restart" and message_class:
            # In a race only the old leader votes. A candidate that restarts after a refusal would drop out.
            servers = ",".join(filter(self._is_leader, self._members) if scene.races else self._members)
            return [self._arm_restart(servers, message_class, nth) for nth in range(1, len(self._members) + 1)]
        return []

    def _redeliver(self, message_class: str) -> None:
        """Redeliver old messages of this class only, or of none for "".

        An active fault for the class is kept, because a new one would not know the earlier messages.
        """
        if message_class in self._redeliveries:
            return
        self._outbox += map(Undo, self._redeliveries.values())
        self._redeliveries.clear()
        if message_class:
            interval = int(search_tuning.REDELIVERY_INTERVAL * self._failover)
            self._redeliveries[message_class] = self._inject(
                family="old-messages",
                shape="servers",
                type=message_class,
                rate=1.0,
                delay=interval,
                lasts=SIDE_FAULT_NS,
            )

    def _arm_restart(self, servers: str, message_class: str, nth: int) -> int:
        return self._arm_kill(Trigger(moment="after_send", type=message_class, node=servers, n=nth, after=self._now))

    def _arm_kill_between_writes(self) -> int:
        servers = ",".join(self._members)
        return self._arm_kill(Trigger(moment="writes", node=servers, n=search_tuning.RARE_WRITES, after=self._now))

    def _arm_kill(self, trigger: Trigger) -> int:
        """Kill the server at which the trigger fires. It is back at once, so messages in flight still reach it."""
        fault = Fault(
            unit=next(self._unit_ids), family="kill", on="trigger", at=trigger, lasts=search_tuning.INSTANT_NS
        )
        self._outbox.append(Arm(fault))
        return fault.unit

    def _race(self) -> Steps:
        """Pause the whole group until its timers are due, so that several servers start an election at once.

        Logs must converge first, or only one candidate could win.
        """
        yield from self._bring_all_back()
        yield Until(self._now + self._failover, lambda: not self._requests.in_flight)
        yield from self._sleep(search_tuning.BACKLOG_DRAIN_NS)
        pause = int(search_tuning.RACE_PAUSE * self._failover)
        self._inject(family="pause", on=",".join(self._members), lasts=pause)
        yield from self._sleep(pause)

    def _hide(self, server: str) -> Steps:
        """Cut the server off from clients too. Otherwise retries give both sides the same commands, and equal logs."""
        yield from self._sleep(search_tuning.BEFORE_HIDING_NS)
        side = ",".join(name for name, fault in self._absent.items() if fault == self._absent[server])
        self._hidden[server] = self._inject(family="partition", shape="isolate-fully", on=side, lasts=SIDE_FAULT_NS)

    def _reveal_present(self) -> None:
        self._outbox += [Undo(self._hidden.pop(server)) for server in self._present if server in self._hidden]

    def _bring_all_back(self) -> Steps:
        yield from super()._bring_all_back()
        self._reveal_present()
