"""Finds a short trace to a violation, by breadth-first search over the states of the whole system.

A state is a `Row` of integers (space.py): counters such as `row[KILLS]`, the kills that the bounds still allow; from
`row[NODES]` on, a state id for each node and each checked property (its *automaton*); then the messages in flight.

For example, a state has one message in flight and one kill left. One successor delivers the message: the receiver gets
a new state id, and its replies replace the message. Others restart a server each, and have no kill left.
`space.transitions` supplies the effects of the handlers, and `Successors` applies them to the row.

With `space.lasting`, delivered messages stay in the network, so they can arrive any number of times. That allows a
*reduced* search, which skips redundant states (`MaximalStates`) and delivery orders (`Successors._finish_step`).

_native/search.hpp must visit the same states.
"""

from bisect import insort
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import islice
from typing import Final, NamedTuple

from splitbrain.support import native

from .execution import Step
from .properties import BROKEN
from .space import (
    CLIENTS,
    CLOCK,
    DUPLICATES,
    FIRE,
    INVOKE,
    INVOKED,
    KILLS,
    NODES,
    OPERATIONS,
    PROMPT,
    RECEIVE,
    RESTART,
    STALLED,
    SUCCEEDED,
    TIMERS,
    WAITS,
    Row,
    Space,
    Transition,
)

try:
    from ._native import _search
except ImportError:
    NATIVE = False
else:
    NATIVE = native.ENABLED

# How a search ended: all states visited, a limit hit, a violation found, or the staged goal (`--first`) reached.
EXHAUSTED, STOPPED, FAILED, REACHED = range(4)
LIMIT_CHECK_INTERVAL: Final = 256
"""The limits are checked after this many states were expanded."""
MAX_EAGER_DELIVERIES: Final = 64
"""The limit on eager deliveries after a step. Without it, two nodes could exchange messages forever."""

ShouldContinue = Callable[[int, int, int], bool]
"""Takes the state count, the depth and the bytes in use, and returns whether to continue."""
Successor = tuple[Row | None, list[Step]]
"""A state (None after a violation), and the steps that lead to it."""


class BfsResult(NamedTuple):
    """The result of a search. `succeeded` is the most operations that succeeded in any one trace.

    All traces of up to `depth` steps were checked, unless the search was reduced. `size` is the peak memory in bytes.
    `path` encodes the trace: each entry is a state's index among its predecessor's successors.
    """

    status: int
    states: int
    depth: int
    succeeded: int
    size: int
    path: list[int]


def search(space: Space, first: Row, should_continue: ShouldContinue, *, native: bool = NATIVE) -> BfsResult:
    """Visit all states by their distance from `first`, until one is a violation or reaches the staged goal."""
    if native:
        return BfsResult(*_search.search(space, first, should_continue))

    successors = Successors(space)
    # For each state found: its predecessor, and its index among that state's successors.
    parents: dict[Row, tuple[Row, int] | None] = {first: None}
    maximal = MaximalStates(space, first) if space.reduced else None
    level = [first]
    succeeded = first[SUCCEEDED]
    depth = expanded = size = 0

    def result(status: int, edge: tuple[Row, int] | None = None) -> BfsResult:
        path = []
        while edge is not None:
            parent, successor_index = edge
            path.append(successor_index)
            edge = parents[parent]
        return BfsResult(status, len(parents), depth, succeeded, size, path[::-1])

    while True:
        next_level = []
        for row in level:
            if expanded % LIMIT_CHECK_INTERVAL == 0 and not should_continue(len(parents), depth, size):
                return result(STOPPED)
            expanded += 1
            if maximal is not None and not maximal.has(row):  # A state found since then covers this one.
                continue
            for position, (successor, _) in enumerate(successors.of(row)):
                if successor is None:
                    return result(FAILED, (row, position))
                if successor not in parents and (maximal is None or maximal.add(successor)):
                    parents[successor] = (row, position)
                    next_level.append(successor)
                    size += 200 + 8 * len(successor)  # an estimate in bytes
                    succeeded = max(succeeded, successor[SUCCEEDED])
                    if space.milestone and space.reached(successor[SUCCEEDED], *successor[NODES : NODES + space.nodes]):
                        return result(REACHED, (row, position))
        if not next_level:
            return result(EXHAUSTED)
        level = next_level
        depth = depth + 1


def follow_path(space: Space, row: Row, path: Sequence[int]) -> tuple[Row, list[Step]]:
    """The last state on a path that is not a violation, and all steps of the path."""
    successors = Successors(space)
    steps = []
    for position in path:
        after, taken = next(islice(successors.of(row), position, None))
        row = after or row
        steps += taken
    return row, steps


class Resources(NamedTuple):
    """The timers and kills that a state has left, and its messages."""

    timers: int
    kills: int
    messages: frozenset[int]

    def covers(self, other: Resources) -> bool:
        return self.timers >= other.timers and self.kills >= other.kills and self.messages >= other.messages


class MaximalStates:
    """The set of states that no other state covers. Requires that delivered messages stay in the network.

    A covers B if their nodes, property automata and other counters are equal, and A has all of B's messages and at
    least as many timers and kills left. A can then take every step that B can, so B need not be expanded.
    """

    def __init__(self, space: Space, first: Row) -> None:
        self._network = space.network
        self._resources_by_state: dict[Row, list[Resources]] = {}
        self.add(first)

    def add(self, row: Row) -> bool:
        """Add a state and drop the states it covers, unless it is covered itself. Return whether it was added."""
        known, own = self._find(row)
        if any(other.covers(own) for other in known):
            return False
        known[:] = [own, *(other for other in known if not own.covers(other))]
        return True

    def has(self, row: Row) -> bool:
        """Whether the state was added, and has not been replaced."""
        known, own = self._find(row)
        return own in known

    def _find(self, row: Row) -> tuple[list[Resources], Resources]:
        # The key is the row without its `Resources`: TIMERS, KILLS and the messages.
        known = self._resources_by_state.setdefault((row[OPERATIONS], *row[DUPLICATES : self._network]), [])
        return known, Resources(row[TIMERS], row[KILLS], frozenset(row[self._network :]))


class Successors:
    """Computes the states that follow a state."""

    def __init__(self, space: Space) -> None:
        self._space = space
        self._killable = cache(space.killable)

    def of(self, row: Row) -> Iterator[Successor]:
        """The successors, always in the same order."""
        space = self._space
        killable = self._killable(*row[NODES : NODES + space.servers]) if row[KILLS] else 0  # a bit mask of servers
        # A node that is stalled in an unfinished disk sync must restart before anything else happens.
        if row[STALLED]:
            stalled_node = row[STALLED] - 1
            if killable >> stalled_node & 1:
                yield from self._after_event(row, stalled_node, RESTART)
            return

        # Deliveries. Message `m` goes to node `m % space.nodes`. Messages of equal rank form a queue that starts at
        # `head`: those of one FIFO link, or else copies of one message. Only the head can arrive, except on a lossy
        # FIFO link, where a later message can arrive and the earlier ones are lost.
        head = space.network
        for index in range(space.network, len(row)):
            if space.rank(row[index]) != space.rank(row[head]):
                head = index
            if index == head or (space.fifo and not space.reliable):
                yield from self._after_event(row, row[index] % space.nodes, RECEIVE, row[index], slice(head, index + 1))

        # Timers, restarts and invocations. Servers are numbered before clients.
        for node in range(space.nodes):
            yield from self._after_event(row, node, PROMPT)  # Timers without a delay do not count against the bound.
            if row[TIMERS]:
                yield from self._after_event(row, node, FIRE)
            if killable >> node & 1:
                yield from self._after_event(row, node, RESTART)
            # Symmetry reduction: of the unused clients, only the first may invoke an operation.
            if row[OPERATIONS] and 0 <= node - space.servers <= row[CLIENTS]:
                yield from self._after_event(row, node, INVOKE, row[INVOKED])

    def _after_event(
        self, row: Row, node: int, kind: int, argument: int = 0, consumed: slice = slice(0)
    ) -> Iterator[Successor]:
        """Yield the successors for one event at a node, both now and after a *wait*, which advances all clocks.

        `argument` is the message id or the operation's number. A delivery removes the messages `row[consumed]`.
        """
        space = self._space
        for wait in (0, 1):
            transitions = space.transitions(row[NODES + node], kind, argument, row[CLOCK] + wait)
            for transition in transitions:
                if transition.stalls and not row[KILLS]:  # The required restart would exceed the bounds.
                    continue
                is_skippable = kind != INVOKE and not wait and not space.fifo
                if (
                    is_skippable
                    and self._changes_no_state(row, node, transition)
                    and not self._sends_new_message(row, transition)
                ):
                    continue  # The event has no effect, so it leads to nothing that `row` cannot reach.

                after = list(row)
                if not self._apply(after, node, transition):
                    yield None, [transition.step]
                    continue
                self._update_counters(after, node, kind, wait)

                # A delivery may also spend a duplicate, and leave the message in the network.
                if kind == RECEIVE and row[DUPLICATES]:
                    duplicated = after.copy()
                    duplicated[DUPLICATES] -= 1
                    yield self._finish_step(duplicated, node, transition)
                if not space.lasting:
                    del after[consumed]
                yield self._finish_step(after, node, transition)

            # Waiting first matters only if a handler read the clock (`timed`).
            if not row[WAITS] or not any(transition.timed for transition in transitions):
                return

    def _apply(self, row: list[int], node: int, transition: Transition) -> bool:
        """Update the node and the property automata in `row`. Return False on a violation."""
        row[NODES + node] = transition.state
        row[SUCCEEDED] += transition.succeeds
        row[STALLED] = node + 1 if transition.stalls else 0
        inputs = transition.inputs  # automaton, input id, automaton, input id, ...
        offset = NODES + self._space.nodes
        for automaton, input_id in zip(inputs[::2], inputs[1::2], strict=True):
            row[offset + automaton] = self._space.step_automaton(automaton, row[offset + automaton], input_id)
            if row[offset + automaton] == BROKEN:
                return False
        return transition.state != BROKEN

    def _update_counters(self, row: list[int], node: int, kind: int, wait: int) -> None:
        row[TIMERS] -= kind == FIRE
        row[KILLS] -= kind == RESTART
        row[WAITS] -= wait
        row[CLOCK] += wait
        if kind == INVOKE:
            row[OPERATIONS] -= 1
            row[INVOKED] += 1
            row[CLIENTS] = max(row[CLIENTS], node - self._space.servers + 1)

    def _finish_step(self, row: list[int], node: int, transition: Transition) -> Successor:
        """Add the transition's messages to the network, and return the finished successor.

        A reduced search also makes *eager* deliveries: those that only send messages, as when a server responds to a
        ping. They disable no event and change the effect of none, so they need not be tried in other orders.
        """
        space = self._space
        steps = [transition.step]
        to_deliver = self._add_messages(row, transition)
        if space.reduced and not row[STALLED]:
            # The node's state may have changed, so its earlier messages may now have a different effect.
            to_deliver += [message for message in row[space.network :] if message % space.nodes == node]
            while to_deliver and len(steps) <= MAX_EAGER_DELIVERIES:
                message = to_deliver.pop()
                receiver = message % space.nodes
                for delivery in space.transitions(row[NODES + receiver], RECEIVE, message, row[CLOCK]):
                    if self._sends_new_message(row, delivery) and self._changes_no_state(row, receiver, delivery):
                        to_deliver += self._add_messages(row, delivery)
                        steps.append(delivery.step)
        return tuple(row), steps

    def _changes_no_state(self, row: Sequence[int], node: int, transition: Transition) -> bool:
        """Return whether the transition leaves the node and all property automata unchanged."""
        if transition.state != row[NODES + node] or transition.stalls:
            return False
        states = row[NODES + self._space.nodes :]
        inputs = transition.inputs
        pairs = zip(inputs[::2], inputs[1::2], strict=True)
        return all(
            self._space.step_automaton(automaton, states[automaton], input_id) == states[automaton]
            for automaton, input_id in pairs
        )

    def _is_new(self, row: Sequence[int], message: int) -> bool:
        return not self._space.lasting or message not in row[self._space.network :]

    def _sends_new_message(self, row: Sequence[int], transition: Transition) -> bool:
        return any(self._is_new(row, message) for message in transition.sends)

    def _add_messages(self, row: list[int], transition: Transition) -> list[int]:
        """Put the transition's messages into the network, and return the new ones."""
        space = self._space
        added = []
        for message in transition.sends:
            if self._is_new(row, message):
                insort(row, message, space.network, key=space.rank)
                added.append(message)
        return added
