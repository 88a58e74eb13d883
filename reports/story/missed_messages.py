"""Explains why a value did not reach a server: the messages that were lost or late, and the faults behind that."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Effect, Unit

from ..times import TimeFormat
from .event_sentences import LATE, begins, capitalized, noun, value
from .steps import Step
from .story import Sentence, told_at
from .trace import Trace


class Fates:
    """What became of messages. `units` are the faults as they were carried out, `effects` when each was in force."""

    def __init__(self, trace: Trace, units: Sequence[Unit], effects: Sequence[Effect], clock: TimeFormat) -> None:
        self._trace = trace
        numbered = {unit.fault.unit: unit for unit in units}
        self._faults = [(numbered[effect.unit], effect) for effect in effects if effect.unit in numbered]
        self._clock = clock
        self.messages: set[int] = set()
        """The positions of the messages that were told of."""

    def of(self, operation: Operation, it: Value, last: Step) -> Iterator[Sentence]:
        """Why the server of the step `last` knew nothing of a value that the operation wrote, if that can be told."""
        server, what = last.node, value(operation, it)
        told = list(self._told(operation, it, last))
        fates = [fate for step, message in told for fate in self._trace.fates(step, server, message)]
        self.messages |= {fate.position for fate in fates}
        if not told:
            if self._trace.is_readable:
                yield self._nearer(operation, it, last) or self._unsent(operation, what, last)
            return
        came = next((fate for fate in fates if fate.kind == "deliver" and fate.position < last.position), None)
        if came is not None:
            has = "" if self._trace.has_programs else f" with {what}"
            text = f"{server} {begins(came, self._trace)}{has}, and does not store {'it' if has else what}"
            yield told_at(came, text)
        else:
            yield self._fate(*told[0], server, self._lost(told[1:], server), what, last)

    def of_request(self, operation: Operation, last: Step) -> Iterator[Sentence]:
        """Why the server of the step `last` had not heard of a request that writes no value, such as a delete."""
        begun = self._trace.invoked(operation)
        if begun is None or any(step.position < last.position for step in self._trace.led_to(begun, last.node)):
            return
        for node in self._trace.servers:
            for step in self._trace.led_to(begun, node):
                told = [message for dst, message in step.sends if dst == last.node]
                if told:
                    yield self._fate(step, told[0], last.node, 0, f"the {operation.f} of {begun.node}", last)
                    return

    def _nearer(self, operation: Operation, it: Value, last: Step) -> Sentence | None:
        """What became of the first message that was to tell another server, which never heard of it either."""
        for node in self._trace.servers:
            told = list(self._told(operation, it, last, node))
            fates = (fate for step, message in told for fate in self._trace.fates(step, node, message))
            if any(fate.kind == "deliver" and fate.position < last.position for fate in fates):
                continue
            if told and node != last.node and not self._trace.knows(node, operation.key, it, last.position):
                found = self._fate(*told[0], node, self._lost(told[1:], node), value(operation, it), last)
                return replace(found, text=f"{found.text}; no server sends it to {last.node}")
        return None

    def _unsent(self, operation: Operation, what: str, last: Step) -> Sentence:
        """That nobody sent the value. It also says if the link was cut from the server that acknowledged it."""
        sentence = told_at(last, f"No server sends {what} to {last.node}")
        for step in self._trace.route(operation)[-1:]:
            link = step.node, last.node
            for unit in self._in_force(step.time, *link):
                if unit.fault.family == "partition" and link in unit.grudge:
                    cut = f"; the link from {step.node} to {last.node} was cut when {step.node} answered"
                    return replace(sentence, text=sentence.text + cut, faults=(unit.fault.unit,))
        return sentence

    def _lost(self, messages: Sequence[tuple[Step, object]], server: str) -> int:
        """The number of these messages to the server that were lost."""
        return sum(any(fate.kind == "drop" for fate in self._trace.fates(step, server, it)) for step, it in messages)

    def _fate(self, step: Step, message: object, server: str, later: int, what: str, last: Step) -> Sentence:
        """What became of a message to a server, of which `later` successors were lost too."""
        carried = capitalized(f"{noun(message)} with {what} from {step.node} to {server}")
        fate = next((each for each in self._trace.fates(step, server, message) if each.kind != "hold"), None)
        if fate is not None:
            self.messages.add(fate.position)
        if fate is None or fate.kind != "drop":
            late = "" if fate is None else f": it arrives at {self._clock.at(fate.time)}"
            is_late = fate is not None and fate.time - fate.sent >= LATE
            slowed = self._in_force(step.time, step.node, server) if is_late else ()
            text = f"{carried} is still on its way{late}" if late else f"{carried} has not arrived"
            return replace(told_at(last, text), faults=tuple(one.fault.unit for one in slowed))
        again = "" if not later else ", and so is a later one" if later == 1 else f", and so are {later} later ones"
        before = self._trace.before(server, fate.position)
        if before is not None and before.kind == "kill":
            why, faults = f": {server} is down", self.kills(fate)
        else:
            units = [unit for unit in self._in_force(fate.time, fate.src, server) if (fate.src, server) in unit.grudge]
            cuts = [unit.fault.unit for unit in units if unit.fault.family == "partition"]
            faults = tuple(cuts or (unit.fault.unit for unit in units if unit.fault.family == "messages.loss"))
            why = f": the link from {fate.src} to {server} is cut" if cuts else " (messages.loss)" if faults else ""
        text = f"{carried} is lost{again}{why}"
        return replace(told_at(fate, text), faults=faults)

    def kills(self, step: Step) -> tuple[int, ...]:
        """The faults that have the node of the step down."""
        return tuple(
            unit.fault.unit
            for unit, effect in self._faults
            if unit.fault.family in KILLS and step.node in unit.nodes and active(effect, step.time)
        )

    def _told(
        self, operation: Operation, it: Value, last: Step, server: str | None = None
    ) -> Iterator[tuple[Step, object]]:
        """The messages to a server that tell of the value, up to the step `last`, each with the step that sent it.

        The server is that of the step if none is given.
        """
        begun = self._trace.invoked(operation)
        first = 0 if begun is None else begun.position
        client = [begun.node] if begun and self._trace.quorum(operation) else []  # It replicates the value itself.
        steps = (
            step for node in (*self._trace.servers, *client) for step in self._trace.of(node, first, last.position)
        )
        for step in sorted(steps, key=lambda step: step.position):
            yield from (
                (step, message)
                for dst, message in step.sends
                if dst == (server or last.node) and self._trace.tells(message, operation.key, it)
            )

    def _in_force(self, time: int, src: str, dst: str) -> Iterator[Unit]:
        """The faults that acted on a link, or on the node at its end."""
        for unit, effect in self._faults:
            if active(effect, time) and ((src, dst) in unit.grudge or dst in unit.nodes):
                yield unit


def active(effect: Effect, time: int) -> bool:
    """Whether the fault was in force at the time."""
    return effect.started is not None and effect.started <= time and (effect.stopped is None or time <= effect.stopped)
