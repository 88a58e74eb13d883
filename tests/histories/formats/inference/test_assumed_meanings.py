"""Answers and first values whose usual meaning is not the only one, and the words of verdicts on them."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cli_runner import Command

import splitbrain
from splitbrain.bench.exit_codes import BAD_INPUT


def sequential_log(*operations: tuple[Any, ...]) -> str:
    """Each operation has its name, its input, its answer, and perhaps further fields."""
    return "\n".join(
        json.dumps(
            {"client": n, "op": f, "arg": arg, "result": result, "start": 10 * n + 1, "end": 10 * n + 5, **dict(more)}
        )
        for n, (f, arg, result, *more) in enumerate(operations)
    )


def page(*descriptions: str) -> str:
    history = [{"ClientId": 0, "Start": 2 * n, "End": 2 * n + 1, "Description": d} for n, d in enumerate(descriptions)]
    return f"<html><script>const data = {json.dumps({'Partitions': [{'History': history}]})}</script>"


@pytest.mark.parametrize(
    ("last", "code"),
    [
        (["put('k', 'b', '0') -> ('ErrVersion')", "get('k') -> ('a', '1', 'OK')"], 0),
        (["put('k', 'b', '1') -> ('ErrMaybe')", "get('k') -> ('b', '2', 'OK')"], 0),
        (["put('k', 'b', '1') -> ('ErrMaybe')", "get('k') -> ('a', '1', 'OK')"], 0),
        (["put('j', 'b', '3') -> ('ErrNoKey')", "get('j') -> ('', '0', 'ErrNoKey')"], 0),
        (["put('k', 'b', '0') -> ('OK')"], 1),
        (["put('k', 'b', '1') -> ('ErrVersion')"], 1),
        (["get('k') -> ('', '0', 'ErrNoKey')"], 1),
        (["put('k', 'b', 'soon') -> ('OK')"], BAD_INPUT),
    ],
)
def test_porcupine_page_of_the_versioned_lab_is_checked(last: list[str], code: int, check_text: Command) -> None:
    assert check_text(page("put('k', 'a', '0') -> ('OK')", *last)).exit_code == code


@pytest.mark.parametrize(("last", "code"), [("abcdef", 0), ("abcde", 1)])
def test_appends_may_return_the_previous_text(last: str, code: int, check_text: Command) -> None:
    appends = [("append", letter, "abcdef"[:place]) for place, letter in enumerate("abcdef")]
    assert check_text(sequential_log(*appends, ("append", "g", last))).exit_code == code


def test_null_response_to_set_nx_is_ambiguous(check_text: Command) -> None:
    text = sequential_log(("set", "a", True), ("set", "b", None, ("nx", True)), ("get", None, "a"))
    assert check_text(text).exit_code == 2
    assert check_text(text, "--answers", "create:null=false").exit_code == 0


@pytest.mark.parametrize("write", ["put", "write", "append"])
@pytest.mark.parametrize(
    ("first", "found", "code"), [("a", None, 0), ("a", "a", 1), ("", None, 0)], ids=["gone", "back", "empty"]
)
def test_a_delete_does_not_restore_the_initial_value(
    write: str, first: str, found: Any, code: int, check_text: Command
) -> None:
    read = "read" if write == "write" else "get"
    text = sequential_log((read, None, first), ("delete", None, None), (read, None, found), (write, "b", None))
    assert check_text(text, "--initial", json.dumps(first)).exit_code == code


def test_a_deleted_key_may_read_as_zero(check_text: Command) -> None:
    text = sequential_log(("put", 5, None), ("delete", None, None), ("get", None, 0))
    assert "the value of a deleted key" in check_text(text, "--initial", "0").stdout
    assert check_text(text, "--initial", "0", "--model", "kv").exit_code == 1
    assert check_text(text, "--initial", "0", "--model", "kv:0").exit_code == 0


def test_no_initial_value_explains_a_lost_delete(check_text: Command) -> None:
    result = check_text(sequential_log(("put", "a", None), ("delete", None, None), ("get", None, "a")))
    assert (result.exit_code, "it is valid with" in result.stdout) == (1, False)


def test_a_failed_cas_is_not_the_write_that_came_late(check_text: Command) -> None:
    events = ["0 :invoke :read nil", "0 :ok :read 7", "1 :invoke :cas [4 7]", "1 :fail :cas [4 7]"]
    text = "\n".join([*events, "2 :invoke :write 7", "2 :ok :write 7"]).replace(" :", "\t:")
    assert "not invoked until event 5" in check_text(text).stdout


def transactions(*fields: dict[str, Any]) -> str:
    return "".join(json.dumps({"session": n, "start": n, "end": 9, **each}) + "\n" for n, each in enumerate(fields, 1))


def skew(form: Callable[[str, str], dict[str, Any]], *more: dict[str, Any]) -> str:
    return transactions(form("x", "y"), form("y", "x"), *more)


@pytest.mark.parametrize(
    "text",
    [
        "```json\n" + skew(lambda a, b: {"ops": [["r", a, None], ["w", b, 1]]}) + "```\n",
        skew(lambda a, b: {"op": "txn", "ops": [["get", a, None], ["put", b, 1]]}),
        skew(
            lambda a, b: {"steps": [["R", a, None], ["W", b, 1]], "status": "ok"}, {"steps": None, "status": "aborted"}
        ),
        skew(lambda a, b: {"ops": [{"f": "r", "k": a}, {"f": "w", "k": b, "v": 1}]}, {"ops": []}) + "\n \n",
        '{"test": "skew"}\n' + skew(lambda a, b: {"reads": {a: None}, "writes": {b: 1}}),
        skew(lambda a, b: {"read_set": [[a, None], [b, 1]], "write_set": [{"key": b, "value": 1}]}),
        skew(lambda a, b: {"reads": {a: None}, "writes": {b: 1}, "committed": True}, {"committed": False}),
    ],
)
def test_one_record_for_each_transaction(text: str, check_text: Command) -> None:
    result = check_text(text)
    assert (result.exit_code, "write skew" in result.stdout) == (1, True)
    assert check_text(text, "--level", "snapshot-isolation").exit_code == 0


def test_rows_that_nobody_wrote_may_be_initial_values(check_text: Command) -> None:
    result = check_text(transactions({"reads": {"x": 10, "y": 20}}, {"writes": {"x": 11}}))
    assert result.exit_code == 2
    assert """--initial '{"x":10,"y":20}'""" in result.stdout


@pytest.mark.parametrize("options", [[], ["--level", "serializable"]])
def test_strict_levels_need_timestamps(options: list[str], check_text: Command, tmp_path: Path) -> None:
    text = "w(1,1,0,0)\nr(1,1,1,1)\n"
    result = check_text(text, "-q", *options)
    assert (
        result.exit_code,
        "strong session serializable" in result.stdout,
        "strict" in result.stdout.partition("history")[2],
    ) == (0, True, False)
    assert splitbrain.check(tmp_path / "history").details["levels"]["strict-serializable"]["verdict"] == "unknown"
