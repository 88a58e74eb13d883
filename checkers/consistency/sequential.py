"""Checks sequential consistency: the model allows some total order of all operations that respects process order.

Lamport, "How to make a multiprocessor computer that correctly executes multiprocess programs" (IEEE Trans. Computers
1979). Real time is ignored. The property is not compositional: it can hold for each key but not for all keys together.
Deciding it is NP-complete even with unique values (Gibbons & Korach, "Testing shared memories", SIAM J. Comput. 1997),
so the verdict may be unknown. Registers go through all of these steps, and other models only through the last:

1. Look for simple violations: a value that was never written, two successful compare-and-sets of one value, or
   conflicting session guarantees on one key (sessions.py).
2. Guess an order, and verify it (orders/sequential_orders.py).
3. Derive precedences until they form a cycle or reach a fixed point (orders/saturation.py), and guess again.
4. Run a bounded search (orders/interleaving.py), first per key and then across all keys.

A key's `Versions` map each uniquely written value to its writer and readers. Its `VersionGraph` has the constraints on
the order of those values. `access[index]` has the values that an operation reads and writes, with ANY for none.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import OutOfTimeError, time_limit

from ..checker import Budget, Checker
from ..linearizability.remaining_budget import Deadline
from ..models.model import ANY, Model
from ..models.values import on_key
from ..orders.saturation import MAX_CLOCK_CELLS, Link, Saturation, saturate
from ..orders.sequential_orders import guess, is_sequential
from ..orders.version_graph import ALL_GUARANTEES, ALWAYS, VersionGraph, version_graph
from ..orders.versions import Versions, versions
from ..signatures import Signature, Signatures
from ..verdict import Validity, Verdict
from .sessions import describe_violation, find_violations
lazy from ..orders.interleaving import interleave

DEFAULT_MAX_CONFIGURATIONS: Final = 20_000
"""The default limit on the configurations that the search visits."""

Scope = Literal["all keys", "one key"]


class Sequential(Struct, frozen=True):
    """The result of a sequential consistency check.

    Attributes:
        order: If valid, the operation indexes in a verified sequential order.
        operations: If invalid, the indexes of a subset of operations that has no sequential order either.
        scope: "one key" if that subset is on a single key.
    """

    validity: Validity
    reason: str
    order: tuple[int, ...] = ()
    operations: tuple[int, ...] = ()
    scope: Scope = "all keys"


OUT_OF_TIME: Final = Sequential(Validity.UNKNOWN, "the time limit was reached")


def sequential(model: Model) -> Checker:
    """Return a checker for sequential consistency across all keys."""
    return _SequentialChecker(model)


def decide(
    model: Model,
    operations: Sequence[Operation],
    registers: Mapping[Value, tuple[Versions, VersionGraph]],
    *,
    configurations: int = DEFAULT_MAX_CONFIGURATIONS,
    cells: int = MAX_CLOCK_CELLS,
) -> Sequential:
    """Decide whether the operations have a sequential order.

    `registers` has an entry for every key if the model is a register, and is empty otherwise. `configurations` limits
    the search (0 disables it), and `cells` limits the precedence table. Raise OutOfTimeError at the `time_limit`.
    """
    pairs = list(registers.values())
    for register, graph in pairs:
        impossible = find_single_key_violation(model, register, graph)
        if impossible is not None:
            return impossible

    links: Sequence[tuple[int, int]] = ()  # Precedences from step 3, as pairs of operation indexes.
    if pairs:
        all_versions = [register for register, _ in pairs]
        graphs = [graph for _, graph in pairs]
        order = guess(all_versions, graphs)
        if order is not None and is_sequential(model, operations, order):
            return _valid_result(operations, order)
        saturated = saturate(all_versions, cells)
        if saturated.cycle:
            return _cycle_result(model, saturated)
        links = saturated.links
        order = guess(all_versions, graphs, saturated.writes) if saturated.complete else None
        if order is not None and is_sequential(model, operations, order):
            return _valid_result(operations, order)
    if not configurations:
        return Sequential(Validity.UNKNOWN, "no order was found in linear time")
    return _search(model, operations, links, configurations)


def find_single_key_violation(model: Model, register: Versions, graph: VersionGraph) -> Sequential | None:
    """Look for a violation on a single key, in nearly linear time. Return None if none is found."""
    key = on_key(register.key)
    for read in register.unwritten:
        reason = f"{model.describe(read)} by process {read.process}{key} observed a value with no possible writer"
        return Sequential(Validity.INVALID, reason, operations=(read.index,), scope="one key")
    for one, two in _conflicting_swaps(register):
        both = " and ".join(f"{model.describe(each)} by process {each.process}" for each in (one, two))
        reason = f"{both}{key} both took effect, on a value that was written once"
        operations = _with_writers(register, (one, two))
        return Sequential(Validity.INVALID, reason, operations=operations, scope="one key")
    # `cyclic` is a cached filter that includes real-time edges. Only a cycle without them (order "any") counts here.
    if graph.cyclic and graph.cycles(ALWAYS | ALL_GUARANTEES):
        broken = next(each for each in find_violations(register, graph) if each.order == "any")
        involved = [each for step in broken.cycle for each in (step.older, step.newer) if each is not None]
        operations = _with_writers(register, involved)
        return Sequential(Validity.INVALID, describe_violation(model, broken), operations=operations, scope="one key")
    return None


def _with_writers(register: Versions, operations: Iterable[Operation]) -> tuple[int, ...]:
    """Return the indexes of the operations and, transitively, of the operations needed to explain them.

    These are the write behind each read, and one reader of each write whose outcome is unknown.
    """
    included = {operation.index: operation for operation in operations}
    work = list(included.values())
    for operation in work:
        writer = register.writers.get(register.access[operation.index].reads)
        readers = () if operation.outcome == "ok" else register.readers.get(register.value_written(operation), ())
        for other in (writer, *readers[:1]):
            if other is not None and other.index not in included:
                included[other.index] = other
                work.append(other)
    return tuple(sorted(included))


def _conflicting_swaps(register: Versions) -> Iterator[tuple[Operation, Operation]]:
    """Yield pairs of compare-and-sets that both replaced the same unique value."""
    swaps: dict[Hashable, Operation] = {}
    for operation in register.operations:
        access = register.access[operation.index]
        if access.writes is not ANY and access.reads in register.writers and register.happened(operation):
            first = swaps.setdefault(access.reads, operation)
            if first is not operation:
                yield first, operation


def _valid_result(operations: Sequence[Operation], order: tuple[int, ...]) -> Sequential:
    return Sequential(Validity.VALID, f"an order of {len(order)} operations was found and verified", order)


def _cycle_result(model: Model, saturated: Saturation) -> Sequential:
    keys = {model.partition(each) for each in saturated.involved}
    explanation = "; ".join(_describe_link(model, link) for link in saturated.cycle)
    scope: Scope = "one key" if len(keys) == 1 else "all keys"
    return Sequential(
        Validity.INVALID, f"dependency cycle: {explanation}", operations=_indexes(saturated.involved), scope=scope
    )


def _describe_link(model: Model, link: Link) -> str:
    before, after = (_describe_operation(model, each) for each in (link.before, link.after))
    if link.because == "process":
        return f"{before}, then in the same process {after}"
    if link.because == "read":
        return f"{before}, which was observed by {after}"
    if link.because == "found-later":
        reader = _describe_operation(model, link.via)
        return f"{before}, then {after}, because {reader} follows the former and read the latter"
    return f"{before}, then {after}, which overwrote the value that the former read"


def _describe_operation(model: Model, operation: Operation | None) -> str:
    if operation is None:
        return "the initial value"
    return f"{model.describe(operation)} by process {operation.process}{on_key(model.partition(operation))}"


def _search(
    model: Model,
    operations: Sequence[Operation],
    links: Sequence[tuple[int, int]],
    configurations: int,
) -> Sequential:
    objects: dict[Value, list[Operation]] = {}
    for operation in operations:
        objects.setdefault(model.partition(operation), []).append(operation)
    if len(objects) > 1:
        for key, key_operations in objects.items():
            result = interleave(model, key_operations, links, configurations // len(objects))
            if result.order is None and not result.reason:  # A search that gave up has a reason.
                reason = f"the operations{on_key(key)} alone have no sequential order"
                return Sequential(Validity.INVALID, reason, operations=_indexes(key_operations), scope="one key")
    result = interleave(model, operations, links, configurations)
    if result.order is None:
        if result.reason:
            return Sequential(Validity.UNKNOWN, result.reason)
        scope: Scope = "one key" if len(objects) == 1 else "all keys"
        return Sequential(Validity.INVALID, "all orders were tried", operations=_indexes(operations), scope=scope)
    if not is_sequential(model, operations, result.order):
        return Sequential(Validity.UNKNOWN, "the search returned an invalid order, which is a bug in the checker")
    return _valid_result(operations, result.order)


def _indexes(operations: Sequence[Operation]) -> tuple[int, ...]:
    return tuple(operation.index for operation in operations)


class _SequentialChecker(Struct, frozen=True):
    model: Model
    name: str = "sequential"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        configurations = DEFAULT_MAX_CONFIGURATIONS if budget.configurations is None else budget.configurations
        try:
            with time_limit(Deadline(budget).spent):
                all_versions = () if self.model.access is None else versions(self.model, history)
                registers = {each.key: (each, version_graph(each)) for each in all_versions}
                result = decide(self.model, history.operations, registers, configurations=configurations)
        except OutOfTimeError:
            result = OUT_OF_TIME
        details = {"scope": result.scope, "operations": result.operations, "ordered": len(result.order)}
        return Verdict(self.name, result.validity, result.reason, details=details)
