"""Transactions in columns of integers: their steps, keys and versions.

The longest read of a list shows the order of its appends. A register has no recorded order of writes.
"""

from array import array
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, TypeAlias

from msgspec import Struct

from ..columns import NEVER
from ..operation import Value

if TYPE_CHECKING:
    from .envelopes import Envelopes
    from .open_reads import AmbiguousRead

OK: Final = 0
FAIL: Final = 1
INFO: Final = 2
"""Outcomes, as in `histories.columns`."""

READ: Final = 0
WRITE: Final = 1
"""What a step is. An append is a write to a list."""

LEFT_OUT: Final = "<left out>"
"""The name of the read of a key that a scan did not return. No file has it."""

READS: Final = frozenset(("r", "read", LEFT_OUT))
WRITES: Final = frozenset(("w", "write"))
APPEND: Final = "append"
DELETE: Final = "delete"
SCAN: Final = "scan"
EXISTS: Final = "exists"
IF_EMPTY: Final = "w-if-empty"
"""What recorders call them."""

UNORDERED: Final = 0
LIST: Final = 1
"""Kinds of keys: a register or a list."""

Step: TypeAlias = tuple[str, Value, Value]
"""A step as it was recorded: `r`, `w` or `append`, a key, and a value."""


class Transactions(Struct, frozen=True, dict=True):
    """The transactions of a history, in the order of their invocations.

    `call` and `return_` are positions in the order of events, NEVER where there is none. Transaction t has the steps
    from `first[t]` until `last[t]`. `kind` of a step is READ or WRITE, `key` the number of its key, and `place` the
    version: the first is 1, and 0 the one before all writes. In a list that is the length: `place` of a read says how
    many elements were found, and that of an append where its element is, 0 if it was never read. A read whose elements
    are in another order has -1, and so has an open read: `open` lists these, with their transactions and steps.

    `writers` has the transaction that wrote each version, key by key: those of key k from `versions[k]` until
    `versions[k + 1]`. Where nobody wrote it, it is UNWRITTEN, and AMBIGUOUS where several may have. `ordered` says of
    each key whether its versions are in order: LIST or UNORDERED.

    `steps_of(t)` gives the steps as they were recorded, `key_named(k)` the key itself, and `elements_of(k)` what its
    versions hold. `standing` has the transactions in the order in which their steps stand. `rows` has the number of
    each transaction among the operations of the history. `odd` has what was found while reading: the number of a
    Problem, of a transaction, and of a step, one after the other. `envelopes` has times, nodes and errors.

    `revisions` has the versions that the database reported, by key and place. `omitted` says why some steps are missing
    from the columns; then no level can be shown to hold. If `coarse`, equal times count as concurrent. If `expanded`,
    `steps_of` has writes in place of deletes, and a read for each key that a scan covers. If there are scans, `items()`
    gives the same transactions with reads of only the rows that they returned. `unsure` has the transactions of unknown
    outcome whose reads are known. The columns lack these reads, which count only if the transaction committed.
    """

    process: "array[int]"
    outcome: "array[int]"
    call: "array[int]"
    return_: "array[int]"
    first: "array[int]"
    last: "array[int]"
    standing: "array[int]"
    kind: "array[int]"
    key: "array[int]"
    place: "array[int]"
    versions: "array[int]"
    writers: "array[int]"
    ordered: "array[int]"
    odd: "array[int]"
    steps_of: Callable[[int], Sequence[Step]]
    key_named: Callable[[int], Value]
    elements_of: Callable[[int], Sequence[Value]]
    rows: Sequence[int]
    envelopes: "Envelopes | None" = None
    revisions: Mapping[tuple[int, int], Value] = {}
    omitted: str = ""
    coarse: bool = False
    expanded: bool = False
    open: "Sequence[tuple[int, int, AmbiguousRead]]" = ()
    items: "Callable[[], Transactions] | None" = None
    unsure: Sequence[int] = ()

    @property
    def outline(self) -> "Envelopes | None":
        """The name of `envelopes` up to release 0.5."""
        return self.envelopes

    def __len__(self) -> int:
        return len(self.process)

    def owner(self, step: int) -> int:
        """The transaction that has the step."""
        return self.standing[bisect_right(self.standing, step, key=self.first.__getitem__) - 1]

    def in_session(self, one: int, other: int) -> bool:
        """Whether one process ran the two transactions in this order."""
        return self.process[one] == self.process[other] and one < other

    def precedes(self, one: int, other: int) -> bool:
        """Whether a transaction had returned before the other was called."""
        return self.return_[one] != NEVER and self.return_[one] < self.call[other]


UNWRITTEN: Final = -1
AMBIGUOUS: Final = -2
"""What stands for the writer of a version that has none, or several."""
