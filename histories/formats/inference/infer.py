"""The steps of inference, in their order."""

from typing import TYPE_CHECKING

from ...history import History
from ...reading import NO_OPTIONS, Options, Reading
from .answers import infer_answers
from .draft import Draft

if TYPE_CHECKING:
    from ..rows.table import Table


def infer(records: "Table | History", options: Options = NO_OPTIONS) -> Reading:
    """The reading of records. A history comes from a format whose fields are known, so only its answers are open.

    Raises `HistoryError` with advice if the records allow no reading.
    """
    if isinstance(records, History):
        draft = Draft(options, records.reading or Reading())
        infer_answers(draft, records)
        return draft.reading()
    from ..application.operations import operations_of  # known formats need none of these modules
    from .fields import infer_fields
    from .layout import infer_layout
    from .outcomes import infer_outcomes
    from .rounding import infer_rounding
    from .spellings import infer_spellings

    draft = Draft(options, Reading(records=len(records.lines)))
    for step in (infer_layout, infer_fields, infer_spellings, infer_rounding, infer_outcomes):
        step(draft, records)
    draft.is_jepsen = records.format == "jepsen" and draft.invocations == ("invoke",)
    infer_answers(draft, operations_of(draft.reading(), records))
    return draft.reading()
