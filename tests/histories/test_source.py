"""The parts of a history keep its source, and with that the open questions of its file."""

import pickle
from dataclasses import replace

import msgspec
import pytest

from splitbrain import History, UsageError, check, load
from splitbrain.histories.initial import with_initial

RECORDS = [
    {"client": 0, "op": "enqueue", "key": "a", "in": 1, "out": None, "call": 9, "return": 14},
    {"client": 1, "op": "dequeue", "key": "a", "in": None, "out": 1, "call": 18, "return": 23},
    {"client": 1, "op": "dequeue", "key": "a", "in": None, "out": -1, "call": 27, "return": 32},
    {"client": 0, "op": "enqueue", "key": "b", "in": 2, "out": None, "call": 40, "return": 41},
    {"client": 1, "op": "dequeue", "key": "b", "in": None, "out": 2, "call": 42, "return": 43},
]
"""The history is valid if -1 stands for an empty queue, and invalid if it is an element."""

WITH_THE_DOUBT = {
    "all": lambda history: history[:],
    "slice": lambda history: history[:3],
    "fields": lambda history: history.filter(key="a"),
    "function": lambda history: history.filter(lambda operation: operation.invoked < 40),
    "part of a part": lambda history: history.filter(key="a")[:3],
    "operations": lambda history: history.with_operations(history.operations[:3]),
    "changed": lambda history: history.with_operations(msgspec.structs.replace(each, node="n") for each in history),
    "replaced": lambda history: replace(history, warnings=()),
    "pickled": lambda history: pickle.loads(pickle.dumps(history.filter(lambda operation: operation.key == "a"))),
}


@pytest.mark.parametrize("name", WITH_THE_DOUBT)
def test_a_slice_keeps_its_ambiguity(name):
    history = History.from_records(RECORDS)
    assert check(history).grade == "unknown"
    verdict = check(WITH_THE_DOUBT[name](history))
    assert verdict.grade == "unknown"
    assert "-1" in verdict.reason


def test_a_slice_without_the_ambiguous_record_is_decided():
    history = History.from_records(RECORDS)
    assert check(history[:2]).grade == check(history.filter(key="b")).grade == "valid"
    assert check(history[4:]).grade == "invalid"


def test_rereading_a_slice_keeps_its_records():
    part = History.from_records(RECORDS)[1:3]
    assert [each.output for each in part] == [1, None]
    assert [each.output for each in part.reread({("answers", "dequeue:-1"): "value"})] == [1, -1]


def test_a_slice_keeps_the_initial_value_of_its_format(tmp_path):
    (tmp_path / "plume.txt").write_text("r(1,0,1,1)\nw(1,5,1,1)\nr(1,5,2,2)\n")
    with pytest.raises(UsageError, match="every key starts as 0"):
        with_initial(load(tmp_path / "plume.txt")[:1], 7)


def test_a_changed_copy_leaves_the_history_as_it_is():
    history = History.from_records(RECORDS)
    changed = history.with_warnings(["mine"]).with_source(began=5)
    assert (changed.warnings, changed[:1].began, changed.reading) == (("mine",), 5, history.reading)
    assert history.began is None
    assert "mine" not in history.warnings
