"""The last step of every teller: makes a story true in time, and says what is known about its faults."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import starmap
from math import inf

from msgspec.structs import replace

from splitbrain.nemesis.family import KILLS, STOPS
from splitbrain.nemesis.fault import Effect

from ..times import TimeFormat
from .causes import FAULTS, with_again
from .fault_steps import BLOCKING, Hit, end_of, holder, start_of
from .story import NO_FAULT, UNTRIED, Sentence, Story


@dataclass(frozen=True)
class Repeats:
    """What repeats have shown about the faults of a failure that was complete at the time `until`.

    `minimal` are the faults of a run from which shrinking could remove none; None for other runs. It keeps a fault
    after the failure if the failure gets another name without it, but that fault is no cause. `untried` are the
    numbers of faults that steps rest on without telling their starts.
    """

    clock: TimeFormat
    until: float = inf
    minimal: Sequence[Effect] | None = None
    untried: Collection[int] = ()

    @property
    def needed(self) -> list[Effect]:
        begun = [each for each in self.minimal or () if each.started is not None and each.started <= self.until]
        return sorted(begun, key=lambda each: each.started or 0)


def ended(draft: Story, faults: Sequence[Hit], repeats: Repeats | None = None) -> Story:
    """The story that a teller has drafted, with its steps in the order of time. `faults` are all those of the run."""
    repeats = repeats or Repeats(TimeFormat(0))
    steps = _with_starts(draft.sentences, faults)
    last = max((each.time for each in steps), default=0)
    told = [fault for fault in faults if any(_tells(each, fault) for each in steps)]
    ends = [(fault, end) for fault in told for end in _missing_ends(fault, faults, steps) if end.time <= last]
    steps = _with_halves(steps, [end.time for _, end in ends])
    # The starts are looked up first, because the end of one fault may have the time of another one's start.
    starts = {fault: next(each for each in steps if _tells(each, fault)) for fault, _ in ends}
    for fault, end in ends:
        steps = _with_end(steps, starts[fault], end)
    needs = tuple(dict.fromkeys((*(each.unit for each in repeats.needed), *draft.needs)))
    story = replace(draft, sentences=tuple(with_again(steps)), needs=needs)
    is_minimal = repeats.minimal is not None
    known = _all_needed(repeats, faults) if is_minimal else _on_faults(story, told, repeats)
    return replace(story, note=f"{known} {draft.note}".strip(), needs_no_fault=is_minimal and not needs)


def _with_starts(drafted: Sequence[Sentence], faults: Sequence[Hit]) -> list[Sentence]:
    """The steps with each fault at the failure's place, and without faults that began after the last other step."""
    last = max((each.time for each in drafted if not _begins_fault(each)), default=inf)
    steps = [each for each in drafted if each.time <= last]
    for fault in (each for each in faults if each.place and each.start <= last):
        steps = [each for each in steps if not (each.time == fault.start and _tells(each, fault))]
        steps.insert(sum(each.time <= fault.start for each in steps), start_of(fault))
    return steps


def _missing_ends(fault: Hit, faults: Sequence[Hit], steps: Sequence[Sentence]) -> Iterator[Sentence]:
    """The end of a cut, or the returns of the servers that the steps have stopped and not restarted."""
    if fault.family not in STOPS:
        yield from [end_of(fault)] if fault.family in BLOCKING and fault.stop is not None else []
        return
    named = {each.node for each in steps if _tells(each, fault)}
    restarts = {(each.node, each.time) for each in steps if _has_note(each, "restarts")}
    returning: dict[Hit, list[str]] = {}
    for server in (each for each in fault.targets if each in named or not named.issubset(fault.targets)):
        last = holder(fault, server, faults)
        if last.stop is not None and (server, last.stop) not in restarts:
            returning.setdefault(last, []).append(server)
    yield from starmap(end_of, returning.items())


def _with_halves(steps: Sequence[Sentence], ends: Sequence[int]) -> list[Sentence]:
    """The steps, in which a request and its answer stand apart if something that is told lies between them."""
    moments = [(time, -1) for time in ends] + [part.order for each in steps for part in each.halves or (each,)]
    kept: list[Sentence] = []
    moved: list[Sentence] = []
    for step in steps:
        if not _is_interrupted(step, steps, moments):
            kept.append(replace(step, halves=()))
            continue
        for half, marks in zip(step.halves, (step.marks[:1], step.marks[1:]), strict=True):
            shown = half.marks or marks
            part = replace(half, operation=step.operation, aside=step.aside, faults=step.faults, marks=shown)
            # An answer moves behind the other steps on its event, but the last step stays the last.
            is_movable = half.position is not None and half.order < steps[-1].order
            (moved if is_movable or half.order != step.order else kept).append(part)
    for part in moved:
        kept.insert(next((place for place, each in enumerate(kept) if _follows(each, part)), len(kept)), part)
    return kept


def _is_interrupted(step: Sentence, steps: Sequence[Sentence], moments: Sequence[tuple[int, int]]) -> bool:
    """Whether something is told between a request and its answer, or a later step brings about the answer."""
    if not step.halves:
        return False
    request, answer = step.halves
    causes = (each for each in steps if each.position is not None and not each.halves and each.order == answer.order)
    is_ahead = any(step.order < each.order for each in causes)
    return is_ahead or any(request.order < moment < answer.order for moment in moments)


def _follows(step: Sentence, half: Sentence) -> bool:
    """A step of the same time without a known event is a remark on the half, or a fault that the half has set off."""
    return step.time >= half.time if step.position is None else step.order > half.order


def _with_end(steps: Sequence[Sentence], start: Sentence, end: Sentence) -> list[Sentence]:
    """An end comes before the other steps of its time, but after its start. It is never the last step."""
    place = max(steps.index(start) + 1, sum(each.time < end.time for each in steps))
    end = replace(end, aside=start.aside)  # A crowded picture must not keep the start alone.
    is_told = any((each.time, each.text) == (end.time, end.text) for each in steps)
    return [*steps] if is_told or place == len(steps) else [*steps[:place], end, *steps[place:]]


def _tells(step: Sentence, fault: Hit) -> bool:
    """Whether the reader of the step knows that the fault is in force."""
    is_kill = fault.family in KILLS and step.time == fault.start and step.node in fault.targets
    is_meanwhile = fault.stop is None or step.time <= fault.stop
    is_named = fault.unit in step.faults or (_begins_fault(step) and not step.faults and step.time == fault.start)
    return (is_named and is_meanwhile) or (is_kill and _has_note(step, "killed"))


def _begins_fault(step: Sentence) -> bool:
    return any(mark.kind == "fault" for mark in step.marks)


def _has_note(step: Sentence, label: str) -> bool:
    return any(mark.kind == "note" and mark.label == label for mark in step.marks)


def _on_faults(story: Story, told: Sequence[Hit], repeats: Repeats) -> str:
    starts = [each for each in story.sentences if _begins_fault(each)]
    begun = [fault for fault in told if any(_tells(each, fault) for each in starts)]
    is_in_doubt = bool(repeats.untried) or any(not each.place and each.unit not in story.needs for each in begun)
    if placed := sum(bool(each.place) for each in told):
        others = " It is not known whether it needs the other faults." * is_in_doubt
        return f"Repeats have shown that the failure needs the fault{'s' * (placed > 1)} at that place.{others}"
    return UNTRIED * is_in_doubt


def _all_needed(repeats: Repeats, faults: Sequence[Hit]) -> str:
    """A kill ends with the restart, as in the history. Its effect lasts until the server is seen to be ready."""
    stops = {each.unit: each.stop for each in faults}
    names = [
        f"{each.family} {each.detail} ({repeats.clock.between(each.started, stops.get(each.unit, each.stopped))})"
        for each in repeats.needed
    ]
    if not names:
        return NO_FAULT
    if len(names) == 1:
        return f"One fault is needed: {names[0]}. Without it, this run does not fail in this way."
    last = "; ".join(names[-FAULTS:])
    which = f": {last}" if len(names) <= FAULTS else f", of which the last are {last}"
    return f"{len(names)} faults are needed{which}. Without any one, this run does not fail in this way."
