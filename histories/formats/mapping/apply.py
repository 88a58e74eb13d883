"""Runs the steps that apply a field mapping, in order.

A `Table` has raw records, while a `History` comes from a known format and already has operations. `with_meanings`
replaces response tokens such as `nil`. A client continues as a new process after an unknown outcome, and
`with_whole_sessions` undoes that where the operation was only a read.
"""

from ...field_mapping import FieldMapping
from ...history import History
from ..rows.sessions import with_whole_sessions
from .deletes import rewrite_deletes
from .responses import with_meanings
lazy from ..rows.table import Table
lazy from .operations import operations_of, tagged, without_retries


def apply(mapping: FieldMapping, records: Table | History) -> History:
    """Build the history from the records. Raises `HistoryError` for a record that does not fit the mapping."""
    if isinstance(records, History):
        history = with_meanings(mapping, with_whole_sessions(records, mapping.names))
        return rewrite_deletes(mapping, history).with_reading(mapping)
    history = with_meanings(mapping, with_whole_sessions(operations_of(mapping, records), mapping.names))
    has_tags = mapping.fields.get("tag") or mapping.fields.get("ifmatch")
    history = tagged(mapping, records, history) if has_tags else history
    if mapping.fields.get("retry"):
        history = with_whole_sessions(without_retries(mapping, records, history), mapping.names)
    return rewrite_deletes(mapping, history).with_reading(mapping)
