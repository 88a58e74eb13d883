"""Records of other recorders, in any notation but EDN. Three forms of JSON are known exactly, and read natively:

paired  {"client": 5, "op": "cas", "key": "x", "in": [1, 4], "out": false, "call": 7741, "return": 7748}
events  {"process": 5, "type": "invoke", "f": "cas", "key": "x", "value": [1, 5], "t": 1273, "node": 3}
elle    {"process": 5, "type": "invoke", "f": "cas", "value": [1, 5], "time": 1273, "index": 0}
"""

from itertools import chain, islice
from typing import TYPE_CHECKING

from ..history import History
from ..reading import Options
from .rows.known_formats import constant, names_fields, read_natively

if TYPE_CHECKING:
    from .rows.table import Table


def read(path: str, data: bytes, options: Options, format: str) -> "History | Table":
    """The history in a file whose fields are all known, else its records. Raises `HistoryError`."""
    if not names_fields(options) and (history := read_natively(data, format)):
        return history
    from .etcd import Transactions, is_request  # slow to load
    from .notations.records import Records
    from .rows.table import Table

    source = Records(path, data)
    records = iter(source)
    first = [*islice(records, 1)]
    if format != "etcd" and not any(map(is_request, first)):
        return Table(source, chain(first, records), format)
    from .application.operations import operations_of

    table = Table(source, Transactions(source))
    reading = constant("etcd", len(table.lines))
    return (operations_of(reading, table) if table.lines else History()).with_reading(reading)
