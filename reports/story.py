"""The `story` in `results.json`: a summary of the trace, from which the terminal, JUnit and JSON are printed."""

from typing import Final

import msgspec

from .trace.rows import Row

Scalar = bool | int | float | str | None

POINT_OF_NO_RETURN: Final = "Point of no return"
"""The label of a conclusion that only detailed output shows."""


class Sentence(msgspec.Struct, frozen=True, kw_only=True):
    """The row of one key event, at a time (nanoseconds) and a node. Releases up to 0.7 stored only a sentence.

    `position` is the event's id in the trace, and `faults` has the unit of its fault. `repeats` is the index of an
    operation that takes effect again here.
    """

    time: int
    node: str
    text: str
    faults: tuple[int, ...] = ()
    operation: int | None = None
    position: int | None = None
    repeats: int | None = None
    row: Row | None = None
    rank: int = 0
    is_failure: bool = False

    @property
    def as_row(self) -> Row:
        return self.row or Row(self.node, self.text, "", "")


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
    """The best key events of a failure in order, and the labelled `conclusions`. `note` has these as one text.

    `lost` is the time of the point of no return, and `needs` has the units of the required faults. `events` are key
    events in detail, and `look_at` has the positions of those to read first. The first of them that is not in `raised`
    has produced the failure; only releases up to 0.7 fill `raised`. `states` are the variables of the servers at the
    end of a stall.
    """

    sentences: tuple[Sentence, ...]
    note: str = ""
    conclusions: tuple[tuple[str, str], ...] = ()
    lost: int | None = None
    events: tuple[Event, ...] = ()
    look_at: tuple[int, ...] = ()
    needs: tuple[int, ...] = ()
    states: tuple[str, ...] = ()
    trails: tuple[Trail, ...] = ()
    raised: tuple[int, ...] = ()
    needs_no_fault: bool = False

    @property
    def turning(self) -> int:
        """The number of the sentence after which the run was lost, counted from 1; 0 if that is not known."""
        if self.lost is None:
            return 0
        time = min((each.time for each in self.sentences if each.time >= self.lost), default=self.lost)
        number = sum(each.time <= time for each in self.sentences)
        return number if 1 < number < len(self.sentences) else 0  # The first and the last step turn nothing.
