"""The entry points of the checker: input validation, partitioning and search budgets."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import inf
from time import monotonic

from .history import Event, Operation, operations_of, validate_operations
from .info import LinearizationInfo, Partition
from .model import Model
from .partials import LongestPartials, Node
from .result import CheckResult, Statistics
from .search import Budget, SearchResult, search

# Partitions are searched in rounds, so that a hard one does not hide a clearly illegal one. The first round allows
# _FIRST_LOOK steps per operation, which typically decides a linearizable partition. Each further round multiplies the
# limit by _NEXT_LOOK, which bounds the repeated work.
_FIRST_LOOK = 16
_NEXT_LOOK = 8


def check_operations(
    model: Model,
    history: Sequence[Operation],
    timeout: float | None = None,
    *,
    max_steps: int | None = None,
    max_configurations: int | None = None,
) -> CheckResult:
    """Check whether a history of operations is linearizable. Return UNKNOWN with a `reason` if a limit is reached.

    `timeout` is in wall-clock seconds, and 0 means no limit, as in Porcupine. It is checked before each call of the
    model's step, and by steps that take a StepContext. `max_steps` limits these calls. `max_configurations` limits
    memory: the number of configurations, with their states, that are cached at once.

    Raise HistoryError for a malformed history. Exceptions from the model propagate.
    """
    limits = _limits(timeout, max_steps, max_configurations)
    return _check(model, _partition_operations(model, history), limits).result()


def check_events(
    model: Model,
    history: Sequence[Event],
    timeout: float | None = None,
    *,
    max_steps: int | None = None,
    max_configurations: int | None = None,
) -> CheckResult:
    """Like `check_operations`, for a history of events."""
    limits = _limits(timeout, max_steps, max_configurations)
    return _check(model, _partition_events(model, history), limits).result()


def check_operations_verbose(
    model: Model,
    history: Sequence[Operation],
    timeout: float | None = None,
    *,
    max_steps: int | None = None,
    max_configurations: int | None = None,
    all_partitions: bool = False,
) -> tuple[CheckResult, LinearizationInfo]:
    """Like `check_operations`, but also return the longest partial linearizations for diagnosis.

    The check stops at the first illegal partition, unless `all_partitions` is set.
    """
    limits = _limits(timeout, max_steps, max_configurations)
    check = _check(model, _partition_operations(model, history), limits, verbose=True, all_partitions=all_partitions)
    return check.result(), check.info()


def check_events_verbose(
    model: Model,
    history: Sequence[Event],
    timeout: float | None = None,
    *,
    max_steps: int | None = None,
    max_configurations: int | None = None,
    all_partitions: bool = False,
) -> tuple[CheckResult, LinearizationInfo]:
    """Like `check_operations_verbose`, for a history of events."""
    limits = _limits(timeout, max_steps, max_configurations)
    check = _check(model, _partition_events(model, history), limits, verbose=True, all_partitions=all_partitions)
    return check.result(), check.info()


def _limits(timeout: float | None, max_steps: int | None, max_configurations: int | None) -> Budget:
    for name, limit in (("timeout", timeout), ("max_steps", max_steps), ("max_configurations", max_configurations)):
        if limit is not None and limit < 0:
            raise ValueError(f"{name} is {limit}: pass None for no limit")
    return Budget(
        steps=inf if max_steps is None else max_steps,
        configurations=inf if max_configurations is None else max_configurations,
        deadline=monotonic() + timeout if timeout else None,
        clock=monotonic,
    )


def _partition_operations(model: Model, history: Sequence[Operation]) -> list[list[Operation]]:
    _require_model(model)
    history = list(history)
    validate_operations(history)
    if model.partition is None:
        return [history]
    parts = [list(part) for part in model.partition(history)]
    _require_complete(sum(map(len, parts)), len(history), "operations")
    for part in parts:
        validate_operations(part)
    return parts


def _partition_events(model: Model, history: Sequence[Event]) -> list[list[Operation]]:
    _require_model(model)
    history = list(history)
    operations = operations_of(history)
    if model.partition_event is None:
        return [operations]
    times = {(event.id, event.kind): index for index, event in enumerate(history)}
    parts = [list(part) for part in model.partition_event(history)]
    _require_complete(sum(map(len, parts)), len(history), "events")
    if not all((event.id, event.kind) in times for part in parts for event in part):
        raise ValueError("the model's partition_event must keep the ids of the events")
    return [operations_of(part, times) for part in parts]


def _require_model(model: Model) -> None:
    if not isinstance(model, Model):
        raise TypeError(f"a {type(model).__name__} is not a Model (a NondeterministicModel has to_model() for this)")


def _require_complete(partitioned: int, total: int, noun: str) -> None:
    if partitioned != total:
        raise ValueError(f"the model's partitions hold {partitioned} {noun}, the history holds {total}")


@dataclass
class _Check:
    """The progress of a check: each partition's latest search, and in `spent` the first (limit, partition) reached."""

    partitions: list[list[Operation]]
    searches: list[SearchResult | None]
    ends: list[list[Node]]
    steps: int = 0
    configurations: int = 0
    spent: tuple[str, int] | None = None

    def result(self) -> CheckResult:
        """The result of all partitions together."""
        outcomes = [None if search is None else search.linearizable for search in self.searches]
        if False in outcomes:
            return CheckResult.ILLEGAL
        if self.spent is None:
            return CheckResult.OK
        limit, partition = self.spent
        name = limit if limit == "timeout" else f"max_{limit}"
        reason = f"{name} reached in partition {partition}, after {self.steps} steps"
        return CheckResult("Unknown", reason, self.statistics(), timed_out=limit == "timeout")

    def info(self) -> LinearizationInfo:
        partitions = [
            Partition(operations, None if search is None else _RESULTS[search.linearizable], ends)
            for operations, search, ends in zip(self.partitions, self.searches, self.ends, strict=True)
        ]
        return LinearizationInfo(partitions, self.result().reason, self.statistics())

    def statistics(self) -> Statistics:
        illegal = (index for index, search in enumerate(self.searches) if search and search.linearizable is False)
        partition = next(illegal, None if self.spent is None else self.spent[1])
        searches = [search for index, search in enumerate(self.searches) if search and partition in (None, index)]
        deepest = max((search.deepest for search in searches), default=0)
        return Statistics(self.steps, self.configurations, deepest, partition)


_RESULTS = {True: CheckResult.OK, False: CheckResult.ILLEGAL, None: CheckResult.UNKNOWN}


def _check(
    model: Model, partitions: list[list[Operation]], limits: Budget, verbose: bool = False, all_partitions: bool = False
) -> _Check:
    check = _Check(partitions, [None] * len(partitions), [[] for _ in partitions])
    undecided, steps_per_operation = list(range(len(partitions))), _FIRST_LOOK
    while undecided:
        unfinished = []
        for index in undecided:
            round_limit = inf if len(undecided) == 1 else steps_per_operation * (len(partitions[index]) + 1)
            steps_left = limits.steps - check.steps
            budget = replace(limits, steps=min(round_limit, steps_left))
            result = _search_partition(check, model, index, budget, verbose)
            if result.linearizable is False and not all_partitions:
                return check
            if result.spent == "timeout" or (result.spent == "steps" and steps_left <= round_limit):
                check.spent = check.spent or (result.spent, index)
                return check
            if result.spent == "steps":
                unfinished.append(index)
            elif result.spent == "configurations":
                check.spent = check.spent or (result.spent, index)
        undecided, steps_per_operation = unfinished, steps_per_operation * _NEXT_LOOK
    return check


def _search_partition(check: _Check, model: Model, index: int, budget: Budget, verbose: bool) -> SearchResult:
    partials = LongestPartials() if verbose else None
    result = search(model, check.partitions[index], budget, partials)
    check.searches[index] = result
    check.steps += result.steps
    check.configurations = max(check.configurations, result.configurations)
    if partials is not None:
        check.ends[index] = partials.witness() if result.linearizable else partials.ends()
    return result
