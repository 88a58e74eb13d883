"""When the value of an acquire is the name of a lock."""

import pytest
from samples.handmade import build

from splitbrain import check
from splitbrain.checkers.models import by_name

A, R = "acquire", "release"


@pytest.mark.parametrize(
    ("steps", "locks"),
    [
        ([(0, A, "x"), (1, A, "y"), (0, R, "x"), (1, R, "y")], 2),
        ([(0, A, "x"), (1, A, "y"), (0, R, None), (1, R, None), (0, A, "y")], 2),
        ([(0, A, 1), (0, R, 1), (1, A, 1), (1, R, 1), (0, A, 2)], 2),
        ([(0, A, "id1"), (1, A, "id2")], 1),
        ([(0, A, "id1"), (0, R, "id2"), (1, A, "id3"), (1, R, "id4")], 1),
        ([(0, A, "id1"), (0, R, "id1"), (0, A, "id2"), (0, R, "id2"), (1, A, "id3"), (1, R, "id3")], 1),
        ([(0, A, None), (0, R, None)], 1),
    ],
)
def test_values_can_name_separate_locks(steps: list[tuple[int, str, str | int | None]], locks: int) -> None:
    rows = [(process, f, value, None, "ok", 2 * at, 2 * at + 1) for at, (process, f, value) in enumerate(steps)]
    history = build(rows, key=None)  # type: ignore[arg-type]
    for name in ("mutex", "mutex:anybody", "reentrant-mutex", "fenced-mutex", "semaphore:2"):
        model = by_name(name)
        adapted = model.adapt(model, history)
        assert len(adapted.history.by_key()) == locks
        assert bool(adapted.notes) == (locks > 1)
        single = by_name(name + (",single" if ":" in name else ":single"))
        assert len(single.adapt(single, history).history.by_key()) == 1


@pytest.mark.parametrize(
    ("steps", "grade"),
    [
        ([(0, A, "a"), (1, A, "b"), (0, R, "a"), (1, R, "b"), (0, A, "a")], "unknown"),
        ([(0, A, "a"), (0, R, "a"), (1, A, "b"), (1, R, "b"), (0, A, "a")], "valid"),
        ([(0, A, "a"), (1, A, "b"), (0, R, "a"), (1, R, "b"), (0, A, "b")], "valid"),
    ],
)
def test_values_that_may_name_holders_do_not_hide_two_holders(steps, grade) -> None:
    rows = [(process, f, value, None, "ok", 2 * at, 2 * at + 1) for at, (process, f, value) in enumerate(steps)]
    assert check(build(rows, key=None), "mutex").grade == grade


def test_a_keyed_lock_history_is_not_adapted() -> None:
    model = by_name("mutex")
    history = build([(0, A, "id", None, "ok", 0, 1), (0, R, "id", None, "ok", 2, 3)], key="x")
    assert model.adapt(model, history).history is history
