"""The times, nodes, errors and values of transactions that native code has read. Values are decoded on demand."""

from array import array
from collections.abc import Callable, Sequence
from typing import Final, overload

import msgspec

from splitbrain.errors import HistoryError

from ..columns import Columns
from ..event import NemesisEvent
from ..formats.parsers import edn
from ..formats.parsers.forms import text_of, value_of
from ..general_reader import read
from ..operation import Value
from ..value import to_value

TXN: Final = 1
"""The value index of `txn`, the only operation name."""

FORMATS: Final = {"ours": "splitbrain", "edn": "jepsen", "json": "elle"}
"""The file format for each notation, used to parse nemesis lines."""


class Envelopes(msgspec.Struct, frozen=True):
    """Per-transaction metadata. Times are in nanoseconds; `node` and `error` index `texts`, with 0 for none.

    `asked(t)` and `answered(t)` decode a transaction's input and output. Unless the file `has_times`, event positions
    are used as times.
    """

    invoked: array[int]
    completed: array[int]
    node: array[int]
    error: array[int]
    texts: Sequence[Value]
    asked: Callable[[int], Value]
    answered: Callable[[int], Value]
    nemesis: tuple[NemesisEvent, ...]
    has_times: bool

    def columns(self, process: array[int], outcome: array[int], call: array[int], return_: array[int]) -> Columns:
        """Combine the envelopes with these transaction columns into `Columns` with lazily decoded values."""
        size = len(process)
        first = TXN + len(self.texts)  # The index of the first input in `_Values`.
        return Columns(
            process=process,
            f=array("i", [TXN]) * size,
            key=array("i", [0]) * size,
            input=array("i", range(first, first + size)),
            output=array("i", range(first + size, first + 2 * size)),
            outcome=outcome,
            call=call,
            return_=return_,
            invoked=self.invoked,
            completed=self.completed,
            node=_after_txn(self.node),
            error=_after_txn(self.error),
            values=_Values(self),
        )


def envelopes_in_text(notation: str, data: bytes, columns: Sequence[bytes], *, has_times: bool) -> Envelopes:
    """Build the envelopes from the native reader's columns and byte ranges.

    Native code has not validated errors, nodes or nemesis events. Raises one of `NOT_PLAIN` for an invalid one.
    """
    invoked, completed, node, error, *spans = columns
    inputs, outputs, texts, others = (array("q", raw) for raw in spans)  # Flat (begin, end) offsets into `data`.

    def value(span: array[int], index: int) -> Value:
        text = data[span[2 * index] : span[2 * index + 1]]
        if notation != "edn":
            return to_value(msgspec.json.decode(text)) if text else None
        form, *more = edn.read("", 1, text.decode()) or (None,)
        if more:
            raise HistoryError("expected one value, found several")
        return to_value(value_of(form))

    named = [value(texts, number) for number in range(1, len(texts) // 2)]  # Text 0 stands for none.
    if notation == "ours" and not all(type(text) is str for text in named):
        raise HistoryError("errors and nodes must be strings")
    lines = [data[begin:end] for begin, end in zip(others[::2], others[1::2], strict=True)]

    return Envelopes(
        invoked=array("q", invoked),
        completed=array("q", completed),
        node=array("i", node),
        error=array("i", error),
        texts=[None, *map(text_of, named)],
        asked=lambda t: value(inputs, t),
        answered=lambda t: value(outputs, t),
        nemesis=_nemesis(notation, lines) if lines else (),
        has_times=has_times,
    )


def _nemesis(notation: str, lines: Sequence[bytes]) -> tuple[NemesisEvent, ...]:
    """Parse the nemesis lines. Raises HistoryError unless each is a nemesis event."""
    header = [b'{"format":"splitbrain","version":1}'] if notation == "ours" else []
    history = read("", b"\n".join((*header, *lines, b"")), FORMATS[notation], {})
    if history.warnings or len(history):
        raise HistoryError("malformed nemesis event")
    return history.nemesis


def _after_txn(column: array[int]) -> array[int]:
    """Convert indices into `texts` to indices into `_Values`, where `txn` precedes the texts."""
    return array("i", [number and TXN + number for number in column]) if any(column) else column


class _Values(Sequence[Value]):
    """A lazy value table: None, `txn`, the texts, the inputs, and then the outputs."""

    def __init__(self, envelopes: Envelopes) -> None:
        self.envelopes = envelopes
        self.known = (None, "txn", *envelopes.texts[1:])

    def __len__(self) -> int:
        return len(self.known) + 2 * len(self.envelopes.invoked)

    @overload
    def __getitem__(self, number: int) -> Value: ...
    @overload
    def __getitem__(self, number: slice) -> Sequence[Value]: ...
    def __getitem__(self, number: int | slice) -> Value | Sequence[Value]:
        if isinstance(number, slice):
            return [self[index] for index in range(*number.indices(len(self)))]
        if number < len(self.known):
            return self.known[number]
        t = number - len(self.known)
        size = len(self.envelopes.invoked)
        return self.envelopes.asked(t) if t < size else self.envelopes.answered(t - size)
