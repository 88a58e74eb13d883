"""A delete's count says whether the key existed, whichever value a missing key reads as."""

import pytest

from splitbrain import check

PUT = ("put", "a", None)


def grade(operations, answers="delete:<all>=count"):
    records = [
        {"client": 0, "op": f, "key": "k", "in": value, "out": result, "call": 2 * index, "return": 2 * index + 1}
        for index, (f, value, result) in enumerate(operations)
    ]
    return check(records, answers=answers).grade


@pytest.mark.parametrize("missing", [None, ""])
@pytest.mark.parametrize(
    ("writes", "counts", "expected"),
    [
        ([PUT], [1, 0], "valid"),
        ([PUT], [1, 1], "invalid"),
        ([PUT], [0], "invalid"),
        ([("put", "", None)], [1, 0], "valid"),
        ([("append", "a", None)], [1, 1], "invalid"),
    ],
)
def test_only_an_existing_key_is_counted(writes, counts, missing, expected):
    assert grade([*writes, *(("delete", None, count) for count in counts), ("get", None, missing)]) == expected


@pytest.mark.parametrize("missing", [None, ""])
def test_a_key_starts_missing(missing):
    assert grade([("delete", None, 1), ("get", None, missing), PUT]) == "invalid"


def test_undeclared_counts_that_decide_the_verdict_are_a_question():
    assert grade([PUT, ("delete", None, 1), ("delete", None, 1), ("get", None, "")], answers=None) == "unknown"
