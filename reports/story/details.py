"""Completes the outline of a story with state changes, faults, the relevant events and the marks of its picture."""

from collections.abc import Iterator, Sequence
from itertools import islice, pairwise
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect

from ..faults import fault_sentence
from .causes import exceptions, kills_before, omitted
from .event_sentences import with_request
from .events import Narrator, is_nested
from .marks import anchor, with_marks
from .relevance import ranked
from .state_changes import fields_of, place
from .steps import Step
from .story import Sentence, Story, shortened

MOST_EVENTS: Final = 20

CANDIDATES: Final = 60
"""Number of the best steps among which those for sentences are chosen."""

ENOUGH: Final = 7
"""Sentences on state changes are added to a story until it has this many sentences."""

RAISED: Final = 2
"""Maximum number of sentences on exceptions within the operations of the story."""

ADDED: Final = 3
"""Maximum number of sentences that are added on state changes."""


def detailed(
    story: Story,
    narrator: Narrator,
    history: History,
    evidence: Sequence[Operation],
    faults: Sequence[Effect],
    until: int = 0,
    closing: Sequence[Sentence] = (),
    last_steps: Sequence[Step] = (),
) -> Story:
    """The story with its details. `evidence` has the operations that show the violation; `faults` are to be told.

    Events are chosen up to the last sentence, or up to the time `until` if that is later. The story of a stall ends
    with the `closing` sentences, and its events with the `last_steps`.
    """
    trace, final = narrator.trace, story.sentences[-1]
    by_index = {each.index: each for each in history.operations}
    concerned = [by_index[each.operation] for each in story.sentences if each.operation in by_index]
    last = anchor(narrator, final) or trace.steps[trace.at(final.time)]
    nodes = {each.node for each in story.sentences if not each.aside} | narrator.named_servers
    end = trace.steps[trace.at(until)] if until > final.time else last
    best = ranked(narrator, end, nodes, [*concerned, *evidence[-ENOUGH:]])
    causes = omitted(narrator, story.sentences, faults, closing[0].time if closing else final.time)
    answered = [each for each in reversed(concerned) if each.outcome == "ok" and not closing]
    known = {each.position for each in (*causes, *story.sentences) if " raises " in each.text}
    raised = [each for each in islice(exceptions(narrator, answered), RAISED) if each.position not in known]
    causes += raised
    changes = [] if closing else list(_state_changes(narrator, [*causes, *story.sentences], best, bool(raised)))
    sentences = [*causes, *story.sentences[:-1], *changes]
    if closing:  # A stall has no last event that matters more than the others.
        *sentences, final = sorted((*sentences, final), key=lambda each: each.order)
    sentences += kills_before(narrator, [*sentences, final])
    kept = shortened(sentences, 1 + len(closing))
    complete = sorted((*kept, final), key=lambda each: each.time)  # `final` is last at its time
    told = [_with_lost_writes(narrator, each, faults) for each in _without_echoes(narrator, complete)]
    anchors = [step for each in complete if (step := anchor(narrator, each)) and step.kind not in ("send", "pass")]
    answers = [] if trace.has_programs else [step for each in concerned for step in trace.chain(each)[-1:]]
    chosen = list(dict.fromkeys(step.position for step in (*anchors, *answers, *best)))[:MOST_EVENTS]
    chosen = list(dict.fromkeys((*chosen, *(step.position for step in last_steps))))
    unusual = [trace.steps[each.position] for each in changes if each.position is not None and not each.aside]
    first = [step for each in raised if (step := anchor(narrator, each)) and step is not last]
    suspects = [
        *first,
        last,
        *unusual,
        *(step for step in best if step.node in trace.servers and narrator.changes(step)),
    ]
    return replace(
        story,
        sentences=(*with_marks(narrator, told, by_index), *closing),
        events=tuple(narrator.event(trace.steps[position]) for position in sorted(chosen)),
        look_at=tuple(dict.fromkeys(step.position for step in suspects if step.position in chosen))[:3],
        raised=tuple(step.position for step in first if step.position in chosen),
    )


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
    is_bare = step is not None and step.kind == "kill" and sentence.text.startswith(f"{step.node} is killed")
    if step is not None and not any(change.file for change in step.changes):
        is_bare = is_bare and sentence.text == f"{step.node} is killed"
    if step is None or not is_bare:
        return sentence
    cut = next(
        (each for each in needed if each.writes and (each.started, *each.targets) == (step.time, step.node)), None
    )
    if cut is None or any(change.file for change in step.changes):
        return replace(sentence, text=narrator.brief(step))
    return replace(sentence, text=fault_sentence(cut.family, cut.detail))


def _state_changes(
    narrator: Narrator, told: Sequence[Sentence], best: Sequence[Step], has_raised: bool
) -> Iterator[Sentence]:
    """Sentences on the steps that changed the state of a node: unusual steps, then others while there is room.

    Routine changes add nothing to an exception, or to data that was erased from a disk.
    """
    known = {step.position for each in told if (step := anchor(narrator, each)) and each.operation is None}
    steps = [step for step in best[:CANDIDATES] if step.position not in known and narrator.changes(step)]
    unusual = [step for step in steps if _is_unusual(narrator, step, told)][:ADDED]
    at_servers = [step for step in steps if step.node in narrator.trace.servers and step.kind != "start"]
    named = [step for step in at_servers if any(map(narrator.is_named, narrator.changes(step)))]
    own = [step for step in at_servers if not all(map(is_nested, narrator.changes(step)))]
    is_explained = has_raised or any(each.erases for each in told)
    room = 0 if is_explained else max(0, min(ADDED, ENOUGH - len(told)) - len(unusual))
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
