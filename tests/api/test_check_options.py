"""`splitbrain.check` accepts the options that its advice names."""

import re
from collections import deque

import pandas as pd
import pytest

from splitbrain import History, HistoryError, UsageError, check

CALLS = [
    {"client": 0, "op": "append", "input": 1, "status": "ok", "start": 0, "end": 1},
    {"client": 1, "op": "popleft", "result": 1, "status": "ok", "start": 2, "end": 3},
]
NAMES = {"append": "enqueue", "popleft": "dequeue"}


@pytest.mark.parametrize("convert", [list, deque, iter, pd.DataFrame, History.from_records])
def test_options_apply_to_each_type_of_input(convert):
    calls = [{**CALLS[0], "status": "vetoed", "shelf": "a"}, {**CALLS[1], "shelf": "b"}]
    assert check(convert(calls), f=NAMES, fields={"none": "shelf"}, answers={"vetoed": "ok"})
    assert check(convert(calls), f=NAMES, fields="none=shelf", answers="vetoed=fail").grade == "invalid"
    assert check(convert(calls), f=NAMES, fields={"key": "shelf"}, answers="vetoed=ok").grade == "invalid"


def test_an_error_names_the_argument():
    with pytest.raises(HistoryError, match=r"with f=\{'\w+': 'NAME'\}"):
        check(CALLS, "queue")


def test_the_choices_of_a_question_are_python():
    calls = [{**CALLS[0], "status": "vetoed"}, {**CALLS[1], "result": None}]
    choices = re.findall(r"→ (valid|invalid): (.*)", check(calls, f=NAMES).reason)
    assert {grade for grade, _ in choices} == {"valid", "invalid"}
    for grade, arguments in choices:
        assert check(calls, f=NAMES, **eval(f"dict({arguments})")).grade == grade
    assert str(History.from_records(calls).reading).startswith("--fields")


def test_options_that_cannot_apply_are_rejected():
    with pytest.raises(UsageError, match="do not apply"):
        check(History(), fields="key=shelf")
    with pytest.raises(UsageError, match="f must map names"):
        check(CALLS, f=["append"])


@pytest.mark.parametrize("extra", ["batch", "ttl", "if_version", "w"])
@pytest.mark.parametrize("operations", [("write", "read"), ("begin", "frob"), ("begin", "read")])
def test_advice_names_no_command_line_option(extra, operations):
    calls = [
        {**call, "op": op, "result": None, extra: 7 + call["start"]} for call, op in zip(CALLS, operations, strict=True)
    ]
    try:
        message = check(calls).reason
    except HistoryError as error:
        message = str(error)
    assert "--" not in message
