"""Defines the states and moves of the linearizability search (wgl.py), and the rules that prune it.

The search goes through the events in order, and branches only when an operation returns that is not yet linearized, the
*target*. For example, `write 1` and `write 2` are *open* (called, but not returned) when `read → 2` returns.
`Window.choices` offers the writes. Applying `write 2` makes the read legal, and leaves `write 1` for later. This is
just-in-time linearization (Lowe, "Testing for linearizability", Concurrency and Computation 2017).

A *configuration* is one search state. It has a bit mask of the open operations that are linearized. Bits are reused
after a return, so the mask stays narrow in a long history. *Pending* operations, whose outcome is unknown, never return
and do not count as open. Identical ones form a *class*, and a configuration only counts how many of each it has used.

No pruning rule changes the verdict; the methods named here say why. The tests break each rule on purpose.

* GREEDY: linearize a read-only (*pure*) operation as soon as it is legal (`absorbed`).
* SYMMETRY: try only one of several identical operations (`_first_of_each_kind`).
* DEAD: put writes that no later operation reads just before another write (`dead_writes_before`).
* LIVE: do not overwrite a value that is still needed and cannot be restored (`is_doomed`).
* DOMINANCE: avoid using up pending operations (`dominates`, `is_observable`).

A register's operation n reads the value `a[n]` and writes `b[n]`. DIFFERS is a compare-and-set that returned False.
`step` returns the next state, or NOWHERE if the operation is illegal. A *position* is an index into the events.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from copy import copy

from ..columns import CAS, DIFFERS, NEVER, NOWHERE, READ, WRITE, RegisterColumns, TableColumns, Times
from ..search_result import PruningRule

type Columns = RegisterColumns | TableColumns


def ordered_events(times: Times) -> list[int]:
    """Return the events in order: `n` for the call of operation n, `~n` for its return. On ties, calls come first."""
    keyed = [(position, 0, operation) for operation, position in enumerate(times.call)]
    keyed += [(position, 1, operation) for operation, position in enumerate(times.return_) if position != NEVER]
    return [~operation if returns else operation for _, returns, operation in sorted(keyed)]


type Trail = tuple[Trail, int] | None
"""A linearization as a linked list: (earlier operations, last operation)."""


def trail_to_list(trail: Trail) -> list[int]:
    """Return the trail's operations in linearization order."""
    order = []
    while trail is not None:
        trail, operation = trail
        order.append(operation)
    return order[::-1]


type Configuration = tuple[int, int, tuple[int, ...], Trail]
"""(state, mask of linearized operations, number used from each pending class, trail)."""

type Choice = int
"""The number of an open operation, or `~c` for the pending class c."""


class Window:
    """Tracks the operations that are open at the current event, and applies the pruning rules."""

    def __init__(self, columns: Columns, events: list[int], rules: PruningRule) -> None:
        self.columns = columns
        self.events = events
        self.greedy = PruningRule.GREEDY in rules
        self.symmetry = PruningRule.SYMMETRY in rules
        self.live = PruningRule.LIVE in rules
        self.dominance = PruningRule.DOMINANCE in rules
        self.register = columns if isinstance(columns, RegisterColumns) else None
        self.outlook = None if self.register is None else Outlook(self.register, events)
        self.dead = self.outlook is not None and PruningRule.DEAD in rules and not self.outlook.any_differs
        self.open: dict[int, int] = {}  # Maps each open operation to its bit.
        self.open_pure: dict[int, int] = {}
        self.available: list[int] = []  # The number of operations called so far, per class.
        self.members: list[list[int]] = []  # The operations of each class, in call order.
        self.bit = [0] * len(columns.times)  # Stays 0 for a pending operation.
        self.returns: dict[int, int] = {~event: position for position, event in enumerate(events) if event < 0}
        self._class: dict[int, int] = {}
        self._steps: dict[tuple[int, int], int] = {}
        self.pure = [self._is_pure(operation) for operation in range(len(columns.times))]
        self.step = columns.step if isinstance(columns, RegisterColumns) else self._step_by_table
        self._assign_bits_and_classes()
        self.start: Configuration = (columns.initial, 0, (0,) * len(self.members), None)

    def _is_pure(self, operation: int) -> bool:
        if isinstance(self.columns, RegisterColumns):
            return self.columns.is_pure(operation)
        return bool(self.columns.pure[self.columns.code[operation]])

    def identity(self, operation: int) -> Hashable:
        """Return a key that is equal for operations with the same transitions."""
        columns = self.columns
        if isinstance(columns, RegisterColumns):
            return columns.kind[operation], columns.a[operation], columns.b[operation]
        return columns.code[operation]

    def _step_by_table(self, state: int, operation: int) -> int:
        assert isinstance(self.columns, TableColumns)
        key = state, self.columns.code[operation]
        following = self._steps.get(key)
        if following is None:
            following = self._steps[key] = self.columns.step(*key)
        return following

    def _assign_bits_and_classes(self) -> None:
        """Assign a reusable bit to each completed operation, and a class to each pending mutator."""
        classes: dict[Hashable, int] = {}
        free: list[int] = []
        bits = 0
        for event in self.events:
            if event < 0:
                free.append(self.bit[~event])
            elif event in self.returns:
                if not free:
                    free.append(1 << bits)
                    bits += 1
                self.bit[event] = free.pop()
            elif not self.pure[event]:
                identity = self.identity(event) if self.symmetry else event
                number = self._class[event] = classes.setdefault(identity, len(self.members))
                if number == len(self.members):
                    self.members.append([])
                self.members[number].append(event)
        self.available = [0] * len(self.members)

    def rewound_copy(self) -> Window:
        """Return an independent window on the same operations, positioned before the first event."""
        other = copy(self)
        other.open, other.open_pure, other.available = {}, {}, [0] * len(self.members)
        return other

    def enter(self, operation: int) -> None:
        """Advance past the operation's call."""
        bit = self.bit[operation]
        if bit:
            self.open[operation] = bit
            if self.pure[operation]:
                self.open_pure[operation] = bit
        elif operation in self._class:
            self.available[self._class[operation]] += 1

    def leave(self, operation: int) -> None:
        """Advance past the operation's return."""
        del self.open[operation]
        self.open_pure.pop(operation, None)

    def undo(self, event: int) -> None:
        """Move back before the most recent event."""
        if event < 0:
            self.enter(~event)
        elif self.bit[event]:
            self.leave(event)
        elif event in self._class:
            self.available[self._class[event]] -= 1

    def absorbed(self, configuration: Configuration, operations: Iterable[int]) -> Configuration:
        """Rule GREEDY: linearize each of these open read-only operations that is legal now.

        Waiting gains nothing: it changes no state, and all operations that precede it are already linearized.
        """
        if not self.greedy:
            return configuration
        state, mask, used, trail = configuration
        step, bits = self.step, self.bit
        for operation in operations:
            bit = bits[operation]
            if not mask & bit and step(state, operation) == state:
                mask |= bit
                trail = trail, operation
        return state, mask, used, trail

    def choices(self, position: int, configuration: Configuration, target: int) -> list[Choice]:
        """Return the operations that can be linearized next on the way to `target`, the most promising last."""
        state, mask, used, _ = configuration
        step, returns, pure = self.step, self.returns, self.pure
        waiting = [operation for operation, bit in self.open.items() if not mask & bit]
        skips_reads = self.greedy and self.register is not None  # GREEDY has linearized all legal reads.
        endangered = self.live and self.is_endangered(position, state)

        # 1. The legal open operations. Prefer a high score, and then an early return.
        moves = []  # (score, negated return position, operation)
        for operation in waiting:
            if skips_reads and pure[operation]:
                continue
            next_state = step(state, operation)
            if next_state == NOWHERE:
                continue
            if not (endangered and self.is_doomed(position, waiting, state, operation, next_state)):
                moves.append((self._score(next_state, operation, target), -returns[operation], operation))
        moves.sort()
        if self.symmetry and len(moves) > 1:
            moves = self._first_of_each_kind(moves)
        chosen = [operation for _, _, operation in moves]
        if not self.members:  # The history has no pending mutators.
            return chosen

        # 2. The next unused operation of each pending class, in call order.
        pending = []  # (score, choice)
        for number, members in enumerate(self.members):
            if used[number] < self.available[number]:
                operation = members[used[number]]
                next_state = step(state, operation)
                if (
                    next_state not in (NOWHERE, state)
                    and not (endangered and self.is_doomed(position, waiting, state, operation, next_state))
                    and (not self.dominance or self.is_observable(waiting, next_state))
                ):
                    pending.append((self._score(next_state, operation, target), ~number))
        pending.sort(reverse=True)
        # 3. Try pending operations last, unless the best one has a positive score and no open operation does.
        if pending and pending[0][0] and not (moves and moves[-1][0]):
            chosen.append(pending.pop(0)[1])
        return [choice for _, choice in pending] + chosen

    def _first_of_each_kind(self, moves: list[tuple[int, int, int]]) -> list[tuple[int, int, int]]:
        """Rule SYMMETRY: among identical operations, keep the first to return, which can swap with any other."""
        first: dict[Hashable, tuple[int, int, int]] = {}
        for move in moves:
            other = first.setdefault(self.identity(move[2]), move)
            if move[1] > other[1]:  # A move is (score, negated return position, operation).
                first[self.identity(move[2])] = move
        return moves if len(first) == len(moves) else [move for move in moves if first[self.identity(move[2])] is move]

    def _score(self, following: int, operation: int, target: int) -> int:
        """Score an operation: 2 if it is the target, 1 if the target is legal after it (registers only), else 0."""
        if operation == target:
            return 2
        return int(self.register is not None and self.step(following, target) != NOWHERE)

    def apply(self, position: int, configuration: Configuration, choice: Choice) -> Configuration:
        """Return the configuration after linearizing the choice."""
        state, mask, used, trail = configuration
        operation = choice if choice >= 0 else self.members[~choice][used[~choice]]
        following = self.step(state, operation)
        if self.dead:
            for dead in self.dead_writes_before(position, mask, operation):
                mask |= self.bit[dead]
                trail = trail, dead
        if choice >= 0:
            mask |= self.bit[operation]
        else:
            used = (*used[:~choice], used[~choice] + 1, *used[~choice + 1 :])
        return self.absorbed((following, mask, used, (trail, operation)), self.open_pure)

    def dead_writes_before(self, position: int, mask: int, operation: int) -> Iterator[int]:
        """Rule DEAD: yield the dead writes and their reads, to be linearized just before the operation.

        Only open reads need a dead write's value. In any order, it is last or a plain write replaces it, so it can move
        before this one. The rule is off if a compare-and-set returned False, because that may depend on any value.
        """
        register = self.register
        if register is None or register.kind[operation] != WRITE:
            return
        waiting = [other for other, bit in self.open.items() if not mask & bit and other != operation]
        placed = set()
        for write in waiting:
            if register.kind[write] == WRITE and self.is_dead(position, register.b[write]):
                yield write
                for read in waiting:
                    if register.kind[read] == READ and register.a[read] == register.b[write] and read not in placed:
                        placed.add(read)
                        yield read

    def is_dead(self, position: int, value: int) -> bool:
        """Return whether only currently open reads can still observe the value."""
        assert self.outlook is not None
        outlook = self.outlook
        is_expected_by_cas = value in outlook.pending_taken or outlook.last_taker_return.get(value, -1) >= position
        return not is_expected_by_cas and outlook.last_read_call.get(value, -1) < position

    def is_endangered(self, position: int, state: int) -> bool:
        """Return whether no future or pending operation can restore the state."""
        outlook = self.outlook
        if outlook is None or state in outlook.pending_produced:
            return False
        return outlook.last_producer_call.get(state, -1) < position

    def is_doomed(self, position: int, waits: Sequence[int], state: int, operation: int, following: int) -> bool:
        """Rule LIVE: return whether the operation overwrites a needed state that no waiting operation restores.

        The caller has checked that the state `is_endangered`. This lookahead can fail before the true failing event, so
        the rule is off when that event is needed.
        """
        register, outlook = self.register, self.outlook
        if register is None or outlook is None or following == state:
            return False
        is_needed = outlook.last_observer_call.get(state, -1) >= position
        for other in waits:
            if other != operation:
                kind = register.kind[other]
                if kind in (WRITE, CAS) and register.b[other] == state:
                    return False
                is_needed = is_needed or (kind in (READ, CAS) and register.a[other] == state)
        return is_needed

    def is_observable(self, waits: Sequence[int], value: int) -> bool:
        """Return whether any operation can observe the value before the target returns.

        If not, a pending write of it would be overwritten blindly, or can be postponed together with its observer.
        """
        register, outlook = self.register, self.outlook
        if register is None or outlook is None or outlook.any_differs or value in outlook.pending_taken:
            return True
        return any(register.kind[each] in (READ, CAS) and register.a[each] == value for each in waits)


class Outlook:
    """Lookahead tables: for each register value, the position of the last event that uses it in each role.

    A *producer* writes the value, a *taker* is a compare-and-set that expects it, and an *observer* is a read or taker.
    """

    def __init__(self, register: RegisterColumns, events: Sequence[int]) -> None:
        self.last_read_call: dict[int, int] = {}
        self.last_observer_call: dict[int, int] = {}
        self.last_taker_return: dict[int, int] = {}
        self.last_producer_call: dict[int, int] = {}
        self.pending_taken: set[int] = set()
        self.pending_produced: set[int] = set()
        self.any_differs = False
        for position, event in enumerate(events):
            if event >= 0:
                self._note_call(register, event, position)
            elif register.kind[~event] == CAS:
                self.last_taker_return[register.a[~event]] = position

    def _note_call(self, register: RegisterColumns, operation: int, position: int) -> None:
        kind, a, b = register.kind[operation], register.a[operation], register.b[operation]
        if kind in (WRITE, CAS):
            self.last_producer_call[b] = position
        if register.times.return_[operation] == NEVER:
            if kind in (WRITE, CAS):
                self.pending_produced.add(b)
            if kind == CAS:
                self.pending_taken.add(a)
            return
        if kind == READ:
            self.last_read_call[a] = position
        if kind in (READ, CAS):
            self.last_observer_call[a] = position
        self.any_differs |= kind == DIFFERS


class Seen:
    """The set of visited configurations."""

    def __init__(self, dominance: bool) -> None:
        self.size = 0
        self._dominance = dominance
        self._used: dict[tuple[int, int, int], list[tuple[int, ...]]] = {}

    def add(self, position: int, configuration: Configuration) -> bool:
        """Add a configuration and return True, unless it is already present or dominated."""
        state, mask, used, _ = configuration
        key = position, state, mask
        others = self._used.get(key)
        if others is None:
            self._used[key] = [used]
        elif used in others or (self._dominance and any(dominates(other, used) for other in others)):
            return False
        else:
            others.append(used)
        self.size += 1
        return True


def dominates(fewer: tuple[int, ...], more: tuple[int, ...]) -> bool:
    """Rule DOMINANCE: return whether `fewer` uses at most as many pending operations as `more`, in every class.

    Pending operations are optional, so an otherwise equal configuration with `more` can be dropped.
    """
    return all(x <= y for x, y in zip(fewer, more, strict=True))
