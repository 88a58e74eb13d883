"""One history as programs in a dozen languages would write it, right and with a stale read."""

import json
from collections.abc import Callable
from typing import Any, Final

import pytest
from cli_runner import Command

from splitbrain.bench.exit_codes import BAD_INPUT

Done = tuple[int, int, str, int | None, int | None, bool]
"""Place, client, operation, input, answer, and whether there was one."""

WRITTEN: Final[list[Done]] = [(0, 0, "write", 1, None, True), (1, 1, "write", 2, None, True)]
FRESH: Final[list[Done]] = [*WRITTEN, (2, 0, "read", None, 2, True)]
STALE: Final[list[Done]] = [*WRITTEN, (2, 0, "read", None, 1, True)]
LOST: Final[list[Done]] = [WRITTEN[0], (1, 1, "write", 2, None, False), (2, 0, "read", None, 1, True)]

Recorder = Callable[[Done], object]


def java(done: Done) -> object:
    at, who, f, given, found, ok = done
    row = {"threadName": f"pool-1-thread-{who}", "operationType": f.upper(), "argument": given, "returnValue": found}
    row |= {"invocationTime": f"2024-05-01T12:00:0{at}.25Z", "responseTime": f"2024-05-01T12:00:0{at}.5Z"}
    return row | {"exception": None if ok else "java.util.concurrent.TimeoutException"}


def csharp(done: Done) -> object:
    at, who, f, given, found, ok = done
    row = {"WorkerId": who, "Action": f.title(), "Key": "x", "Value": given or found, "Succeeded": ok}
    return row | {"StartedUtc": f"2024-05-01T12:0{at}:00Z", "ElapsedMs": 5.0}


def python(done: Done) -> object:
    at, who, f, given, found, ok = done
    row = {"proc": f"p{who}", "fn": f, "args": ["x", given] if given else ["x"], "ret": found}
    return row | {"t0": at + 0.5, "t1": at + 1.2, "exc": None if ok else "TimeoutError()"}


def elixir(done: Done) -> object:
    at, who, f, given, found, ok = done
    row: dict[str, Any] = {"pid": f"<0.{who}.0>", "op": [f, "x", given] if given else [f, "x"]}
    return row | {"result": ["ok", found] if ok else ["error", "timeout"], "start_us": 9 * at, "stop_us": 9 * at + 5}


def go(done: Done) -> object:
    at, who, f, given, found, ok = done
    row = {"Client": who, "Op": f, "Key": "x", "Arg": given, "Res": found, "Err": None if ok else {}}
    return row | {"Start": at * 10**6, "Took": 5 * 10**5}


def kotlin(done: Done) -> object:
    at, who, f, given, found, ok = done
    request = {"type": f, "key": "x", "value": given}
    response = {"status": "OK" if ok else "timeout", "value": found}
    return {
        "client": {"id": who},
        "request": request,
        "response": response,
        "time": {"start": 9 * at, "end": 9 * at + 5},
    }


@pytest.mark.parametrize("recorder", [java, csharp, python, elixir, go, kotlin])
def test_json_from_each_language_gets_the_correct_verdict(recorder: Recorder, check_lines: Command) -> None:
    for done, code in ((FRESH, 0), (STALE, 1), (LOST, 0)):
        assert check_lines("\n".join(json.dumps(recorder(each)) for each in done)).exit_code == code


def test_rust_enum_events_get_the_correct_verdict(check_lines: Command) -> None:
    for done, code in ((FRESH, 0), (STALE, 1)):
        rows = []
        for at, who, f, given, found, _ in done:
            asked = {"Write": {"key": "x", "value": given}} if f == "write" else {"Read": {"key": "x"}}
            rows.append({"client": who, "event": {"Invoke": asked}, "at": 9 * at})
            rows.append({"client": who, "event": {"Return": {"Ok": found}}, "at": 9 * at + 5})
        assert check_lines("\n".join(map(json.dumps, rows))).exit_code == code


NAMES: Final = ("client", "op", "input", "output", "start", "end")


@pytest.mark.parametrize(("done", "code"), [(FRESH, 0), (STALE, 1)])
def test_table_layouts_get_the_correct_verdict(done: list[Done], code: int, check_lines: Command) -> None:
    rows = [(who, f, given, found, 9 * at, 9 * at + 5) for at, who, f, given, found, _ in done]
    by_name = {name: [row[place] for row in rows] for place, name in enumerate(NAMES)}
    cells = [[str(cell) if cell is not None else "" for cell in row] for row in rows]
    written = {
        "by columns": json.dumps(by_name),
        "as pandas writes it": json.dumps({name: dict(enumerate(column)) for name, column in by_name.items()}),
        "split": json.dumps({"columns": NAMES, "index": [0, 1, 2], "data": rows}),
        "Markdown": "\n".join(f"| {' | '.join(row)} |" for row in (NAMES, ["---"] * len(NAMES), *cells)),
    }
    for name, text in written.items():
        assert check_lines(text).exit_code == code, name


@pytest.mark.parametrize("name", ["item", "element", "payload", "value", "arg"])
def test_one_field_may_hold_enqueued_and_dequeued_values(name: str, check_lines: Command) -> None:
    for taken in (1, 2):
        rows = [("enqueue", 1), ("enqueue", 2), ("dequeue", taken)]
        text = "\n".join(
            json.dumps({"client": 0, "op": f, name: value, "start": 9 * at, "end": 9 * at + 5})
            for at, (f, value) in enumerate(rows)
        )
        assert check_lines(text).exit_code == taken - 1


def test_durations_in_the_unit_of_the_clock(check_lines: Command) -> None:
    """In nanoseconds each would have lasted longer than all of them, and nothing come after anything."""
    for done, code in ((FRESH, 0), (STALE, 1)):
        rows = [f"{who},{f},{given or found},{9 * at},5" for at, who, f, given, found, _ in done]
        assert check_lines("\n".join(("client,method,value,start,duration_ms", *rows))).exit_code == code


def test_a_complete_malformed_last_line_is_not_treated_as_truncated(check_lines: Command) -> None:
    line = '{"process":0,"type":"%s","f":"write","value":1,"time":%s}'
    result = check_lines("\n".join((line % ("invoke", 1), line % ("ok", "2,"))))
    assert result.exit_code == BAD_INPUT
    assert "trailing comma" in result.stderr
