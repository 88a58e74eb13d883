"""Finds the fields that say whether an operation succeeded, among those with recognized names.

The name alone is not enough: `result=ok` is a status, but `result=5` is a response, and `state=leader` is neither.
`RESULT_RULES` and `STATUS_RULES` decide by the values. Each returns True for an outcome, False for anything else, and
None if it does not apply. The possible roles are:

    outcome   a status                               found     a flag: the read found its key
    error     empty on success                       swapped   a flag: the condition held
    remark    free text that may mention a failure   unknown   a flag: the operation timed out

`sample.free(role)` lists the unassigned fields with a fitting name. `TESTING_OPS` are cas and conditional writes.
"""

from typing import Final

from ...field_mapping import Ambiguity, field_option
from ..field_names import PARTIAL_MATCH_RANK, candidate_meanings, fields_suggesting
from ..mapping.cells import failure_in
from ..vocabulary import MUTATING_OPS, READ_OPS, REFUSABLE, known_meaning
from .hints import types
from .response_index import TESTING_OPS
from .rules import first_result
from .sample import Field, Sample
from .unnamed_outcomes import is_surely_outcome

_VAGUE_NAMES: Final = ("state", "type", "kind", "event", "msg", "message", "op", "action")
_HTTP_STATUSES: Final = frozenset((200, 201, 204, 304, 404, 409, 412, 500, 503, 504))


def infer_outcome_fields(sample: Sample) -> None:
    """`status=ok`: assign the meanings `found`, `swapped`, `unknown`, `outcome`, `error` and `remark`."""
    builder = sample.builder
    sample.assign("swapped", [field for field in sample.free("outcome") if _omits_refusals(sample, field)][:1])
    for meaning in ("found", "swapped", "unknown"):
        _assign_flag(sample, meaning)

    type_fields = [field for field in sample.free() if field.stem == "type"]
    for field in dict.fromkeys((*sample.free("outcome"), *type_fields)):
        if _holds_outcomes(sample, field):
            builder.assign("outcome", field.name)

    for field in sample.free("error"):
        whole_name_matches = candidate_meanings(field.name)["error"] < PARTIAL_MATCH_RANK
        if whole_name_matches or True not in field.responses():  # `retry_on_error=true` is not an error.
            builder.assign("error", field.name)

    if builder.fields_for("outcome", "error") or sample.has_outcomes():
        return
    for field in sample.free("remark"):
        mentions_failure = {bool(failure_in(text)) for text in sample.table.column(field.name)}
        if mentions_failure == {False, True}:
            builder.assign("remark", field.name)


def refusals_in_a_flag(sample: Sample) -> None:
    """`cas ok=false` without an error may mean that the comparison failed, which is a result that can be checked."""
    builder = sample.builder
    flag = sample.field_for("outcome")
    if builder.fields_for("swapped") or builder.is_user_specified("swapped") or builder.is_user_specified("outcome"):
        return
    rows = zip(
        sample.kinds, flag.in_completions, sample.field_for("error", "unknown", "output").in_completions, strict=True
    )
    refused = {kind for kind, flag_value, detail in rows if flag_value is False and detail is None}
    if refused & TESTING_OPS and not refused & {"write", "put"}:  # Plain writes have no condition to fail.
        subject = f"what false in `{flag.name}` means"
        choices = {
            "a failure": field_option("swapped"),  # No field is `swapped`.
            "the condition did not hold": field_option("swapped", flag.name),
        }
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_adds=True)


def _omits_refusals(sample: Sample, field: Field) -> bool:
    """Whether only conditional writes have the flag, and only if it is true. etcd's JSON and Go leave out false."""
    is_true = types(field.responses()) == {bool} and field.responses() == {True} and not field.suggests("output")
    return (
        is_true
        and None in field.values_for(TESTING_OPS, completions=True)
        and not field.responses(sample.present_kinds - TESTING_OPS)
    )


def _assign_flag(sample: Sample, meaning: str) -> None:
    """Assign `found`, `swapped` or `unknown` to the first boolean field with a fitting name."""
    # If the user passed `--fields found=ok`, the field `ok` is also the outcome: it says whether writes succeeded.
    outcome_fields = fields_suggesting("outcome", sample.builder.fields_for(meaning))
    outcome_fields = [field for field in outcome_fields if not _omits_refusals(sample, sample.field(field))]
    sample.builder.assign("outcome", *(field for field in outcome_fields if "output" not in candidate_meanings(field)))
    flags = [field for field in sample.free(meaning) if field.responses() and field.responses() <= {False, True}]
    # `timeout=1` may be a setting, so `unknown` needs real booleans.
    flags = [flag for flag in flags if meaning != "unknown" or bool in types(flag.responses())]
    if meaning != "swapped" or "cas" in sample.present_kinds:
        sample.assign(meaning, flags[:1])


def _holds_outcomes(sample: Sample, field: Field) -> bool:
    candidate = _Candidate(sample, field)
    if field.suggests("output"):
        return bool(candidate.values) and first_result(RESULT_RULES, candidate) is True
    return first_result(STATUS_RULES, candidate) is not False


class _Candidate:
    """A field that is named like an outcome, with its distinct values for all operations and for reads."""

    def __init__(self, sample: Sample, field: Field) -> None:
        self.sample = sample
        self.field = field
        self.values = field.responses()
        self.read_values = field.responses(READ_OPS)
        self.known_meanings = {*map(known_meaning, self.values)}  # None stands for an unknown word.
        self.others = [other for other in sample.free() if other is not field]
        self.rivals = [other for other in self.others if other.suggests("output", "value")]
        """The other fields that may hold the responses."""
        self.is_everywhere = None not in field.in_completions and len(self.read_values) < len(sample.kinds)


def _lists(candidate: _Candidate) -> bool | None:
    """`state=[1, 2]` is not an outcome."""
    return False if tuple in types(candidate.values) else None


def _vague_name(candidate: _Candidate) -> bool | None:
    """`state=leader`: under a name with many uses, the field needs a word for success."""
    field = candidate.field
    if field.stem not in _VAGUE_NAMES and candidate_meanings(field.name).get("outcome") != PARTIAL_MATCH_RANK:
        return None
    has_zero = 0 in candidate.values and field.stem.endswith(("code", "status"))
    return "ok" in candidate.known_meanings or has_zero or is_surely_outcome(candidate.sample, field)


STATUS_RULES: Final = (_lists, _vague_name)
"""A field such as `status` holds outcomes, unless the first rule that applies returns False."""


def _written_values(candidate: _Candidate) -> bool | None:
    """`read result=done` after `write done` is a value."""
    inputs = (other.inputs(MUTATING_OPS) for other in candidate.others if other.suggests("input", "value", "new"))
    return False if any(candidate.values & written - {True} for written in inputs) else None


def _number_one(candidate: _Candidate) -> bool | None:
    """`read result=1` with `write result=true` is a value, although Python's sets treat 1 and True as equal."""
    return False if any(type(value) is int and value == 1 for value in candidate.read_values) else None


def _unknown_words(candidate: _Candidate) -> bool | None:
    """`read result=vacant` is a value, unless reads have few strings there and their values are in another field."""
    if None not in candidate.known_meanings:
        return None
    are_few = types(candidate.values) == {str} and 0 < len(candidate.read_values) <= 3
    return are_few and any(rival.responses(READ_OPS) - candidate.read_values for rival in candidate.rivals)


def _known_words(candidate: _Candidate) -> bool | None:
    """`read result=ok`. If only updates have such statuses, the field may still hold the values of reads."""
    if types(candidate.values) != {str} or any(text.isdecimal() for text in candidate.values):
        return None
    has_rival = any(rival.suggests("output") or bool in types(rival.responses(REFUSABLE)) for rival in candidate.rivals)
    return (
        "ok" in map(known_meaning, candidate.read_values)
        or has_rival
        or (candidate.is_everywhere and bool(candidate.read_values))
    )


def _http_codes(candidate: _Candidate) -> bool | None:
    """`response=204` or 404 in every record."""
    return True if candidate.is_everywhere and candidate.values <= _HTTP_STATUSES else None


def _success_of_reads_and_changes(candidate: _Candidate) -> bool | None:
    """`read result=true value=5`, where updates have the field too."""
    is_shared = candidate.read_values and candidate.field.responses(MUTATING_OPS)
    if candidate.sample.builder.is_set:  # there, `contains result=true value=5` has its element in `value`
        return None
    return True if is_shared and candidate.rivals and candidate.values & {True, 200} else None


RESULT_RULES: Final = (
    _written_values,
    _number_one,
    _unknown_words,
    _known_words,
    _http_codes,
    _success_of_reads_and_changes,
)
"""A field such as `result` holds responses, unless the first rule that applies returns True."""
