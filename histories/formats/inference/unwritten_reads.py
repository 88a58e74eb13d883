"""Questions an inferred field mapping under which no read returns a written value.

    write payload=v1, read payload=9f3a
    write payload=v2, read payload=c07e

A store rarely corrupts every value, so `payload` may be a checksum. But a store can lose every write, so reads of null
or of the initial value raise no question. `misplaced_values.py` searches for a better mapping.
"""

from typing import Any, Final

from ...field_mapping import ALL, MISREAD_VALUES, Ambiguity, option_token
from ...initial import values_by_key
from ..known_formats import fixed_mapping
from ..vocabulary import READ_OPS, WRITE_OPS, is_blank
from .builder import MappingBuilder
from .hints import elements
from .response_index import ResponseIndex

MIN_WRITES: Final = 2
VALUE_READS: Final = READ_OPS - {"size", "is-empty", "contains", "generate"}
"""The operations that return written values."""
UNWRITTEN_READS: Final = "why no read returns a written value"

_MIN_READS: Final = 2
"""A single unwritten value says nothing about the mapping."""
_USUAL_INITIAL_VALUES: Final = (0, ())


def ask_about_unwritten_reads(index: ResponseIndex) -> None:
    """Ask if several writes succeeded, and reads return only values that are neither written nor initial."""
    builder = index.builder
    reads = index.names_of(VALUE_READS)
    if has_stated_outputs(builder) or _has_known_format(index) or index.has_counter or "transfer" in index.kinds:
        return
    if builder.fields_for("tag") or "put-if" in index.kinds:  # Inputs and responses then have tags.
        return
    if sum(len(index.rows(f)) for f in index.names_of(WRITE_OPS)) < MIN_WRITES:
        return
    if any(_has_written_value(index, response) for f in reads for response in index.responses[f]):
        return

    if sum(bool(cell) for f in reads for cell in index.cells_of(f, index.columns.output)) < _MIN_READS:
        return
    suspects = [f for f in reads if _has_unexplained_values(index, f) and not builder.user_meaning(f, ALL)]
    if suspects:
        choices = {"the store is faulty": {("answers", f"{option_token(f)}:{ALL}"): "value" for f in suspects}}
        ambiguity = Ambiguity(UNWRITTEN_READS, choices, MISREAD_VALUES, only_excuses=True)
        builder.ambiguities.setdefault(UNWRITTEN_READS, ambiguity)


def has_stated_outputs(builder: MappingBuilder) -> bool:
    """Whether the user has named the field with the responses."""
    return builder.is_user_specified("output") or builder.is_user_specified("value")


def _has_known_format(index: ResponseIndex) -> bool:
    """Whether a format fixes the value fields. If it is not plain, such a file goes through inference too."""
    builder = index.builder
    if builder.format != "records":
        return True
    if any(index.inputs(f) - {None, ""} for f in index.names_of(VALUE_READS)):
        return False
    fixed = fixed_mapping("events" if builder.invocations else "paired", builder.records).fields
    meanings = ("client", "f", "input", "output", "value")
    return all(builder.fields.get(meaning, ()) == fixed.get(meaning, ()) for meaning in meanings)


def _has_written_value(index: ResponseIndex, response: Any) -> bool:
    """Whether the response is a written value, a list with one, or the [value, version] that a versioned put left."""
    if index.is_written(response) or any(map(index.is_written, elements([response]))):
        return True
    has_version = type(response) is tuple and len(response) == 2 and type(response[1]) is int
    return has_version and (response[1] == 0 or (response[0], response[1] - 1) in index.written)


def _has_unexplained_values(index: ResponseIndex, f: str) -> bool:
    """Whether some response is neither a status token nor an initial value."""
    initial = {*_USUAL_INITIAL_VALUES, index.initial, *(values_by_key(index.initial) or {}).values()}
    meanings = index.builder.responses.get(f, {})
    tokens = (option_token(response) for response in index.responses[f] - initial if not is_blank(response))
    return any(meanings.get(token, "value") == "value" and not index.builder.user_meaning(f, token) for token in tokens)
