"""Rules for the response to an update, which may be an acknowledgement, a rejection or a value.

The response's type selects a list of rules. The first rule that applies returns the possible meanings (see
`field_mapping.MEANINGS`), most likely first. If there are several, they are reported as an ambiguity.

`ok`, `fail` and `info` set the outcome. `true`, `false` and `null` replace the response, and `value` keeps it.
`response.known` is the token's usual meaning, or None. `CONDITIONAL` kinds are create, put-if and delete-if.
`TESTING_OPS` adds cas, and `REFUSABLE` also adds locks and transfers.
"""

import re
from collections.abc import Sequence
from functools import cached_property
from itertools import islice
from typing import Any, Final

from ...fencing_tokens import tokens_start_at_zero
from ...field_mapping import ECHO
from ..vocabulary import CONDITIONAL, MUTATING_OPS, REFUSABLE, UNMET, is_blank, known_meaning
from .hints import is_negative, means_lock_held, only_reports_an_end, types
from .response_index import MAX_STATUS_TOKENS, TESTING_OPS, DistinctResponse, ResponseIndex, known_text_meaning
from .rules import Meanings, first_result


def meanings_for_update(index: ResponseIndex, f: str, value: Any) -> Sequence[str]:
    """Return the possible meanings of an update's response, most likely first."""
    response = _UpdateResponse(index, f, value)
    if value in (None, ()) or response.known == "null" or (type(value) is str and value in index.placeholders):
        return first_result(NULL_RULES, response) or ["value" if value is None else "null"]
    if type(value) is bool:
        return first_result(BOOLEAN_RULES, response) or ["ok" if value else "info"]
    if type(value) is int:
        return first_result(NUMBER_RULES, response) or ["value"]
    if type(value) is str:
        return first_result(TEXT_RULES, response) or ["info", "ok", response.refusal]
    return ["value"]


def possible_error_codes(index: ResponseIndex, f: str) -> set[int]:
    """Return the few numbers of a plain write that stand out: -1 beside 1, 110 beside 0, or 504 beside 200."""
    responses = index.responses[f]
    if index.names[f] not in ("write", "put") or index.has_outcomes or not 1 < len(responses) <= MAX_STATUS_TOKENS:
        return set()
    numbers = {value for value in responses if type(value) is int}
    # Among many written values, one may equal a code by chance.
    codes = numbers if len(index.written) > MAX_STATUS_TOKENS else numbers - index.written
    if numbers & {200, 201, 204} or "ok" in map(known_text_meaning, responses):
        return {number for number in codes if known_meaning(number) != "ok"}
    # Versions are consecutive.
    return {number for number in codes - {0} if number < 0 or (0 in numbers and number - 1 not in numbers)}


def has_inverted_codes(index: ResponseIndex, f: str) -> bool:
    """Whether most plain writes return what usually means a failure, as in false beside true.

    Most writes succeed in most tests, so the response may be a flag such as "timed out".
    """
    if index.names[f] not in ("write", "put") or index.has_outcomes:
        return False
    for failure, success in ((False, True), (None, 1), (-1, 0), (-1, 1)):
        if index.responses[f] == {failure, success}:
            columns = index.columns
            responses = [columns.values[cell] for cell in index.cells_of(f, columns.output)]
            return responses.count(failure) > responses.count(success)
    return False


class _UpdateResponse(DistinctResponse):
    @property
    def refusal(self) -> str:
        """The meaning of a rejection. An unmet condition is the result `false`, which the model checks."""
        return "false" if self.kind in TESTING_OPS else "fail"

    @cached_property
    def others(self) -> list[Any]:
        """Up to 50 other non-blank responses to the same operation."""
        return [*islice((value for value in self.all_responses if not is_blank(value) and value != self.value), 50)]

    @property
    def others_confirm(self) -> bool:
        """Whether another response to the operation means success."""
        return any(other is True or known_text_meaning(other) == "ok" for other in self.others)

    @cached_property
    def numbers(self) -> set[int]:
        """The integers that the operation returns."""
        return {value for value in self.all_responses if type(value) is int}


def _nil_refuses_a_condition(response: _UpdateResponse) -> Meanings:
    """`SETNX → nil`, where others return `OK`, is how Redis reports a rejection."""
    return ["false", "info"] if response.kind in CONDITIONAL and response.others_confirm else None


def _nil_for_every_condition(response: _UpdateResponse) -> Meanings:
    """`SETNX → nil` as the only response may be a rejection, if plain writes return `OK` or nothing shows success."""
    index = response.index
    if response.kind not in CONDITIONAL or response.others:
        return None
    null_meaning = "value" if response.value is None else "null"
    write_responses = (result for f in index.names_of({"put", "write"}) for result in index.responses[f])
    if any(result is True or known_text_meaning(result) == "ok" for result in write_responses):
        return ["false", null_meaning]
    expects_response = (
        index.builder.fields_for("ifabsent") and index.builder.fields_for("output") and not index.has_outcomes
    )
    is_seen = not index.read_responses.isdisjoint(index.inputs(response.f))  # A value that was read suggests success.
    return [null_meaning, "false"] if expects_response and response.kind == "create" and not is_seen else None


def _silent_cas(response: _UpdateResponse) -> Meanings:
    """`cas → null` swapped if its outcome is ok and no other cas returns true. Otherwise it is ambiguous."""
    if response.kind != "cas":
        return None
    # The recorder may omit false.
    if response.index.builder.fields_for("swapped") and response.all_responses == {None, True}:
        return ["info", "false"]
    return ["ok"] if response.index.has_outcomes and not response.others_confirm else ["info", "ok", "false"]


def _acquire_without_a_grant(response: _UpdateResponse) -> Meanings:
    """`acquire → null` failed, where others return `OK` or a number. Unknown strings may be lock tokens."""
    if response.kind != "acquire":
        return None
    if response.others_confirm or int in types(response.others):
        return ["fail"]
    has_tokens = any(
        type(other) is str and not known_text_meaning(other) and not means_lock_held(other) for other in response.others
    )
    return ["fail", "ok"] if has_tokens else None


def _unconfirmed_write(response: _UpdateResponse) -> Meanings:
    """`write → null` is indeterminate, where others return `OK` and no field has outcomes."""
    applies = response.kind in ("write", "put") and response.others_confirm and not response.index.has_outcomes
    return ["info"] if applies else None


def _write_without_a_code(response: _UpdateResponse) -> Meanings:
    """`write → null`, where all others return 1 and no field has outcomes, may have received no response."""
    index = response.index
    has_one_code = len(response.numbers) == 1 and response.numbers.isdisjoint(index.written)
    applies = response.kind in ("write", "put") and response.value is None and has_one_code and not index.has_outcomes
    return ["value", "info"] if applies else None


NULL_RULES: Final = (
    _nil_refuses_a_condition,
    _nil_for_every_condition,
    _silent_cas,
    _acquire_without_a_grant,
    _unconfirmed_write,
    _write_without_a_code,
)


def _put_with_a_version(response: _UpdateResponse) -> Meanings:
    """`put [value, version] → false`. The `versioned` model checks this response."""
    return ["value"] if response.kind == "put" and tuple in types(response.index.written) else None


def _delete_of_nothing(response: _UpdateResponse) -> Meanings:
    """`delete → false` succeeded: there was nothing to delete."""
    return ["ok"] if response.kind == "delete" else None


def _false_refuses(response: _UpdateResponse) -> Meanings:
    """`acquire → false`, or an enqueue into a full queue. A plain write that returns false may have timed out."""
    return ["fail"] if not response.value and response.kind in REFUSABLE | {"enqueue"} else None


BOOLEAN_RULES: Final = (_put_with_a_version, _delete_of_nothing, _false_refuses)


def _sum_of_a_counter(response: _UpdateResponse) -> Meanings:
    """`inc → 1` is the new total. If all return 0, that may be Go's zero value for a missing response."""
    index = response.index
    if not index.updates_counter(response.f) or response.kind == "fetch-add":
        return None
    are_all_zero = all(index.responses[f] <= {0, None} for f in filter(index.updates_counter, index.responses))
    return ["value", "null"] if are_all_zero else ["value"]


def _error_number(response: _UpdateResponse) -> Meanings:
    """`acquire → 16`, where others return 0, is EBUSY or a lock token."""
    return ["fail", "value"] if response.value and response.index.has_codes(response.f) else None


def _first_fencing_token(response: _UpdateResponse) -> Meanings:
    """`acquire → 0` beside `acquire → 1` is no rejection if its client then releases the lock."""
    if response.kind != "acquire" or response.numbers != {0, 1}:
        return None
    return ["value"] if tokens_start_at_zero(response.index.columns.operations(), response.index.names) else None


def _first_version(response: _UpdateResponse) -> Meanings:
    """`create → 1` is the first version if other writes return 2 or false. With `put-if [1, …]`, it may be."""
    index = response.index
    if response.value != 1 or response.kind not in ("create", "put-if") or index.builder.fields_for("tag", "ifmatch"):
        return None
    write_responses = [result for f in index.names_of(("put", "create", "put-if")) for result in index.responses[f]]
    counts_up = response.kind == "create" and any(type(result) is int and result > 1 for result in write_responses)
    if counts_up or any(result is False for result in write_responses):
        return ["value"]
    expected = _expected_tags(index)
    # A put-if can create version 1 only by expecting version 0.
    may_be_version = int in types(expected) if response.kind == "create" else 0 in expected
    return ["true", "value"] if may_be_version and response.numbers <= {0, 1} else None


def _version_zero(response: _UpdateResponse) -> Meanings:
    """`put → 0` and `put → 1`, beside `put-if [1, …]`, are more likely versions than a failure and a success."""
    applies = response.kind == "put" and (response.value, response.numbers) == (0, {0, 1})
    return ["value", "info"] if applies and int in types(_expected_tags(response.index)) else None


def _expected_tags(index: ResponseIndex) -> set[Any]:
    """Return the tags in the inputs of conditional updates."""
    pairs = (argument for f in index.names_of({"put-if"}) for argument in index.inputs(f))
    tags = {pair[0] for pair in pairs if type(pair) is tuple and pair}
    return tags.union(*map(index.inputs, index.names_of({"delete-if"})))


def _zero_alone(response: _UpdateResponse) -> Meanings:
    """`create → 0`, and never another number, is a refusal or the first version."""
    return ["false", "value"] if response.kind in CONDITIONAL and response.numbers == {0} else None


def _one_or_zero_for_a_condition(response: _UpdateResponse) -> Meanings:
    """`cas → 1` and `cas → 0` are true and false, as the counts of rows in SQL are."""
    return (
        ["true" if response.value else "false"] if response.kind in TESTING_OPS and response.numbers <= {0, 1} else None
    )


def _lower_of_two_codes(response: _UpdateResponse) -> Meanings:
    """`write → 0` where others return 1, or -1 where others return 0, is a failure. Deletes and adds return counts."""
    is_lower = (response.value, response.numbers) in ((0, {0, 1}), (-1, {0, -1}))
    if not is_lower or response.kind in ("delete", "add", "fetch-add"):
        return None
    return ["fail" if response.kind in REFUSABLE else "info"]


def _zero_for_success_or_refusal(response: _UpdateResponse) -> Meanings:
    """`release → 0`, and never another number, is success as in C, or false."""
    applies = response.numbers == {0} and response.kind in REFUSABLE and not response.index.has_outcomes
    return ["ok", "fail"] if applies else None


def _error_code_of_a_write(response: _UpdateResponse) -> Meanings:
    """`write → 110`, where others return 0, may be an error number."""
    return ["value", "info"] if response.value in possible_error_codes(response.index, response.f) else None


NUMBER_RULES: Final = (
    _sum_of_a_counter,
    _error_number,
    _first_fencing_token,
    _first_version,
    _version_zero,
    _zero_alone,
    _one_or_zero_for_a_condition,
    _lower_of_two_codes,
    _zero_for_success_or_refusal,
    _error_code_of_a_write,
)


def _unmet_condition(response: _UpdateResponse) -> Meanings:
    """`create → AlreadyExists`, or memcached's `NOT_STORED`."""
    is_unmet = response.value == "NOT_STORED" or re.search(UNMET, response.value)
    return [response.refusal] if response.kind in CONDITIONAL and is_unmet else None


def _missing_key(response: _UpdateResponse) -> Meanings:
    """`delete → not_found` succeeded, but such a cas was rejected. For a write, it may describe the old value."""
    if response.known != "absent":
        return None
    if response.kind == "delete":
        return ["ok"]
    return [response.refusal] if response.kind in REFUSABLE else ["null", "fail"]


def _plain_no(response: _UpdateResponse) -> Meanings:
    """`cas → no` or `mismatch` is a refusal."""
    is_no = response.value.lower() in ("no", "n", "false", "mismatch")
    return [response.refusal] if is_no and response.kind in REFUSABLE else None


def _known_word(response: _UpdateResponse) -> Meanings:
    """`write → OK`, `rejected` or `timeout`. Beside `OK`, `stopped` may be no success."""
    if response.known == "ok" and only_reports_an_end(response.value) and response.others_confirm:
        return ["info", "ok"]
    return [response.known] if response.known else None


def _lock_is_taken(response: _UpdateResponse) -> Meanings:
    """`acquire → busy` failed. `locked` means success if no other response does."""
    if response.kind != "acquire" or not means_lock_held(response.value):
        return None
    has_grants = any(other in (None, True) or known_text_meaning(other) == "ok" for other in response.all_responses)
    return ["ok" if response.value.lower() == "locked" and not has_grants else "fail"]


def _text_after_append(response: _UpdateResponse) -> Meanings:
    """`append b → ab` returns the whole string."""
    value, written = response.value, response.index.written
    return ["value"] if response.kind == "append" and any(value[at:] in written for at in range(len(value))) else None


def _new_tag(response: _UpdateResponse) -> Meanings:
    """`put → abc`, in a file with `put-if [abc, content]`, returns the new tag."""
    index = response.index
    returns_tags = "put-if" in index.kinds and not index.builder.fields_for("ifmatch")
    return ["value"] if returns_tags and not is_negative(response.value) else None


def _value_or_id(response: _UpdateResponse) -> Meanings:
    """`write → rev7`. A written value, or one word with a digit, is data. Beside `OK`, `E504` may be an error."""
    value = response.value
    if value in response.index.written:
        return ["value"]
    if not re.search(r"\d", value) or " " in value:
        return None
    return ["value", "info"] if response.others_confirm or "0" in response.others else ["value"]


def _only_word_of_plain_changes(response: _UpdateResponse) -> Meanings:
    """`write → roger`, for every write that did not fail. A recorder has some word for success."""
    index, value = response.index, response.value

    def has_no_other(f: str) -> bool:
        non_failures = {result for result in index.responses[f] if known_text_meaning(result) not in ("fail", "info")}
        return non_failures == {value}

    operations = [*filter(has_no_other, index.names_of(MUTATING_OPS - REFUSABLE | {"release"}))]
    # If some responses echo their input, the echo is what means success.
    has_echoes = any(ECHO in index.builder.responses.get(f, ()) for f in operations)
    recurs = sum(len(index.rows(f)) for f in operations) > 1
    return (
        ["ok"] if recurs and not has_echoes and value not in index.read_responses and not is_negative(value) else None
    )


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
