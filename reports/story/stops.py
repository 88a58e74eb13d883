"""Makes the steps on stopped servers exact: where in its work a server was stopped, and when its power failed."""

import re
from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.nemesis.fault import Effect

from ..sites import faults_at_place
from .causes import of_fault
from .fault_steps import ENDS
from .story import MOST, UNTRIED, Sentence, Story


def with_steps_at_place(story: Story, effects: Sequence[Effect], blamed: int) -> Story:
    """The story with a step for each of the last `blamed` faults at points, which are the failure's place."""
    faults, suffice = faults_at_place(effects, blamed)
    if not (faults and story.sentences):
        return story
    *steps, final = story.sentences
    placed = []
    for fault in [each for each in faults if (each.started or 0) <= final.time][-MOST // 2 :]:
        told = next((each for each in steps if _tells(each, fault)), None)
        placed.append(_at_place(told or of_fault(fault.started or 0, fault.family, fault.detail, (fault.unit,)), fault))
        steps = [each for each in steps if each is not told]
    while len(steps) + len(placed) >= MOST:
        steps.remove(min(steps, key=lambda each: not each.aside))
    sentences = (*sorted((*steps, *placed), key=lambda each: each.time), final)
    note = story.note
    if suffice and placed and not story.needs:
        others = " It is not known whether it needs the other faults." * any(map(_begins_fault, steps))
        needed = f"Repeats have shown that the failure needs the fault{'s' * (len(faults) > 1)}"
        note = " ".join(f"{needed} at that place.{others} {note.replace(UNTRIED, '')}".split())
    return replace(story, sentences=sentences, note=note)


def at_power_failures(story: Story, failures: Sequence[tuple[Effect, int]]) -> Story:
    """The story with each power failure at its time. The fault begins earlier, and the server answers until then."""
    if not (failures and story.sentences):
        return story
    *earlier, final = story.sentences
    steps = []
    for step in earlier:
        time = next((time for fault, time in failures if _tells(step, fault)), None)
        if time is None:
            steps.append(step)
        elif time <= final.time:
            steps.append(replace(step, time=time, marks=tuple(replace(mark, time=time) for mark in step.marks)))
    return replace(story, sentences=(*sorted(steps, key=lambda each: each.time), final))


def _at_place(step: Sentence, fault: Effect) -> Sentence:
    """Such as: n1 is killed after it removed `log`, and before it renamed `new` to `snapshot`."""
    place = fault.place
    assert place is not None
    where = f"{'during its recovery, ' * place.in_recovery}{place.words}"
    if len(fault.targets) > 1:
        where = re.sub(r"\b(its)\b|\bit\b", lambda found: place.server + "'s" * bool(found[1]), where, count=1)
    stop, also, loss = step.text.partition(", and ")
    return replace(step, text=f"{stop.removesuffix(' again')} {where}{also}{loss}", aside=False)


def _tells(step: Sentence, fault: Effect) -> bool:
    return _begins_fault(step) and fault.unit in step.faults


def _begins_fault(step: Sentence) -> bool:
    return any(mark.kind == "fault" and not mark.label.startswith(ENDS) for mark in step.marks[:1])
