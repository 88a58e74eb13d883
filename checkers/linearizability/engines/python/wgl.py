"""The WGL linearizability search for any model: the Python fallback for `_native/search.hpp`.

It looks for an order of the operations that the model and real time both allow. For example, if `write 1` and `write 2`
overlap and a later read returns 1, the order 1, 2 is a dead end, and 2, 1 succeeds.

Three strategies take turns, so the search is never much slower than the best of them: depth-first, repair (repair.py)
and breadth-first. When the depth-first search stalls, it checks whether the surrounding events are already a violation
on their own (segments.py). Repair and segments apply only to registers.

Terms (configurations.py has the details, the pruning rules and the algorithm's source):

* An *event* is `n` for the call of operation n, or `~n` for its return. A *position* is an index into the events.
* A *pending* operation has an unknown outcome, and so has no return event.
* A *configuration* is a search state: the model's state, a bit mask of the open operations that are linearized, the
  number of pending operations used from each class, and the *trail*, which is the linearization so far.

A `Window` tracks the operations that are open at one position. It lists the `choices` to linearize next, and `absorbed`
linearizes open reads that are legal now. WGL stands for Wing, Gong and Lowe.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from ..columns import RegisterColumns
from ..meter import NO_LIMITS, LimitReachedError, Limits, Meter, StopReason
from ..search_result import ALL_RULES, STALL_CONFIGURATIONS, PruningRule, SearchMethod, SearchResult
from .configurations import Choice, Columns, Configuration, Seen, Trail, Window, ordered_events, trail_to_list
from .repair import Repair
from .segments import segment

BASE_BUDGET: Final = 10_000
"""In the first round, a strategy may visit this number of configurations, plus one per event."""

BYTES_PER_CONFIGURATION: Final = 500
"""An estimate, used to enforce the memory limit."""


def search(
    columns: Columns,
    limits: Limits = NO_LIMITS,
    rules: PruningRule = ALL_RULES,
    method: SearchMethod = SearchMethod.ALL,
    stall_threshold: int = STALL_CONFIGURATIONS,
) -> SearchResult:
    """Search for a linearization with the strategies that `method` selects.

    Each strategy runs until it exhausts its configuration budget, which doubles every round. The depth-first search
    stalls after `stall_threshold` configurations without progress; this threshold doubles after every stall.

    Exceptions from `columns.step` propagate.
    """
    meter = Meter(limits)
    return _Search(_with_limit_checks(columns, meter), limits, meter, rules, method, stall_threshold).run()


def _with_limit_checks(columns: Columns, meter: Meter) -> Columns:
    """Check the limits before every step of a non-register model, because its steps may be slow."""
    if isinstance(columns, RegisterColumns):
        return columns
    table = columns

    def step(state: int, code: int) -> int:
        meter.check_limits()
        return table.step(state, code)

    return replace(table, step=step)


class _Search:
    """Schedules the strategies. Each `_run_*` method resumes one, and returns None if it reaches no verdict.

    Budgets are cumulative: they include the configurations that the strategy visited in earlier rounds.
    """

    def __init__(
        self,
        columns: Columns,
        limits: Limits,
        meter: Meter,
        rules: PruningRule,
        strategy: SearchMethod,
        stall_threshold: int,
    ) -> None:
        self.columns = columns
        self.rules = rules
        self.strategy = strategy
        self.stall_threshold = max(1, stall_threshold)
        self.events = ordered_events(columns.times)
        self.meter = meter
        window = Window(columns, self.events, rules)
        self.dfs = DepthFirst(window, self.meter)
        self.bfs = BreadthFirst(window.rewound_copy(), self.meter, [columns.initial])
        self.repair: Repair | None = None  # Created on first use.
        self.max_visited = float("inf") if limits.configurations is None else limits.configurations
        self.visited_in_segments = 0
        self.meter.track_memory(lambda: BYTES_PER_CONFIGURATION * (self.dfs.configurations + self.bfs.in_memory))

    @property
    def visited(self) -> int:
        """The number of configurations visited by all strategies together."""
        visited_in_repair = self.repair.configurations if self.repair else 0
        return self.dfs.configurations + visited_in_repair + self.bfs.configurations + self.visited_in_segments

    @property
    def remaining(self) -> float:
        return self.max_visited - self.visited

    def run(self) -> SearchResult:
        budget = BASE_BUDGET + len(self.events)
        try:
            self.meter.check_limits()
            while self.remaining > 0:
                if self.strategy is SearchMethod.REPAIR:
                    result = self._run_repair(budget)
                else:
                    result = self._run_depth_first(budget) or self._run_breadth_first(budget)
                if result is not None:
                    return self._with_partial_linearization(result)
                budget *= 2
            reason = StopReason.CONFIGURATIONS
        except LimitReachedError as error:
            reason = error.args[0]
        furthest_operation = self._operation_at(max(self.dfs.position, self.bfs.position))
        return SearchResult(None, reason=reason, operation=furthest_operation, configurations=self.visited)

    def _with_partial_linearization(self, result: SearchResult) -> SearchResult:
        """Attach the depth-first trail to a violation, if that search stopped at the failing operation."""
        # On registers, the LIVE rule drops orders that a later read would refute, so the trail may not be the longest.
        may_prune_by_lookahead = isinstance(self.columns, RegisterColumns)
        if result.valid or may_prune_by_lookahead or result.operation != self._operation_at(self.dfs.position):
            return result
        return replace(result, order=trail_to_list(self.dfs.trail))

    def _run_depth_first(self, budget: int) -> SearchResult | None:
        if self.strategy is SearchMethod.BREADTH:
            return None
        limit = min(budget, self.remaining + self.dfs.configurations)
        while True:
            stall_threshold = self.stall_threshold if self.strategy is SearchMethod.ALL else limit
            valid = self.dfs.run(limit, stall_threshold)
            if valid:
                return SearchResult(
                    True, SearchMethod.DEPTH, order=trail_to_list(self.dfs.trail), configurations=self.visited
                )
            if valid is False:
                operation = self._operation_at(self.dfs.position)
                return SearchResult(False, SearchMethod.DEPTH, operation=operation, configurations=self.visited)
            if self.dfs.configurations >= limit:
                return None
            # The search has stalled. Repair may take only as many steps as the depth-first search has taken so far.
            result = self._refute_by_segment() or self._run_repair(self.dfs.configurations)
            if result is not None:
                return result
            self.stall_threshold *= 2

    def _run_repair(self, budget: int) -> SearchResult | None:
        if not isinstance(self.columns, RegisterColumns):
            return None
        self.repair = self.repair or Repair(self.columns, self.events, self.meter)
        if not self.repair.run(min(budget, self.remaining + self.repair.configurations)):
            return None
        return SearchResult(True, SearchMethod.REPAIR, order=self.repair.order, configurations=self.visited)

    def _run_breadth_first(self, budget: int) -> SearchResult | None:
        if self.strategy is SearchMethod.DEPTH:
            return None
        valid = self.bfs.run(min(budget, self.remaining + self.bfs.configurations))
        if valid is None:
            return None
        if valid:
            return SearchResult(
                True, SearchMethod.BREADTH, order=trail_to_list(self.bfs.trail), configurations=self.visited
            )
        operation = self._operation_at(self.bfs.position)
        states = self.bfs.states()
        return SearchResult(
            False, SearchMethod.BREADTH, operation=operation, states=states, configurations=self.visited
        )

    def _refute_by_segment(self) -> SearchResult | None:
        """Return a violation if the events around the stall are not linearizable from any possible starting state.

        The segment's width and budget grow with the stall threshold, so these checks cost no more than the main search.
        """
        if not isinstance(self.columns, RegisterColumns):
            return None
        # The numbers are tuning choices: a wider segment (in events) finds more violations, but takes longer to search.
        width = 4 + self.stall_threshold // 16
        subhistory = segment(self.columns, self.events, self.dfs.position, width)
        segment_events = ordered_events(subhistory.columns.times)
        window = Window(subhistory.columns, segment_events, self.rules)
        segment_search = BreadthFirst(window, self.meter, subhistory.starts)
        valid = segment_search.run(min(500 + self.stall_threshold, self.remaining))
        self.visited_in_segments += segment_search.configurations
        if valid is not False:
            return None
        operation = subhistory.numbers[~segment_events[segment_search.position]]
        if PruningRule.LIVE not in self.rules and self.events[self.dfs.position] != ~operation:
            # Without lookahead, the result must name the end of the shortest non-linearizable prefix. The events before
            # the stall are linearizable, so only a failure at the stall itself is known to be that end.
            return None
        since = self._operation_at(subhistory.begin)
        return SearchResult(False, SearchMethod.SEGMENT, operation=operation, since=since, configurations=self.visited)

    def _operation_at(self, position: int) -> int | None:
        if position >= len(self.events):
            return None
        event = self.events[position]
        return event if event >= 0 else ~event


class DepthFirst:
    """Extends one linearization at a time, and backtracks at a dead end. Fast on linearizable histories."""

    def __init__(self, window: Window, meter: Meter) -> None:
        self.window = window
        self.meter = meter
        self.position = 0
        """The furthest position reached. Backtracking does not lower it."""
        self.trail: Trail = None
        """The linearization that first reached `position`."""
        self._seen = Seen(window.dominance)
        self._stack: list[tuple[int, Configuration, list[Choice]]] = []
        """The position, configuration and untried choices of each branch point."""
        self._window_position = 0
        self._started = False
        self._visited_at_last_progress = 0

    @property
    def configurations(self) -> int:
        """The number of configurations visited. All of them stay in memory."""
        return self._seen.size

    def run(self, limit: float, stall_threshold: float) -> bool | None:
        """Start or resume the search, and return whether the history is linearizable.

        Return None after `limit` configurations in total, or `stall_threshold` in a row without advancing `position`.
        """
        window, stack, seen = self.window, self._stack, self._seen
        self._visited_at_last_progress = seen.size
        if not self._started:
            self._started = True
            if self._advance(window.start):
                return True
        while stack:
            if seen.size >= limit or seen.size - self._visited_at_last_progress >= stall_threshold:
                return None
            self.meter.tick()
            position, configuration, choices = stack[-1]
            # Rewind the window to this branch point, and try its next choice.
            while self._window_position > position:
                self._window_position -= 1
                window.undo(window.events[self._window_position])
            if not choices:
                stack.pop()
            elif self._advance(window.apply(position, configuration, choices.pop())):
                return True
        return False

    def _advance(self, configuration: Configuration) -> bool:
        """Advance to the next return of an unlinearized operation, and push a branch point unless `Seen` prunes it.

        Return True if the history ends first, which means that it is linearizable.
        """
        window, events = self.window, self.window.events
        bits, is_read_only = window.bit, window.pure
        position, end = self._window_position, len(events)
        while position < end:
            self.meter.tick()
            event = events[position]
            if event >= 0:
                window.enter(event)
                if is_read_only[event] and bits[event]:  # Pending operations have no bit.
                    configuration = window.absorbed(configuration, (event,))
            else:
                state, linearized, pending_used, trail = configuration
                bit = bits[~event]
                if not linearized & bit:
                    break
                configuration = state, linearized ^ bit, pending_used, trail  # Free the bit for a later operation.
                window.leave(~event)
            position += 1
        self._window_position = position
        if position > self.position:
            self.position = position
            self._visited_at_last_progress = self._seen.size
            _, _, _, self.trail = configuration
        if position == end:
            return True
        if self._seen.add(position, configuration):
            choices = window.choices(position, configuration, ~events[position])
            self._stack.append((position, configuration, choices))
        return False


class BreadthFirst:
    """Advances all configurations together, event by event. Fast on violations, and finds the event that fails."""

    def __init__(self, window: Window, meter: Meter, initial_states: Sequence[int]) -> None:
        self.window = window
        self.meter = meter
        self.position = 0
        self.configurations = 0
        """The number of configurations visited."""
        self.in_memory = 0
        """The approximate number of configurations in memory."""
        self._frontier: list[Configuration] = [(state, *window.start[1:]) for state in initial_states]

    @property
    def trail(self) -> Trail:
        """One linearization of the events before `position`."""
        _, _, _, trail = self._frontier[0]
        return trail

    def states(self) -> tuple[int, ...]:
        """Return the model states that are possible at `position`."""
        return tuple(sorted({state for state, _, _, _ in self._frontier}))

    def run(self, limit: float) -> bool | None:
        """Start or resume the search, and return whether the history is linearizable.

        Return None after `limit` configurations in total.
        """
        window, events = self.window, self.window.events
        while self.position < len(events):
            self.meter.tick()
            event = events[self.position]
            if event >= 0:
                window.enter(event)
                if window.pure[event] and window.bit[event]:
                    self._frontier = [window.absorbed(configuration, (event,)) for configuration in self._frontier]
            else:
                next_frontier = self._frontier_after_return(~event, limit)
                if next_frontier is None:
                    return None
                if not next_frontier:
                    return False
                self._frontier = next_frontier
                window.leave(~event)
            self.position += 1
        return True

    def _frontier_after_return(self, operation: int, limit: float) -> list[Configuration] | None:
        """Extend each configuration until `operation` is linearized, and free its bit. Return None at the limit."""
        bit = self.window.bit[operation]
        frontier = self._frontier
        if all(linearized & bit for _, linearized, _, _ in frontier):
            return [(state, linearized ^ bit, used, trail) for state, linearized, used, trail in frontier]
        next_frontier: list[Configuration] = []
        seen = Seen(self.window.dominance)
        # Expand configurations with fewer pending operations first, so that a later one never dominates an earlier one.
        by_pending_count: dict[int, list[Configuration]] = {}
        for configuration in frontier:
            _, _, pending_used, _ = configuration
            by_pending_count.setdefault(sum(pending_used), []).append(configuration)
        while by_pending_count:
            pending_count = min(by_pending_count)
            configuration = by_pending_count[pending_count].pop()
            if not by_pending_count[pending_count]:
                del by_pending_count[pending_count]
            if not seen.add(self.position, configuration):
                continue
            if self.configurations >= limit:
                return None
            self.meter.tick()
            self.configurations += 1
            self.in_memory = len(frontier) + len(next_frontier) + seen.size
            state, linearized, pending_used, trail = configuration
            if linearized & bit:
                next_frontier.append((state, linearized ^ bit, pending_used, trail))
                continue
            for choice in self.window.choices(self.position, configuration, operation):
                is_pending = choice < 0
                successor = self.window.apply(self.position, configuration, choice)
                by_pending_count.setdefault(pending_count + is_pending, []).append(successor)
        return next_frontier
