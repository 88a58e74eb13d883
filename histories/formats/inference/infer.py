"""Runs the inference steps in order."""

from typing import TYPE_CHECKING

from ...field_mapping import NO_OPTIONS, FieldMapping, Options
from ...history import History
from .builder import MappingBuilder
from .responses import infer_responses

if TYPE_CHECKING:
    from ..rows.table import Table


def infer(records: "Table | History", options: Options = NO_OPTIONS) -> FieldMapping:
    """Infer a field mapping. A `History` already has known fields, so only its responses are inferred.

    Raises `HistoryError` with advice if no mapping fits the records.
    """
    if isinstance(records, History):
        builder = MappingBuilder(options, records.reading or FieldMapping())
        infer_responses(builder, records)
        return builder.build()
    from ..mapping.operations import operations_of  # known formats need none of these modules
    from .fields import infer_fields
    from .layout import infer_layout
    from .outcomes import infer_outcomes
    from .rounding import infer_rounding
    from .spellings import infer_spellings

    builder = MappingBuilder(options, FieldMapping(records=len(records.lines)))
    for step in (infer_layout, infer_fields, infer_spellings, infer_rounding, infer_outcomes):
        step(builder, records)
    # Other recorders write EDN too. Jepsen's conventions apply only if invocations have its type, `:invoke`.
    builder.is_jepsen = records.format == "jepsen" and builder.invocations == ("invoke",)
    infer_responses(builder, operations_of(builder.build(), records))
    return builder.build()
