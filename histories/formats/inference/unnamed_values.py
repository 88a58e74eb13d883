"""Decides whether a field with an unrecognized name may hold inputs or responses.

    write arg=5
    read  saw=5

`saw` may be the `output`: it has a written value, and the read has no other response. Two more signs support this. It
is *exclusive* to reads: other operations leave it empty or have a placeholder. It is also *late*, like a response: some
completed operation lacks it or, in an event log, the invocations of reads do.

A meaning is possible if any of its rules holds. `value` means that the field holds both inputs and responses.
`sample.written()` and `sample.read()` are the values in the fields that have been assigned so far.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Any, Final

from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, WRITE_OPS
from .hints import elements, types
from .rules import any_holds
from .sample import Field, Sample

_PLAIN_WRITES: Final = WRITE_OPS - {"add"}


def value_meanings(sample: Sample, field: Field) -> Iterator[str]:
    """Yield whichever of the meanings `output`, `input` and `value` the field may have."""
    # In an event log, a value that a read already had when it was invoked is not its response.
    is_in_invocations = sample.builder.invocations and field.inputs(READ_OPS) >= field.responses(READ_OPS) != set()
    if not sample.is_late(field) and (is_in_invocations or field.suggests("remark") or field.is_context):
        return
    candidate = _Candidate(sample, field)
    if any_holds(OUTPUT_RULES, candidate):
        yield "output"
    if any_holds(INPUT_RULES, candidate) and field.is_exclusive_to(MUTATING_OPS):
        yield "input"
    if any_holds(VALUE_RULES, candidate):
        yield "value"


def response_score(sample: Sample, field: Field) -> int:
    """Score from 0 to 4 how well the field fits the responses of reads. It is 0 if another field holds them."""
    values = field.responses(READ_OPS) - {()}
    if not (values and lacks_responses(sample, field)):
        return 0
    if "transfer" in sample.present_kinds or tuple in types(values):
        return 2 if tuple in types(values) else 0  # Lists may be set elements or balances.
    is_counter = bool(sample.present_kinds & (COUNTER_OPS | {"add"}))
    written = {*map(str, sample.written())}
    plausible_count = sum(text.isdecimal() if is_counter else text in written for text in map(str, values))
    has_many_matches = plausible_count > 2 and not is_counter
    is_late = sample.is_late(field)
    is_exclusive = is_late and field.is_exclusive_to(READ_OPS | COUNTER_OPS, completions=True)
    fits = 2 * plausible_count >= len(values) or (plausible_count and is_exclusive)
    # one point for fitting, and one for each further sign
    return 1 + sum((has_many_matches, is_late, is_exclusive)) if fits else 0


def lacks_responses(sample: Sample, field: Field) -> bool:
    """Return whether reads still need a response field.

    An assigned field in which all reads are null may be correct, because a register starts as null. Then they need one
    only if `field` is better: it is exclusive to reads, and has written values.
    """
    may_start_as_null = sample.present_kinds.isdisjoint(COUNTER_OPS | {"add", "transfer"})
    nulls_are_plausible = sample.field_for("output", "value") and may_start_as_null
    is_better = (
        field.is_exclusive_to(READ_OPS, completions=True) and elements(field.responses(READ_OPS)) & sample.written()
    )
    return not sample.read() and bool(is_better or not nulls_are_plausible)


def fills_responses(sample: Sample, field: Field) -> bool:
    """Return whether the field occurs only on reads that have no response in another field."""
    cells = (source.values_for(READ_OPS, completions=True) for source in (field, sample.field_for("output", "value")))
    other_responses = {response for own, response in zip(*cells, strict=True) if own is not None}
    return (
        other_responses == {None}
        and not field.responses(sample.present_kinds - READ_OPS)
        and not sample.present_kinds <= READ_OPS
    )


class _Candidate:
    """A field without a meaning. `read` has its values in the completions of reads."""

    def __init__(self, sample: Sample, field: Field) -> None:
        self.sample = sample
        self.field = field
        self.is_late = sample.is_late(field)
        self.read = elements(elements(field.responses(READ_OPS)))  # flattened twice, for rows such as `[[5]]`
        self.is_varied = len({*field.in_completions}) > 1 and not field.suggests("remark", "id")
        self.nothing_is_read = elements(sample.read()).isdisjoint(sample.written())
        """Whether no read returns a written value, according to the fields mapped so far."""

    @cached_property
    def silent_kinds(self) -> set[str]:
        """The operation kinds that could have a response, but have none so far."""
        sample = self.sample
        kinds = {
            kind
            for kind in sample.present_kinds - _PLAIN_WRITES
            if not sample.field_for("output", "swapped").responses({kind})
        }
        return kinds - {kind for kind in READ_OPS | {"acquire", "txn"} if sample.field_for("value").responses({kind})}

    @cached_property
    def silent_values(self) -> set[Any]:
        """The field's values if it is exclusive to the `silent_kinds`, and otherwise an empty set."""
        return (
            self.field.responses(self.silent_kinds)
            if self.field.is_exclusive_to(self.silent_kinds, completions=True)
            else set()
        )


def _shows_written_values(candidate: _Candidate) -> bool:
    """`read saw=5` after `write 5`, where the known responses include no written value."""
    read = candidate.read
    written = candidate.sample.written()
    return bool(candidate.nothing_is_read and read & written) and (candidate.is_late or read <= written)


def _anything_for_reads_without_responses(candidate: _Candidate) -> bool:
    """`read saw=9`, where reads have no other response. They may have returned a value that was never written."""
    sample, field = candidate.sample, candidate.field
    if not (candidate.is_varied and candidate.read and lacks_responses(sample, field)):
        return False
    return (
        candidate.is_late
        or sample.present_kinds.isdisjoint(_PLAIN_WRITES)
        or field.is_exclusive_to(READ_OPS, completions=True)
    )


def _sums_of_a_counter(candidate: _Candidate) -> bool:
    """`inc now=1`, `inc now=2`, where increments have no other response."""
    are_numbers = types(candidate.silent_values) == {int} and not candidate.field.suggests("index")
    return candidate.is_varied and are_numbers and bool(candidate.silent_kinds & COUNTER_OPS)


def _mostly_written_values(candidate: _Candidate) -> bool:
    """`read saw=5`, in a field that all operations fill, where at least half of what reads have was written."""
    return candidate.is_varied and response_score(candidate.sample, candidate.field) > 0


def _responses_of_silent_operations(candidate: _Candidate) -> bool:
    """`cas won=true`, in a field that occurs only on operations without another response."""
    are_booleans = bool in types(candidate.field.responses(candidate.silent_kinds - READ_OPS))
    return bool(candidate.silent_values) and (candidate.is_late or are_booleans)


OUTPUT_RULES: Final = (
    _shows_written_values,
    _anything_for_reads_without_responses,
    _sums_of_a_counter,
    _mostly_written_values,
    _responses_of_silent_operations,
)


def _amounts(candidate: _Candidate) -> bool:
    """`inc n=5`, where increments have no other input."""
    are_integers = types(candidate.field.inputs(COUNTER_OPS)) == {int}
    return are_integers and not candidate.sample.field_for("input").inputs(COUNTER_OPS)


def _values_that_reads_return(candidate: _Candidate) -> bool:
    """`write blob=7` before `read → 7`, where no read returns a known input."""
    return candidate.nothing_is_read and bool(candidate.field.inputs(WRITE_OPS) & elements(candidate.sample.read()))


INPUT_RULES: Final = (_amounts, _values_that_reads_return)


def _amounts_and_sums(candidate: _Candidate) -> bool:
    """`inc n=5`, `read n=5`: one field holds both a counter's inputs and its responses."""
    return _amounts(candidate) and _anything_for_reads_without_responses(candidate)


VALUE_RULES: Final = (_amounts_and_sums,)
