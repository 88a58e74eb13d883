"""Words in place of answers say how an operation ended, in whatever format: a valid history is not invalid for them."""

import json
from base64 import b64encode
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest

from splitbrain import check, load
from splitbrain.bench.cli.main import run
from splitbrain.histories.operation import Value

Done = tuple[int, str, Any, Any]
"""Client, operation, input and answer, one after the other."""


def paired(done: list[Done]) -> str:
    return "\n".join(
        json.dumps({"client": who, "op": f, "in": given, "out": answer, "call": 9 * at, "return": 9 * at + 5})
        for at, (who, f, given, answer) in enumerate(done, 1)
    )


def events(time: str) -> Callable[[list[Done]], str]:
    def written(done: list[Done]) -> str:
        found = []
        for at, (who, f, given, answer) in enumerate(done, 1):
            found.append({"process": who, "type": "invoke", "f": f, "value": given, time: 9 * at})
            found.append({"process": who, "type": "ok", "f": f, "value": answer, time: 9 * at + 5})
        return "\n".join(map(json.dumps, found))

    return written


def edn(done: list[Done]) -> str:
    lines = [json.loads(line) for line in events("time")(done).split("\n")]
    return "\n".join(
        f"{{:process {line['process']}, :type :{line['type']}, :f :{line['f']}, "
        f":value {'nil' if line['value'] is None else json.dumps(line['value'])}, :time {line['time']}}}"
        for line in lines
    )


FORMATS: Final = {"paired": paired, "events": events("t"), "elle": events("time"), "jepsen": edn}


@pytest.mark.parametrize("format", FORMATS)
@pytest.mark.parametrize(
    ("done", "validity"),
    [
        ([(0, "tryLock", None, True), (1, "tryLock", None, False), (0, "unlock", None, True)], "valid"),
        ([(0, "acquire", None, "OK"), (1, "acquire", None, "busy"), (0, "release", None, None)], "valid"),
        ([(0, "lock", None, 1), (1, "lock", None, 0), (1, "unlock", None, False), (0, "unlock", None, 1)], "valid"),
        ([(0, "lock", None, True), (1, "lock", None, None)], "valid"),
        ([(0, "tryLock", None, True), (1, "tryLock", None, True)], "invalid"),
        ([(0, "enqueue", 1, None), (1, "dequeue", None, 1), (1, "dequeue", None, "empty")], "valid"),
        ([(0, "enqueue", 1, None), (1, "poll", None, 1), (1, "poll", None, "QueueEmpty")], "valid"),
        ([(0, "enqueue", 1, None), (1, "dequeue", None, 1), (1, "dequeue", None, -1)], "unknown"),
        ([(0, "enqueue", 1, None), (1, "dequeue", None, "empty")], "invalid"),
        ([(0, "enqueue", "empty", None), (1, "dequeue", None, "empty")], "valid"),
        ([(0, "read", None, "(nil)"), (0, "write", 1, None), (1, "read", None, 1)], "valid"),
        ([(0, "write", 1, None), (0, "read", None, "<nil>")], "invalid"),
        ([(0, "write", 1, None), (0, "write", 2, "rejected"), (1, "read", None, 1)], "valid"),
        ([(0, "write", 1, "OK"), (0, "write", 2, "timeout"), (1, "read", None, 1), (1, "read", None, 2)], "valid"),
        ([(0, "write", 1, None), (0, "write", 2, "ERROR: no leader"), (1, "read", None, 1)], "valid"),
        ([(0, "write", 1, "OK"), (0, "write", 2, "stale epoch"), (1, "read", None, 1)], "unknown"),
        ([(0, "write", 1, "stored"), (0, "write", 2, "stored"), (1, "read", None, 1)], "invalid"),
        ([(0, "write", 1, None), (0, "write", 2, "rejected"), (1, "read", None, 2)], "invalid"),
        ([(0, "write", 1, None), (0, "cas", [1, 2], "timeout"), (1, "read", None, 1)], "valid"),
        ([(0, "write", 1, None), (0, "read", None, "request timeout error"), (1, "read", None, 1)], "unknown"),
    ],
)
def test_status_words_determine_outcomes(format: str, done: list[Done], validity: str, tmp_path: Path) -> None:
    file = tmp_path / "history"
    file.write_text(FORMATS[format](done) + "\n")
    assert check(load(file)).validity == validity


def test_status_words_apply_to_mapped_operations(tmp_path: Path) -> None:
    file = tmp_path / "history"
    file.write_text(paired([(0, "store", 1, "OK"), (0, "store", 2, "timeout"), (1, "read", None, 1)]))
    from splitbrain.bench.cli.main import run

    assert run(["check", str(file), "--f", "store=write"]) == 0


def test_inferred_meanings_are_reported(tmp_path: Path) -> None:
    file = tmp_path / "history"
    file.write_text(paired([(0, "write", 1, "OK"), (0, "write", 2, "stale epoch"), (1, "read", None, "(nil)")]))
    history = load(file)
    assert [each.outcome for each in history] == ["ok", "info", "ok"]
    assert str(history.reading) == "--format paired --answers '(nil)=null,OK=ok,stale epoch=info'"
    assert history.warnings[0].startswith("the file does not say what `stale epoch` means for write")


@pytest.mark.parametrize("written", [(1, 2), ("a", "b"), ("1", "2")])
@pytest.mark.parametrize(
    "spelled",
    [
        str,
        repr,
        json.dumps,
        lambda value: repr(str(value).encode()),
        lambda value: list(str(value).encode()),
        lambda value: b64encode(str(value).encode()).decode(),
        lambda value: f"{value}\n",
        lambda value: json.dumps({"key": "x", "value": value}),
    ],
    ids=["str", "repr", "json", "bytes", "numbers", "base64", "line", "body"],
)
def test_responses_may_be_spelled_in_another_way(
    written: tuple[Value, Value], spelled: Callable[[Value], str], tmp_path: Path
) -> None:
    old, new = written
    for last, code in ((new, 0), (old, 1)):
        file = tmp_path / "history.jsonl"
        reads = [(0, "read", None, spelled(value)) for value in (old, last)]
        file.write_text(paired([(0, "write", old, None), reads[0], (0, "write", new, None), reads[1]]))
        assert run(["check", str(file)]) == code


def test_one_response_of_another_type_may_be_a_fault(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "history.jsonl"
    file.write_text(paired([(0, "write", 2, None), (0, "read", None, "2")]))
    assert run(["check", str(file)]) == 2
    assert run(["check", str(file), "--answers", "<all>=value"]) == 1
    assert 'but 2 was written: "2" has a different type' in capsys.readouterr().out


def test_counters_may_return_strings_as_redis_does(tmp_path: Path) -> None:
    file = tmp_path / "history.jsonl"
    for found, code in (("2", 0), ("1", 1)):
        file.write_text(paired([(0, "INCR", None, 1), (1, "INCR", None, 2), (0, "GET", None, found)]))
        assert run(["check", str(file)]) == code


def test_a_key_with_mixed_number_and_string_types(tmp_path: Path) -> None:
    file = tmp_path / "history.jsonl"
    for found, code in (("b", 2), ("a", 1)):
        rows = [("write", 1, "a", None), ("write", 1, "b", None), ("read", "1", None, found)]
        lines = (
            json.dumps(
                {"client": 0, "op": f, "key": key, "in": given, "out": answer, "call": 9 * at, "return": 9 * at + 5}
            )
            for at, (f, key, given, answer) in enumerate(rows)
        )
        file.write_text("\n".join(lines))
        assert run(["check", str(file)]) == code
        assert run(["check", str(file), "--answers", "key:<all>=decoded"]) == code % 2
        assert run(["check", str(file), "--answers", "key:<all>=value"]) == 1
