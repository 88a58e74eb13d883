"""Builds the report section that shows a key's linearization and the model's state at each step.

For an invalid key, it shows the longest partial linearization, and why the next operation does not fit. For example,
for `write 1`, `write 2` and `read → 1` in sequence, `longest_order` returns an `Order` with:

    operations           the two writes
    points               each write with the states before and after it (in a long order, only the last ones)
    dead_end.operation   the read, which is the *culprit*; a valid key has no dead end
    dead_end.refusals    the states that the read could have seen: here only 2, `left_by` the second write

This module turns that into text, such as `expected 2, got 1`, and order_layout.py positions the bars. A `Verdict` is
truthy if it is valid.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise, zip_longest
from math import inf
from typing import Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.linearizability.partial_linearization.dead_end import Refusal, return_of
from splitbrain.checkers.linearizability.partial_linearization.find import (
    WINDOW_OPERATIONS,
    LargeStateError,
    Order,
    longest_order,
)
from splitbrain.checkers.linearizability.partial_linearization.state_text import (
    expected_outputs,
    expected_text,
    state_text,
    value_text,
)
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.linearizability.ties import overlap_ties, resolve_ties
from splitbrain.checkers.models import values
from splitbrain.checkers.models.model import Model, State
from splitbrain.checkers.models.partitions import object_sizes, on_objects
from splitbrain.checkers.models.values import same
from splitbrain.checkers.ties import first_processes
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import one_per_client

from ..counterexample.stuck_point import elided
from ..formatting.clients import client_names, with_client_names
from ..formatting.text import OK, format_key, format_response, request, sanitize_text, truncate_text
from ..formatting.times import format_of
from ..model.checked_run import CheckedRun
from .order_layout import Bar, Layout, layout

MAX_KEYS, MAX_STATES = 3, 8
"""The maximum number of keys to draw, and of states to list for a violation."""
BASE_BUDGET_SECONDS, SECONDS_PER_OPERATION = 3.0, 1e-4
"""The CPU time budget for finding the linearizations of one page."""
MIN_SECONDS: Final = 0.5
"""The time for them if the check has used up its own."""
MAX_TEXT_CHARS: Final = 160
"""Longer states and responses are shortened."""


class StateRow(Struct, frozen=True):
    """A state that the culprit could have observed, the state's origin, and why the response does not fit it."""

    state: str
    origin: str
    reason: str


class Drawing(Struct, frozen=True):
    """The linearization of one key.

    At a dead end, `wrong` describes the culprit, and `unplaced` the earliest-returning operation that the order lacks.
    They are usually the same.
    """

    key: str | None
    order: Order
    layout: Layout
    wrong: str = ""
    unplaced: str = ""
    states: Sequence[StateRow] = ()


class Linearization(Struct, frozen=True):
    """Drawings for some of the keys with this verdict, which `keys` counts. Without any, see `absence_reason`."""

    is_valid: bool
    drawings: Sequence[Drawing] = ()
    keys: int = 0
    absence_reason: str = "No order was found within the report's time limit"


def linearization_of(
    run: CheckedRun, checkers: Sequence[Checker], adapted: History | None = None, seconds: float | None = None
) -> Linearization | None:
    """Draw the run's linearizability verdict, preferring an invalid one. Return None if there is no such verdict.

    `adapted` is the history that the checkers received, if the run's history was translated for the model.
    `seconds` is the time left for the page. The drawing leaves half of it for the other parts.
    """
    budget = Budget(seconds=None if seconds is None else max(seconds / 2, MIN_SECONDS))
    models = {model.name: model for model in map(model_in, checkers) if model is not None}
    for verdict in sorted(run.verdicts, key=bool):  # Valid verdicts last.
        model = models.get(str(verdict.details.get("model")))
        # Only the linearizability checker records a witness.
        if model is not None and "witness" in verdict.details and verdict.validity is not Validity.UNKNOWN:
            try:
                return _linearization(run, adapted or run.history, model, verdict, budget)
            except Exception as error:  # A user's model may get states here that it never got from the checker.
                return Linearization(bool(verdict), absence_reason=f"The model raised {error!r}")
    return None


def _linearization(run: CheckedRun, history: History, model: Model, verdict: Verdict, budget: Budget) -> Linearization:
    deadline = Deadline(budget, BASE_BUDGET_SECONDS + SECONDS_PER_OPERATION * len(history))
    # In a coarse history, events with equal timestamps have no known order. Find an order that fits a valid verdict.
    # For an invalid one, `overlap_ties` below makes them concurrent, and `predecessors` keeps each client's order.
    if history.coarse and verdict:
        history, _ = resolve_ties(model, history, deadline.left())
    supported = history
    if any(f not in model.functions for f, _ in history.counts):
        supported = history.filter(lambda operation: operation.f in model.functions)

    keys = _busiest_keys(model, supported) if verdict else _invalid_keys(run, verdict)
    by_key = on_objects(model, supported, keys[:MAX_KEYS])

    # By the culprit's index, the partial linearization that the checker has already found.
    known_orders = {proof.culprit: proof.stuck.partial if proof.stuck else () for proof in verdict.evidence}
    builder = _DrawingBuilder(run, history, model)
    drawings = []
    has_large_states = False
    for key in keys[:MAX_KEYS]:
        operations, predecessors = (
            overlap_ties(model, by_key[key], first_processes(history))
            if history.coarse and not verdict
            else (by_key[key], {})
        )
        culprit = next((op for op in operations if op.index in known_orders), None)
        known_order = known_orders[culprit.index] if culprit and not history.coarse else ()
        try:
            order = longest_order(model, operations, deadline, culprit, predecessors, known_order)
        except LargeStateError:
            has_large_states = True
            continue
        if order is not None and (order.operations if verdict else order.dead_end):
            drawings.append(builder.drawing(key, order, operations))
    if has_large_states:
        return Linearization(bool(verdict), drawings, len(keys), "The states are too large to draw")
    return Linearization(bool(verdict), drawings, len(keys))


def _busiest_keys(model: Model, history: History) -> list[Value]:
    sizes = object_sizes(model, history)
    return sorted(sizes, key=lambda key: -sizes[key])


def _invalid_keys(run: CheckedRun, verdict: Verdict) -> list[Value]:
    """Return the invalid keys. The key in the page title is first, and keys without a counterexample are last."""
    reported_culprit = run.violation and run.violation.operation
    proven = [proof.key for proof in sorted(verdict.evidence, key=lambda proof: proof.culprit != reported_culprit)]
    rows = verdict.details["by_key"]
    assert isinstance(rows, list)
    return list(dict.fromkeys((*proven, *(row["key"] for row in rows if row["validity"] == Validity.INVALID))))


class _DrawingBuilder:
    """Formats the operations and states of a run for a drawing."""

    def __init__(self, run: CheckedRun, history: History, model: Model) -> None:
        self._model = model
        self._has_result = run.has_result
        self._names = client_names(one_per_client(history), run.history.labels)
        self._clock = format_of(run.history, run.record.started_at)
        self._servers: Mapping[int, str] = run.servers.asked if run.servers else {}

    def drawing(self, key: Value, order: Order, operations: Sequence[Operation]) -> Drawing:
        dead_end = order.dead_end
        key_text = None if key is None else format_key(key)
        geometry = layout(list(self._placed(order)), list(self._unplaced(order, operations)))
        if dead_end is None:
            return Drawing(key_text, order, geometry)
        states = [self._row(refusal, dead_end.operation) for refusal in dead_end.refusals[:MAX_STATES]]
        return Drawing(
            key_text, order, geometry, self._attributed(dead_end.operation), self._attributed(dead_end.unplaced), states
        )

    def _placed(self, order: Order) -> Iterator[Bar]:
        first = len(order.operations) - len(order.points) + 1  # The position of the first drawn operation.
        texts = [self._states(point.before) for point in order.points[:1]]
        texts += [self._states(point.after) for point in order.points]
        for number, (point, change) in enumerate(zip(order.points, pairwise(texts), strict=True), first):
            before, after = _shorten_to_difference(*change)
            remark = "" if point.operation.outcome == "ok" else " (no response, so it may take effect at any time)"
            facts = {"Position": f"{number:,}{remark}", "State before": before, "State after": after}
            yield self._bar(point.operation, "placed", facts, after if after != before or number == first else "")

    def _unplaced(self, order: Order, operations: Sequence[Operation]) -> Iterator[Bar]:
        """Yield bars for the culprit, and for other operations in the visible period that are not linearized."""
        dead_end = order.dead_end
        placed = {op.index for op in order.operations}
        # The visible period, in event positions. It has a start only if earlier operations are not drawn.
        visible_from = order.points[0].operation.call if len(order.points) < len(order.operations) else -inf
        visible_until = return_of(dead_end.operation) if dead_end else inf
        if dead_end is not None and dead_end.operation.index not in placed:
            placed.add(dead_end.operation.index)
            rows = (self._row(refusal, dead_end.operation) for refusal in dead_end.refusals[:MAX_STATES])
            yield self._bar(dead_end.operation, "stuck", {f"In state {row.state}": row.reason for row in rows})
        others = [op for op in operations if op.index not in placed and op.call < visible_until]
        visible = [op for op in others if (op.return_ or op.call) >= visible_from]
        for op in visible[-WINDOW_OPERATIONS // 2 :]:
            yield self._bar(op, "unplaced", {"Not linearized": _WHY_UNPLACED[op.outcome]})

    def _bar(self, operation: Operation, role: str, facts: Mapping[str, str], state: str = "") -> Bar:
        details = {
            "When": self._when(operation),
            "Server": self._servers.get(operation.index, ""),
        }
        facts = {**facts, **{label: text for label, text in details.items() if text}}
        label = _label(operation, 26, has_result=self._has_result(operation))
        return Bar(
            operation,
            self._names[operation.process],
            role,
            label,
            elided(state, 20),
            self._attributed(operation),
            facts,
        )

    def _row(self, refusal: Refusal, culprit: Operation) -> StateRow:
        if (writer := refusal.left_by) is not None:
            origin = f"{self._names[writer.process]}'s {request(writer)}"
            if when := self._when(writer):
                origin += f" ({when})"
            if writer.outcome != "ok":
                origin += ", which got no response"
        else:
            origin = "the initial state" if same(refusal.state, self._model.initial) else "an earlier operation"
        return StateRow(
            sanitize_text(self._states([refusal.state]), MAX_TEXT_CHARS), origin, self._reason(refusal, culprit)
        )

    def _reason(self, refusal: Refusal, culprit: Operation) -> str:
        """Say why the culprit cannot have seen this state, as specifically as the model allows."""
        if refusal.displaces is not None:
            return f"the response fits, but then {self._attributed(refusal.displaces)} cannot be linearized"
        outputs = expected_outputs(self._model, refusal.state, culprit)
        if not outputs:
            return f"in this state, the model does not allow {self._attributed(culprit)}"
        if len(outputs) == 1 and (elements := _set_difference_text(outputs[0], culprit.output)):
            return f"the response {elements}"
        allowed = with_client_names(expected_text(self._model, refusal.state, culprit), self._names)
        if not allowed:
            return (
                "the model does not allow the response "
                f"{format_response(culprit, MAX_TEXT_CHARS, has_result=self._has_result(culprit))} here"
            )
        allowed, actual = _shorten_to_difference(allowed, value_text(culprit.output))
        return f"expected {allowed}, got {actual}"

    def _when(self, operation: Operation) -> str:
        start, end = operation.invoked, operation.completed
        return self._clock.distinguishing({start, end or start}).between(start, end)

    def _attributed(self, operation: Operation) -> str:
        label = _label(operation, MAX_TEXT_CHARS, has_result=self._has_result(operation))
        return f"{self._names[operation.process]}'s {label}"

    def _states(self, states: Sequence[State]) -> str:
        described = (with_client_names(state_text(self._model, state), self._names) for state in states)
        return " or ".join(dict.fromkeys(described))


_WHY_UNPLACED: Final = {
    "ok": "the order ends before its response",
    "fail": "it failed, so it must have no effect",
    "info": "it got no response, and this order does not need it",
}


def _label(operation: Operation, limit: int, *, has_result: bool) -> str:
    """Return a label such as `write 7`, `read → 4` or `cas 3 → 4: no response`."""
    request_text = request(operation, 10_000)
    response = format_response(operation, 10_000, has_result=has_result)
    separator = ": " if operation.f == "cas" else " → "
    return truncate_text(request_text, limit) + ("" if response == OK else separator + elided(response, limit))


def _set_difference_text(allowed: object, actual: Value) -> str:
    """Describe how a response differs from the allowed set, as in `lacks {3}`. Return "" if that does not apply."""
    if not (isinstance(allowed, frozenset) and isinstance(actual, tuple)):
        return ""
    if not values.SIMPLE_TYPES.issuperset(map(type, (*allowed, *actual))):
        return ""  # A model may represent complex elements differently.
    differences = {"lacks": allowed.difference(actual), "unexpectedly contains": frozenset(actual) - allowed}
    return " and ".join(
        f"{verb} {truncate_text(value_text(elements), MAX_TEXT_CHARS // 2)}"
        for verb, elements in differences.items()
        if elements
    )


def _shorten_to_difference(one: str, other: str) -> tuple[str, str]:
    """Return both texts. If either is long, shorten both to the part around their first difference."""
    if max(len(one), len(other)) <= MAX_TEXT_CHARS:
        return one, other
    differences = (index for index, (a, b) in enumerate(zip_longest(one, other)) if a != b)
    skipped = max(0, next(differences, 0) - MAX_TEXT_CHARS // 4)
    lead = "…" if skipped else ""
    return truncate_text(lead + one[skipped:], MAX_TEXT_CHARS // 2), truncate_text(
        lead + other[skipped:], MAX_TEXT_CHARS // 2
    )
