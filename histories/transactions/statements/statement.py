"""A logged statement: its recorded fields, and the transaction steps derived from them."""

from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...formats.parsers.lines import Record
from ...operation import Outcome, Value
from ..columns import APPEND, DELETE, SCAN

BEGIN: Final = "begin"
COMMIT: Final = "commit"
ROLLBACK: Final = "rollback"
ENDS: Final = (COMMIT, ROLLBACK)
READ: Final = "r"
WRITE: Final = "w"
STEPS: Final = (READ, WRITE, APPEND, DELETE, SCAN)
"""The kinds of statements that read or change rows."""

SETTING: Final = "setting"
RESET: Final = "reset"
AUTOCOMMIT_ON: Final = "autocommit on"
AUTOCOMMIT_OFF: Final = "autocommit off"
"""The kinds of statements that set up a test. A `RESET` removes all rows, as `drop table` does."""


class Statement(Struct, gc=False):
    """One statement. Times are None if the file has none. The reader fills in the outcome and the fields after it."""

    line: int
    text: str
    """The SQL, or the name of the operation."""
    kind: str
    session: Value
    txn: Value  # The transaction's id, if recorded.
    call: int | None
    return_: int | None
    request: Record
    response: Record | None
    """The response record, which may be the request record itself, or None if no response arrived."""
    outcome: Outcome = "ok"
    error: str | None = None
    steps: tuple[Any, ...] = ()  # (kind, key, value) for each read and write.
    has_tag: bool = False
    """Whether its row count comes from a PostgreSQL command tag, such as `UPDATE 0`."""
    is_uncounted: bool = False
    """Whether it is an update or a delete of one key that does not say whether it found the row."""
    is_in_batch: bool = False
    """Whether it is one execution of an `executemany`, which has a single response."""
    duplicate: Value = None
    """The key of an insert that failed with a duplicate key error."""


class ErrorLocation:
    """Adds the line of the `statement` that is being read to a HistoryError."""

    statement: Statement

    def __init__(self, path: str) -> None:
        self.path = path

    def __enter__(self) -> ErrorLocation:
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        if isinstance(error, HistoryError):
            raise HistoryError(error.reason, self.path, self.statement.line) from None
