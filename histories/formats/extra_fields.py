"""Decides whether the fields that a test adds to Jepsen's events matter, by running field inference.

`:status 504` may be an outcome, so that file needs an inferred mapping. `:debug "x"` gets no meaning and raises no
question, so that file is read exactly as it would be without the field.
"""

from collections.abc import Iterable, Sequence
from itertools import compress

from splitbrain.errors import HistoryError

from ..field_mapping import FieldMapping, Options
from .field_names import IGNORABLE_FIELDS, candidate_meanings, stem
from .inference.builder import MappingBuilder
from .inference.fields import infer_fields
from .inference.layout import infer_layout
from .known_formats import JEPSEN_CLIENT_FIELDS
from .rows.table import Table
from .vocabulary import READ_OPS, operation


def are_ignored(fields: Sequence[str], table: Table, options: Options) -> bool:
    """Return whether inference neither uses nor asks about these fields of the table, or the fields inside them."""
    diagnostics = [field for field in fields if _is_diagnostic(field, table)]
    candidates = [field for field in fields if field not in diagnostics]
    if not candidates:
        return True

    builder = MappingBuilder(options, FieldMapping())
    builder.assign("none", *_within(diagnostics, table.raw))
    warnings = [*table.source.warnings]
    try:
        infer_layout(builder, table)
        infer_fields(builder, table)
    except HistoryError:
        return False  # The caller's own inference reports the error.
    finally:
        table.source.warnings = warnings
    return not _within(candidates, _relevant_fields(builder.build()))


def _is_diagnostic(field: str, table: Table) -> bool:
    """Whether the field only describes the client, or is a map with details such as the server's raw response.

    Inference must not look inside `:debug {:key "r3", :value 5}`, because it would prefer these to Jepsen's own fields.
    """
    if field in JEPSEN_CLIENT_FIELDS:
        return True
    if table.types[field] != {dict}:
        return False
    if stem(field) in IGNORABLE_FIELDS:
        return True
    if not table.raw.keys() >= {"type", "f", "value"}:
        return False
    types = table.raw["type"]
    is_in_invocations = "invoke" in compress(types, table.raw[field])
    events = zip(types, table.raw["f"], table.raw["value"], strict=True)
    with_results = {str(f) for type_, f, value in events if type_ == "ok" and value is not None}
    has_results = any(operation(f) in READ_OPS | {"txn"} for f in with_results)
    return has_results and not is_in_invocations and not candidate_meanings(field)


def _within(outer_fields: Iterable[str], fields: Iterable[str]) -> list[str]:
    """Return those of the `fields` that are one of the outer fields, or are nested in one."""
    prefixes = tuple(f"{outer}." for outer in outer_fields)
    return [field for field in fields if f"{field}.".startswith(prefixes)]


def _relevant_fields(mapping: FieldMapping) -> set[str]:
    """The fields that have a meaning, or occur in a choice of a question."""
    fields = {field for meaning, names in mapping.fields.items() if meaning != "none" for field in names}
    for question in mapping.questions:
        for choice in question.choices.values():
            for (flag, name), text in choice.items():
                fields.update([name] if flag == "none" else text.split("+"))
    return fields
