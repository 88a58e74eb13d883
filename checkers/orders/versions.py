"""Finds the write that each read observed, where that is certain.

A value is *traceable* if it has exactly one possible source: a single write, or the initial state. Guarantees weaker
than linearizability depend on the source of each read (the *read map* of Gibbons & Korach, "Testing shared memories",
SIAM J. Comput. 1997), so other values add no constraints here. read_maps.py enumerates their possible sources.
"""

from collections.abc import Hashable, Mapping, Sequence

from msgspec import Struct

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time

from ..models.model import ANY, Access, Model
from ..models.values import canonical


class Versions(Struct, frozen=True):
    """The traceable values of one register. Values are in `canonical` form, and operations in call order.

    Attributes:
        access: The effect of each operation that may have taken effect, by index.
        writers: The write of each traceable value, or None for the initial value.
        readers: The `ok` operations that read each traceable value, including successful compare-and-sets.
        unwritten: The operations that read a value with no possible source.
        ambiguous: The operations that read a value with several possible sources.
        seen: The indexes of operations with unknown outcomes that took effect, so that their reads count.
    """

    key: Value
    initial: Hashable
    operations: tuple[Operation, ...]
    access: Mapping[int, Access]
    writers: Mapping[Hashable, Operation | None]
    readers: Mapping[Hashable, Sequence[Operation]]
    unwritten: tuple[Operation, ...]
    ambiguous: tuple[Operation, ...]
    seen: frozenset[int] = frozenset()

    def value_read(self, operation: Operation) -> Hashable:
        """Return the traceable value that the operation certainly read, or ANY."""
        has_read = operation.outcome == "ok" or operation.index in self.seen
        value = self.access[operation.index].reads if has_read else ANY
        return value if value in self.writers else ANY

    def value_written(self, operation: Operation) -> Hashable:
        """The traceable value that the operation wrote, if it took effect, or ANY."""
        value = self.access[operation.index].writes
        return value if self.writers.get(value) is not None else ANY

    def happened(self, operation: Operation) -> bool:
        """Return whether the operation certainly took effect: it was acknowledged, or its value was read."""
        return operation.outcome == "ok" or bool(self.readers.get(self.value_written(operation)))


def versions(model: Model, history: History) -> tuple[Versions, ...]:
    """Return the versions of each register, in order of first use.

    Raise UsageError if the model has no `access`, and HistoryError for an unsupported operation.
    """
    if model.access is None:
        raise UsageError(f"the model {model.name} is not a register: this guarantee applies only to registers")
    registers: dict[Value, list[Operation]] = {}
    for operation in in_time(history.operations):
        if operation.f not in model.functions:
            known = ", ".join(sorted(model.functions))
            raise HistoryError(
                f"operation {operation.index} is a {operation.f}: the model {model.name} supports {known}"
            )
        if operation.outcome != "fail":
            registers.setdefault(model.partition(operation), []).append(operation)
    return tuple(_versions(model, key, operations) for key, operations in registers.items())


def _versions(model: Model, key: Value, operations: Sequence[Operation]) -> Versions:
    assert model.access is not None
    initial = canonical(model.initial)
    access = {operation.index: model.access(operation) for operation in in_time(operations)}
    written: dict[Hashable, list[Operation | None]] = {initial: [None]}
    for operation in operations:
        if access[operation.index].writes is not ANY:
            written.setdefault(access[operation.index].writes, []).append(operation)
    writers = {value: by[0] for value, by in written.items() if len(by) == 1}
    readers: dict[Hashable, list[Operation]] = {}
    unwritten: list[Operation] = []
    ambiguous: list[Operation] = []
    for operation in in_time(operations):
        value = access[operation.index].reads
        if operation.outcome != "ok" or value is ANY:
            continue
        if value in writers:
            readers.setdefault(value, []).append(operation)
        else:
            (ambiguous if value in written else unwritten).append(operation)
    return Versions(key, initial, tuple(operations), access, writers, readers, tuple(unwritten), tuple(ambiguous))
