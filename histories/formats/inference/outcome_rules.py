"""The rules that interpret an ending, such as `status=fine`. outcomes.py defines the terms and applies the rules.

A rule returns the possible meanings, default first, or None if it does not apply. `REFUSABLE` operations may be
rejected: cas, locks, transfers, and the `CONDITIONAL` create, put-if and delete-if.
"""

import re
from typing import Any, Final

from splitbrain.support.advice import advice_with

from ...field_mapping import BLANK_ERROR, OWN, UnsupportedChoice
from ..error_texts import is_lost, is_silent_on_key
from ..field_names import stem
from ..vocabulary import (
    CONDITIONAL,
    MUTATING_OPS,
    READ_OPS,
    REFUSABLE,
    REMOVING_READS,
    UNMET,
    known_meaning,
    parts_of,
)
from .errors import is_unspecific
from .hints import is_negative, means_lock_held, only_reports_an_end
from .outcome_evidence import Ending, EndingColumn
from .response_index import MAX_STATUS_TOKENS
from .rules import Meanings

NOT_MODIFIED: Final = r"^(?:HTTP\S* )?304\b|(?i:not.?modified)"

_ABOUT_TAGS: Final = UnsupportedChoice(
    "a response about the object's tag",
    advice_with("record the tag that each request returned, and name the field with {}", "fields", "tag=FIELD"),
    only_adds=True,
)


def _type_of_jepsen(ending: Ending) -> Meanings:
    """`type=fail` has its Jepsen meaning. If all completions have one type, such as `E`, it means success."""
    column = ending.column
    if column.meaning != "type" or (ending.value not in ("ok", "fail", "info") and len(column.tokens) != 1):
        return None
    return [ending.known if ending.known in ("fail", "info", "absent") else "ok"]


def _failure_in_a_remark(ending: Ending) -> Meanings:
    """`note="request failed"` is most likely indeterminate, unless the same text also occurs on a proven read."""
    if ending.column.meaning != "remark":
        return None
    if not ending.is_proven:
        return ["info"]
    return ["ok"] if ending.is_read else ["ok", "info"]


def _unmet_condition(ending: Ending) -> Meanings:
    """`put-if status=412`, or 404: the condition did not hold. For a cas, only 412 means this."""
    # Without a `new` field, the cas may be a put that was renamed because it has an expected value.
    is_cas_by_condition = ending.kind == "cas" and ending.value == 412 and not ending.builder.fields_for("new")
    if ending.kind not in CONDITIONAL and not is_cas_by_condition:
        return None
    is_missing = ending.known == "absent" and ending.kind != "create"
    return ["false"] if is_missing or re.search(UNMET, str(ending.value)) else None


def _not_modified(ending: Ending) -> Meanings:
    """`get if_none_match=t1 status=304` is a definite result: the object still has the tag `t1`."""
    if not ending.is_read or not re.search(NOT_MODIFIED, str(ending.value)):
        return None
    rows = zip(ending.column.values, ending.column.cells.unchanged_tags(), strict=True)
    return ["unchanged"] if all(tag is not None for token, tag in rows if token == ending.value) else None


def _blank_error(ending: Ending) -> Meanings:
    """`error=""`, where other operations have null, may be an exception without a message."""
    if ending.value != BLANK_ERROR:
        return None
    return ["ok"] if ending.is_proven else ["info", "ok"]


RULES: Final = (_type_of_jepsen, _failure_in_a_remark, _unmet_condition, _not_modified, _blank_error)
"""The rules for all tokens, known or not. They are tried first."""


def _response_about_unknown_tags(ending: Ending) -> UnsupportedChoice | None:
    """`get status=304` without tags, or `get status=412`, makes a claim about the object that cannot be checked."""
    is_conditional_read = ending.is_read and re.search(f"{UNMET}|{NOT_MODIFIED}", str(ending.value))
    return _ABOUT_TAGS if is_conditional_read and not _not_modified(ending) else None


UNSUPPORTED_RULES: Final = (_response_about_unknown_tags,)


def _empty_outcome(ending: Ending) -> Meanings:
    """`write status=`, where other writes have `ok`, may never have received a response."""
    column = ending.column
    if ending.known != "null" or column.meaning != "outcome":
        return None
    if ending.has_errors and (ending.f, ending.value) not in column.without_error:
        return None
    others_are_ok = any(f == ending.f and known_meaning(token) == "ok" for f, token in column.seen)
    if not others_are_ok or (ending.is_read and ending.is_proven):
        return None
    return ["null", "info"] if ending.is_read else ["info", "null"]


def _false_is_the_response(ending: Ending) -> Meanings:
    """With `--fields swapped=ok`, `cas ok=false` completed and returned false. The same holds for `found`."""
    if not ending.is_read and ending.kind not in CONDITIONAL | {"cas"}:
        return None
    flag = "found" if ending.is_read else "swapped"
    is_flag = not {*ending.builder.fields_for(flag)}.isdisjoint(ending.builder.fields_for("outcome"))
    return ["ok"] if ending.value is False and is_flag else None


def _comma_ok(ending: Ending) -> Meanings:
    """`get ok=false` without an error may be a missing key, as in Go's `value, ok := …`.

    If there is no error field and plain writes also have false, it means any failure, unless the get has Go's zero
    value.
    """
    column = ending.column
    if not ending.is_read or ending.is_proven or column.meaning != "outcome" or ending.value is not False:
        return None
    if ending.has_errors:
        return ["info", "absent"] if (ending.f, False) in column.without_error else None
    fits_go_idiom = ending.kind in ("dequeue", "pop") or "ok" in map(stem, ending.builder.fields_for("outcome"))
    rows = zip(column.cells.f, column.values, column.cells.outputs(), strict=True)
    has_zero = any(f == ending.f and token is False and output in ("", 0) for f, token, output in rows)
    applies = fits_go_idiom and (has_zero or ending.kinds <= READ_OPS | REFUSABLE | {"delete"})
    return ["info", "absent"] if applies else None


def _mismatch(ending: Ending) -> Meanings:
    """`cas status=mismatch` found a different value."""
    return ["false"] if ending.kind == "cas" and str(ending.value).lower() == "mismatch" else None


def _not_found_for_a_change(ending: Ending) -> Meanings:
    """`cas status=not_found` was rejected. For a write, the status may instead describe the previous value."""
    if ending.known != "absent" or ending.kind not in MUTATING_OPS - {"delete"}:
        return None
    if ending.kind in REFUSABLE or type(ending.value) is int:
        return ["fail"]
    return ["info", "fail"] if ending.column.meaning == "error" else ["info", "ok", "fail"]


def _failure_with_a_timeout(ending: Ending) -> Meanings:
    """`write status=rejected error=timeout`: the recorder may also use `rejected` for indeterminate writes."""
    column, value = ending.column, ending.value
    if ending.known != "fail" or column.meaning == "error" or ending.is_read:
        return None
    may_be_lost = is_unspecific(value) and value in column.with_unknown_errors
    return ["fail", "info"] if value in column.timed_out or may_be_lost else None


def _error_that_may_be_a_refusal(ending: Ending) -> Meanings:
    """`write error="connection refused"`, or `ok=false` where timeouts have a separate field."""
    is_refusal = re.search("(?i)condition|conflict|mismatch|abort|reject|refus|roll.*back", str(ending.value))
    excludes_timeout = ending.value is False and ending.builder.fields_for("unknown")
    applies = (
        ending.known == "info"
        and ending.kind in MUTATING_OPS | REMOVING_READS | {OWN}
        and (is_refusal or excludes_timeout)
    )
    return ["info", "fail"] if applies else None


def _no_may_be_a_refusal(ending: Ending) -> Meanings:
    """`cas success=false`, where no field has errors, may be a timeout or a refusal."""
    is_no = str(ending.value).lower() in ("false", "no", "n")
    return ["info", "fail"] if is_no and ending.kind in REFUSABLE | {"txn", OWN} and not ending.has_errors else None


def _failure_despite_a_value(ending: Ending) -> Meanings:
    """`read status=pending value=5` succeeded, unless 5 is a leftover. A `miss` may be that of a cache."""
    if ending.known in ("ok", "null", None) or not ending.is_proven:
        return None
    if ending.is_read:
        return ["ok", str(ending.known)]
    return ["ok"] if ending.known == "absent" else None


def _end_without_success(ending: Ending) -> Meanings:
    """`status=stopped`, where others have `ok`, may only say that the client gave up."""
    if ending.known != "ok" or ending.is_proven or not only_reports_an_end(ending.value):
        return None
    has_other_success = any(known_meaning(token) == "ok" for token in ending.column.tokens - {ending.value})
    return ["info", "ok"] if has_other_success else None


KNOWN_WORD_RULES: Final = (
    _empty_outcome,
    _false_is_the_response,
    _comma_ok,
    _mismatch,
    _not_found_for_a_change,
    _failure_with_a_timeout,
    _error_that_may_be_a_refusal,
    _no_may_be_a_refusal,
    _failure_despite_a_value,
    _end_without_success,
)
"""A known token has its usual meaning, unless one of these rules applies."""


def _word_on_a_proven_read(ending: Ending) -> Meanings:
    """`read status=fine value=5`: a token that occurs on a proven read means success."""
    return ["ok"] if ending.is_proven else None


def _possible_success_tokens(column: EndingColumn) -> set[Any]:
    """Return the column's tokens that may mean success."""
    return {
        # True stands for an unknown token with a negative word, such as `NotLeader`.
        token
        for token in column.tokens
        if (known_meaning(token) or is_negative(token)) not in ("fail", "info", True)
    }


def _only_success_of_the_operation(ending: Ending) -> Meanings:
    """`append status=appended`, or the status of a write that was read, if no other token can mean success."""
    column = ending.column
    value = ending.value
    text = str(ending.value)
    if column.meaning != "outcome":
        return None
    is_past_tense_of_name = text.lower().startswith(ending.f.lower()[:3]) and text.lower().endswith("ed")
    # A status with a number may be a rejection, and a rejected write that was read may be the bug.
    write_was_read = value in column.visible and not re.search(r"\d\d", text)
    is_only = {token for token in _possible_success_tokens(column) if (ending.f, token) in column.seen} == {value}
    return ["ok"] if is_only and (is_past_tense_of_name or write_was_read or "ok" in parts_of(text)) else None


def _zero_among_codes(ending: Ending) -> Meanings:
    """`code=0` is success among codes such as 14, as in gRPC. With only 0 and 1, either may be."""
    words = ending.column.tokens
    are_codes = bool(words - {0, 1, None}) and words <= {None, *range(200)}  # not those of HTTP
    is_zero = type(ending.value) is int and ending.value == 0
    return ["ok"] if ending.column.meaning == "outcome" and is_zero and are_codes else None


def _only_success_of_the_file(ending: Ending) -> Meanings:
    """`status=fine` with `status=timeout`. Some token must mean success."""
    column = ending.column
    applies = (
        column.meaning == "outcome" and _possible_success_tokens(column) == {ending.value} and len(column.seen) > 1
    )
    return ["ok"] if applies else None


def _lost_response(ending: Ending) -> Meanings:
    """`error="Server disconnected without sending a response."` leaves the outcome open."""
    return ["info"] if is_lost(ending.value) else None


def _free_text(ending: Ending) -> Meanings:
    """`error="disk 3 is slow"`, among many other unknown errors, does not mean success."""
    return ["info"] if ending.column.meaning == "error" and ending.column.unknown_count > MAX_STATUS_TOKENS else None


def _lock_is_taken(ending: Ending) -> Meanings:
    """`acquire status=busy` failed. `locked` is excluded, because it may also mean success."""
    applies = ending.kinds == {"acquire"} and means_lock_held(ending.value) and ending.value.lower() != "locked"
    return ["fail"] if applies else None


def _word_of_reads_alone(ending: Ending) -> Meanings:
    """`read error=vacant` may say that nothing was found."""
    if not ending.kinds <= READ_OPS:
        return None
    meanings = ["info", "absent" if ending.column.meaning == "error" else "ok"]
    meanings = meanings[:1] if is_silent_on_key(ending.value) else meanings
    return [*meanings, "fail"] if ending.kinds & REMOVING_READS else meanings


def _surely_no_success(ending: Ending) -> Meanings:
    """`write status=NotLeader`, an error where proven reads have none, or a code where they have 0."""
    column = ending.column
    success_has_no_error = None in column.proven or (not column.proven and ending.kinds <= REFUSABLE - {"release"})
    is_error_code = type(ending.value) is int and 0 in column.proven
    return (
        ["info", "fail"]
        if (column.meaning == "error" and success_has_no_error) or is_negative(ending.value) or is_error_code
        else None
    )


UNKNOWN_WORD_RULES: Final = (
    _word_on_a_proven_read,
    _lost_response,
    _only_success_of_the_operation,
    _zero_among_codes,
    _only_success_of_the_file,
    _free_text,
    _lock_is_taken,
    _word_of_reads_alone,
    _surely_no_success,
)
"""If none of these applies, an unknown word may mean anything."""
