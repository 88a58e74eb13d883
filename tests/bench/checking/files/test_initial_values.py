"""`--initial` gives first values to every model and checker that has a state."""

import json
from pathlib import Path

import pytest

from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def check(operations, *options: str) -> int:
    """The exit code for operations (f, key, input, output), one after the other."""
    lines = (
        {"client": 0, "op": f, "key": key, "in": given, "out": answer, "call": 10 * n, "return": 10 * n + 5}
        for n, (f, key, given, answer) in enumerate(operations)
    )
    Path("h.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    return main.run(["check", "h.jsonl", *options])


def txn(*steps):
    return "txn", None, [[f, key, None if f == "r" else value] for f, key, value in steps], steps


REGISTER = [("read", "x", None, 5), ("write", "x", 6, None), ("read", "x", None, 6)]
COUNTER = [("add", "x", 2, None), ("read", "x", None, 7)]
SET = [("add", "x", 2, None), ("read", "x", None, [1, 2])]
QUEUE = [("enqueue", "x", 3, None), *(("dequeue", "x", None, each) for each in (2, 3, None))]
STACK = [("push", "x", 3, None), *(("pop", "x", None, each) for each in (3, 2, None))]
ROWS = [txn(("r", "x", 5), ("w", "x", 6)), txn(("r", "x", 6))]
LISTS = [txn(("r", "x", [1]), ("append", "x", 2)), txn(("r", "x", [1, 2]))]
CASES = [
    (REGISTER, [], 5, 4),
    (REGISTER, ["--model", "cas-register"], 5, 4),
    (REGISTER, ["--workload", "register"], 5, 4),
    (COUNTER, [], 5, 4),
    (COUNTER, ["--model", "counter-bounds"], 5, 4),
    (COUNTER, ["--workload", "g_counter"], 5, 4),
    (SET, [], [1], [1, 4]),
    (SET, ["--model", "set-full"], [1], [1, 4]),
    (SET, ["--workload", "g_set"], [1], [1, 4]),
    (QUEUE, [], [2], [4, 2]),
    (QUEUE, ["--model", "unordered-queue"], [2], [4, 2]),
    (QUEUE, ["--model", "total-queue"], [2], [4, 2]),
    (STACK, ["--model", "stack"], [2], [4, 2]),
    (ROWS, [], 5, 4),
    (ROWS, ["--level", "read-committed"], 5, 4),
    (ROWS, ["--model", "multi-register"], 5, 4),
    (LISTS, [], [1], [4, 1]),
    (LISTS, ["--model", "multi-register"], [1], [4]),
]


@pytest.mark.parametrize(("operations", "options", "right", "wrong"), CASES)
def test_only_the_right_initial_value_makes_a_history_valid(operations, options, right, wrong) -> None:
    assert check(operations, *options) == 1
    for value, code in ((right, 0), (wrong, 1), ({"x": right, "y": wrong}, 0), ({"x": wrong, "y": right}, 1)):
        assert check(operations, *options, "--initial", json.dumps(value)) == code, value


def test_a_key_with_an_initial_value_is_never_empty() -> None:
    assert check([txn(("r", "x", None), ("w", "x", 6))], "--initial", "5") == 1
    assert check([txn(("r", "x", None), ("r", "y", 5))], "--initial", '{"y": 5}') == 0
    assert check([txn(("append", "x", 2)), txn(("r", "x", [2]))], "--initial", "[1]") == 1


def test_the_option_wins_against_the_file() -> None:
    records = [{"client": 0, "op": "txn", "in": given, "out": out, "start": 1, "end": 2} for *_, given, out in ROWS[:1]]
    Path("h.json").write_text(json.dumps({"initial": {"x": 5, "y": 6}, "operations": records}))
    assert [main.run(["check", "h.json", *more]) for more in ([], ["--initial", "4"])] == [0, 1]


def test_transactions_that_read_an_unwritten_zero_get_a_question(capsys: pytest.CaptureFixture[str]) -> None:
    rows = [txn(("r", "x", 0), ("w", "x", 6)), txn(("r", "y", 0))]
    assert check(rows) == 2
    assert "h.jsonl --initial 0" in capsys.readouterr().out
    assert [check(rows, "--initial", each) for each in ("0", "null")] == [0, 1]
    assert check([*rows, txn(("r", "x", 0))]) == 1
    assert check(ROWS) == 1


@pytest.mark.parametrize(
    ("operations", "options", "words"),
    [
        (REGISTER, ["--initial", "five"], "expected a JSON value"),
        (REGISTER, ["--initial", "5", "--model", "register:4"], "specify them only once"),
        (SET, ["--initial", "1", "--model", "set"], "must be a list of elements"),
        (COUNTER, ["--initial", "[1]", "--model", "counter-bounds"], "must be an integer"),
        ([("generate", None, None, 1)], ["--initial", "1"], "does not accept initial values"),
    ],
)
def test_initial_values_that_cannot_count_are_refused(operations, options, words, capsys) -> None:
    assert check(operations, *options) == BAD_INPUT
    assert words in capsys.readouterr().err


def test_a_format_in_which_keys_start_at_zero_takes_no_other_initial_value() -> None:
    Path("h.txt").write_text("r(1,0,0,0)\nw(1,5,0,0)\nr(1,5,1,1)\n")
    assert [main.run(["check", "h.txt", "--initial", each]) for each in ("0", "null", "3")] == [0, 0, BAD_INPUT]
