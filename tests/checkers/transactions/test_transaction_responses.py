"""A transaction's response repeats its request, for each reader and checker."""

import json

import pytest
from samples.valid_histories import sequential_history

from splitbrain import check, save

WRITE = (("w", "a", 1),)
REQUEST = (("w", "x", 2), ("r", "y", None))
CHECKS = [{}, {"model": "multi-register"}, {"level": "read-committed"}]


@pytest.fixture(params=["history", "ours.jsonl", "jepsen.edn", "records.jsonl"])
def source(request, tmp_path):
    """A function that returns a history, or its file, for pairs of a request and a response."""

    def write(*pairs):
        history = sequential_history([("txn", *pair) for pair in pairs])
        path = tmp_path / request.param
        if request.param == "history":
            return history
        if request.param == "records.jsonl":
            rows = (
                {"client": 0, "op": "txn", "in": op.input, "out": op.output, "call": op.call, "return": op.return_}
                for op in history
            )
            path.write_text("".join(json.dumps(row) + "\n" for row in rows))
        else:
            save(history, path)
        return path

    return write


@pytest.mark.parametrize("options", CHECKS, ids=str)
@pytest.mark.parametrize(
    "response",
    [
        (("w", "x", 2), ("r", "z", None)),
        (("w", "z", 2), ("r", "y", None)),
        (("w", "x", 3), ("r", "y", None)),
        (("append", "x", 2), ("r", "y", None)),
        (("w", "x", 2), ("w", "y", 5)),
        (*REQUEST, ("r", "y", None)),
        REQUEST[1:],
        REQUEST[:1],
    ],
)
def test_other_steps_are_a_violation(response, options, source):
    assert check(source((WRITE, WRITE), (REQUEST, response)), **options).grade == "invalid"


@pytest.mark.parametrize(
    "pairs",
    [
        [((("w", "x", None),), (("w", "x", 2),)), ((("r", "x", None),), (("r", "x", 2),))],
        [(WRITE, WRITE), (REQUEST, (("write", "x", 2), ("read", "y", None)))],
        [(WRITE, WRITE), (REQUEST, REQUEST[::-1])],
        [(WRITE, None), (REQUEST, REQUEST[1:])],
        [(WRITE, WRITE), ((("scan", ("a", "z"), None),), (("scan", ("a", "b"), (("a", 1),)),))],
    ],
    ids=["filled-in null", "synonyms", "reordered keys", "only reads", "scan with a limit"],
)
def test_other_notations_for_the_same_steps_are_valid(pairs, source):
    assert check(source(*pairs)).grade == "valid"


@pytest.mark.parametrize(("x", "y", "grade"), [(2, None, "valid"), (None, 2, "invalid")])
def test_the_multi_register_matches_results_by_key(x, y, grade):
    write = ("txn", (("w", "x", None),), (("w", "x", 2),))
    read = ("txn", (("r", "x", None), ("r", "y", None)), (("r", "y", y), ("r", "x", x)))
    assert check(sequential_history([write, read]), "multi-register").grade == grade


def test_a_violation_names_its_operation_although_others_are_excluded():
    operations = [*[("ping", None, None)] * 3, ("txn", WRITE, WRITE), ("txn", REQUEST, WRITE)]
    verdict = check(sequential_history(operations), f={"ping": None})
    assert [finding["operations"] for finding in verdict.details["findings"]] == [[4]]
