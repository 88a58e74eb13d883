"""Completes the outline of a story with state changes, faults, the relevant events and the marks of its picture."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from ...histories.history import History
from ...histories.operation import Operation
from ...nemesis.family import KILLS
from ...nemesis.fault import Effect
from ..faults import fault_sentence
from .event_sentences import with_request
from .events import Narrator, is_nested
from .marks import anchor, with_marks
from .relevance import ranked
from .state_changes import fields_of, place
from .steps import Step
from .story import Mark, Sentence, Story, shortened

MOST_EVENTS: Final = 30

ENOUGH: Final = 7
"""Sentences on state changes are added to a story until it has this many sentences."""

ADDED: Final = 3
"""Maximum number of sentences that are added on state changes, and on faults."""


def detailed(
    story: Story,
    narrator: Narrator,
    history: History,
    evidence: Sequence[Operation],
    needed: Sequence[Effect],
    until: int = 0,
) -> Story:
    """The story with its details. `evidence` has the operations that show the violation, `needed` its faults.

    Events are chosen up to the last sentence, or up to the time `until` if that is later.
    """
    trace, final = narrator.trace, story.sentences[-1]
    by_index = {each.index: each for each in history.operations}
    concerned = [by_index[each.operation] for each in story.sentences if each.operation in by_index]
    last = anchor(narrator, final) or trace.steps[trace.at(final.time)]
    nodes = {each.node for each in story.sentences if not each.aside} | narrator.named_servers
    end = trace.steps[trace.at(until)] if until > final.time else last
    best = ranked(narrator, end, nodes, [*concerned, *evidence[-ENOUGH:]])
    faults = sorted(_faults(narrator, story.sentences, needed), key=lambda each: each.time)[-ADDED:]
    changes = list(_state_changes(narrator, [*faults, *story.sentences], best))
    sentences = [*faults, *story.sentences[:-1], *changes]
    complete = sorted((*shortened(sentences, 1), final), key=lambda each: each.time)  # `final` is last at its time
    told = [_with_lost_writes(narrator, each, needed) for each in _without_echoes(narrator, complete)]
    anchors = [step for each in complete if (step := anchor(narrator, each)) and step.kind not in ("send", "pass")]
    answers = [step for each in concerned for step in trace.chain(each)[-1:]]
    chosen = list(dict.fromkeys(step.position for step in (*anchors, *answers, *best)))[:MOST_EVENTS]
    unusual = [trace.steps[each.position] for each in changes if each.position is not None and not each.aside]
    suspects = [last, *unusual, *(step for step in best if step.node in trace.servers and narrator.changes(step))]
    return replace(
        story,
        sentences=with_marks(narrator, told, by_index),
        events=tuple(narrator.event(trace.steps[position]) for position in sorted(chosen)),
        look_at=tuple(dict.fromkeys(step.position for step in suspects if step.position in chosen))[:3],
        needs=tuple(effect.unit for effect in needed),
    )


def of_fault(time: int, family: str, targets: str, units: tuple[int, ...]) -> Sentence:
    """The sentence on the start of a fault."""
    text = fault_sentence(family, targets)
    label = f"{family} {targets.partition(' (')[0]}".strip()
    mark = Mark(time=time, kind="fault", node=targets if targets.isidentifier() else "", label=label, text=text)
    return Sentence(time=time, node="", text=text, faults=units, marks=(mark,))


def _without_echoes(narrator: Narrator, sentences: Sequence[Sentence]) -> Iterator[Sentence]:
    """The sentences. One that follows the sentence on an operation does not name the same request again."""
    yield sentences[0]
    for before, each in pairwise(sentences):
        if before.operation is not None and each.position is not None and each.position == before.position:
            request = with_request(narrator.trace.steps[each.position], narrator.trace)
            yield replace(each, text=each.text.replace(f"{request} from ", " from ", 1))
        else:
            yield each


def _with_lost_writes(narrator: Narrator, sentence: Sentence, needed: Sequence[Effect]) -> Sentence:
    """The sentence. If it only says that a server is killed, it also gets the writes that the disk lost."""
    step = anchor(narrator, sentence)
    is_bare = step is not None and step.kind == "kill" and sentence.text == f"{step.node} is killed"
    if step is None or not is_bare:
        return sentence
    cut = next(
        (each for each in needed if each.writes and (each.started, *each.targets) == (step.time, step.node)), None
    )
    return replace(sentence, text=narrator.brief(step) if cut is None else fault_sentence(cut.family, cut.detail))


def _faults(narrator: Narrator, told: Sequence[Sentence], needed: Sequence[Effect]) -> Iterator[Sentence]:
    """The start of each needed fault. A kill is left out if the story has it already."""
    kills = {step.time for each in told if (step := anchor(narrator, each)) and step.kind == "kill"}
    for effect in needed:
        began = effect.started
        if began is not None and began <= told[-1].time and not (effect.family in KILLS and began in kills):
            sentence = of_fault(began, effect.family, effect.detail or " ".join(effect.targets), (effect.unit,))
            # An event may have triggered the kill, and then has the same time.
            kill = next((step for step in narrator.trace.kills if step.time == began and effect.family in KILLS), None)
            if kill is not None:
                marks = tuple(replace(mark, position=kill.position) for mark in sentence.marks)
                sentence = replace(sentence, position=kill.position, marks=marks)
            yield sentence


def _state_changes(narrator: Narrator, told: Sequence[Sentence], best: Sequence[Step]) -> Iterator[Sentence]:
    """Sentences on the steps that changed the state of a node: unusual steps, then others while there is room."""
    known = {step.position for each in told if (step := anchor(narrator, each)) and each.operation is None}
    steps = [step for step in best[: 2 * MOST_EVENTS] if step.position not in known and narrator.changes(step)]
    unusual = [step for step in steps if _is_unusual(narrator, step, told)][:ADDED]
    at_servers = [step for step in steps if step.node in narrator.trace.servers and step.kind != "start"]
    named = [step for step in at_servers if any(map(narrator.is_named, narrator.changes(step)))]
    own = [step for step in at_servers if not all(map(is_nested, narrator.changes(step)))]
    room = max(0, min(ADDED, ENOUGH - len(told)) - len(unusual))
    for step in (*unusual, *[step for step in named or own if step not in unusual][:room]):
        text = narrator.brief(step)
        yield Sentence(time=step.time, node=step.node, text=text, position=step.position, aside=step not in unusual)


def _is_unusual(narrator: Narrator, step: Step, told: Sequence[Sentence]) -> bool:
    """Whether the last server of the story restarts in it, or a client derives a number that the story shows."""
    if step.node in narrator.trace.servers:
        is_within = len(told) == 1 or step.time >= min(each.time for each in told)
        return step.kind == "start" and step.node == told[-1].node and is_within
    fields = fields_of(step.subject)
    numbers = [
        f"{place(each)} {each.after}"
        for each in narrator.changes(step)
        if type(each.after) is int and place(each) not in fields
    ]
    return any(number in each.text and step.node in each.text for number in numbers for each in told)
