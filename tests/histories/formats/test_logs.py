"""Records in logs, in what programs print, and among lines that are no operations."""

import json
from pathlib import Path

import pytest
from cli_runner import Command

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.errors import HistoryError
from splitbrain.histories.store import load

ROWS = [(1, "write", 1), (1, "write", 2), (2, "read", None)]


def records(found: int) -> list[dict[str, object]]:
    """A client writes 1 and 2, and another one finds one of them."""
    return [
        {"client": client, "op": f, "key": "x", "value": value or found, "start": 9 * at, "end": 9 * at + 5}
        for at, (client, f, value) in enumerate(ROWS)
    ]


def objects(found: int, before: str = "") -> str:
    return "".join(f"{before}{json.dumps(each)}\n" for each in records(found))


def pairs(found: int, between: str = " ", before: str = "", after: str = "") -> str:
    rows = (between.join(f"{name}={value!r}" for name, value in each.items()) for each in records(found))
    return "".join(f"{before}{row}{after}\n" for row in rows)


BEFORE = [
    "2024-05-01 12:00:00,123 INFO bench: ",
    "client_1  | ",
    "May 01 12:00:00 host bench[5]: ",
    "[2024-05-01 12:00:00] ",
    "12:00:00.1 | INFO | bench:run:10 - ",
]


@pytest.mark.parametrize("before", BEFORE)
def test_objects_after_a_log_prefix(before: str, check_text: Command) -> None:
    for found, code in ((2, 0), (1, 1)):
        assert check_text(objects(found, before)).exit_code == code
        assert check_text(f"3 nodes are up\n{objects(found, before)}done in 5 s\n").exit_code == code
        python = "".join(f"{before}{each}\n" for each in records(found))
        assert check_text(python).exit_code == code


def test_pairs_of_name_and_value(check_text: Command) -> None:
    for found, code in ((2, 0), (1, 1)):
        assert check_text(pairs(found)).exit_code == code
        assert (
            check_text(pairs(found, before='time="2024-05-01T12:00:00Z" level=info msg="op done" ')).exit_code == code
        )
        assert check_text(pairs(found, between=", ", before="Done(", after=")")).exit_code == code


@pytest.mark.parametrize(
    "failed", ["ERROR timeout {}", "WARN it timed out: {}", "INFO {} FAILED", '{{"msg": "write failed", "op": {}}}']
)
def test_words_beside_a_record_may_say_that_it_failed(failed: str, tmp_path: Path, check_text: Command) -> None:
    for found, code in ((1, 2), (2, 0), (3, 1)):  # The words may also describe an earlier attempt.
        first, second, third = objects(found).splitlines()
        assert check_text("\n".join((f"INFO {first}", failed.format(second), f"INFO {third}\n"))).exit_code == code
        assert "=info" in str(load(tmp_path / "history").reading)
        lines = pairs(found).splitlines()
        assert check_text("\n".join((lines[0], f"{lines[1]} timed out", lines[2]))).exit_code == code
    everywhere = "".join(f"errors: error {line}\n" for line in objects(1).splitlines())
    assert check_text(everywhere).exit_code == 1  # it is what the logger is called


def test_a_damaged_record_is_not_ignored(tmp_path: Path) -> None:
    first, second, third = objects(2, "INFO ").splitlines()
    file = tmp_path / "history"
    file.write_text("\n".join((first, second[:40], third)))
    with pytest.raises(HistoryError, match=r"history:2: not JSON"):
        load(file)


HEADERS = ['{"run": "abc", "started": "2024-05-01", "nodes": ["a", "b"]}\n', '{"seed": 5}\n']


@pytest.mark.parametrize("header", HEADERS)
def test_a_header_and_a_summary_are_not_operations(header: str, check_text: Command) -> None:
    for found, code in ((2, 0), (1, 1)):
        assert check_text(header + objects(found)).exit_code == code
        assert check_text(objects(found) + '{"summary": true, "ops": 3}\n').exit_code == code


def test_a_state_among_events_is_not_an_operation(tmp_path: Path, check_text: Command) -> None:
    lines = ['{"action":"dump","proc":0,"data":{"state":[]}}']
    for client, f, value in (*ROWS[:2], (2, "read", 0)):
        lines.append(json.dumps({"action": "invoke", "proc": client, "data": {"Op": f, "Val": value}}))
        lines.append(json.dumps({"action": "return", "proc": client, "data": {"Ok": True, "Val": value or 1}}))
    assert check_text("\n".join(lines)).exit_code == 1
    history = load(tmp_path / "history")
    assert "lines that are not operations were ignored: 1, the first is 1" in history.warnings


TABLES = {
    "psql": " client |  op   | key | value | start | end \n--------+-------+-----+---\n{}(3 rows)\n",
    "mysql": "+---+---+\n| client | op | key | value | start | end |\n+---+---+\n{}+---+---+\n",
    "columns": "client  op     key  value  start  end\n{}",
}


@pytest.mark.parametrize("name", TABLES)
def test_tables_that_databases_print(name: str, check_text: Command) -> None:
    edge, between = {"psql": ("", " | "), "mysql": ("| ", " | "), "columns": ("", "   ")}[name]
    for found, code in ((2, 0), (1, 1)):
        rows = (f"{edge}{between.join(map(str, each.values()))}{edge[::-1]}\n" for each in records(found))
        assert check_text(TABLES[name].format("".join(rows))).exit_code == code


def test_a_list_for_each_client(check_text: Command) -> None:
    for found, code in ((2, 0), (1, 1)):
        done = [{name: value for name, value in each.items() if name != "client"} for each in records(found)]
        assert check_text(json.dumps({"p0": done[:2], "p1": done[2:]})).exit_code == code
    assert check_text(json.dumps({"run1": done[:2], "run2": done[2:]})).exit_code == BAD_INPUT


@pytest.mark.slow
@pytest.mark.parametrize("piece", ["ab12", "a(b", "a[b"])
def test_a_long_unquoted_value_is_read_in_linear_time(tmp_path, piece):
    value = piece * 20_000  # With quadratic time, this takes minutes.
    (tmp_path / "history").write_text(f"client=0 op=write key=x value={value} call=1 return=2\n" * 2)
    assert [operation.input for operation in load(tmp_path / "history")] == [value] * 2
