"""The order that a report draws, and its possible states, are those that trying every order gives."""

from collections.abc import Iterator, Sequence
from math import inf

import pytest
from msgspec.structs import replace
from oracles.small_objects import histories
from samples import busy_clients

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.partial_linearization import find
from splitbrain.checkers.linearizability.partial_linearization.find import WINDOW_OPERATIONS, longest_order
from splitbrain.checkers.linearizability.remaining_budget import UNLIMITED, Deadline
from splitbrain.checkers.models.catalogue import by_name
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.verdict import weakened
from splitbrain.histories.operation import Operation


def every_order(model: Model, left: Sequence[Operation], state: object, met: tuple = ()) -> Iterator[tuple]:
    """Each partial order as pairs of an operation and the state that it met, with the first return that it lacks."""
    yield met, min((each.return_ for each in left if each.return_ is not None), default=inf)
    for each in left:
        if not any(other.precedes(each) for other in left):
            for after in model.after(state, each):
                yield from every_order(model, [one for one in left if one is not each], after, (*met, (each, state)))


def count_ok(operations: Sequence[Operation]) -> int:
    return sum(each.outcome == "ok" for each in operations)


@pytest.mark.parametrize("count", [80, pytest.param(1000, marks=(pytest.mark.slow, pytest.mark.long))])
@pytest.mark.parametrize("name", ["kv", "queue", "set", "counter", "mutex"])
def test_partial_linearization_is_longest_and_has_all_states(name: str, count: int) -> None:
    model, invalid = by_name(name), 0
    for recorded in histories(model, count):
        operations = [each for each in recorded if each.outcome != "fail"]
        orders = [([each for each, _ in met], end) for met, end in every_order(model, operations, model.initial)]
        furthest, longest = max((end, count_ok(order)) for order, end in orders)
        found = longest_order(model, recorded, UNLIMITED)
        assert (list(found.operations), furthest) in orders
        assert count_ok(found.operations) == longest
        assert (found.dead_end is None) == (furthest == inf)
        if found.dead_end is None or not found.dead_end.is_complete:
            continue
        invalid += 1
        stuck, refusals = found.dead_end.operation, found.dead_end.refusals
        assert found.dead_end.unplaced.return_ == furthest
        for cut, is_possible in ((stuck.return_, True), (stuck.return_ + 1, False)):
            known = [it if (it.return_ or inf) < cut else weakened(it) for it in operations if it.call < cut]
            assert any(end == inf for _, end in every_order(model, known, model.initial)) == is_possible
        assert refusals or stuck.return_ > furthest
        assert all(bool(model.after(each.state, stuck)) == (each.displaces is not None) for each in refusals)
        if stuck.f in ("get", "read"):
            silent = replace(stuck, outcome="info")
            begun = [silent if each is stuck else each for each in operations if each.call < stuck.return_]
            passing = (met for met, end in every_order(model, begun, model.initial) if end > stuck.return_)
            possible = {state for met in passing for each, state in met if each is silent}
            assert {each.state for each in refusals if each.displaces is None} == possible
    assert invalid > count // 20


@pytest.mark.parametrize(
    "kind", [each for each in busy_clients.KINDS if each.name != "mutex"], ids=lambda kind: kind.name
)
def test_a_long_history_has_a_window(kind: busy_clients.Kind) -> None:
    operations = busy_clients.linearizable_operations(kind, 200, clients=3)
    valid = longest_order(kind.model, operations, UNLIMITED)
    assert valid.dead_end is None
    assert [point.operation for point in valid.points] == list(valid.operations[-WINDOW_OPERATIONS:])
    read = next(each for each in reversed(operations) if each.outcome == "ok" and each.f in busy_clients.READS)
    wrong = replace(read, output=("nobody wrote this",))
    end = longest_order(kind.model, [wrong if each is read else each for each in operations], UNLIMITED).dead_end
    assert end.operation == end.unplaced == wrong
    assert end.refusals
    assert not end.is_complete


def test_no_order_is_given_late_or_unverified(monkeypatch: pytest.MonkeyPatch) -> None:
    first, second = (
        Operation(index=n, process=0, f="write", outcome="ok", call=2 * n, return_=2 * n + 1) for n in (0, 1)
    )
    assert longest_order(by_name("register"), [first, second], Deadline(Budget(seconds=0))) is None
    monkeypatch.setattr(find, "_until_first_failure", lambda *_: ([second, first], None))
    assert longest_order(by_name("register"), [first, second], UNLIMITED) is None
