"""Checks session guarantees on registers: no process may see a key go back to an older version.

For example, a process runs `write 1` and then `read → null`. Read-your-writes says that null is not older than 1, but
the initial value is older than all others. The order of versions is not recorded, so only such a *cycle* of constraints
proves a violation. The guarantees apply to the operations of one process on one key (Terry et al., "Session guarantees
for weakly consistent replicated data", PDIS 1994):

- read-your-writes: a read is not older than an earlier write;
- monotonic-reads: a read is not older than an earlier read;
- monotonic-writes: a write is newer than an earlier write;
- writes-follow-reads: a write is newer than an earlier read.

Guarantees that can hold separately but not together are reported as a set. If a process reads another's second write
and then its first, either the reads went backwards or the writes were reordered. A client that takes a new process
number after an unknown outcome begins a new session.

The constraints form a `VersionGraph`, in which a path from A to B means that A is not newer than B:

- Its first `graph.versions` nodes are the *traceable* values, which have one possible source. The rest are auxiliary.
- An edge is (target, label, operation). Its label is one bit: a guarantee, REAL_TIME, INITIAL (the initial value comes
  first) or SWAPPED (a compare-and-set replaced one value with the other). ALWAYS combines the last two.
- `graph.cycles(mask, nodes)` returns the groups of nodes that form cycles, using only edges with a label in `mask`.

`find_violations` considers a repeated value only if a process misses its own write under every possible writer. The
checker also tries each writer (ambiguous_reads.py).
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import combinations, pairwise
from math import inf
from typing import Final, Literal

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time

from ..checker import Budget, Checker, time_limited
from ..models.model import ANY, Model
from ..models.values import on_key
from ..orders.graphs import shortest_path
from ..orders.version_graph import (
    ALL_GUARANTEES,
    ALWAYS,
    INITIAL,
    REAL_TIME,
    SWAPPED,
    Guarantee,
    VersionGraph,
    version_graph,
)
from ..orders.versions import Versions, versions
from ..signatures import Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Validity, Verdict
lazy from .ambiguous_reads import Finding, decide, violation

Order = Literal["any", "real-time"]
"""The version orders that a violation rules out: all, or those that respect real time between writes.

Leader-based systems use a real-time order, which provides monotonic-writes and writes-follow-reads. Systems that order
writes by skewed clocks may not.
"""

GUARANTEES: Final = tuple(Guarantee)

_SETS_BY_SIZE: Final = tuple(
    tuple(sum(each.value for each in some) for some in combinations(GUARANTEES, size))
    for size in range(len(GUARANTEES) + 1)
)
"""The bit masks of all sets of guarantees, grouped by increasing size."""

_MAX_CYCLE_STARTS: Final = 4
"""The number of start versions to try when looking for a short cycle."""


class Step(Struct, frozen=True):
    """An edge of a cycle: the version that `older` wrote or read is not newer than the version of `newer`.

    `because` is the title of a guarantee, `real-time`, `compare-and-set` or `initial`. For `initial`, `older` is None.
    """

    because: str
    older: Operation | None
    newer: Operation


class SessionViolation(Struct, frozen=True):
    """A minimal set of guarantees that cannot hold together on a key, and the cycle that proves it.

    An empty set means that no version order of this kind exists, regardless of any guarantee.
    """

    key: Value
    guarantees: Guarantee
    order: Order
    cycle: tuple[Step, ...]


def sessions(model: Model) -> Checker:
    """Return a checker for the four session guarantees on a register model. It checks each key separately."""
    return _SessionChecker(model)


def session_violations(model: Model, history: History) -> tuple[SessionViolation, ...]:
    """Return the minimal sets of violated guarantees for each key. Raise UsageError unless the model is a register.

    A set that is violated in any order is not reported again for real-time order.
    """
    return tuple(found for each in versions(model, history) for found in find_violations(each, version_graph(each)))


def find_violations(
    register: Versions, graph: VersionGraph, known: Iterable[tuple[Guarantee, Order]] = ()
) -> Iterator[SessionViolation]:
    """Yield the minimal sets of violated guarantees, unless a `known` violation already implies them."""
    cyclic_nodes = _nodes(graph.cyclic)
    cycles_outside_graph = {
        Guarantee.READ_YOUR_WRITES: _missed_own_writes(register),
        Guarantee.WRITES_FOLLOW_READS: _read_of_own_later_write(register),
    }
    base_masks: dict[Order, int] = {"any": ALWAYS, "real-time": ALWAYS | REAL_TIME}
    reported: list[int] = []  # Sets of guarantees, as bit masks.
    for order, base_mask in base_masks.items():
        reported += [guarantees.value for guarantees, known_order in known if known_order == order]

        # 1. Report cycles that the graph cannot show. Skip them if it has a cycle even without any guarantee.
        for guarantee, cycles in cycles_outside_graph.items():
            is_new = order in cycles and not _has_subset(reported, guarantee.value)
            if is_new and not graph.cycles(base_mask, cyclic_nodes):
                reported.append(guarantee.value)
                yield SessionViolation(register.key, guarantee, order, cycles[order])

        # 2. Try each set of guarantees, smallest first, and skip the supersets of reported ones.
        nodes = cyclic_nodes
        for masks_of_size in _SETS_BY_SIZE:
            # A guarantee that fails alone is in no larger minimal set, so its edges no longer matter.
            violated_singly = sum(guarantee.value for guarantee in GUARANTEES if guarantee.value in reported)
            nodes = _nodes(graph.cycles(base_mask | (ALL_GUARANTEES & ~violated_singly), nodes))
            if not nodes:
                break
            for guarantees in masks_of_size:
                if _has_subset(reported, guarantees):
                    continue
                mask = base_mask | guarantees
                if components := graph.cycles(mask, nodes):
                    reported.append(guarantees)
                    yield SessionViolation(
                        register.key, Guarantee(guarantees), order, _short_cycle(graph, components, mask)
                    )


def _has_subset(masks: Iterable[int], superset: int) -> bool:
    return any(mask & superset == mask for mask in masks)


def _missed_own_writes(register: Versions) -> dict[Order, tuple[Step, ...]]:
    """Find the first read-your-writes violation of each `Order` that involves an untraceable value.

    The read returned either the initial value, or a value whose possible writers had all returned before the process
    called its own last write.
    """
    calls: dict[Hashable, list[int]] = {}  # The call positions of each value's writers.
    slowest: dict[Hashable, list[Operation]] = {}  # For each of these calls, the latest-returning writer so far.
    for operation in in_time(register.operations):
        value = register.access[operation.index].writes
        calls.setdefault(value, []).append(operation.call)
        writers = slowest.setdefault(value, [])
        writers.append(max((*writers[-1:], operation), key=lambda each: inf if each.return_ is None else each.return_))

    missed: dict[Order, tuple[Step, ...]] = {}
    for write, read in in_time(_reads_after_own_writes(register)):
        if ANY not in (register.value_written(write), register.value_read(read)):
            continue  # Both values are traceable, so the graph covers this pair.
        value = register.access[read.index].reads
        step = Step(Guarantee.READ_YOUR_WRITES.title, write, read)
        begun_writer_count = bisect_left(calls.get(value, ()), read.return_ or 0)
        if begun_writer_count:
            writer = slowest[value][begun_writer_count - 1]
            if writer.precedes(write):
                missed.setdefault("real-time", (step, Step("real-time", writer, write)))
        elif value == register.initial:
            # If the initial value is written again later, only real time rules out that write as the source.
            missed.setdefault("real-time" if value in calls else "any", (step, Step("initial", None, write)))
    return missed


def _reads_after_own_writes(register: Versions) -> Iterator[tuple[Operation, Operation]]:
    """Yield (write, read) for each successful read and the last successful write of its process."""
    last_write: dict[int, Operation] = {}
    for operation in register.operations:
        if operation.outcome != "ok":
            continue
        access = register.access[operation.index]
        if access.reads is not ANY and operation.process in last_write:
            yield last_write[operation.process], operation
        if access.writes is not ANY:
            last_write[operation.process] = operation


def _read_of_own_later_write(register: Versions) -> dict[Order, tuple[Step, ...]]:
    """Find a read of the same process's later write. The graph cannot show this cycle, which has only one version."""
    for version, reads in register.readers.items():
        write = register.writers[version]
        for read in reads:
            if write is not None and read.outcome == "ok" and read.process == write.process and read.call < write.call:
                return {"any": (Step(Guarantee.WRITES_FOLLOW_READS.title, read, write),)}
    return {}


def _nodes(cyclic: Iterable[Sequence[int]]) -> list[int]:
    return [node for component in cyclic for node in component]


def _short_cycle(graph: VersionGraph, cyclic: Sequence[Sequence[int]], mask: int) -> tuple[Step, ...]:
    """Return the steps of a short cycle through at least two versions."""
    starts = [(node, component) for component in cyclic for node in component if node < graph.versions]
    cycles = [
        _shortest_cycle_through(graph, start, frozenset(component), mask)
        for start, component in starts[:_MAX_CYCLE_STARTS]
    ]
    return tuple(_steps(graph, min(cycles, key=len), mask))


def _shortest_cycle_through(graph: VersionGraph, start: int, component: frozenset[int], mask: int) -> Sequence[int]:
    """Return the shortest cycle from `start` through another version in its component.

    A search state is `2 * node + flag`, where the flag records whether the path has visited another version.
    """
    edges, versions = graph.edges, graph.versions

    def following(state: int) -> Iterator[int]:
        for target, label, _ in in_time(edges[state // 2]):
            if label & mask and target in component:
                is_other_version = target != start and target < versions
                yield 2 * target + (state % 2 or is_other_version)

    path = shortest_path(2 * start, 2 * start + 1, following)
    assert path is not None
    return [state // 2 for state in path]


def _steps(graph: VersionGraph, path: Sequence[int], mask: int) -> Iterator[Step]:
    """Convert a path to steps between versions, skipping the graph's auxiliary nodes."""
    older: Operation | None = None
    for node, target in pairwise(path):
        label, operation = next(
            (label, witness) for end, label, witness in graph.edges[node] if end == target and label & mask
        )
        # An edge from a version to an auxiliary node has the step's older operation. The edge back has the newer one.
        if target >= graph.versions:
            older = operation or older
            continue
        assert operation is not None
        if label == SWAPPED:
            older = operation
        yield Step(_edge_label(label), None if label == INITIAL else older, operation)


def _edge_label(why: int) -> str:
    others = {REAL_TIME: "real-time", INITIAL: "initial", SWAPPED: "compare-and-set"}
    return others.get(why) or Guarantee(why).title


class _SessionChecker(Struct, frozen=True):
    model: Model
    name: str = "session-guarantees"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        registers = versions(self.model, history)
        violations = [each for register in registers for each in find_violations(register, version_graph(register))]
        traced = sum(len(readers) for register in registers for readers in register.readers.values())
        details = {
            "scope": "per key",
            "keys": len(registers),
            "traced_reads": traced,
            "untraceable_reads": sum(len(each.unwritten) + len(each.ambiguous) for each in registers),
            "guarantees": {guarantee.title: status(guarantee, violations) for guarantee in GUARANTEES},
            "broken": [as_data(self.model, each) for each in _first_of_each_kind(violations)],
        }
        if violations:
            others = len({each.key for each in violations}) - 1
            more = f" (and something on {others} more keys)" if others else ""
            return Verdict(
                self.name, Validity.INVALID, describe_violation(self.model, violations[0]) + more, details=details
            )
        # Try each possible writer of repeated values.
        result = decide(self.model, registers, self._finding)
        if not result.holds:
            reason = result.reason if result.evidence is None else result.evidence.sentences[0]
            return Verdict(self.name, result.validity, reason, tuple(filter(None, [result.evidence])), details)
        if not traced:
            return Verdict(self.name, Validity.UNKNOWN, "no read can be matched to a single write", details=details)
        reason = f"{traced} reads satisfy the session guarantees"
        return Verdict(self.name, Validity.VALID, reason, details=details)

    def _finding(self, registers: Sequence[Versions]) -> Finding:
        for register in registers:
            for session_violation in find_violations(register, version_graph(register)):
                return to_finding(self.model, session_violation, f"{self.name} broken")
        return Finding(Validity.VALID)


def to_finding(model: Model, found: SessionViolation, anomaly: str) -> Finding:
    """Convert a violation to a finding whose counterexample is the cycle's operations."""
    operations = (operation for step in found.cycle for operation in (step.older, step.newer) if operation)
    return violation(anomaly, [describe_violation(model, found)], operations)


def status(guarantee: Guarantee, found: Sequence[SessionViolation]) -> str:
    """Return `held` (no violation found), `broken`, `broken-in-real-time`, or `not-with:` and the conflicting ones."""
    for order, name in (("any", "broken"), ("real-time", "broken-in-real-time")):
        # The empty set (0) means that no version order exists, which breaks every guarantee.
        if any(violated.guarantees in (0, guarantee) and violated.order == order for violated in found):
            return name
    for violated in found:
        if violated.guarantees & guarantee and not any(_subsumes(other, violated) for other in found):
            return "not-with:" + ",".join(_titles(violated.guarantees & ~guarantee))
    return "held"


def _subsumes(one: SessionViolation, two: SessionViolation) -> bool:
    """Return whether `one` subsumes `two`: it has a proper subset of the guarantees, in at least the same orders."""
    is_proper_subset = one.guarantees in two.guarantees and one.guarantees != two.guarantees
    return is_proper_subset and one.order in ("any", two.order)


def describe_violation(model: Model, found: SessionViolation) -> str:
    """Describe the violated guarantees and their cycle."""
    titles = _titles(found.guarantees)
    if len(titles) > 1:
        what = f"{' and '.join(titles)} do not hold together"
    else:
        what = f"{titles[0]} does not hold" if titles else "versions have no order"
    order = "" if found.order == "any" else ", if versions are in real-time order"
    return f"{what}{on_key(found.key)}{order}: " + "; ".join(_step_text(model, step) for step in found.cycle)


def _step_text(model: Model, step: Step) -> str:
    newer = f"{model.describe(step.newer)} by process {step.newer.process}"
    if step.older is None:
        return f"the initial value is older than that of {newer}"
    if step.because == "compare-and-set":
        return f"{newer} replaced an older value"
    return f"{model.describe(step.older)} by process {step.older.process} came before {newer} ({step.because})"


def _titles(guarantees: Guarantee) -> list[str]:
    return [each.title for each in GUARANTEES if each & guarantees]


def _first_of_each_kind(violations: Iterable[SessionViolation]) -> list[SessionViolation]:
    kinds: dict[tuple[Guarantee, Order], SessionViolation] = {}
    for each in violations:
        kinds.setdefault((each.guarantees, each.order), each)
    return list(kinds.values())


def as_data(model: Model, found: SessionViolation) -> dict[str, object]:
    """Return the violation in the format of `results.json`."""
    return {
        "guarantees": _titles(found.guarantees),
        "order": found.order,
        "key": found.key,
        "sentence": describe_violation(model, found),
        "cycle": [
            {
                "because": step.because,
                "older": None if step.older is None else step.older.index,
                "newer": step.newer.index,
            }
            for step in found.cycle
        ],
    }
