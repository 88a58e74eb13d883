"""An acknowledgement is not checked as a result, and a verdict that depends on a possible status code is unknown."""

import json
import shlex

import pytest
from samples.valid_histories import sequential_history

from splitbrain import Budget, check
from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.bench.cli.main import run
from splitbrain.checkers.models.catalogue import named


@pytest.mark.parametrize("model", ["counter", "counter-bounds", "rmw-register"])
@pytest.mark.parametrize(
    ("responses", "grade"),
    [
        ((5, 12), "valid"),
        (("done", "done"), "valid"),
        ((1, 1), "unknown"),
        ((201, 200), "unknown"),
        ((5, 7), "unknown"),
        ((5, 13), "invalid"),
        ((5, "done"), "invalid"),
    ],
)
def test_responses_to_counter_updates(model, responses, grade):
    updates = [("add", 5, responses[0]), ("add", 7, responses[1])]
    if model == "counter-bounds" and responses == (5, 7):
        grade = "valid"  # It allows any sum from before to after the update.
    assert check(sequential_history([*updates, ("read", None, 12)]), model).grade == grade
    assert check(sequential_history([*updates, ("read", None, 7)]), model).grade == "invalid"


@pytest.mark.parametrize("model", ["counter", "counter-bounds"])
@pytest.mark.parametrize(("total", "grade"), [(9, "valid"), (8, "invalid"), (1, "invalid")])
@pytest.mark.parametrize("code", [1, 20000])
def test_many_equal_responses_are_acknowledgements(model, code, total, grade):
    assert check(sequential_history([("inc", None, code)] * 9 + [("read", None, total)]), model).grade == grade


def test_a_repeated_sum_is_a_lost_update():
    assert (
        check(sequential_history([("read", None, 9), ("inc", None, 10), ("inc", None, 10)]), "counter:9").grade
        == "invalid"
    )


@pytest.mark.parametrize(("response", "grade"), [(1, "valid"), (200, "valid"), (7, "invalid")])
def test_a_release_that_returns_the_token_does_not_excuse_its_reuse(response, grade):
    assert (
        check(sequential_history([("acquire", None, response), ("release", None, response)] * 2), "lock").grade == grade
    )


def test_a_status_code_does_not_hide_the_wrong_sum_of_another_update():
    steps = [("inc", 10, 10), ("inc", 10, 21), ("add", 2, 200), ("read", None, 22)]
    verdict = check(sequential_history(steps), "counter-bounds")
    assert [finding["value"] for finding in verdict.details["findings"]] == [21]


@pytest.mark.parametrize(
    ("model", "steps"),
    [
        ("counter", [("INCRBY", 5, 201), ("INCRBY", 7, 200), ("GET", None, 12)]),
        ("counter-bounds", [("add", 5, 1), ("add", 7, 1), ("read", None, 12)]),
        ("lock", [("acquire", None, 1), ("release", None, None), ("acquire", None, 1)]),
    ],
)
def test_each_suggested_option_gives_the_announced_verdict(model, steps, tmp_path):
    path = tmp_path / "history.jsonl"
    records = [
        {"client": 0, "op": f, "key": "x", "in": argument, "out": response, "call": 2 * time, "return": 2 * time + 1}
        for time, (f, argument, response) in enumerate(steps)
    ]
    path.write_text("\n".join(map(json.dumps, records)))
    result = next(check_history(str(path), CheckOptions(named(model)), Budget()))
    assert [choice.grade for choice in result.alternatives] == ["invalid", "valid"]
    commands = [["check", str(path), "--model", model, *shlex.split(choice.options)] for choice in result.alternatives]
    assert [run(command) for command in commands] == [1, 0]


def test_the_lock_checker_separates_locks_that_are_named_by_value():
    steps = [(0, "acquire", "a"), (1, "acquire", "b"), (0, "release", "a"), (1, "acquire", "a"), (0, "acquire", "b")]
    records = [
        {"client": client, "op": f, "in": name, "call": 2 * time, "return": 2 * time + 1}
        for time, (client, f, name) in enumerate(steps)
    ]
    assert check(records[:-1], "lock").grade == "valid"
    assert check(records, "lock").grade == "invalid"


@pytest.mark.parametrize(("tokens", "grade"), [((5, 6, 7), "valid"), ((5, 4, 7), "unknown"), ((5, 6, 4), "invalid")])
def test_lease_durations_do_not_pass_as_lock_names(tokens, grade):
    records = [
        {"client": time, "op": "acquire", "in": duration, "out": token, "call": 2 * time, "return": 2 * time + 1}
        for time, (duration, token) in enumerate(zip((10, 30, 10), tokens, strict=True))
    ]
    assert check(records, "lock:leases").grade == grade


@pytest.mark.parametrize(("total", "grade"), [(5, "valid"), (None, "invalid")])
def test_the_bounds_checker_accepts_get_as_the_model_does(total, grade):
    assert (
        check(sequential_history([("get", None, None), ("add", 5, None), ("get", None, total)]), "counter-bounds").grade
        == grade
    )


@pytest.mark.parametrize(("swapped", "grade"), [(True, "valid"), (False, "unknown")])
def test_a_rejected_cas_from_an_empty_text_need_not_expect_null(swapped, grade):
    read = {"client": 0, "op": "read", "out": None, "call": 1, "return": 2}
    cas = {"client": 0, "op": "cas", "in": ["", 7], "out": swapped, "call": 3, "return": 4}
    assert check([read, cas]).grade == grade
