"""Performs the steps of a combined walk, each an entry of activities.py, of faults.py and of sequels.py.

For example, `CombinedStep("admin", "one-way cut", "read elsewhere", seed)` may ask the leader to hand over, make it
deaf at the second packet, and read at it just after its successor has acknowledged a write.

Half of the faults outlast their step, so that they also meet the next activity and the next fault.
"""

from typing import Final

from splitbrain.nemesis.walk_steps import CombinedStep
from splitbrain.support.units import MILLISECOND

from ..controllers.stepped import Steps
from .activities import ACTIVITIES
from .faults import FAULTS_AND_CONTROLS
from .interruption import Interruption
from .sequels import SEQUELS
from .walker import Walker

MAX_PHASE_SHIFT_NS: Final = 5 * MILLISECOND
"""An activity begins up to this long after a write, so that some of the write's messages may still be in flight."""
REQUESTS_AT_VICTIM: Final = ((), (Walker.write,), (Walker.read,), (Walker.write, Walker.read))


class CombinedWalker(Walker):
    def _walk(self) -> Steps:
        random = self.random
        for step in self._plan.combined:
            self._begin_step(step.seed)
            if random.random() < 0.5:
                yield from self.repair()
            if random.random() < 0.25:  # Let timers expire.
                yield from self.sleep(self.election_time)
            if FAULTS_AND_CONTROLS[step.fault].stops_server:
                yield from self.start_all()
            if not (yield from self.restore_service()):
                return
            yield from self.sleep(random.randrange(MAX_PHASE_SHIFT_NS))
            yield from self._perform(step)

    def _perform(self, step: CombinedStep) -> Steps:
        random, old_leader, earlier_faults = self.random, self.leader, [*self.faults]
        interruption = Interruption(self, step.fault, step.also)
        yield from ACTIVITIES[step.activity].run(self, interruption)
        has_met = interruption.is_armed and (interruption.victim or interruption.is_due())
        yield from interruption.strike()
        if has_met:
            self.records[-1].units.update(interruption.units)

        if random.random() < 0.7:
            self.heal(earlier_faults)
        for send in random.choice(REQUESTS_AT_VICTIM):
            send(self, random.choice((interruption.victim, old_leader)))
            yield from self.sleep(self.requests.latency)
        yield from SEQUELS[step.sequel].run(self, interruption.victim)
        self.heal(earlier_faults)
