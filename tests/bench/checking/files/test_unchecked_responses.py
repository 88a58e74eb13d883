"""A response is checked or named as unchecked, and the option that a question names decides the verdict."""

import pytest
from ambiguity import alternatives

import splitbrain

BANK = [("transfer", [0, 1, 3], None), ("read", None, [7, 13])]
LOCK = [("acquire", None, None), ("release", None, None)]
QUEUE = [("enqueue", 1, None), ("dequeue", None, 1), ("drain", None, [])]
STEPS = [("txn", [["w", "x", 1]], None), ("txn", [["r", "x", None]], [["r", "x", 1]])]
OBJECTS = [("put", "a", "t1"), ("get", None, ["a", "t1"]), ("delete-if", "t0", False), ("delete-if", "t1", True)]


def records(calls):
    return [
        {"client": 0, "op": f, "key": "k", "input": argument, "output": response, "start": 10 * n, "end": 10 * n + 5}
        for n, (f, argument, response) in enumerate(calls)
    ]


def with_response(calls, position, response):
    return records((f, argument, response if n == position else own) for n, (f, argument, own) in enumerate(calls))


@pytest.mark.parametrize(
    ("model", "calls", "position", "response"),
    [
        (None, BANK, 0, [7, 99]),
        (None, BANK, 0, 77),
        (None, LOCK, 0, [7, 99]),
        (None, LOCK, 1, 77),
        (None, STEPS, 0, 77),
        ("multi-register", STEPS, 0, 77),
        ("semaphore:2", LOCK, 1, 77),
        ("lock", [("acquire", None, 5), ("release", None, None)], 1, 77),
        ("total-queue", QUEUE, 0, [7, 99]),
        ("set-full", [("add", 1, None), ("read", None, [1])], 0, 77),
        ("objects", OBJECTS, 3, 77),
        ("versioned", [("put", ["a", 0], True), ("put", ["b", 0], False), ("get", None, ["a", 1])], 0, ["z", 9]),
        ("transactions", [("multi_put", [["a", 1]], None), ("multi_get", ["a"], [1])], 0, 77),
    ],
)
def test_an_ignored_response_must_be_declared(model, calls, position, response):
    f = calls[position][0]
    assert splitbrain.check(records(calls), model)
    changed = with_response(calls, position, response)
    verdict = splitbrain.check(changed, model)
    assert verdict.grade == "unknown"
    assert f"{f}:<all>=ok" in verdict.reason
    assert splitbrain.check(changed, model, answers=f"{f}:<all>=ok")


@pytest.mark.parametrize("response", ["OK", True, 200, [0, 1, 3]])
def test_a_transfer_may_return_an_acknowledgement_or_its_input(response):
    assert splitbrain.check(with_response(BANK, 0, response))


def test_a_completion_may_have_the_amount_that_was_moved():
    calls = [("read", None, [10, 10]), ("transfer", [0, 1, 3], [0, 1, 4]), ("read", None, [7, 13])]
    assert splitbrain.check(records(calls), answers="transfer:<all>=input").grade == "invalid"


@pytest.mark.parametrize(("tokens", "grade"), [((5, 6), "valid"), ((6, 5), "unknown")])
def test_a_semaphore_accepts_only_increasing_fencing_tokens(tokens, grade):
    assert splitbrain.check(records(("acquire", None, token) for token in tokens), "semaphore:2").grade == grade


def test_a_constant_may_be_a_balance():
    calls = [("transfer", [0, 1, 3], 7), ("transfer", [0, 1, 3], 7), ("read", None, [4, 16])]
    assert splitbrain.check(records(calls)).grade == "unknown"


@pytest.mark.parametrize(
    ("model", "calls"),
    [
        (None, [("txn", [["w", "x", 1]], 77), ("txn", [["r", "x", None]], [["r", "x", 2]])]),
        ("objects", [("put", "a", "t1"), ("delete-if", "t1", False), ("delete-if", "t1", 77)]),
        ("versioned", [("put", ["a", 0], ["z", 9]), ("put", ["b", 1], False), ("get", None, ["b", 2])]),
    ],
)
def test_declared_acknowledgements_hide_no_result(model, calls):
    assert splitbrain.check(records(calls), model, answers=f"{calls[1][0]}:<all>=ok").grade == "invalid"


def test_each_meaning_of_a_deletes_count_has_a_verdict():
    calls = [("set", "v1", "OK"), ("get", None, "v1"), ("del", None, 0), ("get", None, None), ("del", None, 1)]
    grades = alternatives(splitbrain.History.from_records(records(calls)))
    assert [*grades.values()] == ["valid", "invalid", "invalid"]


@pytest.mark.parametrize(("written", "read"), [("a ", "a"), (" a", "a"), ("Red", "RED"), ("\ud83d", "\ufffd")])
def test_an_altered_value_is_no_status(written, read):
    assert splitbrain.check(records([("write", written, None), ("read", None, read)])).grade == "invalid"


@pytest.mark.parametrize(("value", "grade"), [(1, "valid"), (7, "invalid")])
@pytest.mark.parametrize(
    ("field", "fields", "name"),
    [("results", None, {}), ("results", None, {"op": "txn"}), ("got", "input=ops,output=got", {})],
)
def test_a_second_field_of_steps_has_the_responses(field, fields, name, value, grade):
    history = [
        {"client": 0, **name, "ops": [["w", "x", 1]], field: [["w", "x", 1]], "start": 1, "end": 5},
        {"client": 1, **name, "ops": [["r", "x", None]], field: [["r", "x", value]], "start": 11, "end": 15},
    ]
    assert splitbrain.check(history, fields=fields).grade == grade


@pytest.mark.parametrize(("repeated", "grade"), [("", "valid"), ('""b"": 99, ', "invalid")])
def test_a_json_cell_keeps_repeated_names(tmp_path, repeated, grade):
    rows = [
        "client,op,input,output,start,end",
        '0,read,,"{""a"": 10, ""b"": 10}",1,2',
        '0,transfer,"[""a"", ""b"", 3]",,3,4',
        f'0,read,,"{{""a"": 7, {repeated}""b"": 13}}",5,6',
    ]
    (tmp_path / "bank.csv").write_text("\n".join(rows) + "\n")
    assert splitbrain.check(tmp_path / "bank.csv").grade == grade
