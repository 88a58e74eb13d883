"""A large set with removals or repeated adds is refuted by one element."""

import pytest
from growing_histories.models import FIRST_VALUE, growing_set
from growing_histories.recording import write_history
from oracles.programmed import KINDS, histories
from oracles.small_objects import is_linearizable

import splitbrain
from splitbrain.checkers.linearizability.engines.specialized import set_elements
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.histories.operation import Operation


@pytest.mark.parametrize("name", ["set", "mutable set"])
def test_only_sets_that_brute_force_rejects_are_refuted(name, monkeypatch, share):
    monkeypatch.setattr(set_elements, "MIN_READ_ELEMENTS", 0)
    model, count = KINDS[name].model, round(3000 * share)
    refuted = [
        operations
        for operations in histories(name, count)
        if set_elements.conflict_about_element(model, relevant(model, operations))
    ]
    assert len(refuted) > count / 20
    assert not [operations for operations in refuted if is_linearizable(model, operations)]


def test_concurrent_updates_of_other_elements_hide_no_violation():
    racing = [(f, element, 0, 9) for element in range(10) for f in ("add", "remove")]
    adds = [("add", element, 10, 11) for element in range(10, 50)]
    operations = [
        Operation(index=n, process=n, f=f, input=element, outcome="ok", call=call, return_=end + (f == "remove"))
        for n, (f, element, call, end) in enumerate(racing + adds)
    ]
    read = Operation(index=99, process=0, f="read", output=tuple(range(49)), outcome="ok", call=20, return_=21)

    assert set_elements.conflict_about_element(KINDS["mutable set"].model, [*operations, read]).elements == (49,)


@pytest.mark.slow
def test_the_counterexample_is_the_add_and_the_read(tmp_path):
    write_history(tmp_path / "history.jsonl", growing_set(1000, True, removes=True))

    [evidence] = splitbrain.check(tmp_path / "history.jsonl").evidence

    assert evidence.is_proof
    assert evidence.anomaly == "lost element"
    assert evidence.elements == (FIRST_VALUE + 500,)
    assert [operation.f for operation in evidence.operations] == ["add", "read"]
