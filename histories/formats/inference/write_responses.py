"""The rules for an answer of a change: does it confirm the change, refuse it, or tell a value?"""

import re
from collections.abc import Sequence
from functools import cached_property
from itertools import islice
from typing import Any, Final

from ...field_mapping import ECHO
from ..vocabulary import CONDITIONAL, MUTATING_OPS, REFUSABLE, UNMET, is_blank
from .hints import is_negative, is_taken, types
from .response_index import TESTING, Answer, ResponseIndex, known_text
from .rules import Meanings, first


def meanings_for_change(survey: ResponseIndex, f: str, value: Any) -> Sequence[str]:
    """The meanings that this answer of a change may have, the likeliest first."""
    answer = _ChangeAnswer(survey, f, value)
    if value in (None, ()) or answer.known == "null" or (type(value) is str and value in survey.placeholders):
        return first(SILENCE_RULES, answer) or ["value" if value is None else "null"]
    if type(value) is bool:
        return first(TRUTH_RULES, answer) or ["ok" if value else "info"]
    if type(value) is int:
        return first(NUMBER_RULES, answer) or ["value"]
    if type(value) is str:
        return first(TEXT_RULES, answer) or ["info", "ok", answer.refusal]
    return ["value"]


class _ChangeAnswer(Answer):
    @property
    def refusal(self) -> str:
        """The meaning of a refusal. A condition that does not hold is an answer, which the model judges."""
        return "false" if self.kind in TESTING else "fail"

    @cached_property
    def others(self) -> list[Any]:
        """Some other answers of the same operation, which are not empty."""
        return [*islice((each for each in self.said if not is_blank(each) and each != self.value), 50)]

    @property
    def others_confirm(self) -> bool:
        """Whether the operation has another answer for success."""
        return any(each is True or known_text(each) == "ok" for each in self.others)

    @cached_property
    def numbers(self) -> set[int]:
        """The numbers that the operation answers."""
        return {each for each in self.said if type(each) is int}


def _nil_refuses_a_condition(answer: _ChangeAnswer) -> Meanings:
    """`SETNX → nil`, where others answer `OK`. Redis refuses like this."""
    return ["false", "info"] if answer.kind in CONDITIONAL and answer.others_confirm else None


def _nil_for_every_condition(answer: _ChangeAnswer) -> Meanings:
    """`SETNX → nil`, and never anything else, may be a refusal too if plain writes answer `OK`, or nothing tells."""
    survey = answer.survey
    if answer.kind not in CONDITIONAL or answer.others:
        return None
    silence = "value" if answer.value is None else "null"
    said = (each for f in survey.named({"put", "write"}) for each in survey.said[f])
    if any(each is True or known_text(each) == "ok" for each in said):
        return ["false", silence]
    may_answer = survey.draft.having("ifabsent") and survey.draft.having("output") and not survey.has_outcomes
    is_seen = not survey.read.isdisjoint(survey.inputs(answer.f))
    return [silence, "false"] if may_answer and answer.kind == "create" and not is_seen else None


def _silent_cas(answer: _ChangeAnswer) -> Meanings:
    """`cas → null` has swapped if its outcome is ok and no other cas answers true. Else it may mean anything."""
    if answer.kind != "cas":
        return None
    if answer.survey.draft.having("swapped") and answer.said == {None, True}:  # the recorder leaves out false
        return ["info", "false"]
    return ["ok"] if answer.survey.has_outcomes and not answer.others_confirm else ["info", "ok", "false"]


def _acquire_without_a_grant(answer: _ChangeAnswer) -> Meanings:
    """`acquire → null` got no lock, where others answer `OK` or a number. Unknown texts may be tokens."""
    if answer.kind != "acquire":
        return None
    if answer.others_confirm or int in types(answer.others):
        return ["fail"]
    has_tokens = any(type(each) is str and not known_text(each) and not is_taken(each) for each in answer.others)
    return ["fail", "ok"] if has_tokens else None


def _unconfirmed_write(answer: _ChangeAnswer) -> Meanings:
    """`write → null` was not answered, where others answer `OK` and no field has outcomes."""
    is_so = answer.kind in ("write", "put") and answer.others_confirm and not answer.survey.has_outcomes
    return ["info"] if is_so else None


SILENCE_RULES: Final = (
    _nil_refuses_a_condition,
    _nil_for_every_condition,
    _silent_cas,
    _acquire_without_a_grant,
    _unconfirmed_write,
)


def _put_with_a_version(answer: _ChangeAnswer) -> Meanings:
    """`put [value, version] → false`. The model `versioned` judges this answer."""
    return ["value"] if answer.kind == "put" and tuple in types(answer.survey.written) else None


def _delete_of_nothing(answer: _ChangeAnswer) -> Meanings:
    """`delete → false` was done: there was nothing to delete."""
    return ["ok"] if answer.kind == "delete" else None


def _false_refuses(answer: _ChangeAnswer) -> Meanings:
    """`acquire → false`, or an enqueue into a full queue. A plain write that answers false may have timed out."""
    return ["fail"] if not answer.value and answer.kind in REFUSABLE | {"enqueue"} else None


TRUTH_RULES: Final = (_put_with_a_version, _delete_of_nothing, _false_refuses)


def _sum_of_a_counter(answer: _ChangeAnswer) -> Meanings:
    """`inc → 1` is the new sum. If all answer 0, that may be what Go writes where there is no answer."""
    survey = answer.survey
    if not survey.is_sum(answer.f) or answer.kind == "fetch-add":
        return None
    are_all_zero = all(survey.said[each] <= {0, None} for each in filter(survey.is_sum, survey.said))
    return ["value", "null"] if are_all_zero else ["value"]


def _error_number(answer: _ChangeAnswer) -> Meanings:
    """`acquire → 16`, where others answer 0, is EBUSY or a token."""
    return ["fail", "value"] if answer.value and answer.survey.has_codes(answer.f) else None


def _first_version(answer: _ChangeAnswer) -> Meanings:
    """`create → 1` is the first version, if other writes answer 2 or false. Beside `put-if [1, …]` it may be that."""
    survey = answer.survey
    if answer.value != 1 or answer.kind not in ("create", "put-if") or survey.draft.having("tag", "ifmatch"):
        return None
    said = [each for f in survey.named(("put", "create", "put-if")) for each in survey.said[f]]
    counts_up = answer.kind == "create" and any(type(each) is int and each > 1 for each in said)
    if counts_up or any(each is False for each in said):
        return ["value"]
    expected = _expected_tags(survey)
    may_be_version = int in types(expected) if answer.kind == "create" else 0 in expected
    return ["true", "value"] if may_be_version and answer.numbers <= {0, 1} else None


def _version_zero(answer: _ChangeAnswer) -> Meanings:
    """`put → 0` and `put → 1`, beside `put-if [1, …]`, are more likely versions than a failure and a success."""
    is_so = answer.kind == "put" and (answer.value, answer.numbers) == (0, {0, 1})
    return ["value", "info"] if is_so and int in types(_expected_tags(answer.survey)) else None


def _expected_tags(survey: ResponseIndex) -> set[Any]:
    """The tags that stand in the inputs of conditional changes."""
    pairs = (each for f in survey.named({"put-if"}) for each in survey.inputs(f))
    found = {each[0] for each in pairs if type(each) is tuple and each}
    return found.union(*map(survey.inputs, survey.named({"delete-if"})))


def _zero_alone(answer: _ChangeAnswer) -> Meanings:
    """`create → 0`, and never another number, is a refusal or the first version."""
    return ["false", "value"] if answer.kind in CONDITIONAL and answer.numbers == {0} else None


def _one_or_zero_for_a_condition(answer: _ChangeAnswer) -> Meanings:
    """`cas → 1` and `cas → 0` are true and false, as the counts of rows in SQL are."""
    return ["true" if answer.value else "false"] if answer.kind in TESTING and answer.numbers <= {0, 1} else None


def _lower_of_two_codes(answer: _ChangeAnswer) -> Meanings:
    """`write → 0` beside 1, or -1 beside 0, reports a failure. A delete or an add counts what it has changed."""
    is_lower = (answer.value, answer.numbers) in ((0, {0, 1}), (-1, {0, -1}))
    if not is_lower or answer.kind in ("delete", "add", "fetch-add"):
        return None
    return ["fail" if answer.kind in REFUSABLE else "info"]


def _zero_for_success_or_refusal(answer: _ChangeAnswer) -> Meanings:
    """`release → 0`, and never another number, is success as in C, or false."""
    is_so = answer.numbers == {0} and answer.kind in REFUSABLE and not answer.survey.has_outcomes
    return ["ok", "fail"] if is_so else None


NUMBER_RULES: Final = (
    _sum_of_a_counter,
    _error_number,
    _first_version,
    _version_zero,
    _zero_alone,
    _one_or_zero_for_a_condition,
    _lower_of_two_codes,
    _zero_for_success_or_refusal,
)


def _unmet_condition(answer: _ChangeAnswer) -> Meanings:
    """`create → AlreadyExists`, or memcached's `NOT_STORED`."""
    is_unmet = answer.value == "NOT_STORED" or re.search(UNMET, answer.value)
    return [answer.refusal] if answer.kind in CONDITIONAL and is_unmet else None


def _missing_key(answer: _ChangeAnswer) -> Meanings:
    """`delete → not_found` was done, and such a cas was refused. A write may tell of the previous value."""
    if answer.known != "absent":
        return None
    if answer.kind == "delete":
        return ["ok"]
    return [answer.refusal] if answer.kind in REFUSABLE else ["null", "fail"]


def _plain_no(answer: _ChangeAnswer) -> Meanings:
    """`cas → no` or `mismatch` is a refusal."""
    is_no = answer.value.lower() in ("no", "n", "false", "mismatch")
    return [answer.refusal] if is_no and answer.kind in REFUSABLE else None


def _known_word(answer: _ChangeAnswer) -> Meanings:
    """`write → OK`, `rejected` or `timeout`."""
    return [answer.known] if answer.known else None


def _lock_is_taken(answer: _ChangeAnswer) -> Meanings:
    """`acquire → busy`. `locked` means the opposite if no other answer says that an acquire got the lock."""
    if answer.kind != "acquire" or not is_taken(answer.value):
        return None
    has_grants = any(each in (None, True) or known_text(each) == "ok" for each in answer.said)
    return ["ok" if answer.value.lower() == "locked" and not has_grants else "fail"]


def _text_after_append(answer: _ChangeAnswer) -> Meanings:
    """`append b → ab` answers the whole text."""
    value, written = answer.value, answer.survey.written
    return ["value"] if answer.kind == "append" and any(value[at:] in written for at in range(len(value))) else None


def _new_tag(answer: _ChangeAnswer) -> Meanings:
    """`put → abc`, beside `put-if [abc, content]`, answers the new tag."""
    survey = answer.survey
    answers_tags = "put-if" in survey.kinds and not survey.draft.having("ifmatch")
    return ["value"] if answers_tags and not is_negative(answer.value) else None


def _value_or_id(answer: _ChangeAnswer) -> Meanings:
    """`write → rev7`. A written value, or one word with a digit, says nothing about the outcome."""
    value = answer.value
    return ["value"] if value in answer.survey.written or (re.search(r"\d", value) and " " not in value) else None


def _only_word_of_plain_changes(answer: _ChangeAnswer) -> Meanings:
    """`write → roger`, for every write that did not fail. A recorder has some word for success."""
    survey, value = answer.survey, answer.value

    def has_no_other(f: str) -> bool:
        return {each for each in survey.said[f] if known_text(each) not in ("fail", "info")} == {value}

    users = [*filter(has_no_other, survey.named(MUTATING_OPS - REFUSABLE | {"release"}))]
    has_echoes = any(ECHO in survey.draft.answers.get(f, ()) for f in users)  # then the echo is the word for success
    recurs = sum(len(survey.rows(f)) for f in users) > 1
    return ["ok"] if recurs and not has_echoes and value not in survey.read and not is_negative(value) else None


TEXT_RULES: Final = (
    _unmet_condition,
    _missing_key,
    _plain_no,
    _known_word,
    _lock_is_taken,
    _text_after_append,
    _new_tag,
    _value_or_id,
    _only_word_of_plain_changes,
)
