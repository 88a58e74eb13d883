"""Each rule of the verifiers of orders and counterexamples. A rejected case breaks exactly one rule."""

from collections.abc import Callable, Sequence
from dataclasses import replace as replace_data
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from splitbrain.checkers.linearizability.counterexample.confirm import (
    MAX_PYTHON_OPERATIONS,
    MAX_REFERENCE_OPERATIONS,
    is_counterexample,
)
from splitbrain.checkers.linearizability.counterexample.soundness import omissions_are_sound
from splitbrain.checkers.linearizability.engines import choose, kernel
from splitbrain.checkers.linearizability.engines.cells import cell_columns
from splitbrain.checkers.linearizability.engines.columns import register_columns, table_columns
from splitbrain.checkers.linearizability.engines.engine import EngineResult
from splitbrain.checkers.linearizability.verify import is_linearization
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.orders.sequential_orders import is_sequential
from splitbrain.checkers.verdict import Evidence, Validity
from splitbrain.histories.operation import Operation, Value

KV, REGISTER, SET = map(by_name, ("kv", "register", "set"))


def op(f: str, value: Value, call: int, end: int | None, **changed: Any) -> Operation:
    field: dict[str, Any] = {"output" if f in ("read", "get") else "input": value}
    made = Operation(process=0, f=f, call=call, return_=end, outcome="info" if end is None else "ok", **field)
    return replace(made, **changed)


write, read, add = (partial(op, f) for f in ("write", "read", "add"))


def numbered(*operations: Operation) -> list[Operation]:
    return [replace(each, index=index) for index, each in enumerate(operations)]


def in_columns(convert: Callable[..., Any], model: Model, operations: Sequence[Operation], order: list[int]) -> bool:
    if convert is cell_columns:
        model, operations = KV, [replace(each, f={"write": "put", "read": "get"}[each.f]) for each in operations]
    return kernel.is_linearization(convert(model, operations), order)


VERIFIERS: dict[str, Callable[..., bool]] = {
    "operations": is_linearization,
    "register": partial(in_columns, register_columns),
    "table": partial(in_columns, table_columns),
    "cells": partial(in_columns, cell_columns),
    "sequential": is_sequential,  # All operations are by one process, so their order is binding here too.
}

ORDERS = {  # the operations, an accepted order, and a rejected one
    "real-time order": ([write("a", 0, 1), write("b", 2, 3)], [0, 1], [1, 0]),
    "real-time order, not adjacent": ([write("a", 0, 5), write("b", 1, 2), write("c", 3, 4)], [0, 1, 2], [2, 0, 1]),
    "a timeout takes effect after its call": ([write("a", 0, 1), write("b", 2, None)], [0, 1], [1, 0]),
    "only timeouts may be omitted": ([write("a", 0, 1), write("b", 2, None)], [0], [1]),
    "no duplicate": ([write("a", 0, 1)], [0], [0, 0]),
    "no unknown operation": ([write("a", 0, 1)], [0], [0, 1]),
    "no negative index": ([write("a", 0, 1), write("b", 2, None)], [0, 1], [0, -1]),
    "the model": ([write("a", 0, 1), write("b", 2, None), read("a", 3, 4)], [0, 2], [0, 1, 2]),
}


@pytest.mark.parametrize("verifier", VERIFIERS)
@pytest.mark.parametrize("rule", ORDERS)
def test_order_rule(rule: str, verifier: str) -> None:
    operations, accepted, rejected = ORDERS[rule]
    assert VERIFIERS[verifier](REGISTER, numbered(*operations), accepted)
    assert not VERIFIERS[verifier](REGISTER, numbered(*operations), rejected)


@pytest.mark.parametrize("verify", [is_linearization, is_sequential])
def test_an_order_has_no_failed_operation(verify: Callable[..., bool]) -> None:
    operations = numbered(write("a", 0, 1, outcome="fail"))
    assert verify(REGISTER, operations, [])
    assert not verify(REGISTER, operations, [0])


def test_a_sequential_order_keeps_keys_and_processes_apart() -> None:
    operations = numbered(write("a", 0, 1), read(None, 2, 3, process=1), read(None, 4, 5, key="other"))
    assert is_sequential(REGISTER, operations, [1, 0, 2])


def excerpt(operations: Sequence[Operation], *kept: int, **fields: Any) -> Evidence:
    return Evidence(None, tuple(operations[index] for index in kept), "", kept[-1], **fields)


STALE = numbered(write(1, 0, 1), write(2, 2, 3), read(1, 4, 5), write(3, 6, 7, outcome="fail"), write(4, 8, 9))

UNSOUND = {
    "changed operation": excerpt([*STALE[:2], replace(STALE[2], output=7)], 0, 1, 2),
    "failed operation": excerpt(STALE, 1, 2, 3),
    "called after the cut": excerpt(STALE, 1, 2, 4, cut=6, optional={4}),
    "open at the cut, yet required": excerpt(STALE, 1, 2, cut=5),
    "optional read": excerpt(STALE, 1, 2, optional={2}),
    "observed write omitted": excerpt(STALE, 2),
    "hidden by context": excerpt(STALE, 1, 2, context={1}),
    "hidden by a later write": excerpt(STALE, 2, 4),
    "not the blind form": excerpt(STALE, 1, 2, relaxed=(replace(STALE[1], input=7),)),
    "blind form of an omitted operation": excerpt(STALE, 1, 2, relaxed=(STALE[0],)),
    "elements of a register": excerpt(STALE, 1, 2, elements=(1,)),
}


@pytest.mark.parametrize("rule", UNSOUND)
def test_counterexample_rule(rule: str) -> None:
    assert is_counterexample(REGISTER, STALE, excerpt(STALE, 1, 2, cut=6))
    assert not omissions_are_sound(REGISTER, STALE, UNSOUND[rule])
    assert not is_counterexample(REGISTER, STALE, UNSOUND[rule])


@pytest.mark.parametrize(
    ("omitted", "between", "is_sound"),
    [
        (write(1, 0, 1), write(2, 2, 4), True),
        (write(1, 0, 3), write(2, 2, 4), False),
        (write(1, 0, None), write(2, 2, 4), False),
        (write(1, 0, 1), read(None, 2, 4), False),
        (write(1, 0, 3, outcome="fail"), write(2, 2, 4), True),
        (write(1, 8, 9), write(2, 2, 4), True),
        (write(7, 0, 3), write(2, 2, 4), True),
    ],
)
def test_an_omitted_write_must_be_invisible(omitted: Operation, between: Operation, is_sound: bool) -> None:
    operations = numbered(omitted, between, read(1, 5, 6))
    assert omissions_are_sound(REGISTER, operations, excerpt(operations, 1, 2, cut=7)) is is_sound


def test_all_operations_are_narrowed_to_the_same_elements() -> None:
    operations = numbered(add(1, 0, 1), add(2, 2, 3), read((2,), 4, 5))
    narrowed = excerpt(operations, 0, 2, elements=(1,), relaxed=(replace(operations[2], output=()),))
    assert is_counterexample(SET, operations, narrowed)
    assert not is_counterexample(SET, operations, replace_data(narrowed, elements=(1, 2)))
    assert not is_counterexample(SET, operations, replace_data(narrowed, operations=tuple(operations)))


def valid_excerpt(size: int) -> tuple[list[Operation], Evidence]:
    operations = numbered(*(op("put", str(at), 2 * at, 2 * at + 1) for at in range(size)))
    return operations, excerpt(operations, *range(size))


def test_an_engine_must_reject_a_counterexample() -> None:
    assert not is_counterexample(KV, *valid_excerpt(MAX_REFERENCE_OPERATIONS + 1))


@pytest.mark.parametrize("size", [MAX_PYTHON_OPERATIONS, MAX_PYTHON_OPERATIONS + 1])
def test_the_reference_search_overrules_a_wrong_engine(size: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(choose, "decide", lambda *_: EngineResult(Validity.INVALID))
    assert not is_counterexample(KV, *valid_excerpt(size))
