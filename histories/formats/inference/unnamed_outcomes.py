"""Rules for whether a field with an unrecognized name holds outcomes or errors.

An `error` field is empty on success, while an `outcome` field has a token for success too. A meaning is possible if any
of its rules holds, and none of `EXCLUDING_RULES`. An operation is *evidently successful* if it read a value or returned
true. `unknown_fields.py` offers the possible meanings to the user.
"""

import re
from collections.abc import Iterator
from typing import Final

from ..vocabulary import MUTATING_OPS, known_meaning
from .hints import types
from .rules import any_holds
from .sample import MAX_OUTCOME_TOKENS, Field, Sample

_FAILURES: Final = frozenset(("fail", "info"))


def outcome_meanings(sample: Sample, field: Field) -> Iterator[str]:
    """Yield whichever of the meanings `error` and `outcome` the field may have."""
    candidate = _Candidate(sample, field)
    # `type` is None for an empty field or mixed types. `()` means that the user passed an empty `--fields outcome=`.
    if not candidate.type or sample.builder.fields.get("outcome") == () or any_holds(EXCLUDING_RULES, candidate):
        return
    if any_holds(ERROR_RULES, candidate):
        yield "error"
    if any_holds(OUTCOME_RULES, candidate):
        yield "outcome"


def is_surely_outcome(sample: Sample, field: Field) -> bool:
    """Return whether the field has known failure tokens, and a success token that is known or evident from reads."""
    tokens = field.responses()
    success_tokens = sample.values_on_success(field)
    # These words also describe things other than the outcome, such as the state of a server.
    if any(str(token).lower() in ("no", "false", "running", "pending", "open", "crash") for token in tokens):
        return False
    known = {token: known_meaning(token) for token in tokens if type(token) is str and len(token) > 1}
    failures = {token for token, meaning in known.items() if meaning in _FAILURES}
    has_success = "ok" in known.values() or (len(success_tokens) == 1 and success_tokens <= known.keys() - failures)
    return bool(failures) and has_success and known.keys() == tokens and tokens.isdisjoint(sample.written())


class _Candidate:
    """A free field, with its distinct values for completed operations and for evidently successful ones."""

    def __init__(self, sample: Sample, field: Field) -> None:
        self.sample = sample
        self.field = field
        self.values = {
            value for value, end in zip(field.in_completions, sample.completed, strict=True) if end is not None
        }
        self.tokens = self.values - {None}
        self.success_values = sample.values_on_success(field)
        informative = (value for value in self.tokens if len(str(value)) > 1 or self.values == {"Y", "N"})
        self.known_meanings = {*map(known_meaning, informative)} - {None}
        """The usual meanings of its words."""
        self.type = type(next(iter(self.tokens))) if len(types(self.tokens)) == 1 else None
        self.is_flag = self.type is bool or (self.type is str and len(self.tokens) == 2)


def _named_for_something_else(candidate: _Candidate) -> bool:
    """`note` and `region` are not outcomes. A field such as `phase` may be one if it has known statuses."""
    field = candidate.field
    is_circumstance = field.is_context and not candidate.known_meanings
    return is_circumstance or field.suggests("remark", "input", "key", "client", "value", "id")


def _known_at_the_invocation(candidate: _Candidate) -> bool:
    """`invoke fast=true`, `invoke fast=false`: a field that already varies in invocations is not an outcome."""
    field = candidate.field
    return bool(candidate.sample.builder.invocations) and None not in field.in_invocations and len(field.inputs()) > 1


def _constant(candidate: _Candidate) -> bool:
    """A constant such as `tls=true` is not an outcome, unless it is a failure such as `timeout`."""
    return len(candidate.values) == 1 and not (candidate.type is str and candidate.known_meanings & _FAILURES)


def _another_field_has_the_outcomes(candidate: _Candidate) -> bool:
    """If there is a `status`, only a failure reason or a flag that only updates have adds information."""
    sample, field = candidate.sample, candidate.field
    outcomes = {
        other
        for value, other in zip(field.in_completions, sample.field_for("outcome").in_completions, strict=True)
        if value
    }
    is_reason = None in candidate.values and ("fail" in candidate.known_meanings or outcomes == {False})
    is_flag_of_changes = candidate.is_flag and field.is_exclusive_to(MUTATING_OPS, completions=True)
    return sample.has_outcomes() and not is_reason and not is_flag_of_changes


EXCLUDING_RULES: Final = (
    _named_for_something_else,
    _known_at_the_invocation,
    _constant,
    _another_field_has_the_outcomes,
)


def _empty_on_success(candidate: _Candidate) -> bool:
    """`oops=disk` on one write, and null, 0 or false on all successful reads."""
    # Many different numbers are more likely a measurement than error codes.
    is_measure = candidate.type is int and len(candidate.values) > 3 and candidate.field.inputs()
    can_be_empty = bool(candidate.values & {None, 0}) or candidate.type is bool
    return can_be_empty and not any(candidate.success_values) and not is_measure


ERROR_RULES: Final = (_empty_on_success,)


def _codes(candidate: _Candidate) -> bool:
    """`how=200` and `how=503`, or 1 and 0, where all successful reads have the same code."""
    are_known = all(map(known_meaning, candidate.values)) or candidate.tokens == {0, 1}
    return candidate.type is int and len(candidate.success_values) <= 1 and are_known


def _few_words(candidate: _Candidate) -> bool:
    """`fine` and `meh`, where some token never occurs on a successful read. `n1` and `n2` are names."""
    tokens, success_tokens = candidate.values, candidate.success_values
    if candidate.type is not str or len(tokens) > MAX_OUTCOME_TOKENS or success_tokens == tokens:
        return False
    if (None in success_tokens and not candidate.is_flag) or (None in tokens and not candidate.known_meanings):
        return False
    are_known = bool(candidate.known_meanings) and _FAILURES.isdisjoint(map(known_meaning, success_tokens))
    are_names = len(success_tokens) > 1 or all(re.search(r"\d|^.$", str(token)) for token in candidate.tokens)
    return are_known or not are_names


def _booleans(candidate: _Candidate) -> bool:
    """`fine=false` on one write, and true on all successful reads."""
    return candidate.type is bool and False not in candidate.success_values


OUTCOME_RULES: Final = (_codes, _few_words, _booleans)
