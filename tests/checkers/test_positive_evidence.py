"""Agreement on an empty state, or the absence of reads, is not a pass."""

import pytest
from msgspec.structs import replace

from splitbrain import Budget, History, Operation
from splitbrain.checkers.data_types.convergence import converged_counter, converged_register, converged_set
from splitbrain.checkers.streams.causal_order import causal_order


def sequential_history(*steps):
    operations = []
    for index, (f, value, output, outcome) in enumerate(steps):
        interval = {"call": 2 * index, "return_": None if outcome == "info" else 2 * index + 1}
        fields = {"f": f, "key": "x", "input": value, "output": output, "outcome": outcome}
        operations.append(Operation(index=index, process=index, **fields, **interval))
    return History(operations)


@pytest.mark.parametrize(
    ("updates", "final", "validity"),
    [
        ([("write", 1, None, "ok")], 1, "valid"),
        ([("write", 1, None, "ok")], None, "invalid"),
        ([("write", 1, None, "info")], None, "valid"),
        ([("write", 1, None, "fail")], 1, "invalid"),
        ([("delete", None, None, "info"), ("write", 1, None, "ok")], None, "valid"),
    ],
)
def test_servers_must_converge_on_a_possible_value(updates, final, validity):
    history = sequential_history(*updates, ("read", "s1", final, "ok"), ("read", "s2", final, "ok"))
    assert converged_register.check(history, Budget()).validity == validity


def test_causal_order_needs_a_read():
    assert causal_order.check(sequential_history(("add", 1, None, "ok")), Budget()).validity == "unknown"


@pytest.mark.parametrize(("checker", "combine"), [(converged_counter, sum), (converged_set, tuple)])
@pytest.mark.parametrize(
    ("finals", "validity"),
    [
        ({"a": [1], "b": [2]}, "valid"),
        ({"a": [1], "b": []}, "invalid"),
        ({"a": [1, 2], "b": [1, 2]}, "invalid"),
        ({"a": [1]}, "unknown"),
        ({None: [1, 2]}, "valid"),
        ({None: [1]}, "invalid"),
    ],
)
def test_each_key_must_converge_separately(checker, combine, finals, validity):
    reads = [("read", "s1", combine(values), "ok") for values in finals.values()]
    operations = sequential_history(("add", 1, None, "ok"), ("add", 2, None, "ok"), *reads)
    keys = ["a", "b", *finals]
    history = History([replace(operation, key=key) for operation, key in zip(operations, keys, strict=True)])
    assert checker.check(history, Budget()).validity == validity
