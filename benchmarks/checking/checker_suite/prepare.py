"""Writes the input file for a row: `python -m checker_suite.prepare ROW FORMAT FILE`.

FORMAT is the series' `input_kind`, or one of `peers.FORMATS`. Exits with UNSUPPORTED_FORMAT if the format cannot
represent the history.
"""

import pickle
import sys
from pathlib import Path
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.store import save

from . import forms, peers
from .rows import Object, Row, Strings
from .shapes import record
from .strings import appends

sys.path.append(str(Path(__file__).parents[3] / "tests" / "helpers"))
from samples.busy_clients import CONTAINERS, FEW_VALUES, KINDS, linearizable_operations, with_wrong_response

UNSUPPORTED_FORMAT: Final = 3


def main(row: Row, format: str, path: Path) -> bool:
    """Write the file, and return whether the format supports the history."""
    if format in peers.FORMATS:
        return peers.write(history_of(row), path, format)
    if format in ("history", "file", "command"):
        save(history_of(row), path)
        return True
    assert not isinstance(row.history, Strings | Object)
    data = forms.columns(record(row.history))
    with path.open("wb") as file:
        pickle.dump(data, file, protocol=5)
    return True


def history_of(row: Row) -> History:
    shape = row.history
    if isinstance(shape, Strings):
        return appends(shape.operations, shape.clients, shape.seed)
    if isinstance(shape, Object):
        kind = next(each for each in (*KINDS, *CONTAINERS, FEW_VALUES) if each.name == shape.kind)
        operations = linearizable_operations(kind, shape.operations, shape.clients, shape.seed)
        return History(tuple(with_wrong_response(kind, operations) if shape.wrong else operations))
    return forms.history(record(shape))


if __name__ == "__main__":
    sys.exit(
        0 if main(pickle.loads(Path(sys.argv[1]).read_bytes()), sys.argv[2], Path(sys.argv[3])) else UNSUPPORTED_FORMAT
    )
