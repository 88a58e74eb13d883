"""Starts the faults of a combined step: before its activity, or at the activity's k-th packet or file call."""

from collections.abc import Collection, Sequence

from splitbrain.nemesis.fault import Fault, Trigger

from ..controllers.stepped import Steps
from .faults import FAULTS_AND_CONTROLS
from .walker import Walker


class Interruption:
    """An activity calls `arm`, provokes the servers, and waits until `is_due`. The controller then calls `strike`."""

    def __init__(self, walker: Walker, name: str, also: Sequence[str]) -> None:
        fault = FAULTS_AND_CONTROLS[name]
        self.victim = ""
        self.units: dict[str, int] = {}
        """The id of each fault that has begun."""
        self.is_armed = False
        """An activity resets this if the servers did not do what it tried to provoke."""
        self.spare_stops = [] if fault.stops_server else walker.stop_families
        """The kills and pauses that the activity may use without exhausting the fault model."""
        self._walker = walker
        self._name = name
        self._fault = fault
        self._waiting = [name, *also]
        self._subject = walker.leader
        self._counts_packets = self._is_at_file_call = False

    def arm(self, subject: str, among: Collection[str], *, packets: int = 4, file_calls: int = 4) -> Steps:
        """Choose the moment, among the first few packets between these servers, or their first few file calls.

        `subject` is the server that the activity concerns most, and so is a likely victim.
        """
        walker, random = self._walker, self._walker.random
        self.is_armed = True
        self._subject = subject
        for name in [name for name in self._waiting[1:] if FAULTS_AND_CONTROLS[name].choose_victim]:
            self._waiting.remove(name)
            yield from self._inject(name, "")
        # The calls of a long activity are as likely to be hit as those of a short one.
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
        """Start the faults that have not begun."""
        walker = self._walker
        walker.file_calls.cancel()
        has_packet = self._counts_packets and walker.packets.packets
        involved = walker.random.choice(walker.packets.packets[-1]) if has_packet else ""
        self.victim = self.victim or self._choose_victim(involved)
        while self._waiting:
            name = self._waiting.pop(0)
            yield from self._inject(name, self.victim if name == self._name else self._choose_victim(involved))

    def _inject(self, name: str, victim: str) -> Steps:
        walker, fault = self._walker, FAULTS_AND_CONTROLS[name]
        if fault.choose_victim:
            victim = yield from fault.choose_victim(walker)
        if victim:
            self.units[name] = yield from walker.inject(**fault.fields(walker, victim))

    def _at_file_call(self, server: str, trigger: Trigger) -> Fault:
        self._is_at_file_call = True
        self._waiting.remove(self._name)
        self.victim = server if self._fault.damages_files else self._choose_victim(server)
        fault = self._walker.new_fault(trigger, **self._fault.fields(self._walker, self.victim))
        self.units[self._name] = fault.unit
        return fault

    def _choose_victim(self, involved: str) -> str:
        random = self._walker.random
        candidates = (involved or self._subject, self._subject, random.choice(self._walker.members))
        return random.choices(candidates, (2, 3, 1))[0]

    def _early(self, most: int) -> int:
        """Draw a number up to `most`. It is log-uniform, because an activity may be shorter than expected."""
        return int((most + 1) ** self._walker.random.random())
