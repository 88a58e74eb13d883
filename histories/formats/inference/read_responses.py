"""Rules for a read that returns something that was never written: a value, a "not found" token, or an error.

The first rule that applies returns the possible meanings (see `field_mapping.MEANINGS`), most likely first. If there
are several, they are reported as an ambiguity.

`value` keeps the response, so the checker reports it. `null` and `[]` replace it with an empty object's value, and
`info` makes the read indeterminate. `response.known` is the token's usual meaning, or None.
"""

import re
from collections.abc import Sequence
from functools import cached_property
from itertools import islice
from operator import countOf
from typing import Any, Final

from ...field_mapping import ALL
from ..vocabulary import FAILURE, MUTATING_OPS, READ_OPS, UNSPECIFIC, is_blank, parts_of, stems
from .errors import definite_meanings
from .hints import is_negative, types
from .response_index import DistinctResponse, ResponseIndex
from .rules import Meanings, first_result


def meanings_for_read(index: ResponseIndex, f: str, value: Any) -> Sequence[str]:
    """Return the possible meanings of a read's response, most likely first."""
    response = _ReadResponse(index, f, value)
    if response.kind not in READ_OPS | MUTATING_OPS or response.kind == "generate":
        return first_result(OPAQUE_RULES, response) or ["value"]
    if type(value) is str:
        return first_result(TEXT_RULES, response) or ["value", response.absent_meaning, "info"]
    return first_result(NON_TEXT_RULES, response) or ["value"]


class _ReadResponse(DistinctResponse):
    @property
    def removes_element(self) -> bool:
        """Whether the read removes the element that it returns."""
        return self.kind in ("dequeue", "pop", "take")

    @property
    def is_placeholder(self) -> bool:
        """Whether the recorder also fills unused fields with this value, as Go does with 0."""
        return self.value in self.index.placeholders

    @property
    def is_decoded(self) -> bool:
        """Whether the operation's responses may be encoded differently from the written values."""
        return ALL in self.index.builder.responses.get(self.f, ())

    @cached_property
    def empty_value(self) -> str:
        """An object's value before its first update: `[]` for a set, and otherwise null."""
        return "[]" if "add" in self.index.kinds and self.index.has_lists else "null"

    @property
    def absent_meaning(self) -> str:
        """The meaning of a "not found" token. A bank always has balances, so there the outcome is unknown."""
        return "info" if "transfer" in self.index.kinds else self.empty_value

    @cached_property
    def looks_written(self) -> bool:
        """Whether written values have the same kinds of characters, as with `pending` where words are written."""
        return _character_classes(self.value) in map(_character_classes, islice(self.index.written, 1000))

    @property
    def is_recurring(self) -> bool:
        """Whether this is the only unwritten response, and it recurs. A bug in the system would be rare."""
        index = self.index
        unwritten = {value for value in self.all_responses - index.written if type(value) is not tuple}
        responses = map(index.values.__getitem__, index.cells_of(self.f, index.columns.output))
        return unwritten == {self.value} and countOf(responses, self.value) > 1


def _character_classes(value: Any) -> tuple[bool, ...]:
    return tuple(re.search(pattern, str(value)) is not None for pattern in (r"\d", "[a-z]", "[A-Z]", r"[\W_]"))


def _error_instead_of_any_value(response: _ReadResponse) -> Meanings:
    """`generate → timeout`. An id, or the response to an unknown operation, may be any text except an obvious error."""
    return ["info"] if response.known == "info" and re.match("(?i)err|time", response.value) else None


OPAQUE_RULES: Final = (_error_instead_of_any_value,)


def _null_is_empty(response: _ReadResponse) -> Meanings:
    """`read → null` is `[]` for a set."""
    if response.value is not None:
        return None
    return ["value" if response.empty_value == "null" else response.empty_value]


def _query_without_rows(response: _ReadResponse) -> Meanings:
    """`read → []` found nothing, where other reads return one row, as in `[[5]]`."""
    applies = response.value == () and response.is_decoded and tuple not in types(response.all_responses - {()})
    return [response.absent_meaning] if applies else None


def _empty_queue(response: _ReadResponse) -> Meanings:
    """`dequeue → false` or `[]` found the queue empty. 0 and -1 may also be elements that were never enqueued."""
    if not response.removes_element or response.value == 1:  # 1 also matches True.
        return None
    return ["null", "value"] if type(response.value) is int else ["null"]


def _number_for_nothing(response: _ReadResponse) -> Meanings:
    """`read → -1`, false or 0 may stand for an empty register. Jepsen has nil for that, so its 0 is a value."""
    index, value = response.index, response.value
    if response.kind not in ("read", "get") or index.has_counter or not index.kinds & MUTATING_OPS:
        return None
    if value is False or value == -1 or (value == 0 and response.is_placeholder):
        if not response.is_recurring:
            return ["value", "null"]
        return ["null"] if response.is_placeholder else ["null", "value"]
    is_unknown_recorder = index.builder.format == "records" and not index.builder.is_jepsen
    return ["value", "null"] if value == 0 and is_unknown_recorder else None


NON_TEXT_RULES: Final = (_null_is_empty, _query_without_rows, _empty_queue, _number_for_nothing)


def _empty_text_is_a_value(response: _ReadResponse) -> Meanings:
    """`get → ""` is a value in a store of texts, or where another field says whether the key was found."""
    index = response.index
    has_texts = index.builder.fields_for("found") or "append" in index.kinds or index.kinds <= {"get", "put", "delete"}
    return ["value"] if response.value == "" and has_texts else None


def _empty_text_beside_tags(response: _ReadResponse) -> Meanings:
    """`get → "" etag=t2` may have found an empty object. The recorder may also have left the content out."""
    applies = response.value == "" and response.index.builder.fields_for("tag") and "head" not in stems(response.f)
    return ["null", "value"] if applies else None


def _word_for_nothing(response: _ReadResponse) -> Meanings:
    """`read → nil`, `not_found`, or `queue is empty`. Where such words are written, `missing` may be a value too."""
    is_empty_queue = response.removes_element and "empty" in response.value.lower()
    if response.known not in ("null", "absent") and not response.is_placeholder and not is_empty_queue:
        return None
    may_be_value = response.looks_written and not is_blank(response.value) and not response.is_placeholder
    return [response.absent_meaning, "value"] if may_be_value else [response.absent_meaning]


def _word_for_failure(response: _ReadResponse) -> Meanings:
    """`read → timeout`. It may be a value if the file records outcomes separately, or if similar words are written."""
    value = response.value
    if response.known not in ("fail", "info") or len(value) <= 2:
        return None
    meaning = response.known if response.removes_element else "info"  # a refused dequeue has taken nothing
    # In a longer text, the failure word must come first.
    is_error = " " not in value or re.search(FAILURE, value.split()[0]) or re.match(FAILURE, value)
    is_sure = is_error and not response.looks_written and not response.index.has_outcomes
    # A bare `error` has nothing more to interpret, but a specific one such as `StoreError` may mean "not found".
    is_plain = (
        response.known == "fail" or not re.search(FAILURE, " ".join(parts_of(value))) or stems(value)[0] in UNSPECIFIC
    )
    may_mean_absent = (
        not is_plain and "absent" in definite_meanings(value, response.kind) and response.absent_meaning != meaning
    )
    meanings = [meaning]
    if may_mean_absent:
        meanings.append(response.absent_meaning)
    if not is_sure:
        meanings.append("value")
    return meanings


def _spelled_value(response: _ReadResponse) -> Meanings:
    """`read → "b'5'"` is a value if it may be an encoding of a written one."""
    return ["value"] if response.is_decoded and response.index.decoded(response.value) != response.value else None


def _like_written_values(response: _ReadResponse) -> Meanings:
    """`read → v9`, where `v1` and `v2` were written, is a value. Without a digit, it may mean "not found"."""
    index = response.index
    # A text that updates return too is more likely a status.
    is_word = any(response.value in index.responses[f] for f in index.names_of(MUTATING_OPS))
    if (is_word or not response.looks_written) and not response.value.lstrip("-").isdecimal():
        return None
    return ["value"] if re.search(r"\d", response.value) else ["value", response.absent_meaning]


def _altered_value(response: _ReadResponse) -> Meanings:
    """`read → a`, where `"A "` was written, is a value that was altered. So is a text that could not be decoded."""
    text = response.value.strip().casefold()
    written = (each.strip().casefold() for each in response.index.written if type(each) is str)
    return ["value"] if "\N{REPLACEMENT CHARACTER}" in text or text in written else None


def _recurring_word(response: _ReadResponse) -> Meanings:
    """`read → vacant` most likely means "not found" if it recurs and all other responses were written."""
    if not response.is_recurring:
        return None
    may_be_error = not response.index.has_outcomes or is_negative(response.value)
    return [response.absent_meaning, "value", "info"] if may_be_error else [response.absent_meaning, "value"]


TEXT_RULES: Final = (
    _empty_text_is_a_value,
    _empty_text_beside_tags,
    _word_for_nothing,
    _word_for_failure,
    _spelled_value,
    _like_written_values,
    _altered_value,
    _recurring_word,
)
