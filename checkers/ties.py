"""Handles timestamps so coarse that a client can return and call again at the same time.

A *tie* is a group of events with equal timestamps. Within a tie, different clients may have acted in any order, but
each client's own events are ordered. If two clients both return and call again, no single list of events expresses
this. The reader then picks one order and sets `History.coarse`. A *position* is an event's index in that list.

For example, at time 5, A completes `add 1` and calls `read`, and B runs two reads that return 0. B's reads look stale
if A's events are listed first. A violation must therefore not depend on the order of two clients within a tie.

- A checker that compares positions uses `allows_for_ties`.
- The linearizability checker searches for a suitable order (linearizability/ties.py).
- Isolation levels have separate edges for each client's order, and need only `overlapping_positions`.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import wraps
from itertools import count, groupby
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from splitbrain.histories.columns import NEVER, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.support.advice import TIME_OPTION

from .checker import Budget
from .linearizability.remaining_budget import Deadline
from .self_overlaps import self_overlaps
from .verdict import Validity, Verdict


class Event(NamedTuple):
    """A call or return. `row` is the operation's index in the list that was passed to `find_ties`."""

    position: int
    time: int
    is_return: bool
    row: int
    process: int


type Tie = Sequence[Event]


def allows_for_ties[C](check: Callable[[C, History, Budget], Verdict]) -> Callable[[C, History, Budget], Verdict]:
    """Decorate a `check` method, so that it reports a violation only if that does not depend on the order of a tie.

    The listed order is one of the possible ones, so only an invalid verdict needs a second look. The checker must never
    find more violations when operations overlap more.
    """

    @wraps(check)
    def check_with_ties(checker: C, history: History, budget: Budget) -> Verdict:
        deadline = Deadline(budget)
        verdict = check(checker, history, budget)
        if verdict.validity is not Validity.INVALID or not history.coarse:
            return verdict
        for operations in _certain_orders(history):
            if deadline.spent():
                advice = f"increase {TIME_OPTION}, or record finer times"
                reason = f"timed out while ordering operations with equal timestamps: {advice}"
                return Verdict(verdict.checker, Validity.UNKNOWN, reason)
            verdict = check(checker, history.with_operations(operations), deadline.left())
            if verdict.validity is Validity.INVALID:
                break
        return verdict

    return check_with_ties


def first_processes(history: History) -> dict[int, int]:
    """Map each process to its client's first one, because a reader starts a new process after a timeout.

    A client that overlaps itself has no order of its own, and is omitted.
    """
    client_of = dict(history.labels.clients)
    first: dict[int | str, int] = {}
    for operation in history:
        client = client_of.setdefault(operation.process, operation.process)
        first.setdefault(client, operation.process)
    overlaps = self_overlaps(history, client_of, is_awaited=lambda operation: operation.return_ is not None)
    overlapping = {client_of[operation.process] for operation in overlaps}
    return {process: first.get(client, process) for process, client in client_of.items() if client not in overlapping}


def find_ties(operations: Sequence[Operation], clients: Mapping[int, int]) -> list[Tie]:
    """Return the ties that list one client's return before another's call. `clients` is from `first_processes`."""
    events = []
    for row, operation in enumerate(operations):
        if operation.index < 0:  # It sets an initial value, and has no time.
            continue
        process = clients.get(operation.process, operation.process)
        events.append(Event(operation.call, operation.invoked, False, row, process))
        if operation.return_ is not None:
            events.append(Event(operation.return_, operation.completed or 0, True, row, process))
    groups = (list(tied) for _, tied in groupby(sorted(events), key=attrgetter("time")))
    return [tie for tie in groups if _orders_clients(tie)]


def overlapped(tie: Tie, ordered_processes: Container[int] = ()) -> Tie:
    """Put calls first and returns last. The events of `ordered_processes` stay in their order, in the middle."""

    def rank(event: Event) -> int:
        if event.process in ordered_processes:
            return 0
        return 1 if event.is_return else -1

    return sorted(tie, key=rank)


def consecutive_rows(tie: Iterable[Event]) -> Iterator[tuple[int, int]]:
    """Yield the pairs (i, j) where a client returned from row i and then called row j. If j times out, i recurs."""
    returned: dict[int, int] = {}
    for event in tie:
        if event.is_return:
            returned[event.process] = event.row
        elif event.process in returned:
            yield returned[event.process], event.row


def with_reordered_ties(operations: Sequence[Operation], ties: Iterable[Tie]) -> list[Operation]:
    """Reassign each tie's positions, so that its events happen in the order in which they are now listed."""
    reordered = list(operations)
    for tie in ties:
        positions = sorted(event.position for event in tie)
        for position, event in zip(positions, tie, strict=True):
            change = {"return_": position} if event.is_return else {"call": position}
            reordered[event.row] = replace(reordered[event.row], **change)
    return reordered


def overlapping_positions(columns: Columns) -> tuple[list[int], list[int]]:
    """Return the positions of calls and of returns if all ties are `overlapped`, without creating operations."""
    events = [(time, False, row) for row, time in enumerate(columns.invoked)]
    events += [(time, True, row) for row, time in enumerate(columns.completed) if columns.return_[row] != NEVER]
    positions = [NEVER] * len(columns), [NEVER] * len(columns)
    for position, (_, is_return, row) in enumerate(sorted(events)):
        positions[is_return][row] = position
    return positions


def _orders_clients(tie: Tie) -> bool:
    returned: set[int] = set()
    for event in tie:
        if event.is_return:
            returned.add(event.process)
        elif returned - {event.process}:
            return True
    return False


def _certain_orders(history: History) -> Iterator[list[Operation]]:
    """Yield variants in which an operation precedes another only if it certainly did.

    A variant can keep only one client's order per tie. Each client has its turn, so that a client that misses its own
    write is still noticed.
    """
    operations = history.operations
    ties = find_ties(operations, first_processes(history))
    for processes in _groups_without_common_ties(ties):
        reordered = with_reordered_ties(operations, [overlapped(tie, processes) for tie in ties])
        yield sorted(reordered, key=attrgetter("call"))


def _groups_without_common_ties(ties: Sequence[Tie]) -> Iterable[set[int]]:
    """Group the processes by greedy graph coloring. Timeouts create many processes, but few are active at once."""
    neighbors: defaultdict[int, set[int]] = defaultdict(set)
    for tie in ties:
        processes = {event.process for event in tie}
        for process in processes:
            neighbors[process] |= processes
    groups: defaultdict[int, set[int]] = defaultdict(set)
    for process, others in neighbors.items():
        color = next(color for color in count() if groups[color].isdisjoint(others))
        groups[color].add(process)
    return groups.values()
