"""Explains the failure of a simulated run. Repeats the run with every step recorded, and finds the needed faults."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace as replace_data
from itertools import islice
from math import inf
from time import monotonic, process_time
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.record import RunRecord
from splitbrain.reports.story.account import Account
from splitbrain.reports.story.causes import FAULTS
from splitbrain.reports.story.details import detailed
from splitbrain.reports.story.ending import Repeats, ended
from splitbrain.reports.story.events import Narrator
from splitbrain.reports.story.fault_steps import hits_of
from splitbrain.reports.story.interleaved import in_vain
from splitbrain.reports.story.missed_messages import Fates
from splitbrain.reports.story.repeated_changes import lost_answer, repeats
from splitbrain.reports.story.sketch import sketch
from splitbrain.reports.story.stall import before_the_return, last_round, memories, waiting
from splitbrain.reports.story.steps import LastState, Step
from splitbrain.reports.story.story import Sentence, Story, shortened
from splitbrain.reports.story.suspects import named_operations, proven
from splitbrain.reports.story.trace import Trace
from splitbrain.reports.story.walk import back_from
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.violation import HANDOUT
from splitbrain.reports.words import plain, show
from splitbrain.support.lists import listed
from splitbrain.support.units import MILLISECOND, SECOND

from ..driving.preparation import Prepared
from ..judging.live_check import Watch
from ..worlds.simulated.programs import Programs
from ..worlds.world import InspectedWorld
from .rerun import observed
from .trials import Trials

SECONDS: Final = 10.0
"""How much processor time the search for a story may take. A second try and the wording get half as much each."""

PATIENCE: Final = 30.0
"""Limit in seconds of real time, for nodes that run in other processes."""

MOST_EVENTS: Final = 500_000
"""A run with more events is not repeated, because the repeat would not end in time."""

WATCHED, WATCHED_OF_SERVICES = 5_000, 2_000
"""Number of events before a violation for which states are recorded. Each copy of a state costs its size."""

LEAST_WATCHED: Final = 200
"""The same in a second try, if the states were too large."""

AFTER: Final = 300 * MILLISECOND
"""Time for which events are still of interest after a violation."""

NO_TIME: Final = "There was no time left to find out how it came about."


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
        events: int = 0,
    ) -> None:
        self._prepared = prepared
        self._record = record
        self._history = history
        self._verdicts = [verdict for verdict in verdicts if verdict.validity is Validity.INVALID]
        self._events = events
        platform = prepared.deployment.platform
        self._is_service = isinstance(platform, Programs)
        self._patience = inf if platform is None or self._is_service else PATIENCE
        self._until = monotonic() + min(inf if seconds is None else seconds, self._patience)
        self._most = process_time() + SECONDS
        self._keys: tuple[Value, ...] = ()
        self._end = 0
        self._spared: set[int] = set()
        self._culprit: Operation | None = None
        self._last_states: tuple[LastState, ...] = ()
        self.steps: tuple[Step, ...] = ()
        """The steps of the observed run, once a repeat was equal to the run."""
        self.equal: bool | None = None
        """Whether the repeat was equal to the run; None until one has ended."""

    def story(self, *, tried: bool = True, minimal: bool = False) -> Story | None:
        """The steps that led to the first violation; None if nothing can be said of it.

        With `tried`, the run is repeated without each fault that the story names, to find out whether it is needed.
        `minimal` says that shrinking has shown all faults to be needed. If the time is over first, the story has only
        the operations and the faults.
        """
        most = WATCHED_OF_SERVICES if self._is_service else WATCHED
        for watched in (most, LEAST_WATCHED) if self._events <= MOST_EVENTS else ():
            try:
                return self._story(tried, minimal, watched)
            except OutOfTimeError:
                self._most = process_time() + SECONDS / 2
        plain_story = sketch(self._history, self._verdicts, None) or Story(sentences=())
        return replace(plain_story, note=f"{NO_TIME} {plain_story.note}".strip())

    def _story(self, tried: bool, minimal: bool, watched: int) -> Story | None:
        prepared = self._prepared
        stops = prepared.test.stop_on_violation
        watch = Watch(prepared.workload.checkers, bool(prepared.system.monitors)) if stops else None
        suspects = [*proven(self._verdicts, self._history), *named_operations(self._verdicts, self._history)]
        world, summary = observed(prepared, watch, self._wait, self._windows(suspects, watched), self._look_at_the_end)
        seen = world.record()
        self.equal = seen.trace.hash == self._record.event_log
        if not self.equal:
            return Story(
                sentences=(),
                note="The cause is not known, because a repeat of the run differed. `splitbrain replay` shows where.",
            )
        self.steps = world.steps
        deployment = prepared.deployment
        since = self._stalled_since()
        steps = self.steps if since is None else before_the_return(self.steps, deployment.servers)
        trace = Trace(steps, tuple(deployment.servers), deployment.groups)
        evidence = [each for first in suspects[:1] for each in first.operations]
        keys = (show(each.input if each.key is None else each.key) for each in evidence)
        named = (word for verdict in self._verdicts for word in re.findall(r'"\w+"', verdict.reason.partition(";")[0]))
        words = " ".join((*keys, *named, *(what for _, _, what in islice(self._seen(), 1))))
        narrator, clock = Narrator(trace, words, self._wait), TimeFormat(self._record.started_at)
        found = self._told(narrator, Fates(trace, summary.units, seen.effects, clock))
        if not found.sentences:
            return None
        found = self._with_repeat(found, trace)
        shown = Repeats(clock, self._complete_at(evidence), seen.effects if minimal else None)
        found = replace(found, needs=tuple(each.unit for each in shown.needed))
        is_steered = prepared.test.trace or prepared.workload.script
        if tried and not is_steered and (self._verdicts or self._record.findings or self._record.crashes):
            found = self._confirmed(found, seen.effects, minimal)
        self._most, self._until = process_time() + SECONDS / 2, monotonic() + self._patience
        away = self._last_absence(seen.effects)
        needed = [each for each in seen.effects if each.unit in found.needs or each is away]
        untried = [] if minimal else [each for each in self._in_story(found, seen.effects) if each not in needed]
        found = replace(found, needs=tuple(each.unit for each in needed), states=memories(self._last_states))
        closing = [] if since is None else waiting(trace, self._last_states, since, self._record.ended_at, clock)
        last_steps = [] if since is None else last_round(trace, self._record.ended_at - SECOND)
        draft = detailed(found, narrator, self._history, evidence, [*needed, *untried], self._end, closing, last_steps)
        return ended(draft, hits_of(self._history), replace_data(shown, untried=[each.unit for each in untried]))

    def _windows(self, suspects: Sequence[Evidence], watched: int) -> list[tuple[float, float]]:
        """The times in which state changes may explain the failure: up to the last violation that may be told."""
        ended = self._record.ended_at
        span = ended * watched / self._events if self._events else inf
        operations = [each for evidence in suspects for each in evidence.operations]
        ends = [each.completed or each.invoked for each in operations]
        ends += [time for _, time, _ in islice(self._seen(), 1)]
        since = self._stalled_since()
        if since is not None:
            reach = SECOND if span >= ended else round(min(AFTER, span / 8))
            self._end = since + reach
            return [(0, inf)] if span >= ended else [(since - reach / 2, since + reach), (ended - reach, inf)]
        last = max(ends, default=ended)
        return [(min((each.invoked for each in operations), default=last) - span, last + AFTER)]

    def _stalled_since(self) -> int | None:
        """When the wait began, if the failure is that a client was not served in the end."""
        if self._verdicts or any(not crash.excuse for crash in self._record.crashes):
            return None
        waits = self._unanswered() if self._record.findings else self._unserved()
        if waits is None and any(finding.monitor == HANDOUT for finding in self._record.findings):
            faults = (time for each in self._record.effects for time in (each.started, each.stopped) if time)
            return max((time for time in faults if time < self._record.ended_at), default=0)
        return None if waits is None else waits.invoked

    def _look_at_the_end(self, world: InspectedWorld) -> None:
        if self._stalled_since() is not None:
            self._last_states = world.last_states()

    def _in_story(self, story: Story, effects: Sequence[Effect]) -> list[Effect]:
        """The faults that were in force during the story of a chosen test, unless trials have spared them."""
        if not self._prepared.test.requests:
            return []
        first, last = story.sentences[0].time, story.sentences[-1].time
        hits = [each for each in effects if each.count and each.started is not None and each.started <= last]
        hits = [each for each in hits if each.unit not in self._spared]
        named = {fault for each in story.sentences for fault in each.faults}
        during = [each for each in hits if each.unit in named or each.stopped is None or each.stopped >= first]
        return hits if len(hits) <= FAULTS else [each for each in during if each.unit in named] or during

    def _complete_at(self, evidence: Sequence[Operation]) -> float:
        """The time after which no fault can be a cause. A stall has none."""
        if self._culprit is not None:
            return max(each.completed or each.invoked for each in (self._culprit, *evidence))
        is_inner = not self._verdicts and self._stalled_since() is None
        return next((time for _, time, _ in self._seen() if is_inner), inf)

    def _wait(self) -> None:
        if monotonic() > self._until or process_time() > self._most:
            raise OutOfTimeError

    def _with_repeat(self, story: Story, trace: Trace) -> Story:
        """The story with the latest operation on its key that was carried out again, if there is one."""
        *earlier, final = story.sentences
        concerned = [each for each in self._history.operations if not self._keys or each.key in (None, *self._keys)]
        last = trace.before(final.node, trace.at(final.time))
        repeat = None if last is None else next(repeats(trace, concerned, last), None)
        if repeat is None:
            return story
        others = [each for each in earlier if each.repeats != repeat.repeats]
        others = [each for each in others if each.position != repeat.position or each.operation is not None]
        operation = next(each for each in concerned if each.index == repeat.repeats)
        lost = lost_answer(trace, operation, repeat.position or 0)
        return replace(story, sentences=(*shortened([*others, *lost, repeat], 1), final))

    def _told(self, narrator: Narrator, fates: Fates) -> Story:
        trace = narrator.trace
        account = Account(trace, fates)
        for evidence in proven(self._verdicts, self._history):
            if told := account.of(evidence):
                self._keys = (evidence.key,) if evidence.key is not None else ()
                index = {operation.index: operation for operation in self._history.operations}
                self._culprit = index.get(evidence.culprit)
                return Story(sentences=self._with_invariant(told, narrator), messages=account.messages)
        if (unanswered := self._unanswered()) is not None and (told := in_vain(trace, unanswered)):
            return Story(sentences=told)
        for node, time, what in self._seen():
            story = back_from(narrator, node, time, what)
            if story.sentences:
                return story
        for evidence in named_operations(self._verdicts, self._history):
            if told := account.of(evidence):
                return Story(sentences=told, messages=account.messages)
        if (unserved := self._unserved()) is None:
            return Story(sentences=())
        return Story(sentences=in_vain(trace, unserved))

    def _unanswered(self) -> Operation | None:
        """The first operation without an answer of the client that a lab case blames."""
        blamed = {finding.node for finding in self._record.findings if self._prepared.workload.script}
        return next((each for each in self._history.operations if each.node in blamed and each.outcome == "info"), None)

    def _unserved(self) -> Operation | None:
        """If the system did not recover, the first request that it did not serve in time."""
        since = self._record.liveness.since
        if since is None:
            return None
        return next((each for each in self._history.operations if each.invoked >= since and each.outcome != "ok"), None)

    def _last_absence(self, effects: Sequence[Effect]) -> Effect | None:
        """The fault after the heal during or after which clients were not served, if that is the failure."""
        absences = self._record.absences(effects)
        return absences[-1] if absences and not self._verdicts else None

    def _with_invariant(self, told: tuple[Sentence, ...], narrator: Narrator) -> tuple[Sentence, ...]:
        """The sentences, with the first invariant that was broken before clients could see anything."""
        first = min(self._record.findings, default=None, key=lambda finding: finding.time)
        if first is None or first.time > told[-1].time:
            return told
        step = narrator.trace.before(first.node, narrator.trace.at(first.time))
        done = "" if step is None else f"{narrator.brief(step)}. "
        text = f"{done}The invariant {first.name} breaks: {plain(first.sentence)}"
        broken = Sentence(time=first.time, node=first.node, text=text, position=None if step is None else step.position)
        return (*shortened([*told[:-1], broken], 1), told[-1])

    def _seen(self) -> Iterator[tuple[str, int, str]]:
        """Where and when something else went wrong, and what."""
        yield from ((crash.node, crash.time, crash.sentence) for crash in self._record.crashes if not crash.excuse)
        yield from ((finding.node, finding.time, finding.sentence) for finding in self._record.findings)

    # Which faults matter

    def _confirmed(self, story: Story, injected: Sequence[Effect], minimal: bool) -> Story:
        """Leave out what is aside and speaks of faults that do not matter; say which do, and since when it was lost."""
        found, effects = story.sentences, {effect.unit: effect for effect in injected}
        named = [] if minimal else sorted({fault for each in found for fault in each.faults})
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
        spared = self._spared = {fault for fault, does in matters.items() if does is False}
        kept = (replace(each, faults=tuple(fault for fault in each.faults if fault not in spared)) for each in found)
        left = [now for now, old in zip(kept, found, strict=True) if now.faults == old.faults or not now.aside]
        note = " ".join(filter(None, (story.note, *_said(matters, effects), *notes)))
        needs = (*story.needs, *(fault for fault in matters if fault not in spared))
        return replace(story, sentences=tuple(left), note=note, lost=lost, needs=needs)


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
