"""Checks grow-only sets, like Jepsen's `set` and `set-full`.

`add` takes an element, and `read` returns all elements. Each key is a separate set. An element is *known* once its add
is acknowledged or a read returns it. The reads invoked after that classify it:

- stable: the last reads contain it. It is also *stale* if an earlier one does not.
- lost: the last reads do not contain it.
- never read: there is no such read, and no other read contains it.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import filterfalse
from operator import attrgetter
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import count_steps, in_time, while_time_lasts

from ..checker import Budget, Checker, time_limited
from ..findings import ValueAnomaly, non_list_outputs, verdict
from ..models.values import canonical
from ..signatures import LIST_OR_NIL, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import unread_writes
from ..verdict import Verdict
from .insertions import Insertions

SIGNATURES: Final = {"add": Signature(), "read": Signature(output=LIST_OR_NIL)}


def set_full(*, linearizable: bool = False) -> Checker:
    """Return a set checker. A stale element is a violation if `linearizable` is true, and otherwise only counted."""
    return _SetFull(linearizable)


QUANTILES: Final = (0.5, 0.95, 0.99, 1.0)
"""The reported quantiles of `Element.latency` among stable elements."""


@dataclass(frozen=True)
class Element:
    """The classification of one element.

    Attributes:
        state: "stable", "lost", "never read" or "unknown" (never known).
        counterexample: For a lost element, the operation that made it known and the last read that missed it.
        stale_read: For a stable element, the first read that missed it although it was known.
        latency: The time from becoming known to the last stale read, in nanoseconds.
        recovered: Whether it was read although the outcome of its add is unknown.
        unread_add: For an element that was never read, its acknowledged add.
    """

    value: Value
    state: str
    counterexample: tuple[Operation, ...] = ()
    stale_read: Operation | None = None
    latency: int = 0
    recovered: bool = False
    unread_add: Operation | None = None


@dataclass(frozen=True)
class _SetFull:
    linearizable: bool
    name: str = "set-full"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        by_key: dict[Value, list[Operation]] = {}
        for operation in history.operations:
            if operation.f in ("add", "read"):
                by_key.setdefault(operation.key, []).append(operation)
        elements: list[Element] = []
        unread = []
        anomalies: list[ValueAnomaly] = []
        for operations in while_time_lasts(by_key.values()):
            anomalies += while_time_lasts(impossible_elements(operations))
            classified = list(while_time_lasts(classify_elements(operations)))
            elements += classified
            unread_adds = [each.unread_add for each in classified if each.unread_add is not None]
            unread.append((unread_adds, [each for each in operations if each.f == "read"]))
        anomalies += [
            ValueAnomaly("lost", each.value, each.counterexample) for each in elements if each.state == "lost"
        ]
        if self.linearizable:
            anomalies += [ValueAnomaly("stale", each.value, (each.stale_read,)) for each in elements if each.stale_read]
        # A malformed read replaces the other anomalies, because its elements would all seem lost.
        anomalies = non_list_outputs(history.operations, "read") or anomalies
        reads = sum(each.f == "read" and each.outcome == "ok" for each in history.operations)
        counts = {
            state: sum(each.state == state for each in elements)
            for state in ("stable", "lost", "never read", "unknown")
        }
        counts["stale"] = sum(bool(each.stale_read) for each in elements)
        counts["recovered"] = sum(each.recovered for each in elements)
        latencies = sorted(each.latency for each in elements if each.state == "stable")
        details = {
            "elements": len(elements),
            **counts,
            "stable_latencies_ns": {str(share): _quantile(latencies, share) for share in QUANTILES if latencies},
        }
        unknown = "" if counts["stable"] else "no read followed an add, so the set was not checked"
        if not reads:
            unknown = "no read succeeded, so the set was not checked"
        return verdict(
            self.name,
            anomalies,
            f"none of {counts['stable']} known elements is lost ({counts['stale']} were stale)",
            unknown_reason=unknown,
            doubts=unread_writes(history, unread),
            details=details,
        )


def _quantile(ordered: Sequence[int], share: float) -> int:
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]


def impossible_elements(operations: Sequence[Operation]) -> Iterator[ValueAnomaly]:
    """Find elements that were never added, whose adds all failed, or that occur twice in one read."""
    adds = Insertions(operations, "add")
    reported = set()
    for read in _reads(operations):
        seen = set()
        for value in in_time(_elements(read)):
            element = canonical(value)
            anomalies = [ValueAnomaly("duplicated", value, (read,))] if element in seen else []
            seen.add(element)
            if adds.is_invented(element, read):
                anomalies.append(ValueAnomaly("never added", value, (read,)))
            elif adds.is_refused(element, read):
                anomalies.append(ValueAnomaly("refused, yet visible", value, (adds.by_element[element][0], read)))
            for each in anomalies:
                if (each.anomaly, element) not in reported:
                    reported.add((each.anomaly, element))
                    yield each


def classify_elements(operations: Sequence[Operation]) -> Iterator[Element]:
    """Classify each added element, in order of first add."""
    reads = sorted(_reads(operations), key=attrgetter("call"))
    containing: dict[object, list[int]] = {}
    for position, read in enumerate(reads):
        for element in set(map(canonical, in_time(_elements(read)))):
            containing.setdefault(element, []).append(position)
    for element, added in in_time(Insertions(operations, "add").by_element.items()):
        positions = containing.get(element, [])
        count_steps(len(positions))
        yield _classify(added, reads, positions)


def _classify(added: Sequence[Operation], reads: Sequence[Operation], positions: Sequence[int]) -> Element:
    """Classify one element in time proportional to `positions`, which locate the reads that contain it."""
    present = [reads[position] for position in positions]
    value = added[0].input
    acknowledged = [each for each in added if each.outcome == "ok"]
    witnesses = [each for each in (*acknowledged, *present) if each.return_ is not None]
    if not witnesses:
        return Element(value, "unknown")
    first_witness = min(witnesses, key=lambda each: each.return_ or 0)  # The element is known from its return on.
    recovered = not acknowledged and any(each.outcome == "info" for each in added)
    later = range(bisect_right(reads, first_witness.return_ or 0, key=attrgetter("call")), len(reads))
    if not later and not present:
        return Element(value, "never read", unread_add=first_witness)
    contains = set(positions).__contains__
    first_miss = next((reads[position] for position in filterfalse(contains, later)), None)
    if first_miss is None:
        return Element(value, "stable", recovered=recovered)
    last_miss = reads[next(filterfalse(contains, reversed(later)))]
    # The element is not lost if a read that contains it may have followed the last read that missed it.
    if any(last_miss.precedes(read) or read.return_ is None or read.return_ > last_miss.call for read in present):
        latency = (last_miss.completed or last_miss.invoked) - (first_witness.completed or first_witness.invoked)
        return Element(value, "stable", stale_read=first_miss, latency=max(0, latency), recovered=recovered)
    return Element(value, "lost", counterexample=(first_witness, last_miss), recovered=recovered)


def _reads(operations: Sequence[Operation]) -> list[Operation]:
    return [each for each in operations if each.f == "read" and each.outcome == "ok"]


def _elements(read: Operation) -> tuple[Value, ...]:
    return read.output if isinstance(read.output, tuple) else ()
