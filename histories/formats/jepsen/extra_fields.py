"""Decides whether the fields that a test adds to Jepsen's events matter, by running field inference.

`:status 504` may be an outcome, so that file needs an inferred mapping. `:debug "x"` gets no meaning and raises no
question, so that file is read exactly as it would be without the field.
"""

from collections.abc import Iterable

from splitbrain.errors import HistoryError

from ...field_mapping import FieldMapping, Options
from ..inference.builder import MappingBuilder
from ..inference.fields import infer_fields
from ..inference.layout import infer_layout
from ..known_formats import JEPSEN_CLIENT_FIELDS
from ..rows.table import Table


def are_ignored(fields: Iterable[str], table: Table, options: Options) -> bool:
    """Return whether inference neither uses nor asks about these fields of the table, or the fields inside them."""
    builder = MappingBuilder(options, FieldMapping())
    builder.assign("none", *filter(table.raw.__contains__, JEPSEN_CLIENT_FIELDS))
    warnings = [*table.source.warnings]
    try:
        infer_layout(builder, table)
        infer_fields(builder, table)
    except HistoryError:
        return False  # The caller's own inference reports the error.
    finally:
        table.source.warnings = warnings

    prefixes = tuple(f"{field}." for field in fields if field not in JEPSEN_CLIENT_FIELDS)
    return not any(f"{field}.".startswith(prefixes) for field in _relevant_fields(builder.build()))


def _relevant_fields(mapping: FieldMapping) -> set[str]:
    """The fields that have a meaning, or occur in a choice of a question."""
    fields = {field for meaning, names in mapping.fields.items() if meaning != "none" for field in names}
    for question in mapping.questions:
        for choice in question.choices.values():
            for (flag, name), text in choice.items():
                fields.update([name] if flag == "none" else text.split("+"))
    return fields
