"""Starts the fault of a combined step: before its activity, or at the activity's k-th packet or file call."""

from collections.abc import Collection

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.search_tuning import INSTANT_NS

from ..controllers.stepped import Steps
from .faults import StepFault
from .walker import Walker


class Interruption:
    """An activity calls `arm`, provokes the servers, and waits until `is_due`. The controller then calls `strike`."""

    def __init__(self, walker: Walker, fault: StepFault) -> None:
        self.victim = ""
        self.unit: int | None = None
        """The id of the fault, once it has begun."""
        self.is_armed = False
        """Whether the activity has taken place. It may reset this, if it learns that it has not."""
        self._walker = walker
        self._fault = fault
        self._subject = walker.leader
        self._counts_packets = self._is_at_file_call = False

    def arm(self, subject: str, among: Collection[str], *, packets: int = 4, file_calls: int = 4) -> Steps:
        """Choose the moment, among the first few packets between these servers, or their first few file calls.

        `subject` is the server that the activity concerns most, and so is a likely victim.
        """
        walker, random = self._walker, self._walker.random
        self.is_armed = True
        self._subject = subject
        weights = {
            "before": 1.5,
            "packet": 3 if packets and len(walker.members) > 1 else 0,
            "file call": file_calls * (1 if self._fault.damages_files else 0.25) if walker.model.traced else 0,
        }
        [moment] = random.choices([*weights], [*weights.values()])
        if moment == "before" or self._fault.choose_victim:
            yield from self.strike()
        elif moment == "packet":
            self._counts_packets = True
            walker.packets.begin(self._early(packets), among, walker.now)
        else:
            walker.file_calls.begin(self._early(file_calls), among, self._at_file_call)

    def is_due(self) -> bool:
        """Whether the chosen packet or file call has come."""
        if self._counts_packets:
            return self._walker.packets.is_complete
        return self._is_at_file_call

    def strike(self) -> Steps:
        """Start the fault now, unless it has begun."""
        walker = self._walker
        walker.file_calls.cancel()
        if self.victim:
            return
        if self._fault.choose_victim:
            client = yield from self._fault.choose_victim(walker)
            self.victim = walker.leader
            if client:
                self.unit = yield from walker.inject(**self._fault.fields(walker, client))
            return
        has_packet = self._counts_packets and walker.packets.packets
        self.victim = self._choose_victim(walker.random.choice(walker.packets.packets[-1]) if has_packet else "")
        yield from walker.sleep(INSTANT_NS)
        self.unit = yield from walker.inject(**self._fault.fields(walker, self.victim))

    def _at_file_call(self, server: str, trigger: Trigger) -> Fault:
        self._is_at_file_call = True
        self.victim = server if self._fault.damages_files else self._choose_victim(server)
        fault = self._walker.new_fault(trigger, **self._fault.fields(self._walker, self.victim))
        self.unit = fault.unit
        return fault

    def _choose_victim(self, involved: str) -> str:
        random = self._walker.random
        candidates = (involved or self._subject, self._subject, random.choice(self._walker.members))
        return random.choices(candidates, (2, 2, 1))[0]

    def _early(self, most: int) -> int:
        """Draw a number up to `most`. Low ones are likelier, because an activity may be shorter than expected."""
        random = self._walker.random
        return min(random.randint(1, most), random.randint(1, most + 2))
