"""Long histories are judged in columns, by native code."""

from dataclasses import replace

import pytest
from oracles import columnar_agreement
from samples import busy_clients

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import judge
from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.models import counter, kv
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import HistoryError
from splitbrain.histories.columns import Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value


def sequential_history(*steps: tuple[str, Value, Value]) -> History:
    return History(
        Operation(index=n, process=n % 2, f=f, input=given, output=answer, outcome="ok", call=2 * n, return_=2 * n + 1)
        for n, (f, given, answer) in enumerate(steps)
    )


@pytest.mark.slow_except("few-strings")
@pytest.mark.parametrize("name", columnar_agreement.NAMES)
def test_columnar_pass_agrees_with_the_python_engines(name: str, share: float) -> None:
    results = [*columnar_agreement.compare_engines(name, round(3_000 * share))]
    assert not [mistake for _, mistake in results if mistake]
    assert 0.05 < sum(valid for valid, _ in results) / len(results) < 0.95


@pytest.mark.parametrize("name", ["cas-register", "kv", "set", "counter", "versioned", "bank", "transactions"])
def test_a_valid_history_needs_no_operation_objects(name: str) -> None:
    kind = next(each for each in busy_clients.KINDS if each.name == name)
    history = History.from_columns(Columns.of(busy_clients.linearizable_operations(kind, 1_000, clients=5)))
    (judgement,) = judge(kind.model, history, Budget())
    assert (judgement.validity, judgement.result.native) == (Validity.VALID, True)
    assert "operations" not in vars(history)


@pytest.mark.slow
@pytest.mark.parametrize(("read", "validity"), [(0, Validity.INVALID), (2**64, Validity.VALID)])
def test_many_equal_steps_do_not_overflow(read: int, validity: Validity) -> None:
    history = sequential_history(*[("add", 2**55, None)] * 512, ("read", None, read))
    assert judge(counter(), history, Budget())[0].validity is validity


def test_a_partition_of_the_model_counts() -> None:
    history = sequential_history(*[("inc", None, n // 2 + 1) for n in range(600)])
    by_process = replace(counter(), partition=lambda operation: operation.process)
    assert [each.validity for each in judge(by_process, history, Budget())] == [Validity.VALID] * 2


def test_texts_that_native_code_cannot_read_are_left_to_python() -> None:
    puts = [("put", f"({n})", None) for n in range(600)]
    for read, validity in ("\ud800", Validity.VALID), ("\ud801", Validity.INVALID):
        assert (
            judge(kv(), sequential_history(*puts, ("put", "\ud800", None), ("get", None, read)), Budget())[0].validity
            is validity
        )
    with pytest.raises(HistoryError, match="operation 600: the input of put must be a string"):
        judge(kv(), sequential_history(*puts, ("put", 5, None)), Budget())


def test_orders_of_appends_that_nobody_read_are_not_distinguished() -> None:
    appends = [
        Operation(index=n, process=n, f="append", input=f"({n})", outcome="ok", call=n, return_=20) for n in range(10)
    ]
    read = Operation(index=10, process=0, f="get", output="", outcome="ok", call=21, return_=22)
    answer = kernel.search(kernel.columns_of(kv(), [*appends, read]))
    assert answer.valid is False
    assert answer.configurations < 5_000  # of 3.6 million orders
