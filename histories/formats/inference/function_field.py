"""Infers the field that names the operation. It prefers a standard field name, then the most known operations.

A field qualifies if any of `RULES` holds, and none of `EXCLUDING_RULES`.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from ...field_mapping import OWN_MODEL
from ..field_names import STANDARD_NAMES, candidate_meanings, stem
from ..mapping.urls import holds_urls
from ..vocabulary import OPERATIONS, known_meaning, operation
from .builder import MappingBuilder
from .events import SAMPLE_RECORDS
from .hints import is_invocation_word, types
from .rules import any_holds


def infer_function_field(builder: MappingBuilder, columns: Mapping[str, Sequence[Any]]) -> None:
    """Assign the meaning `f` to the best field, and to related fields in other maps."""
    candidates = [_Candidate(builder, field, columns[field]) for field in builder.free(columns)]
    fitting = [
        candidate
        for candidate in candidates
        if any_holds(RULES, candidate) and not any_holds(EXCLUDING_RULES, candidate)
    ]
    # A custom model lists its operations. A field with only those wins if its name fits too, or if no other field
    # qualifies.
    if model_operations := {*builder.options.get(OWN_MODEL, "").splitlines()}:
        fitting_model = [
            candidate for candidate in candidates if candidate.values and candidate.values <= model_operations
        ]
        fitting = [candidate for candidate in fitting_model if candidate.rank is not None] or fitting or fitting_model
    for candidate in sorted(fitting, key=_Candidate.sort_key):
        field = candidate.field
        best = next(iter(builder.fields_for("f")), candidate.field)
        is_nested = f"{field}.".startswith(f"{best}.") or best.startswith(f"{field}.")  # `op.op` is in `op`
        # `request.op` may be `op` in completions.
        is_copy = stem(field) == stem(best) and candidate.known_count
        if is_nested or (is_copy and not _disagree(columns[field], columns.get(best, ()))):
            builder.assign("f", field)


def _disagree(column: Sequence[Any], other: Sequence[Any]) -> bool:
    """Whether the column only contradicts the other one, as the `op` inside a stored document does."""
    pairs = [(name, rival) for name, rival in zip(column[:SAMPLE_RECORDS], other, strict=False) if name is not None]
    return bool(pairs) and all(rival not in (None, name) for name, rival in pairs)


class _Candidate:
    """A field and its distinct values. `known_count` is the number of values that are known operation names."""

    def __init__(self, builder: MappingBuilder, field: str, column: Sequence[Any]) -> None:
        self.field = field
        self.rank = candidate_meanings(field).get("f")  # Lower is likelier. None if the name does not suggest `f`.
        self.values = {*column[: SAMPLE_RECORDS if self.rank is None else None]} - {None}
        may_be_names = self.rank is not None or len(self.values) <= 20
        self.texts = [value for value in self.values if isinstance(value, str) and may_be_names]
        self.known_count = sum(operation(text) in OPERATIONS or ("f", text) in builder.options for text in self.texts)

    def sort_key(self) -> tuple[Any, ...]:
        """Return a sort key that puts the most likely field first."""
        is_official = _named_like_operations(self) and stem(self.field) in STANDARD_NAMES and self.texts
        may_be_types = len(self.values) == 2 and any(map(is_invocation_word, self.texts))  # `send` and `recv`
        has_other_use = may_be_types or holds_urls(self.field, self.texts)
        return (
            not is_official,
            not self.known_count,
            has_other_use,
            -self.known_count,
            not self.texts,
            self.rank or 0,
            self.field,
        )


def _named_like_operations(candidate: _Candidate) -> bool:
    """`method=frob`. A field called `name` or `call` needs a known operation."""
    return candidate.rank is not None and (candidate.known_count > 0 or stem(candidate.field) not in ("name", "call"))


def _mostly_known_operations(candidate: _Candidate) -> bool:
    """`did=write`, `did=read`: at least half of the values are known operations."""
    is_half_known = 2 * candidate.known_count >= len(candidate.values) > 1
    return is_half_known and (candidate.known_count > 1 or not candidate_meanings(candidate.field))


RULES: Final = (_named_like_operations, _mostly_known_operations)


def _no_names(candidate: _Candidate) -> bool:
    """`command=["write", 5]`: lists and fractions name no operation."""
    return not types(candidate.values) <= {str, int, bool}


def _types_of_events(candidate: _Candidate) -> bool:
    """`op=invoke`, `op=ok`: these are the types of events."""
    texts, known = candidate.texts, candidate.known_count
    if not known and candidate.values <= {"ok", "fail", "info"}:
        return True
    has_both = any(map(is_invocation_word, texts)) and any(map(known_meaning, texts))
    return has_both and known <= 1 and known < len(texts) and stem(candidate.field) != "f"


EXCLUDING_RULES: Final = (_no_names, _types_of_events)
