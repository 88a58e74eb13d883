"""What a history that is not linearizable still is."""

from collections import Counter
from pathlib import Path

import pytest
from samples.register_histories import register_history, shapes

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.consistency import grading
from splitbrain.checkers.consistency.grading import as_data, grade, headline, lines, suspect_keys
from splitbrain.checkers.consistency.sequential import sequential
from splitbrain.checkers.consistency.sessions import sessions
from splitbrain.checkers.consistency.staleness import measure_register
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import cas_register, infer, kv, register
from splitbrain.checkers.orders.versions import versions
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.store import load


def history_of(*rows: tuple[int, str, Value, Value, Value]) -> History:
    """Process, `f`, key, input and output of operations one after another."""
    events: list[Event] = []
    for number, (process, f, key, given, output) in enumerate(rows):
        events.append(Invocation(operation=number, process=process, f=f, key=key, input=given, time=2 * number))
        events.append(Completion(operation=number, process=process, outcome="ok", output=output, time=2 * number + 1))
    return History.from_events(events)


def test_a_stale_read_that_is_sequentially_consistent() -> None:
    history = history_of(
        (0, "write", "x", 1, None), (0, "write", "x", 2, None), (0, "write", "x", 3, None), (1, "read", "x", None, 1)
    )
    graded = grade(history, register(), Budget())
    assert lines(graded) == (
        'not linearizable, but sequentially consistent; the stalest reads were 2 writes old, on key "x"',
        "session guarantees: all hold",
    )


def test_a_broken_guarantee_is_named_and_shown() -> None:
    history = history_of((0, "write", "x", 1, None), (0, "read", "x", None, None))
    assert lines(grade(history, register(), Budget())) == (
        'neither linearizable nor sequentially consistent; the stalest reads were 1 write old, on key "x"',
        'no sequential order: read-your-writes does not hold on key "x": the initial value is older than that of '
        "write(1) by process 0; write(1) by process 0 came before read() → nil by process 0 (read-your-writes)",
        "session guarantees: read-your-writes violated, monotonic-reads holds, monotonic-writes holds, "
        "writes-follow-reads holds",
    )


def test_per_key_sequential_consistency_is_reported() -> None:
    history = history_of(
        (0, "write", "x", 1, None),
        (0, "read", "y", None, None),
        (1, "write", "y", 1, None),
        (1, "read", "x", None, None),
    )
    graded = grade(history, register(), Budget())
    assert graded.key_by_key
    assert headline(graded).startswith(
        "neither linearizable nor sequentially consistent, but each individual key is sequentially consistent"
    )


def test_non_register_models_are_checked_only_for_sequential_consistency() -> None:
    history = history_of((0, "put", "x", "a", None), (1, "get", "x", None, ""))
    graded = grade(history, kv(), Budget())
    assert lines(graded) == ("not linearizable, but sequentially consistent",)
    assert as_data(graded)["guarantees"] == {}


def test_repeated_values_leave_session_guarantees_undecided() -> None:
    history = history_of(
        (0, "write", "x", 1, None), (0, "write", "x", 2, None), (0, "write", "x", 1, None), (1, "read", "x", None, 2)
    )
    said = lines(grade(history, register(), Budget()))[1]
    assert said == "session guarantees: no violation found, but some values were written more than once"
    history = history_of(
        (0, "write", "x", 1, None), (0, "write", "x", 1, None), (0, "write", "x", 2, None), (1, "read", "x", None, 1)
    )
    told = "session guarantees: unknown, because no read can be matched to a single write"
    assert lines(grade(history, register(), Budget()))[1] == told


def test_large_histories_are_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    history = history_of(
        (0, "write", "x", 1, None),
        (1, "read", "x", None, None),
        (0, "write", "y", 1, None),
        (1, "read", "y", None, None),
    )
    monkeypatch.setattr(grading, "MAX_OPERATIONS", 3)
    graded = grade(history, register(), Budget())
    assert graded.keys == ("x",)
    assert graded.left_out == 1
    assert graded.sequential.validity is Validity.UNKNOWN
    assert not graded.key_by_key
    assert lines(graded)[-1] == "1 more suspect key was not checked: too many operations"


@pytest.mark.slow
@pytest.mark.sample
def test_the_summary_agrees_with_each_checker() -> None:
    """Of all keys, though only those in doubt are looked at."""
    seen: Counter[str] = Counter()
    model = cas_register()
    for choose, shape in shapes("grading", 2_000):
        shape.size = choose.randint(2, 12)
        history = register_history(choose, shape)
        verdict = linearizable(model).check(history, Budget())
        if verdict.validity is not Validity.INVALID:
            continue
        graded = grade(history, model, Budget(), suspect_keys(verdict))
        assert graded.sequential.validity is sequential(model).check(history, Budget()).validity
        assert graded.guarantees == sessions(model).check(history, Budget()).details["guarantees"]
        measured = tuple(map(measure_register, versions(model, history)))
        assert max(each.least for each in graded.staleness) == max(each.least for each in measured)
        if graded.key_by_key:
            keys = {each.key for each in history.operations}
            each = [History(tuple(one for one in history.operations if one.key == key)) for key in keys]
            assert all(sequential(model).check(one, Budget()).validity is Validity.VALID for one in each)
        seen[graded.sequential.validity] += 1
    assert min(seen[Validity.VALID], seen[Validity.INVALID]) > 50, seen


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("zookeeper-plain-reads", "not linearizable, but sequentially consistent"),
        ("pysyncobj-local-reads", "not linearizable, but sequentially consistent"),
        ("redis-sentinel-default", "neither linearizable nor sequentially consistent"),
        ("postgres-patroni-async", "neither linearizable nor sequentially consistent"),
        ("nats2151-jetstream-kv-leader-get.events", "neither linearizable nor sequentially consistent"),
    ],
)
def test_recorded_histories(recordings: Path, name: str, expected: str) -> None:
    history = load(recordings / f"{name}.jsonl")
    model = infer(history)
    verdict = linearizable(model).check(history, Budget())
    assert headline(grade(history, model, Budget(), suspect_keys(verdict))).startswith(f"{expected};")


def test_operations_without_clients_are_not_called_sequentially_consistent(tmp_path: Path) -> None:
    path = tmp_path / "history.csv"
    path.write_text("op,key,value,start,end\nwrite,x,1,0,1\nwrite,x,2,2,3\nread,x,1,4,5\n")
    history = load(path)
    assert headline(grade(history, infer(history), Budget())).startswith("not linearizable; unknown whether")
