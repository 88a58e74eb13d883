"""The rules for an answer of a read that nobody wrote: is it a value, a word for nothing, or an error?"""

import re
from collections.abc import Sequence
from functools import cached_property
from itertools import islice
from operator import countOf
from typing import Any, Final

from ...field_mapping import ALL
from ..vocabulary import COUNTER_OPS, FAILURE, MUTATING_OPS, READ_OPS, UNSPECIFIC, is_blank, parts_of, stems
from .errors import answers_in
from .hints import is_negative, types
from .response_index import Answer, ResponseIndex
from .rules import Meanings, first


def meanings_for_read(survey: ResponseIndex, f: str, value: Any) -> Sequence[str]:
    """The meanings that this answer of a read may have, the likeliest first."""
    answer = _ReadAnswer(survey, f, value)
    if answer.kind not in READ_OPS | MUTATING_OPS or answer.kind == "generate":
        return first(OPAQUE_RULES, answer) or ["value"]
    if type(value) is str:
        return first(TEXT_RULES, answer) or ["value", answer.nothing, "info"]
    return first(NON_TEXT_RULES, answer) or ["value"]


class _ReadAnswer(Answer):
    @property
    def takes(self) -> bool:
        """Whether the read removes what it answers."""
        return self.kind in ("dequeue", "pop", "take")

    @property
    def is_placeholder(self) -> bool:
        return self.value in self.survey.placeholders

    @property
    def is_decoded(self) -> bool:
        """Whether the answers of the operation are spelled unlike the written values."""
        return ALL in self.survey.draft.answers.get(self.f, ())

    @cached_property
    def empty(self) -> str:
        """What an object holds before its first change: `[]` for a set, 0 for a counter, else null."""
        survey = self.survey
        if "add" in survey.kinds and survey.has_lists:
            return "[]"
        only_counts = survey.counts and survey.kinds <= COUNTER_OPS | READ_OPS | {"add"}
        return "0" if only_counts and (survey.kinds & COUNTER_OPS or int in types(survey.read)) else "null"

    @property
    def nothing(self) -> str:
        """The meaning of a word for nothing. A bank always has balances, so there it is no answer."""
        return "info" if "transfer" in self.survey.kinds else self.empty

    @cached_property
    def looks_written(self) -> bool:
        """Whether written values have the same kinds of characters, as with `pending` where words are written."""
        return _shape(self.value) in map(_shape, islice(self.survey.written, 1000))

    @property
    def is_habit(self) -> bool:
        """Whether this is the only answer that nobody wrote, and it recurs. A fault of the system would be rare."""
        survey = self.survey
        strange = {each for each in self.said - survey.written if type(each) is not tuple}
        answers = map(survey.values.__getitem__, survey.of(self.f, survey.columns.output))
        return strange == {self.value} and countOf(answers, self.value) > 1


def _shape(value: Any) -> tuple[bool, ...]:
    return tuple(re.search(each, str(value)) is not None for each in (r"\d", "[a-z]", "[A-Z]", r"[\W_]"))


def _error_in_place_of_any_value(answer: _ReadAnswer) -> Meanings:
    """`generate → timeout`. An id, or the answer of an unknown operation, may be any text but a plain error."""
    return ["info"] if answer.known == "info" and re.match("(?i)err|time", answer.value) else None


OPAQUE_RULES: Final = (_error_in_place_of_any_value,)


def _null_is_empty(answer: _ReadAnswer) -> Meanings:
    """`read → null` is 0 for a counter, and `[]` for a set."""
    if answer.value is not None:
        return None
    return ["value" if answer.empty == "null" else answer.empty]


def _query_without_rows(answer: _ReadAnswer) -> Meanings:
    """`read → []` found nothing, where other reads answer one row, as in `[[5]]`."""
    is_so = answer.value == () and answer.is_decoded and tuple not in types(answer.said - {()})
    return [answer.nothing] if is_so else None


def _empty_queue(answer: _ReadAnswer) -> Meanings:
    """`dequeue → false` or `[]` found the queue empty. 0 and -1 may also be elements that nobody put there."""
    if not answer.takes or answer.value == 1:
        return None
    return ["null", "value"] if type(answer.value) is int else ["null"]


def _number_for_nothing(answer: _ReadAnswer) -> Meanings:
    """`read → -1`, false or 0 may stand for an empty register. Jepsen has nil for that, so its 0 is a value."""
    survey, value = answer.survey, answer.value
    if answer.kind not in ("read", "get") or survey.counts or not survey.kinds & MUTATING_OPS:
        return None
    if value is False or value == -1 or (value == 0 and answer.is_placeholder):
        if not answer.is_habit:
            return ["value", "null"]
        return ["null"] if answer.is_placeholder else ["null", "value"]
    is_unknown_recorder = survey.draft.format == "records" and not survey.draft.is_jepsen
    return ["value", "null"] if value == 0 and is_unknown_recorder else None


NON_TEXT_RULES: Final = (_null_is_empty, _query_without_rows, _empty_queue, _number_for_nothing)


def _empty_text_is_a_value(answer: _ReadAnswer) -> Meanings:
    """`get → ""` is a value in a store of texts, or where another field says whether the key was found."""
    survey = answer.survey
    has_texts = survey.draft.having("found") or "append" in survey.kinds or survey.kinds <= {"get", "put", "delete"}
    return ["value"] if answer.value == "" and has_texts else None


def _empty_text_beside_tags(answer: _ReadAnswer) -> Meanings:
    """`get → "" etag=t2` may have found an empty object. The recorder may also have left the content out."""
    is_so = answer.value == "" and answer.survey.draft.having("tag") and "head" not in stems(answer.f)
    return ["null", "value"] if is_so else None


def _word_for_nothing(answer: _ReadAnswer) -> Meanings:
    """`read → nil`, `not_found`, or `queue is empty`. Where such words are written, `missing` may be a value too."""
    is_empty_queue = answer.takes and "empty" in answer.value.lower()
    if answer.known not in ("null", "absent") and not answer.is_placeholder and not is_empty_queue:
        return None
    may_be_value = answer.looks_written and not is_blank(answer.value) and not answer.is_placeholder
    return [answer.nothing, "value"] if may_be_value else [answer.nothing]


def _word_for_failure(answer: _ReadAnswer) -> Meanings:
    """`read → timeout`. It may be a value if an outcome says that the read was answered, or if words are written."""
    value = answer.value
    if answer.known not in ("fail", "info") or len(value) <= 2:
        return None
    meaning = answer.known if answer.takes else "info"  # a refused dequeue has taken nothing
    is_error = " " not in value or re.search(FAILURE, value.split()[0]) or re.match(FAILURE, value)
    is_sure = is_error and not answer.looks_written and not answer.survey.has_outcomes
    is_plain = (
        answer.known == "fail" or not re.search(FAILURE, " ".join(parts_of(value))) or stems(value)[0] in UNSPECIFIC
    )
    may_be_answer = not is_plain and "absent" in answers_in(value, answer.kind) and answer.nothing != meaning
    return [meaning, *[answer.nothing] * may_be_answer, *["value"] * (not is_sure)]


def _spelled_value(answer: _ReadAnswer) -> Meanings:
    """`read → "b'5'"` is no word if it may spell a written value."""
    return ["value"] if answer.is_decoded and answer.survey.decoded(answer.value) != answer.value else None


def _like_written_values(answer: _ReadAnswer) -> Meanings:
    """`read → v9`, where `v1` and `v2` were written, is a value. Without a digit it may be a word for nothing."""
    survey = answer.survey
    is_word = any(answer.value in survey.said[each] for each in survey.named(MUTATING_OPS))
    if (is_word or not answer.looks_written) and not answer.value.lstrip("-").isdecimal():
        return None
    return ["value"] if re.search(r"\d", answer.value) else ["value", answer.nothing]


def _recurring_word(answer: _ReadAnswer) -> Meanings:
    """`read → vacant`, again and again, while all other answers were written, most likely stands for nothing."""
    if not answer.is_habit:
        return None
    may_be_error = not answer.survey.has_outcomes or is_negative(answer.value)
    return [answer.nothing, "value", "info"] if may_be_error else [answer.nothing, "value"]


TEXT_RULES: Final = (
    _empty_text_is_a_value,
    _empty_text_beside_tags,
    _word_for_nothing,
    _word_for_failure,
    _spelled_value,
    _like_written_values,
    _recurring_word,
)
