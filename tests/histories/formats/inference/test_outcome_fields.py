"""Small histories as recorders in other languages write them, each with the verdict that it has."""

import gzip
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest

from splitbrain import check, load
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT

Row = dict[str, Any]
Recorder = Callable[[int, str, int | None, int, int, str], Row]

HISTORIES: Final[dict[str, tuple[int, list[tuple[int, str, int | None, str]]]]] = {
    "stale": (1, [(0, "write", 1, "ok"), (0, "write", 2, "ok"), (1, "read", 1, "ok")]),
    "fresh": (0, [(0, "write", 1, "ok"), (0, "write", 2, "ok"), (1, "read", 2, "ok")]),
    "timed out": (0, [(0, "write", 1, "ok"), (0, "write", 2, "timeout"), (1, "read", 1, "ok"), (1, "read", 2, "ok")]),
    "nobody answered": (0, [(0, "write", 1, "ok"), (1, "read", None, "timeout"), (1, "read", 1, "ok")]),
}
"""Exit code, and client, operation, value and outcome of what was done one after the other."""


def java(client: int, f: str, value: int | None, call: int, end: int, outcome: str) -> Row:
    name = {"write": "PUT", "read": "GET"}[f]
    row = {"clientId": f"client-{client}", "operation": name, "key": "x", "value": value}
    return row | {"startTime": call, "endTime": end, "success": outcome == "ok"}


def rust(client: int, f: str, value: int | None, call: int, end: int, outcome: str) -> Row:
    op: Any = {"Write": {"key": "x", "value": value}} if f == "write" else {"Read": {"key": "x"}}
    result: Any = {"Ok": value if f == "read" else None} if outcome == "ok" else {"Err": outcome}
    return {"client_id": client, "op": op, "result": result, "invoked_at_us": call, "completed_at_us": end}


def python(client: int, f: str, value: int | None, call: int, end: int, outcome: str) -> Row:
    answer = value if f == "read" and outcome == "ok" else None
    row = {"process_id": client, "op": f, "args": [value] if f == "write" else [], "result": answer}
    return row | {"invoke_time": call / 10, "response_time": end / 10, "status": outcome}


def go(client: int, f: str, value: int | None, call: int, end: int, outcome: str) -> Row:
    given = {"Op": {"write": "Put", "read": "Get"}[f], "Key": "x", "Value": str(value) if f == "write" else ""}
    answer = {"Value": str(value) if f == "read" and outcome == "ok" else "", "Err": "OK" if outcome == "ok" else ""}
    return {
        "ClientId": client,
        "Input": given,
        "Call": call,
        "Output": answer,
        "Return": end if outcome == "ok" else 2**63 - 1,
    }


def javascript(client: int, f: str, value: int | None, call: int, end: int, outcome: str) -> Row:
    args = ["x", value] if f == "write" else ["x"]
    result = outcome if outcome != "ok" else value if f == "read" else "OK"
    row = {"worker": client, "method": {"write": "set", "read": "get"}[f], "args": args, "result": result}
    return row | {"start": str(call), "end": str(end)}


@pytest.mark.parametrize("name", HISTORIES)
@pytest.mark.parametrize("recorder", [java, rust, python, go, javascript])
def test_all_recorders_give_the_same_verdict(recorder: Recorder, name: str, tmp_path: Path) -> None:
    code, done = HISTORIES[name]
    rows = [recorder(who, f, value, 10 * at, 10 * at + 5, end) for at, (who, f, value, end) in enumerate(done, 1)]
    assert exit_code_of(tmp_path, rows) == code


def test_digits_that_a_spreadsheet_has_lost(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "history.csv"
    file.write_text("client,op,value,start,end\n0,write,1,1.70E+12,1.70E+12\n1,read,,1.70E+12,1.70E+12\n")
    assert run(["check", str(file)]) == BAD_INPUT
    assert "was rounded by a spreadsheet" in capsys.readouterr().err


def test_a_truncated_compressed_file(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "history.jsonl.gz"
    file.write_bytes(gzip.compress(json.dumps(op("write", 1, value=1)).encode())[:30])
    assert run(["check", str(file)]) == BAD_INPUT
    assert "is truncated: copy it again" in capsys.readouterr().err


def op(f: str, at: float, client: int = 0, **more: object) -> Row:
    return {"client": client, "op": f, "start": at, "end": at + 1, **more}


WRITTEN: Final = [op("write", 1, value=1), op("write", 3, value=2)]


@pytest.mark.parametrize(
    ("rows", "code"),
    [
        pytest.param(
            [op("write", 1, value=1, status=200), op("write", 3, value=2, status=504), op("read", 5, value=1)],
            0,
            id="status of HTTP",
        ),
        pytest.param(
            [op("write", 1, value=1, status=True), op("write", 3, value=2, status=False), op("read", 5, value=1)],
            0,
            id="status is a truth",
        ),
        pytest.param(
            [op("write", 1, value=1, status="ok"), op("write", 3, value=2, status="CONFLICT"), op("read", 5, value=1)],
            0,
            id="a status that nobody knows",
        ),
        pytest.param([op("put", 1, value=1), op("get", 5, out="", error="ErrNoKey")], 1, id="not found is an answer"),
        pytest.param(
            [op("write", 1, value=1), op("read", 5, out="Error: connection reset"), op("read", 7, out=1)],
            0,
            id="an excuse",
        ),
        pytest.param([op("write", 1, value="timeout"), op("read", 5, out="timeout")], 0, id="no excuse"),
        pytest.param([op("LOCK", 1, out=True), op("LOCK", 3, 1, out=False), op("UNLOCK", 5, out=True)], 0, id="tried"),
        pytest.param([op("lock", 1, out=True), op("lock", 3, 1, out=True)], 1, id="two owners"),
        pytest.param([op("INCR", 1, out=1), op("INCR", 3, out=1)], 1, id="a lost increment"),
        pytest.param([op("write", 1, value=1), op("CompareAndSwap", 3, expected=2, new=3, ok=True)], 1, id="swapped"),
        pytest.param(
            [op("write", 1, value=1), op("CompareAndSwap", 3, expected=2, new=3, ok=False), op("read", 5, value=1)],
            0,
            id="did not",
        ),
        pytest.param([op("write", 0.5, value=1), op("write", 2, value=2), op("read", 4, value=1)], 1, id="floats"),
        pytest.param(
            [{"client": 0, "op": "write", "value": value, "start": at, "latency": 2} for at, value in ((1, 1), (5, 2))]
            + [{"client": 1, "op": "read", "value": 1, "start": 9, "latency": 2}],
            1,
            id="how long it took",
        ),
        pytest.param([op("write", 1, value=1, ret=["ok", 1]), op("read", 3, ret=["ok", 1])], 0, id="Erlang's tuples"),
    ],
)
def test_responses_and_outcomes_determine_the_verdict(rows: list[Row], code: int, tmp_path: Path) -> None:
    assert exit_code_of(tmp_path, rows) == code


def test_a_possible_failure_field_is_never_ignored(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rows = [row | {"verdict": said} for row, said in zip(WRITTEN, ("ok", "fail"), strict=True)]
    rows.append(op("read", 5, value=1, verdict="ok"))
    assert exit_code_of(tmp_path, rows) == 0
    assert "outcome=verdict" in capsys.readouterr().out
    assert exit_code_of(tmp_path, rows, "--fields", "outcome=verdict") == 0
    assert exit_code_of(tmp_path, rows, "--fields", "outcome=") == 1


def test_f_option_maps_unknown_operation_names(tmp_path: Path) -> None:
    rows = [*WRITTEN, op("read", 5, value=1)]
    rows = [row | {"op": {"write": "lodge", "read": "recall"}[row["op"]]} for row in rows]
    assert exit_code_of(tmp_path, rows) == 2
    assert exit_code_of(tmp_path, rows, "--f", "lodge=write,recall=read") == 1


def exit_code_of(folder: Path, rows: list[Row], *options: str) -> int:
    """The exit code of `splitbrain check` for these records."""
    file = folder / "history.jsonl"
    file.write_text("\n".join(map(json.dumps, rows)))
    return run(["check", str(file), *options])


def test_a_flag_of_failure_is_not_mistaken_for_one_of_success(tmp_path: Path) -> None:
    rows = [("write", 1, None, False), ("write", 2, None, False), ("write", 3, None, True), ("read", None, 1, False)]
    lines = [
        {"client": at, "op": f, "value": given, "result": found, "start": at * 20, "end": at * 20 + 9, "failed": failed}
        for at, (f, given, found, failed) in enumerate(rows)
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    assert check(path).validity == "invalid"
    assert check(load(path, fields="error=failed")).validity == "invalid"


def test_ids_in_a_table_that_look_like_numbers(tmp_path: Path) -> None:
    """As numbers, both would be 1000."""
    path = tmp_path / "history.csv"
    for found, code in (("10e2", 0), ("1e03", 1)):
        path.write_text(f"client,op,value,start,end\n0,write,1e03,1,2\n0,write,10e2,3,4\n1,read,{found},5,6\n")
        assert run(["check", str(path)]) == code


@pytest.mark.parametrize("name", ["OpType.{}", "<Op.{}: 1>", "Op::{}", "{}_OP", "k{}", "{}Request"])
def test_enum_constant_names_are_recognized(name: str, tmp_path: Path) -> None:
    for found in (1, 2):
        rows = [*WRITTEN, op("read", 5, value=found)]
        rows = [row | {"op": name.format(row["op"].title()), "status": "Status.OK"} for row in rows]
        assert exit_code_of(tmp_path, rows) == 2 - found


@pytest.mark.parametrize("form", ["a list of clients", "a line for each client", "by id", "truths as numbers", "flags"])
def test_record_layouts_give_the_same_verdict(form: str, tmp_path: Path) -> None:
    for found in (1, 2):
        rows = [*WRITTEN, op("read", 5, 1, value=found)]
        clients = [
            {"id": who, "ops": [without(row, "client") for row in rows if row["client"] == who]} for who in (0, 1)
        ]
        given: dict[str, list[Row]] = {
            "a list of clients": [{"clients": clients}],
            "a line for each client": clients,
            "by id": [{"ops": {f"op-{at}": row for at, row in enumerate(rows)}}],
            "truths as numbers": [*rows, op("write", 3, value=3, ok=0)],
            "flags": [without(row, "op") | {"is_read": row["op"] == "read"} for row in rows],
        }
        assert exit_code_of(tmp_path, given[form]) == 2 - found


def without(row: Row, name: str) -> Row:
    return {other: value for other, value in row.items() if other != name}


def test_a_compare_and_set_that_may_have_no_response(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for done, code in ((True, 0), (False, 1)):
        swap = {"op": "cas", "from": 1, "to": 2, "ok": done, "start": 3, "end": 4}
        rows = [op("write", 1, value=1), swap, op("read", 5, value=2)]
        assert exit_code_of(tmp_path, rows, "--fields", "swapped=ok") == code
    assert exit_code_of(tmp_path, rows) == 2
    assert "It depends on what false in `ok` means" in capsys.readouterr().out
