"""The steps that a story must not omit: faults, lost messages, kills, the last failover, and exceptions."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster import PRIMARY_ROLES
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Effect

from ..faults import fault_sentence
from .event_sentences import kind
from .events import Narrator
from .marks import anchor
from .missed_messages import active
from .services import is_control
from .story import Mark, Sentence, told_at

FAULTS: Final = 3
LOSSES: Final = 2
"""Maximum number of sentences on faults, and on lost messages."""

_NETWORK: Final = re.compile(r"Connection|Timeout|IncompleteRead|BrokenPipe|OSError|EOFError|HTTP")


def omitted(narrator: Narrator, told: Sequence[Sentence], faults: Sequence[Effect], until: int) -> list[Sentence]:
    """Sentences on these faults and on other causes up to a time, as far as the story does not have them yet."""
    began = sorted(_faults(narrator, told, faults, until), key=lambda each: each.time)[-FAULTS:]
    return [*began, *_losses(narrator, told, faults, until), *_failover(narrator, told, began), *_bugs(narrator, until)]


def kills_before(narrator: Narrator, told: Sequence[Sentence]) -> Iterator[Sentence]:
    """The kill before each restart of the story, unless the story has it."""
    steps = [step for each in told if (step := anchor(narrator, each))]
    for restart in (step for step in steps if step.kind == "start" and step.subject):
        kill = narrator.trace.killed(restart.node, 0, restart.position)
        if kill is not None and all((step.kind, step.time) != ("kill", kill.time) for step in steps):
            yield told_at(kill, narrator.brief(kill))


def exceptions(narrator: Narrator, operations: Sequence[Operation]) -> Iterator[Sentence]:
    """For each operation, the first exception that arose in a server's code while it served it, caught or not."""
    trace = narrator.trace
    for operation in operations:
        begun, route = trace.invoked(operation), trace.route(operation)
        if begun is None or not route:
            continue
        caused = (step for step in trace.led_to(begun, route[-1].node) if step.position <= route[-1].position)
        step = min((step for step in (*route, *caused) if step.errors), key=lambda step: step.position, default=None)
        if step is not None:
            yield told_at(step, f"While it serves {begun.node}, {step.node} raises {step.errors[0]}")


def of_fault(time: int, family: str, targets: str, units: tuple[int, ...]) -> Sentence:
    """The sentence on the start of a fault."""
    text = fault_sentence(family, targets)
    label = f"{family} {targets.partition(' (')[0]}".strip()
    mark = Mark(time=time, kind="fault", node=targets if targets.isidentifier() else "", label=label, text=text)
    return Sentence(time=time, node="", text=text, faults=units, marks=(mark,))


def with_again(faults: Iterable[Sentence]) -> Iterator[Sentence]:
    """The sentences on faults, in which one that equals an earlier one says so: `n1 is killed again`."""
    told = set()
    for each in faults:
        what, colon, targets = each.text.partition(":")
        is_repeat = each.text in told and not each.node and not re.search(r"again$|, and |`| ends$|continues?$", what)
        yield replace(each, text=f"{what} again{colon}{targets}") if is_repeat else each
        told.add(each.text)


def _faults(narrator: Narrator, told: Sequence[Sentence], faults: Sequence[Effect], until: int) -> Iterator[Sentence]:
    """The start of each fault. A kill is left out if the story has it already."""
    kills = {step.time for each in told if (step := anchor(narrator, each)) and step.kind == "kill"}
    for effect in faults:
        began = effect.started
        if began is not None and began <= until and not (effect.family in KILLS and began in kills):
            sentence = of_fault(began, effect.family, effect.detail or " ".join(effect.targets), (effect.unit,))
            # An event may have triggered the kill, and then has the same time.
            kill = next((step for step in narrator.trace.kills if step.time == began and effect.family in KILLS), None)
            if kill is not None:
                marks = tuple(replace(mark, position=kill.position) for mark in sentence.marks)
                sentence = replace(sentence, position=kill.position, marks=marks)
            yield sentence


def _bugs(narrator: Narrator, until: int) -> Iterator[Sentence]:
    """The first exception that ended a task of a server, unless it is one of the network. Asyncio only logs it."""
    trace = narrator.trace
    steps = trace.steps[: trace.at(until) + 1] if trace.has_programs else ()
    failed = (step for step in steps if step.uncaught and step.node in trace.servers)
    for step in islice((step for step in failed if not _NETWORK.match(step.uncaught)), 1):
        yield told_at(step, f"{step.node} raises {step.uncaught}")


def _losses(narrator: Narrator, told: Sequence[Sentence], faults: Sequence[Effect], until: int) -> Iterator[Sentence]:
    """The first lost message of the kinds that are rarest in the run. Heartbeats are lost too, but are repeated."""
    trace = narrator.trace
    if any(" is lost" in each.text for each in told):
        return
    faults = [fault for fault in faults if all(fault.unit not in each.faults for each in told)]
    steps = trace.steps[: trace.at(until) + 1]
    drops = (step for step in steps if step.kind == "drop" and not is_control(step.subject))
    lost = [step for step in drops if any(active(fault, step.time) for fault in faults)]
    frequency = Counter(kind(step.subject) for step in trace.steps if step.kind in ("deliver", "drop"))
    first = {kind(step.subject): step for step in reversed(lost)}
    rarest = sorted(first, key=frequency.__getitem__)[:LOSSES]
    for name in (each for each in rarest if frequency[each] <= 3 * frequency[rarest[0]]):
        link = first[name].src, first[name].node
        more = sum((kind(step.subject), step.src, step.node) == (name, *link) for step in lost) - 1
        others = "" if not more else ", and so is a later one" if more == 1 else f", and so are {more:,} later ones"
        yield told_at(first[name], narrator.brief(first[name]) + others)


def _failover(narrator: Narrator, told: Sequence[Sentence], faults: Sequence[Sentence]) -> Iterator[Sentence]:
    """The last step in which a server took over as leader, since the story began."""
    trace = narrator.trace
    first, last = min(each.time for each in (*told, *faults)), trace.at(told[-1].time)
    group = trace.groups.get(told[-1].node)
    led: dict[str | None, str] = {}
    found = None
    for step in trace.steps[: last + 1]:
        if step.role in PRIMARY_ROLES and step.role != trace.role(step.node, step.position - 1):
            its = trace.groups.get(step.node)
            if led.get(its, step.node) != step.node and step.time >= first and group in (its, None):
                found = step
            led[its] = step.node
    if found is not None and not any(f"becomes {found.role}" in each.text for each in told):
        yield told_at(found, f"{found.node} becomes {found.role}")
