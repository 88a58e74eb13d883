"""The steps of application, in their order."""

from typing import TYPE_CHECKING

from ...history import History
from ...reading import Reading
from .answers import with_meanings

if TYPE_CHECKING:
    from ..rows.table import Table


def apply(reading: Reading, records: "Table | History") -> History:
    """The history that the records hold by this reading. Raises `HistoryError` for a record that does not fit it."""
    if not isinstance(records, History):
        from .operations import operations_of  # known formats do not need it

        records = operations_of(reading, records)
    return with_meanings(reading, records).with_reading(reading)
