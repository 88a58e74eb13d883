"""Performs the steps of a narrow walk on external servers, as bench/dense/walker.py does for Python nodes.

For example, `NarrowStep(change="actor", requests=2, ending="election")` isolates the server that ended the last step,
sends two requests, and runs until another server is elected. That server is the next step's actor.
"""

from typing import Final

from splitbrain.nemesis.search_tuning import BACKLOG_DRAIN_NS
from splitbrain.nemesis.walk_steps import NarrowStep

from ..controllers.stepped import Steps
from .walker import Walker

READS: Final = 0.4
ANY_SERVER: Final = 0.25
"""The share of requests for a random server. The others go to the last known leader, even if it is cut off."""
MAX_IDLE_STEPS: Final = 6
"""After this many steps in a row whose ending did not come, the walk makes sure that the system still serves."""


class NarrowWalker(Walker):
    _actor = ""

    def _walk(self) -> Steps:
        idle_steps = 0
        for step in self._plan.narrow:
            self._begin_step(step.seed)
            self._actor = self._actor or self.leader
            yield from self._inject_faults(step)
            for _ in range(step.requests):
                self._send_request()
            began_at = self._now
            yield from self._await_ending(step)
            idle_steps = idle_steps + 1 if self._now - began_at >= self.election_limit else 0
            if idle_steps >= MAX_IDLE_STEPS and not (yield from self.restore_service()):
                return

    def _inject_faults(self, step: NarrowStep) -> Steps:
        old_majority = self.present
        if step.change == "bridge":
            yield from self._cut_around_bridge(races=step.races)
        else:
            minority = self._minority(step)
            self.heal()
            yield from self.isolate(",".join(minority))
        if step.restart != "nobody":
            survivor = self.random.choice([name for name in old_majority if name in self.present] or self.members)
            servers = {"actor": self._actor, "survivor": survivor, "all": ",".join(self.members)}
            yield from self.restart(servers[step.restart], loses_power=step.loses_power)

    def _minority(self, step: NarrowStep) -> list[str]:
        """Choose the servers that leave. In a large group, some absent servers stay away and fall further behind."""
        random = self.random
        other = random.choice([name for name in self.present if name != self._actor] or self.members)
        first = {"actor": self._actor, "leader": self.leader, "other": other}[step.change]
        candidates = random.choice((self.absent, self.members)) or self.members
        return sorted({first, *random.choices(candidates, k=(len(self.members) - 1) // 2 - 1)})

    def _cut_around_bridge(self, *, races: bool) -> Steps:
        """In a race, the leader is the bridge and restarts, so that both sides have equal logs and want its vote."""
        self.heal()
        if races:
            yield from self.serve(self.election_limit)
            yield from self.sleep(self.election_time // 2)
        bridge = self.leader if races else self.random.choice(self.members)
        others = self.others(bridge)
        self.random.shuffle(others)
        left, right = ",".join(others[::2]), ",".join(others[1::2])
        yield from self.inject(family="partition", on=f"{left} > {right}")
        yield from self.inject(family="partition", on=f"{right} > {left}")
        if races and "kill" in self.stop_families:
            yield from self.restart(bridge)

    def _send_request(self) -> None:
        server = self.random.choice(self.members) if self.random.random() < ANY_SERVER else self.leader
        if self.random.random() < READS:
            self.read(server)
        else:
            self.write(server)

    def _await_ending(self, step: NarrowStep) -> Steps:
        is_electing = self.leader not in self.present or step.change == "bridge"
        if is_electing:
            yield from self.sleep(BACKLOG_DRAIN_NS)
        if step.restarts_replier and (yield from self.await_packets(2, self.election_limit)):
            replier, _ = self.packets.packets[-1]
            yield from self.restart(replier)

        if step.ending == "election":
            yield from self._await_election()
        elif (yield from self.serve(self.election_limit, stops_at_commit=step.ending == "response")):
            self._actor = self.leader
            if step.ending != "response":
                yield from self.read_elsewhere()
                yield from self._send_operations(step)

    def _await_election(self) -> Steps:
        if not (yield from self.await_packets(1, self.election_limit, ending="broadcast")):
            return
        _, receiver = self.packets.packets[-1]
        is_forwarded = self.packets.has_responded and self.leader in self.present
        self._actor = self.leader = self.leader if is_forwarded else receiver

    def _send_operations(self, step: NarrowStep) -> Steps:
        compacting = self.file_calls.compacting
        compacting.clear()
        if step.operations:
            yield from self.write_until(lambda: step.ending == "rare" and compacting, step.operations)
        if step.ending == "rare" and compacting:
            self._actor = next((name for name in compacting if name in self.members), self.leader)
