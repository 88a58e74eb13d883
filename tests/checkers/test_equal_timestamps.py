"""Equal timestamps make different clients concurrent, but never reorder one client's operations."""

import json

import pytest

from splitbrain import History, check, load, save


def history_of(*steps):
    """Each step is (client, f, input, output, time), and takes no time."""
    names = ("client", "op", "in", "out", "call", "return")
    return History.from_records([dict(zip(names, (*step, step[-1]), strict=True)) for step in steps])


@pytest.mark.parametrize(("model", "old", "new"), [("counter-bounds", 0, 7), ("set-full:linearizable", [], [7])])
@pytest.mark.parametrize(("misses_own_write", "grade"), [(False, "valid"), (True, "invalid")])
def test_only_the_writer_must_see_a_write_of_the_same_tick(model, old, new, misses_own_write, grade):
    history = history_of(
        *[(0, "read", None, old, 5)] * 2,
        (1, "add", 7, None, 5),
        (1, "read", None, old if misses_own_write else new, 5),
        *[(2, "read", None, old, 5)] * 2,
        (2, "read", None, new, 6),
    )
    assert check(history, model).grade == grade


def test_a_release_does_not_end_a_later_hold_of_the_same_tick():
    steps = [(client, f, None, None, 5) for client in (0, 1) for f in ("acquire", "release", "acquire")]
    assert check(history_of(*steps), "lock").grade == "invalid"


@pytest.mark.parametrize(("second_time", "version"), [(5, 3), (6, 1)])
def test_only_ties_need_the_third_file_version(second_time, version, tmp_path):
    history = history_of(*[(0, "write", 1, None, 5)] * 2, *[(1, "read", None, None, second_time)] * 2)
    path = tmp_path / "history.jsonl"
    save(history, path)
    assert json.loads(path.read_text().splitlines()[0])["version"] == version
    assert load(path).coarse == history.coarse
    assert check(path).grade == check(history).grade


@pytest.mark.parametrize(("result", "grade"), [(1, "valid"), (2, "valid"), (None, "invalid")])
def test_a_client_keeps_its_order_across_a_timeout(result, grade):
    records = [
        {"client": 0, "op": "write", "in": 1, "return": 5},
        {"client": 0, "op": "write", "in": 2, "return": None},
        {"client": 0, "op": "read", "out": result, "return": 5},
        *[{"client": 1, "op": "read", "out": None, "return": 5}] * 2,
    ]
    assert check([record | {"call": 5} for record in records]).grade == grade
