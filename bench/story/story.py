"""Explains the failure of a simulated run. Repeats the run with every step recorded, and finds the needed faults."""

from collections.abc import Iterator, Mapping, Sequence
from math import inf
from time import monotonic, process_time
from typing import Final

from msgspec.structs import replace

from ...checkers.verdict import Validity, Verdict
from ...histories.history import History
from ...histories.operation import Operation, Value
from ...nemesis.fault import Effect
from ...reports.record import RunRecord
from ...reports.story.account import Account
from ...reports.story.event_sentences import listed
from ...reports.story.interleaved import in_vain
from ...reports.story.missed_messages import Fates
from ...reports.story.steps import Step
from ...reports.story.story import Sentence, Story, shortened
from ...reports.story.suspects import named_operations, proven
from ...reports.story.trace import Trace
from ...reports.story.walk import back_from, breaks
from ...reports.words import Clock, plain
from ..driver import event_log_of
from ..judging.watch import Watch
from ..preparation import Prepared
from ..runner import Summary
from ..worlds.simulated.world import Simulation
from .rerun import observed
from .trials import Trials

SECONDS: Final = 10.0
"""How much processor time the search for a story may take."""


class OutOfTimeError(Exception):
    """There was no time left."""


class Inquiry:
    """The search for the story of one run, for so many seconds at most: None for as long as it takes."""

    def __init__(
        self,
        prepared: Prepared,
        record: RunRecord,
        history: History,
        verdicts: Sequence[Verdict],
        seconds: float | None,
    ) -> None:
        self._prepared = prepared
        self._record = record
        self._history = history
        self._verdicts = [verdict for verdict in verdicts if verdict.validity is Validity.INVALID]
        self._until = inf if seconds is None else monotonic() + seconds
        self._most = process_time() + SECONDS
        self._keys: tuple[Value, ...] = ()
        self._culprit: Operation | None = None
        self.steps: tuple[Step, ...] = ()
        """The steps of the observed run, once there was one that was the same."""

    def story(self, *, tried: bool = True) -> Story | None:
        """What led to the first violation; None if nothing can be said of it.

        `tried` has the run repeated without each fault that is named, to tell whether the fault matters.
        """
        if self._record.grade not in ("invalid", "crashed"):
            return None
        prepared = self._prepared
        stops = prepared.test.stop_on_violation
        watch = Watch(prepared.workload.checkers, bool(prepared.system.monitors)) if stops else None
        try:
            world, summary = observed(prepared, watch, self._wait)
        except OutOfTimeError:
            return Story(sentences=(), note="There was no time left to find out how it came about.")
        if event_log_of(world) != self._record.event_log:
            return Story(
                sentences=(),
                note="That is not known: run once more, the test did not do the same. `splitbrain replay` shows where.",
            )
        found = self._told(world, summary)
        self.steps = world.steps
        if not found.sentences:
            return None
        can_fail_again = self._verdicts or self._record.findings or self._record.crashes
        return (
            self._confirmed(found, world)
            if tried and can_fail_again and not (prepared.test.trace or prepared.workload.script)
            else found
        )

    def _wait(self) -> None:
        if monotonic() > self._until or process_time() > self._most:
            raise OutOfTimeError

    def _told(self, world: Simulation, summary: Summary) -> Story:
        deployment = self._prepared.deployment
        trace = Trace(world.steps, tuple(deployment.servers), deployment.groups)
        account = Account(trace, Fates(trace, summary.units, world.effects, Clock()))
        for evidence in proven(self._verdicts, self._history):
            if told := account.of(evidence):
                self._keys = (evidence.key,) if evidence.key is not None else ()
                index = {operation.index: operation for operation in self._history.operations}
                self._culprit = index.get(evidence.culprit)
                return Story(sentences=self._with_invariant(told, trace), messages=account.messages)
        for node, time, what in self._seen():
            story = back_from(trace, node, time, what)
            if story.sentences:
                return story
        for evidence in named_operations(self._verdicts, self._history):
            if told := account.of(evidence):
                return Story(sentences=told, messages=account.messages)
        return Story(sentences=self._unserved(trace))

    def _unserved(self, trace: Trace) -> tuple[Sentence, ...]:
        """What became of the first request after the heal that nobody answered, if that is what is wrong."""
        if not self._record.liveness.promised or self._record.liveness.met:
            return ()
        healed = self._record.healed_at or 0
        waiting = (each for each in self._history.operations if each.outcome == "info" and each.invoked >= healed)
        first = next(waiting, None)
        return () if first is None else in_vain(trace, first)

    def _with_invariant(self, told: tuple[Sentence, ...], trace: Trace) -> tuple[Sentence, ...]:
        """The sentences, with the first invariant that was broken before clients could see anything."""
        first = min(self._record.findings, default=None, key=lambda finding: finding.time)
        if first is None or first.time > told[-1].time:
            return told
        text = f"{breaks(trace, first.node, first.time)}the invariant {first.monitor} breaks: {plain(first.sentence)}"
        return (*shortened([*told[:-1], Sentence(time=first.time, node=first.node, text=text)], 1), told[-1])

    def _seen(self) -> Iterator[tuple[str, int, str]]:
        """Where and when something else went wrong, and what."""
        yield from ((crash.node, crash.time, crash.sentence) for crash in self._record.crashes if not crash.excuse)
        yield from ((finding.node, finding.time, finding.sentence) for finding in self._record.findings)

    # Which faults matter

    def _confirmed(self, story: Story, world: Simulation) -> Story:
        """Leave out what is aside and speaks of faults that do not matter; say which do, and since when it was lost."""
        found, effects = story.sentences, {effect.unit: effect for effect in world.effects}
        named = sorted({fault for each in found for fault in each.faults})
        told = (found[0].time, found[-1].time)
        trials = Trials(
            self._prepared, self._record, self._verdicts, self._keys, told, self._culprit, self._until, self._wait
        )
        matters: dict[int, bool | None] = {}
        notes: list[str] = []
        lost = None
        try:
            for fault in named:
                matters[fault] = trials.takes(effects[fault])
            lost = trials.lost_since(sorted({each.time for each in found[:-1]}))
        except OutOfTimeError:
            if len(matters) < len(named):
                notes.append("There was no time left to repeat the run without each of these faults.")
        spared = {fault for fault, does in matters.items() if does is False}
        kept = (replace(each, faults=tuple(fault for fault in each.faults if fault not in spared)) for each in found)
        left = [now for now, old in zip(kept, found, strict=True) if now.faults == old.faults or not now.aside]
        return replace(story, sentences=tuple(left), note=" ".join((*_said(matters, effects), *notes)), lost=lost)


def _said(matters: Mapping[int, bool | None], effects: Mapping[int, Effect]) -> Iterator[str]:
    """Which faults are needed for the failure, and which are not, in sentences."""

    def those(does: bool | None) -> str:
        faults = [fault for fault, it in matters.items() if it is does]
        names = [f"fault {fault} ({effects[fault].family} {effects[fault].detail})" for fault in faults]
        return listed(names) if names else ""

    def it(faults: str) -> str:
        return "them" if " and " in faults else "it"

    if faults := those(True):
        need = "is" if " and " not in faults else "are"
        yield (
            f"{faults[0].upper()}{faults[1:]} {need} needed for this failure: when the run is repeated with "
            f"other message delays, most repeats fail with {it(faults)} and most pass without {it(faults)}."
        )
    if faults := those(None):
        yield (
            f"Without {faults} this run passes. The message delays matter too: with other delays most repeats pass, "
            f"even with {it(faults)}."
        )
    if faults := those(False):
        yield f"Without {faults} the run fails too, perhaps for another reason."
