"""Columnar storage of operations, for fast passes over long histories."""

from array import array
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from itertools import count
from operator import attrgetter
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from .column_functions import count_pairs, distinct
from .operation import Operation, Outcome, Value

NEVER: Final = 2**31 - 1
"""The `return_` position of an operation that never returned."""

NO_TIME: Final = -(2**63)
"""The `completed` time of an operation without a completion."""

OUTCOMES: Final[tuple[Outcome, ...]] = ("ok", "fail", "info")
"""The `outcome` column holds indices into this tuple."""

type Lines = tuple[array[int], array[int]]
"""The line numbers of a file's invocations, and of their completions (0 if missing)."""


class Columns(Struct, frozen=True, dict=True):
    """The operations of a history in invocation order, with one array per field of `Operation`.

    `f`, `key`, `input`, `output`, `node` and `error` hold indices into `values`, whose first entry is None. Equal
    values may have different indices. `call` and `return_` are positions in the event order. A missing `return_` is
    NEVER, and a missing `completed` is NO_TIME.
    """

    process: array[int]
    f: array[int]
    key: array[int]
    input: array[int]
    output: array[int]
    outcome: array[int]
    call: array[int]
    return_: array[int]
    invoked: array[int]
    completed: array[int]
    node: array[int]
    error: array[int]
    values: Sequence[Value]
    lines: Lines | None = None

    @classmethod
    def of(cls, operations: Sequence[Operation]) -> Columns:
        """Put operations into columns. Raises HistoryError for processes or times that do not fit into 64 bits."""
        try:
            return cls._of(operations)
        except OverflowError:
            raise HistoryError("a process number or timestamp does not fit in 64 bits") from None

    @classmethod
    def _of(cls, operations: Sequence[Operation]) -> Columns:
        values = list[Value]([None])
        numbers = {None: 0}

        def column(name: str) -> array[int]:
            return intern_values([*map(attrgetter(name), operations)], values, numbers)

        return cls(
            process=array("q", [op.process for op in operations]),
            f=column("f"),
            key=column("key"),
            input=column("input"),
            output=column("output"),
            outcome=array("B", [OUTCOMES.index(op.outcome) for op in operations]),
            call=array("i", [op.call for op in operations]),
            return_=array("i", [NEVER if op.return_ is None else op.return_ for op in operations]),
            invoked=array("q", [op.invoked for op in operations]),
            completed=array("q", [NO_TIME if op.completed is None else op.completed for op in operations]),
            node=column("node"),
            error=column("error"),
            values=values,
        )

    def __len__(self) -> int:
        return len(self.call)

    @cached_property
    def functions(self) -> frozenset[str]:
        """The names of all functions that were called, such as `read`."""
        return frozenset(str(self.values[number]) for number in distinct(self.f))

    @cached_property
    def outcomes(self) -> frozenset[int]:
        """The outcomes that occur, as indices into `OUTCOMES`."""
        return frozenset(filter(self.outcome.tobytes().__contains__, range(len(OUTCOMES))))

    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        """The number of operations for each function and outcome."""
        totals: Counter[tuple[str, Outcome]] = Counter()
        for (f, outcome), number in count_pairs(self.f, self.outcome).items():
            totals[str(self.values[f]), OUTCOMES[outcome]] += number
        return totals

    def operations(self, rows: Iterable[int] | None = None) -> list[Operation]:
        """Convert the rows (by default, all of them) to `Operation` objects."""
        value = self.values
        return [
            Operation(
                index=row,
                process=self.process[row],
                f=value[self.f[row]],  # type: ignore[arg-type]  # The reader ensures that it is a string.
                key=value[self.key[row]],
                input=value[self.input[row]],
                output=value[self.output[row]],
                outcome=OUTCOMES[self.outcome[row]],
                call=self.call[row],
                return_=None if self.return_[row] == NEVER else self.return_[row],
                invoked=self.invoked[row],
                completed=None if self.completed[row] == NO_TIME else self.completed[row],
                node=value[self.node[row]],  # type: ignore[arg-type]
                error=value[self.error[row]],  # type: ignore[arg-type]
            )
            for row in (range(len(self)) if rows is None else rows)
        ]


def intern_values(cells: Sequence[Value], values: list[Value], numbers: dict[Any, int]) -> array[int]:
    """Intern the cells: return their indices in `values`, appending new ones. `numbers` is the lookup table.

    Integers, strings, None and flat tuples of these are compared by value, and other objects by identity.
    """
    keys: Sequence[Any] = cells
    if not _SIMPLE_TYPES.issuperset(map(type, cells)):
        keys = [
            v
            if type(v) in _SIMPLE_TYPES or (type(v) is tuple and _SIMPLE_TYPES.issuperset(map(type, v)))
            else (id, id(v))  # The function `id` is a marker that no recorded tuple contains.
            for v in cells
        ]
    new = {key: cell for key, cell in dict(zip(keys, cells, strict=True)).items() if key not in numbers}
    numbers.update(zip(new, count(len(values))))
    values += new.values()
    return array("i", map(numbers.__getitem__, keys))


_SIMPLE_TYPES: Final = frozenset((int, str, type(None)))
"""Types whose values are equal only if they are of the same type."""
