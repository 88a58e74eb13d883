"""Files as people write them for themselves: right, and with a fault that must be seen."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli.main import run

STORE = [
    {"client": 1, "method": "PUT", "url": "http://n1/kv/a", "body": 1, "status": 200, "start": 1, "end": 2},
    {"client": 1, "method": "PUT", "url": "http://n2/kv/b", "body": 2, "status": 200, "start": 3, "end": 4},
    {"client": 2, "method": "GET", "url": "http://n3/kv/a", "response": 1, "status": 200, "start": 5, "end": 6},
]
CALLS = [(1, "write", 1), (1, "write", 2), (2, "read", None)]
DIALECTS: dict[str, tuple[str, Callable[..., str]]] = {
    "a column for what was read": (
        "client,op,written,read,start,end,ok\n",
        lambda who, f, given, found, at: f"{who},{f},{given or ''},{found or ''},{at},{at + 1},1\n",
    ),
    "files put together": (
        "client,op,value,start,end\n",
        lambda who, f, given, found, at: (
            f"{'client,op,value,start,end' if at == 2 else ''}\n{who},{f},{given or found},{at},{at + 1}\n"
        ),
    ),
    "arrays put together": (
        "",
        lambda who, f, given, found, at: json.dumps(
            [{"who": who, "name": f, "opVal": given, "retVal": found, "start": at, "end": at + 1}]
        ),
    ),
    "an array of arrays": (
        '[["client", "op", "value", "start", "end"],',
        lambda who, f, given, found, at: json.dumps([who, f, given or found, at, at + 1]) + (",]"[at == 4]),
    ),
    "answers that say what they are": (
        "",
        lambda who, f, given, found, at: (
            json.dumps(
                {
                    "conn": who,
                    "request": {"type": f, "value": given},
                    "response": {"type": "timeout" if given == 1 else "ok", "value": found},
                    "request_time": at,
                    "response_time": at + 1,
                }
            )
            + "\n"
        ),
    ),
}
QUEUE = [
    {"thread": 1, "method": "put", "item": 1, "t0": 1, "t1": 2},
    {"thread": 2, "method": "get", "returned": 1, "t0": 3, "t1": 4},
    {"thread": 2, "method": "get", "exception": "queue.Empty", "t0": 5, "t1": 6},
]
PUT = {"client": 1, "op": "put", "ok": True, "value": 1, "start": 3, "end": 4}
ABSENT = {"client": 1, "op": "get", "ok": False, "error": "rpc error: code = NotFound desc = no such key"}
TABLE = 'thread,call,ret,t_start,t_end\n1,write(1),ok,1,2\n2,"cas(1,2)",{},3,4\n1,read(),{},5,timeout\n1,read(),2,7,8'
NEWEST = "time,client,event,op,value\n4,2,ok,read,{}\n3,2,invoke,read,\n2,1,ok,write,1\n1,1,invoke,write,1\n"


HEADER = ["client", "op", "value", "start", "end"]
WRITTEN = [1, "write", 7, 1, 2]


def lines(*records: dict[str, object]) -> str:
    return "\n".join(map(json.dumps, records))


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        (lines(*STORE), lines(*STORE[:2], {**STORE[2], "response": 2})),
        (lines(*QUEUE), lines(QUEUE[0], QUEUE[2], {**QUEUE[1], "t0": 7, "t1": 8})),
        (lines({**ABSENT, "start": 1, "end": 2}, PUT), lines(PUT, {**ABSENT, "start": 5, "end": 6})),
        (TABLE.format("true", 9), TABLE.format("false", 9)),
        (NEWEST.format(1), NEWEST.format(7)),
        (
            json.dumps({"fields": HEADER, "rows": [WRITTEN, [2, "read", 7, 3, 4]]}),
            json.dumps({"fields": HEADER, "rows": [WRITTEN, [2, "read", 8, 3, 4]]}),
        ),
    ],
)
def test_each_container_format_gets_the_correct_verdict(right: str, wrong: str, tmp_path: Path) -> None:
    for text, code in ((right, 0), (wrong, 1)):
        (tmp_path / "history").write_text(text)
        assert run(["check", str(tmp_path / "history")]) == code


def test_owners_of_locks_on_several_hosts(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    def locking(began: int) -> str:
        rows = [("m1", "lock", 1, 4), ("m2", "unlock", began, 8)]
        return lines(*({"host": host, "worker": 1, "op": f, "start": s, "end": e} for host, f, s, e in rows))

    file = tmp_path / "history"
    file.write_text(locking(began=2))  # while the other one is at work
    assert run(["check", str(file)]) == 1
    file.write_text(locking(began=5))
    assert run(["check", str(file)]) == 2
    assert "--fields client=host+worker" in capsys.readouterr().out
    assert run(["check", str(file), "--fields", "node="]) == 1


def test_documents_without_a_single_history_are_rejected(tmp_path: Path) -> None:
    file = tmp_path / "trace.json"
    for document, why in (({"spans": {"a": [1]}}, "write one line"), ({"x": STORE, "y": STORE}, "several lists")):
        file.write_text(json.dumps(document, indent=1))
        with pytest.raises(splitbrain.HistoryError, match=why) as error:
            splitbrain.load(file)
        assert "cut off" not in str(error.value)


@pytest.mark.parametrize("name", DIALECTS)
def test_each_dialect_gets_the_correct_verdict(name: str, tmp_path: Path) -> None:
    header, line = DIALECTS[name]
    for last, code in ((2, 0), (7, 1)):
        rows = (line(who, f, given, last if f == "read" else None, 2 * at) for at, (who, f, given) in enumerate(CALLS))
        (tmp_path / "history").write_text(header + "".join(rows))
        assert run(["check", str(tmp_path / "history")]) == code


def test_trailing_nul_bytes_are_reported(tmp_path: Path) -> None:
    (tmp_path / "history").write_text(lines(*STORE) + "\n" + "\0" * 100)
    (warning,) = splitbrain.load(tmp_path / "history").warnings
    assert warning.startswith("line 4, the last, is truncated and was ignored: not JSON: NUL bytes, possibly left by")


@pytest.mark.parametrize(
    ("done", "not_done"), [("OK", None), ("OK", ""), (1, 0), (0, -1), ("STORED", "NOT_STORED"), (None, "rollback")]
)
def test_an_unusual_write_response_is_not_assumed_to_be_a_success(done: object, not_done: object) -> None:
    calls = [("write", 1, done), ("write", 2, not_done), ("read", None, 1)]
    records = [
        {"client": 1, "op": f, "arg": given, "result": found, "start": 2 * at, "end": 2 * at + 1}
        for at, (f, given, found) in enumerate(calls)
    ]
    # Null and 0 may be successes, and NOT_STORED may say whether the key existed.
    assert splitbrain.check(records).grade == ("valid" if not_done in (-1, "rollback") else "unknown")
    records[1]["result"] = done
    assert splitbrain.check(records).grade == "invalid"


@pytest.mark.parametrize(
    ("field", "done", "not_done"),
    [
        ("aborted", False, True),
        ("http", 200, 500),
        ("tx", "commit", "rollback"),
        ("exit", 0, 1),
        ("note", "", "operation timed out"),
        ("status", 0, -1),
    ],
)
def test_status_fields_next_to_a_response_are_not_ignored(field: str, done: object, not_done: object) -> None:
    """Events that say `return` do not say how it ended."""
    records: list[dict[str, object]] = []
    for f, given, found in (("write", 1, None), ("write", 2, None), ("read", None, 1)):
        records.append({"client": 1, "event": "call", "op": f, "arg": given})
        records.append({"client": 1, "event": "return", "value": found, field: not_done if given == 2 else done})
    verdict = splitbrain.check(records)
    assert verdict or (verdict.grade == "unknown" and "→ valid" in verdict.reason)


GOT = [("OK", None), (7, None), ("yes", "no"), ("locked", "already locked"), ("LOCKED", "TIMEOUT"), (1, 0)]


@pytest.mark.parametrize(("got", "refused"), GOT)
def test_failed_lock_acquisitions_are_recognized(got: object, refused: object) -> None:
    for second, valid in ((refused, True), (got, False)):
        calls = [(1, "acquire", got), (2, "acquire", second), (1, "release", None), (2, "acquire", got)]
        records = [
            {"client": who, "op": f, "lock": "L", "result": answer, "start": 2 * at, "end": 2 * at + 1}
            for at, (who, f, answer) in enumerate(calls)
        ]
        assert bool(splitbrain.check(records)) is valid
