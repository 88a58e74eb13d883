"""Files whose names mislead or say nothing, so that their values must decide how they are read."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.errors import HistoryError
from splitbrain.histories.store import load


def lines(names: str, *rows: tuple[Any, ...]) -> str:
    """JSON Lines of one operation after the other."""
    records = [dict(zip(names.split(), row, strict=True)) for row in rows]
    return "".join(
        f"{json.dumps({**each, 'start': 10 * at + 1, 'end': 10 * at + 5})}\n" for at, each in enumerate(records)
    )


READ_AS = {
    "arguments in lists, under any name": (
        lines("op value result", ("push", [1], None), ("push", [2], None), ("peek", [], 2)),
        "input=value.0",
    ),
    "a key before the arguments": (
        lines("op zzz out", ("offer", ["a", 1], True), ("offer", ["b", 2], True), ("poll", ["b"], 2)),
        "key=zzz.0,input=zzz.1",
    ),
    "the name of a lock as its only argument": (
        lines("client op in", (0, "lock", ["a"]), (1, "lock", ["b"]), (0, "unlock", ["a"])),
        "key=in.0",
    ),
    "a word for the result of a cas in the field of values": (
        lines("op value old new", ("write", 1, None, None), ("cas", "mismatch", 2, 3), ("read", 1, None, None)),
        "swapped=value",
    ),
    "a cas beside a field that only writes have": (
        lines("op new_value out prev next", ("write", 1, None, None, None), ("cas", None, True, 1, 2)),
        "expected=prev,new=next",
    ),
    "a cas expects the values of writes": (
        lines("op value b a result", ("write", 1, None, None, None), ("cas", None, 2, 1, True)),
        "expected=a,new=b",
    ),
    "a refusal of a lock in the field of values": (
        lines("client op value", (0, "lock", None), (1, "lock", "held"), (0, "unlock", None)),
        "output=value",
    ),
    "answers in the field that has written values, and not in the first": (
        lines(
            "client op in hop zzz",
            *((0, "write", 5, 1, None), (1, "read", None, 6, 5), (2, "write", 6, 1, None), (3, "read", None, 6, 6)),
        ),
        "output=zzz",
    ),
    "counters of requests are no times": (
        "op,value,ts,took_ms,a,b\nwrite,1,2024-05-31T12:00:01Z,4,0,1\nread,1,2024-05-31T12:00:02Z,9,1,2\n",
        "call=ts",
    ),
    "a response time is a duration": (
        "op,value,start,response_time\nwrite,1,2024-05-31 12:00:01+02,4ms\nread,1,2024-05-31 10:00:02+00,9ms\n",
        "duration=response_time",
    ),
    "colons and brackets in the values that Go prints": (
        "{Op:get Key:user:1 Value:(empty) Start:2024-05-31 12:00:01 +0000 UTC End:2024-05-31 12:00:02 +0000 UTC}\n"
        "{Op:put Key:user:1 Value:5 Start:2024-05-31 12:00:03 +0000 UTC End:2024-05-31 12:00:04 +0000 UTC}\n",
        "--fields f=Op,key=Key,value=Value,call=Start,return=End --answers '(empty)=null'",
    ),
    "events called send and recv": (
        "client,dir,cmd,value\n0,send,write,1\n0,recv,write,\n1,send,read,\n1,recv,read,1\n",
        "type=dir,f=cmd",
    ),
    "blanks around the name of an operation": (lines("op value", (" inc ", None), ("read", 1)), "f=op,value=value"),
    "a set that holds the code of a digit": (lines("op value", ("insert", 50), ("read", [50])), "--f insert=add"),
    "YAML": (
        "ops:\n- op: write\n  value: '05'\n  start: 1\n  end: 2\n- {op: read, value: '05', start: 3, end: 4}\n",
        "f=op,value=value",
    ),
}


@pytest.mark.parametrize("name", READ_AS)
def test_unambiguous_valid_histories(name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    text, part = READ_AS[name]
    (tmp_path / "h").write_text(text)
    assert run(["check", str(tmp_path / "h"), "--json"]) == 0
    assert part in json.loads(capsys.readouterr().out)["reading"]["options"]


GUESSED = {
    "a compound name": (
        lines("op row_id value", ("PutItem", 1, 5), ("PutItem", 2, 6), ("GetItem", 1, 5)),
        "key=row_id",
    ),
    "an outcome under an unknown name": (
        lines("op value zzz", ("write", 1, "yep"), ("write", 2, "timeout"), ("read", 1, "yep")),
        "outcome=zzz",
    ),
    "an outcome under a harmless name": (
        lines("op value final", ("write", 1, "ok"), ("write", 2, "rejected"), ("read", 1, "ok")),
        "outcome=final",
    ),
}


@pytest.mark.parametrize("name", GUESSED)
def test_valid_once_the_guess_is_confirmed(name: str, tmp_path: Path) -> None:
    text, option = GUESSED[name]
    (tmp_path / "h").write_text(text)
    assert option in str(load(tmp_path / "h").reading)
    assert run(["check", str(tmp_path / "h")]) == 2
    assert run(["check", str(tmp_path / "h"), "--fields", option]) == 0


INVALID = {
    "a refused dequeue takes nothing": lines(
        "op in out", ("enqueue", 1, None), ("dequeue", None, "rejected"), ("dequeue", None, None)
    ),
    "a status is no time": "op,value,completion,start,latency\n"
    + "".join(f"{f},{v},200,{at}.5,0.1\n" for at, (f, v) in enumerate([("write", 1), ("write", 2), ("read", 1)])),
    "transfers and balances in one field": lines(
        "op zzz", ("read", {"A": 5, "B": 5}), ("transfer", ["A", "B", 2]), ("read", {"A": 5, "B": 5})
    ),
    "a region is no key": lines("op value region", ("write", 1, "eu"), ("write", 2, "us"), ("read", 1, "eu")),
}


@pytest.mark.parametrize("name", INVALID)
def test_unambiguous_invalid_histories(name: str, tmp_path: Path) -> None:
    (tmp_path / "h").write_text(INVALID[name])
    assert run(["check", str(tmp_path / "h")]) == 1


def test_a_clock_may_count_microseconds_from_1970(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rows = (f"{f},{v},{1717156800 + at}000000,30000000\n" for at, (f, v) in enumerate([("w", 1), ("w", 2), ("r", 1)]))
    (tmp_path / "h").write_text("op,value,start,duration_ns\n" + "".join(rows))
    assert run(["check", str(tmp_path / "h")]) != 0
    assert "call=start:us" in capsys.readouterr().out


def test_an_explicit_mapping_settles_the_meaning_of_pop(tmp_path: Path) -> None:
    (tmp_path / "h").write_text(lines("op value", ("push", 1), ("push", 2), ("pop", 2)))
    assert run(["check", str(tmp_path / "h")]) == 2
    assert run(["check", str(tmp_path / "h"), *str(load(tmp_path / "h").reading).split()]) == 0


def test_naming_the_client_leaves_the_other_fields_as_they_were(tmp_path: Path) -> None:
    events = ["a,pre,write,1,calm", "a,post,write,,calm", "b,pre,read,,calm", "b,post,read,1,storm"]
    (tmp_path / "h").write_text("\n".join(["zzz,edge,op,value,phase", *events]))
    assert str(load(tmp_path / "h", fields="client=zzz").reading) == str(load(tmp_path / "h").reading)


def test_errors_in_yaml(tmp_path: Path) -> None:
    (tmp_path / "h").write_text("- op: write\n  value: 1\n  start: 1\n  end: 2\n- op: read\n  start: 5\n  end: 4\n")
    with pytest.raises(HistoryError, match="h:5: the operation ended at 4, before it began at 5"):
        load(tmp_path / "h")
    (tmp_path / "h").write_text("- op: write\n  value: [1\n  start: 1\n")
    with pytest.raises(HistoryError, match="not YAML"):
        load(tmp_path / "h")
