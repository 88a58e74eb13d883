"""Runs the steps that apply a field mapping, in order."""

from typing import TYPE_CHECKING

from ...field_mapping import FieldMapping
from ...history import History
from ..rows.sessions import with_whole_sessions
from .deletes import with_telling_deletes
from .responses import with_meanings

if TYPE_CHECKING:
    from ..rows.table import Table


def apply(reading: FieldMapping, records: "Table | History") -> History:
    """Build the history from the records. Raises `HistoryError` for a record that does not fit the mapping."""
    if isinstance(records, History):
        history = with_meanings(reading, with_whole_sessions(records, reading.names))
        return with_telling_deletes(reading, history).with_reading(reading)
    from .operations import operations_of, tagged, without_retries  # known formats do not need it

    history = with_meanings(reading, with_whole_sessions(operations_of(reading, records), reading.names))
    has_tags = reading.fields.get("tag") or reading.fields.get("ifmatch")
    history = tagged(reading, records, history) if has_tags else history
    if reading.fields.get("retry"):
        history = with_whole_sessions(without_retries(reading, records, history), reading.names)
    return with_telling_deletes(reading, history).with_reading(reading)
