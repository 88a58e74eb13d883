"""A table, and the registers that stand for its rows.

If a log has one table, and looks at one column beside the key, each row is a register under its key, such as `1`.
Otherwise each cell is a register, such as `["accounts.balance", 1]`. An insert or a delete writes all cells of its row.

A *register* is a key as the checker sees it: one value that transactions read and write.
"""

from collections.abc import Mapping
from typing import Final

from msgspec import Struct

from ...operation import Value

type Key = tuple[Value, ...]
type Row = dict[str, Value]
"""Some cells of a row, by the names of their columns."""

PRESENT: Final = True
"""The value of a register that records only that its row exists."""


class Table(Struct):
    """A table's schema, as far as the log shows it. A column with an unknown name is named by its number."""

    name: str
    columns: tuple[str, ...]
    key: tuple[str, ...]
    """The columns that identify a row. A table with a single row may have none."""
    has_primary_key: bool | None = None
    """Whether the key is declared; None if the log does not create the table."""
    defaults: Mapping[str, Value] = {}
    types: Mapping[str, str] = {}
    has_second_key: bool = False  # Whether there is another unique constraint.
    begins_empty: bool = False
    """Whether all rows come from the inserts in the log."""
    observed: tuple[str, ...] = ()
    """The non-key columns whose values affect some response."""
    is_plain: bool = False
    """Whether each row is one register."""

    @property
    def register_columns(self) -> tuple[str, ...]:
        """The columns that have registers. There is at least one, to track which rows exist."""
        # A table with only key columns gets the pseudo-column "".
        return self.observed or (next((name for name in self.columns if name not in self.key), ""),)

    def register(self, key: Key, column: str) -> Value:
        """The name of the register for a cell."""
        return key[0] if self.is_plain else (f"{self.name}.{column}" if column else self.name, *key)

    def key_of(self, row: Row) -> Key | None:
        """The key of a row; None if these cells lack it."""
        key = tuple(map(row.get, self.key))
        return None if None in key else key
