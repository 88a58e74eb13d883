"""Collects what a file shows about each ending, such as `status=fine`. outcomes.py defines the terms."""

from collections.abc import Sequence
from functools import cached_property
from itertools import chain, compress
from typing import Any

from ..error_texts import is_lost, is_missing, is_silent_on_key, text_of_error
from ..field_names import candidate_meanings
from ..mapping.cells import Cells
from ..rows.table import values_at
from ..vocabulary import (
    MUTATING_OPS,
    READ_OPS,
    WRITE_OPS,
    is_blank,
    known_meaning,
)
from .builder import MappingBuilder
from .errors import is_unspecific
from .hints import elements, proves_success


class OutcomeEvidence:
    """Per-operation evidence of the outcome, shared by all columns of endings.

    Attributes:
        proven: Whether it is a read whose value proves that it succeeded.
        visible: Whether it is a write whose value was read.
        timed_out: Whether its error or message is indeterminate.
    """

    def __init__(self, cells: Cells, errors: Sequence[Any]) -> None:
        kinds = cells.kinds
        inputs = cells.inputs()
        outputs = cells.outputs()
        written = elements({*compress(inputs, map(MUTATING_OPS.__contains__, kinds))})
        self.proven = [kind in READ_OPS and proves_success(v, written) for kind, v in zip(kinds, outputs, strict=True)]
        read = elements({*compress(outputs, self.proven)})
        self.visible = [kind in WRITE_OPS and v in read for kind, v in zip(kinds, inputs, strict=True)]
        rows = zip(cells.f, kinds, outputs, strict=True)
        self.read_texts = {(f, output) for f, kind, output in rows if kind in READ_OPS and type(output) is str}

        self.cells = cells
        self.errors = errors or [None] * len(kinds)
        self.messages, self.message_fields = _messages(cells, self.proven)
        # Each operation's error, or otherwise its message.
        self.reasons = [error or message for error, message in zip(self.errors, self.messages, strict=True)]
        self.timed_out = [known_meaning(reason) == "info" or is_lost(reason) for reason in self.reasons]

    @cached_property
    def explained(self) -> list[bool]:
        """For each operation, whether its status, error or message is a recognized cause of failure."""
        cells = self.cells
        statuses = (
            values_at(cells.table.column(field), cells.layout.completion_rows) for field in cells.fields("outcome")
        )
        columns = [self.errors, *statuses]
        recognized = {token for token in {*chain(*columns)} if is_missing(token) or is_silent_on_key(token)}
        recognized |= {*filter(is_silent_on_key, {*self.messages})}
        return [not recognized.isdisjoint(tokens) for tokens in zip(self.messages, *columns, strict=True)]


def _messages(cells: Cells, proven: Sequence[bool]) -> tuple[list[Any], list[str]]:
    """Return each operation's possible failure message, and the fields that supply these messages.

    A message comes from a remark such as `msg`, or from an unmapped field that is blank for all proven reads.
    """
    messages: list[Any] = [None] * len(proven)
    fields = []
    for field in cells.fields("remark", "none"):
        if field not in cells.table.raw or not cells.table.types[field] & {str, dict}:
            continue
        raw_values = values_at(cells.table.raw[field], cells.layout.completion_rows)
        flattened = [text_of_error(value) if type(value) is dict else value for value in raw_values]
        texts = [value if type(value) is str else None for value in flattened]
        success_texts = {*compress(texts, proven)}
        if all(map(is_blank, success_texts)) or "remark" in candidate_meanings(field):
            both = zip(messages, texts, strict=True)
            # A later field replaces the message, unless its text is blank, occurs on successes, or is just `error`.
            messages = [
                old if new in success_texts or is_blank(new) or (old and is_unspecific(new)) else new
                for old, new in both
            ]
            fields.append(field)
    return messages, fields


class EndingColumn:
    """A column of endings. `seen` holds the distinct (operation name, token) pairs.

    A token is `proven`, `visible` or `timed_out` if it occurs on an operation with that `OutcomeEvidence`.
    """

    def __init__(
        self, builder: MappingBuilder, cells: Cells, evidence: OutcomeEvidence, meaning: str, values: Sequence[Any]
    ) -> None:
        self.builder = builder
        self.meaning = meaning  # the field's role (`type`, `outcome`, `error` or `remark`), not a token's meaning
        self.cells = cells
        self.values = values
        rows = zip(cells.f, values, cells.layout.completed, strict=True)
        # An empty status of a completed operation is a token too.
        self.seen = {
            (f, token) for f, token, end in rows if token is not None or (end is not None and meaning == "outcome")
        }
        self.tokens = {token for _, token in self.seen}
        self.unknown_count = sum(known_meaning(token) is None for token in self.tokens)
        self.proven = {*compress(values, evidence.proven)}
        self.visible = {*compress(values, evidence.visible)}
        self.timed_out = {*compress(values, evidence.timed_out)}
        self.evidence = evidence

    @cached_property
    def unexplained(self) -> set[tuple[str, Any]]:
        """The (name, token) pairs that occur without a recognized cause of failure in another field."""
        rows = zip(self.cells.f, self.values, self.evidence.explained, strict=True)
        return {(f, token) for f, token, is_explained in rows if not is_explained or is_silent_on_key(token)}

    @cached_property
    def without_error(self) -> set[tuple[str, Any]]:
        """The (name, token) pairs that occur without an error or a message."""
        rows = zip(self.cells.f, self.values, self.evidence.reasons, strict=True)
        return {(f, token) for f, token, error in rows if is_blank(error)}

    @cached_property
    def with_messages(self) -> set[tuple[str, Any]]:
        """The (name, token) pairs that occur without an error, but with an unrecognized message."""
        rows = zip(self.cells.f, self.values, self.evidence.errors, self.evidence.messages, strict=True)
        return {(f, token) for f, token, error, text in rows if text and not error and not is_silent_on_key(text)}

    @cached_property
    def with_unknown_errors(self) -> set[Any]:
        """The tokens that occur with an unrecognized error."""
        rows = zip(self.values, self.evidence.reasons, strict=True)
        return {token for token, error in rows if not known_meaning(error)}


class Ending:
    """One token of a column, for operation `f`. `kinds` holds all operation kinds that have this token."""

    def __init__(self, column: EndingColumn, f: str, value: Any) -> None:
        self.column = column
        self.builder = column.builder
        self.f = f
        self.value = value
        self.kind = self.builder.names[f]
        self.known = known_meaning(value)  # the token's usual meaning, or None
        self.kinds = {self.builder.names[name] for name, token in column.seen if token == value}
        self.is_read = self.kind in READ_OPS
        self.is_proven = value in column.proven
        self.has_errors = bool(self.builder.fields_for("error"))
