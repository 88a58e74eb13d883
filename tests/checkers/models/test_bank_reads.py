"""A bank's read covers all accounts, in every notation and on every engine."""

import json

import pytest

from splitbrain import Budget, check, linearizable
from splitbrain.bench.exit_codes import BAD_INPUT, INVALID
from splitbrain.checkers.consistency import grading
from splitbrain.checkers.consistency.checker import consistency
from splitbrain.checkers.models import by_name
from splitbrain.histories.dictionaries import from_records

FIRST = {"0": 50, "1": 30, "2": 20}
LAST = {"0": 45, "1": 35, "2": 20}
DAMAGED_READS = {
    "missing account": "{0 45, 1 35}",
    "extra account": "{0 45, 1 35, 2 20, 9 7}",
    "no accounts": "{}",
    "no response": "nil",
    "repeated account": "[[0 45] [1 35] [2 20] [2 20]]",
    "null balance": "{0 45, 1 35, 2 nil}",
    "null account": "{nil 6, 0 45, 1 35, 2 20}",
    "short list": "[45 35]",
}


def records(*operations):
    return [
        {"client": 0, "op": f, "in": argument, "out": response, "call": 2 * index, "return": 2 * index + 1}
        for index, (f, argument, response) in enumerate(operations)
    ]


def after_transfer(*responses):
    reads = (("read", None, response) for response in responses)
    return records(("read", None, FIRST), ("transfer", [0, 1, 5], None), *reads)


@pytest.mark.parametrize("engine", ["search", "porcupine"])
@pytest.mark.parametrize("model", ["bank", f"bank:{json.dumps(FIRST)}"], ids=["inferred", "given"])
@pytest.mark.parametrize("response", DAMAGED_READS.values(), ids=DAMAGED_READS)
def test_a_damaged_read_in_a_jepsen_history_has_a_counterexample(response, model, engine, cli, tmp_path):
    transfer = "{:from 0, :to 1, :amount 5}"
    events = [("read", "nil", "{0 50, 1 30, 2 20}"), ("transfer", transfer, transfer), ("read", "nil", response)]
    path = tmp_path / "history.edn"
    path.write_text(
        "".join(
            f"{{:process 0, :type :{kind}, :f :{f}, :value {value}}}\n"
            for f, *values in events
            for kind, value in zip(("invoke", "ok"), values, strict=True)
        )
    )
    result = cli("check", path, "--model", model, "--engine", engine, "--json")
    assert result.exit_code == INVALID
    assert json.loads(result.stdout)["evidence"]


@pytest.mark.parametrize("response", [{"0": 45, "1": 35}, LAST | {"9": 7}, {}, LAST | {"2": None}, {"0": 45}])
def test_a_damaged_read_among_json_objects_has_a_counterexample(response):
    verdict = check(after_transfer(LAST, response))
    assert verdict.grade == "invalid"
    assert verdict.evidence


@pytest.mark.parametrize("model", ["bank", "bank:10"])
def test_an_empty_account_may_be_omitted(model):
    history = records(("read", None, {"a": 10, "b": 10}), ("transfer", ["a", "b", 10], None), ("read", None, {"b": 20}))
    assert check(history, model).grade == "valid"


@pytest.mark.parametrize(
    ("response", "grade"), [({"1": 35}, "valid"), ([35], "valid"), ({}, "invalid"), ({"1": 35, "2": 20}, "invalid")]
)
def test_a_read_covers_the_accounts_that_it_names(response, grade):
    history = records(("read", None, FIRST), ("transfer", [0, 1, 5], None), ("read", [1], response))
    assert check(history, fields="input=in,output=out").grade == grade


def test_each_key_is_a_bank_with_its_own_accounts():
    history = after_transfer(LAST) + records(*[("read", None, {"x": 1, "y": 2})] * 4)[3:]
    keyed = [record | {"key": key} for record, key in zip(history, "aaab", strict=True)]
    assert check(keyed).grade == "valid"


@pytest.mark.parametrize(("model", "grade"), [(None, "unknown"), ("bank:partial", "valid"), ("bank:whole", "invalid")])
def test_reads_with_varying_totals_may_be_partial(model, grade):
    assert check(after_transfer({"0": 45}, {"1": 35, "2": 20}), model).grade == grade


@pytest.mark.parametrize("response", [{"0": 44}, {}, {"0": None}])
def test_no_question_is_asked_if_a_partial_read_is_wrong_too(response):
    assert check(after_transfer({"2": 20}, response)).grade == "invalid"


def test_reads_that_never_return_balances_are_an_input_error(cli, tmp_path):
    path = tmp_path / "history.jsonl"
    path.write_text(
        "".join(json.dumps(each) + "\n" for each in records(("transfer", [0, 1, 5], None), ("read", None, 100)))
    )
    assert cli("check", path, "--model", "bank").exit_code == BAD_INPUT


@pytest.mark.parametrize(
    ("last", "grade"),
    [(LAST, "valid"), ([45, 35, 20], "valid"), ({"0": 45, "1": 35}, "invalid"), (LAST | {"2": None}, "invalid")],
)
def test_the_checker_of_a_workload_covers_the_whole_bank(last, grade):
    operations = [("read", None, FIRST), ("transfer", [0, 1, 5], None), ("read", None, last)]
    history = from_records(records(*operations))
    assert linearizable("bank").check(history, Budget()).grade == grade
    assert consistency(by_name("bank"), "sequential").check(history, Budget()).grade == grade
    assert grading.lines(grading.grade(history, by_name("bank"), Budget()))


@pytest.mark.parametrize("is_array", [False, True])
def test_a_json_object_may_not_repeat_an_account(tmp_path, is_array):
    operations = records(("read", None, FIRST), ("transfer", [0, 1, 5], None), ("read", None, LAST))
    text = json.dumps(operations) if is_array else "\n".join(map(json.dumps, operations))
    path = tmp_path / "bank.json"
    path.write_text(text.replace('"client": 0', '"client": 0, "client": 0') + "\n")
    assert check(path).grade == "valid"
    path.write_text(text.replace('{"0": 45', '{"0": 99, "0": 45') + "\n")
    assert check(path).grade == "invalid"


def test_the_name_of_an_account_is_no_option():
    balances = {"wholesale": 5, "b": 5, "c": 5}
    reads = [("read", None, {"b": 4}), ("read", None, {"c": 6})]
    history = records(("read", None, balances), ("transfer", ["b", "c", 1], None), *reads)
    assert check(history, initial=balances).grade == "unknown"
