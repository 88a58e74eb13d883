"""The story of a violation as data: its sentences, the marks of its picture, and its events."""

from collections.abc import Iterable, Sequence
from typing import Final, Literal

import msgspec

from ..trace.rows import Row
from ..words import clipped
from .steps import Step

MOST: Final = 10
"""How many sentences a teller drafts at most. Answers and the ends of faults may be added to them."""

NO_FAULT: Final = "No fault is needed for this failure."
UNTRIED: Final = "It is not known whether the failure needs each of the faults in these steps."


Scalar = bool | int | float | str | None


class Mark(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One row of the picture: a message from `sender` to `node`, a note or a new state at `node`, or a fault.

    `text` has the details. `operation` is set for the request and the answer of an operation, and the request has
    the time at which it was `invoked`. A `minor` mark is left out when the picture has no room for it. Marks with the
    same time are ordered by the `position` of their event. A fault has a `node` if it hits only one.
    """

    time: int
    kind: Literal["message", "lost", "note", "state", "fault"]
    node: str
    label: str
    sender: str = ""
    text: str = ""
    operation: int | None = None
    invoked: int | None = None
    minor: bool = False
    position: int = 0


class Sentence(msgspec.Struct, frozen=True, kw_only=True):
    """One step of the story, at a time (nanoseconds) and a node.

    `faults` are the numbers of the faults that caused it. An `aside` only helps to understand the other sentences. The
    sentence speaks of the `operation` with that index, or of the event at that `position`. `repeats` is the index of an
    operation that is carried out again here. `erases` says that a server gives up data on its disk here.

    A drafted sentence on a request and its answer has the two as `halves`, in case a step comes between them.
    """

    time: int
    node: str
    text: str
    faults: tuple[int, ...] = ()
    aside: bool = False
    operation: int | None = None
    position: int | None = None
    repeats: int | None = None
    erases: bool = False
    marks: tuple[Mark, ...] = ()
    halves: "tuple[Sentence, ...]" = ()
    row: Row | None = None
    rank: int = 0
    is_failure: bool = False

    @property
    def as_row(self) -> Row:
        """Releases up to 0.7 stored only the text."""
        return self.row or Row(self.node, self.text, "", "")

    @property
    def order(self) -> tuple[int, int]:
        """Sorts sentences as their events happened. Several events can have the same time."""
        return self.time, self.position or 0


class StateChange(msgspec.Struct, frozen=True):
    """A change of one variable of a node. If elements were `added` to a collection, `after` has only these."""

    place: str
    before: Scalar
    after: Scalar
    added: bool = False
    on_disk: bool = False


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """One observed event at a node; docs/reference/results.md describes the fields."""

    time: int
    node: str
    kind: str
    text: str
    position: int
    role: str = ""
    sender: str = ""
    message: str = ""
    fields: dict[str, Scalar] = {}
    changed: tuple[StateChange, ...] = ()
    sent: tuple[tuple[str, str], ...] = ()
    handler: str = ""
    code: str = ""


class Trail(msgspec.Struct, frozen=True):
    """The way of a value through transfers and files, with a line for each server."""

    heading: str
    lines: tuple[str, ...]


class Story(msgspec.Struct, frozen=True, kw_only=True):
    """The steps that led to the first violation of a run, in order, and a `note` on them.

    `messages` are the lines of `messages.jsonl`, counted from 0, of the messages that took part. `lost` is the time of
    the sentence after which the run nearly always fails, whatever the message delays; None if that is not known.
    `events` are the relevant events in detail, and `look_at` the positions of those to read first. `needs` are the
    numbers of the faults without which the run did not fail in this way. `states` are the variables of the servers at
    the end of a stall. `look_at` begins with the events in which an operation of the story has `raised` an exception.
    `was_safe` says that a majority had the missed write in a synced file when it was acknowledged. The story of
    an application has the time of its requests as its `focus`, because the check fails long after them.
    """

    sentences: tuple[Sentence, ...]
    note: str = ""
    conclusions: tuple[tuple[str, str], ...] = ()
    messages: tuple[int, ...] = ()
    lost: int | None = None
    events: tuple[Event, ...] = ()
    look_at: tuple[int, ...] = ()
    needs: tuple[int, ...] = ()
    states: tuple[str, ...] = ()
    trails: tuple[Trail, ...] = ()
    raised: tuple[int, ...] = ()
    needs_no_fault: bool = False
    was_safe: bool = False
    focus: int | None = None

    @property
    def turning(self) -> int:
        """The number of the sentence after which the run was lost, counted from 1; 0 if that is not known."""
        if self.lost is None:
            return 0
        time = min((each.time for each in self.sentences if each.time >= self.lost), default=self.lost)
        number = sum(each.time <= time for each in self.sentences)
        return number if 1 < number < len(self.sentences) else 0  # The first and the last step turn nothing.

    @property
    def turn(self) -> str:
        """The same in words; "" if it is not known."""
        number = self.turning
        if not number:
            return ""
        return (
            f"Step {number} is the point of no return: from there on, nearly every repeat with the same faults fails, "
            "whatever the message delays."
        )

    def lines(self) -> tuple[str, ...]:
        """The numbered sentences, and the note."""
        numbered = (f"{number}. {each.text}." for number, each in enumerate(self.sentences, 1))
        return (*numbered, *filter(None, (self.turn, self.note)))


def told_at(step: Step, text: str) -> Sentence:
    """A sentence on the event of a step."""
    return Sentence(time=step.time, node=step.node, text=text, position=step.position)


def note(time: int, server: str, text: str, label: str) -> Sentence:
    """A sentence with a note at the server in the picture."""
    mark = Mark(time=time, kind="note", node=server, label=clipped(label, 40), text=text)
    return Sentence(time=time, node=server, text=text, marks=(mark,))


def by_time(sentences: Iterable[Sentence]) -> tuple[Sentence, ...]:
    """Each sentence once, in the order of time. Those of the same time keep their order."""
    return tuple(sorted(dict.fromkeys(sentences), key=lambda each: each.time))


def shortened(sentences: Sequence[Sentence], others: int = 0) -> tuple[Sentence, ...]:
    """As many as can be read beside `others`, in the order of time, none twice. Asides go first, faults last."""
    distinct = {(each.text, "is killed" in each.text and each.time): each for each in sentences}.values()
    ordered = sorted((each for each in distinct if not _is_in(each, distinct)), key=lambda sentence: sentence.order)
    while len(ordered) > MOST - others:
        ordered.remove(min(ordered, key=lambda each: (not each.aside, bool(each.faults))))
    return tuple(ordered)


def _is_in(sentence: Sentence, others: Iterable[Sentence]) -> bool:
    """Whether a longer sentence on the same event says the same, such as `s1 becomes leader, while …`."""
    said = sentence.text.removeprefix(sentence.node)
    same = (each for each in others if (each.time, each.node) == (sentence.time, sentence.node))
    return sentence.operation is None and any(said in each.text and each.text != sentence.text for each in same)
