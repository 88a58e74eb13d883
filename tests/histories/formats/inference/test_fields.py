"""What the fields of foreign records mean, whatever they are called."""

from typing import Any

import pytest

from splitbrain import History, check
from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.formats.parsers.times import duration_ns, nanoseconds, resolution, unit_of
from splitbrain.histories.formats.parsers.variants import without_variants
from splitbrain.histories.formats.vocabulary import UNITS, known_meaning


def read(*records: dict[str, Any], said: str = "") -> History:
    """The history of these operations, one after the other."""
    return History.from_records([{"start": 9 * at, "end": 9 * at + 5, **each} for at, each in enumerate(records)], said)


@pytest.mark.parametrize(
    "record",
    [
        {"client": 1, "op": "write", "key": "x", "in": 3, "call": 10, "return": 20},
        {"process": 1, "f": "write", "key": "x", "input": 3, "start": 10, "end": 20},
        {"worker_id": 1, "operation": "write", "register": "x", "args": 3, "start_time": 10, "end_time": 20},
        {"ClientId": 1, "Input": {"Op": "write", "Key": "x", "Value": 3}, "Call": 10, "Return": 20},
        {"session": 1, "op": {"type": "write", "k": "x", "arg": 3}, "invoked": 10, "completed": 20},
        {"thread": 1, "type": "write", "key": "x", "payload": 3, "start_ns": 10, "end_ns": 20, "level": "info"},
    ],
)
def test_field_name_synonyms_are_recognized(record: dict[str, Any]) -> None:
    history = History.from_records([record])
    assert [(o.process, o.f, o.key, o.input, o.invoked, o.completed) for o in history] == [(1, "write", "x", 3, 10, 20)]
    assert history.warnings == ()


def test_a_name_has_the_meaning_that_its_values_fit() -> None:
    assert "outcome=result" in str(read({"type": "read", "result": "ok"}).reading)
    assert read({"type": "read", "result": 3})[0].output == 3
    assert read({"type": "cas", "value": [1, 2], "result": False})[0].output is False
    assert read({"op": "write", "value": {"key": 1, "value": 2}})[0].input == 2


def test_a_map_without_known_fields_is_a_value() -> None:
    assert read({"f": "write", "value": {"a": 1, "b": 2}})[0].input == (("a", 1), ("b", 2))


def test_two_fields_that_contradict_each_other_are_ambiguous() -> None:
    records: list[dict[str, Any]] = [{"op": "write", "payload": 3, "argument": 4}, {"op": "read", "result": 3}]
    assert check(read(*records)).reason.startswith("It depends on which field is the input")
    assert check(read(*records, said="input=payload"))
    assert check(read(records[0] | {"argument": 3}, records[1]))


def test_explicit_options_override_inference() -> None:
    record = {"worker": 1, "args": {"value": 3, "other": 4}, "status": "ok", "op": "write"}
    [found] = read(record, said="process=args.other, input=args.value,outcome=status")
    assert (found.process, found.input, found.outcome) == (4, 3, "ok")
    with pytest.raises(
        HistoryError, match=r"--fields input=arg: no record has that field; available fields: .* args\.value"
    ):
        read(record, said="input=arg")
    with pytest.raises(UsageError, match="invalid field mapping 'colour=red'"):
        read(record, said="colour=red")


@pytest.mark.parametrize(
    ("times", "first"),
    [
        ([774134088355, 774152447622], 774134088355),
        ([1, 2], 1),
        ([1.5, 2], 1_500_000_000),
        ([1734463000123, 1734463000125], 1734463000123 * 10**6),
        ([1734463000.25, 1734463001], 1734463000_250000000),
        (["2024-01-01T00:00:00.123456789Z"], 1704067200_123456789),
        (["2024-01-01 02:00:00,5+02:00"], 1704067200_500000000),
        (["2024-01-01 00:00:00.5 +0000 UTC m=+0.1"], 1704067200_500000000),
        (["2024-01-01 12:00:01 AM"], 1704067201_000000000),
        (["2024/1/1 1:00:00 PM"], 1704114000_000000000),
        (["01.01.2024 0:00:00,5"], 1704067200_500000000),
    ],
)
def test_times_of_any_unit(times: list[Any], first: int) -> None:
    assert nanoseconds(times[0], UNITS[unit_of(times)]) == first


@pytest.mark.parametrize(
    ("text", "expected"), [("1.5ms", 1_500_000), ("700µs", 700_000), ("1m2s", 62 * 10**9), ("PT0.5S", 5 * 10**8)]
)
def test_durations_in_words(text: str, expected: int) -> None:
    assert duration_ns(text, 1) == expected
    assert duration_ns("0:01:02.5", 1) == 62_500_000_000
    assert duration_ns(5, 10**6) == 5_000_000


def test_invalid_times_are_rejected() -> None:
    for wrong in ("5/6/2024 12:00", float("nan"), float("inf"), True, "soon", "2024-13-01T00:00:00", 2**70):
        with pytest.raises(HistoryError, match=r"time|month"):
            nanoseconds(wrong, 1)


@pytest.mark.parametrize(
    ("f", "status", "outcome"), [("read", 404, "ok"), ("write", 404, "fail"), ("read", 500, "info")]
)
def test_http_not_found_is_a_response(f: str, status: int, outcome: str) -> None:
    [found] = read({"op": f, "status": status, "value": 0})
    assert (found.outcome, found.output) == (outcome, None)


def test_ok_may_say_whether_anything_was_found() -> None:
    records = {"op": "get", "value": "", "ok": False}, {"op": "put", "value": "a", "ok": False}
    assert "false=info" in str(read(*records).reading)
    got, put = read(*records, said="found=ok")
    assert (got.output, got.outcome, put.outcome) == (None, "ok", "info")


def test_a_compare_and_set_may_name_its_values() -> None:
    assert read({"op": "cas", "value": {"new": 2, "old": 1}})[0].input == (1, 2)


@pytest.mark.parametrize("name", ["table", "bucket", "db"])
def test_equal_keys_in_two_tables_are_two_objects(name: str) -> None:
    records = [{"op": "write", name: table, "key": "a", "value": 1} for table in ("t", "u", "t")]
    assert [each.key for each in read(*records)] == [("t", "a"), ("u", "a"), ("t", "a")]
    assert read(records[0])[0].key == "a"
    assert read(*records, said="key=key")[0].key == "a"


def test_all_null_reads_suggest_an_unrecognized_response_field() -> None:
    records: list[dict[str, Any]] = [{"op": "write", "value": 1}, {"op": "read", "value": None, "seen": 1}]
    assert [read(*records, said=said)[1].output for said in ("", "output=seen", "output=")] == [1, 1, None]


def test_statuses_of_http() -> None:
    assert [known_meaning(code) for code in (201, 412, 408, 503)] == ["ok", "fail", "info", "info"]


@pytest.mark.parametrize(
    "time",
    [
        {"secs": 5, "nanos": 7},
        {"epochSecond": 5, "nano": 7},
        {"tv_sec": 5, "tv_nsec": 7},
        {"$numberLong": "5000000007"},
    ],
)
def test_type_tagged_values(time: dict[str, Any]) -> None:
    assert without_variants({"start": time}) == {"start": 5_000_000_007}


def test_an_empty_start_is_named_with_its_line(tmp_path):
    (tmp_path / "h.csv").write_text("client,op,value,start,end\n1,write,5,1,2\n1,read,5,,4\n1,read,5,5,6\n")
    with pytest.raises(HistoryError, match=r"h\.csv:3: `start` is empty"):
        check(tmp_path / "h.csv", level="causal")


def test_lines_without_times_are_enough_for_a_level_that_uses_none(tmp_path):
    (tmp_path / "h.csv").write_text("client,op,key,value\n1,PUTOBJECT,x,5\n2,GETOBJECT,x,5\n2,GETOBJECT,x,\n")
    assert check(tmp_path / "h.csv", level="causal").validity == "invalid"
    with pytest.raises(HistoryError, match="cannot find a field for the start and end times"):
        check(tmp_path / "h.csv")


@pytest.mark.parametrize(
    ("text", "expected"), [("1m2.25s", 10**7), ("PT2S", 10**9), ("1.5 µs", 100), (".5s", 10**8), ("1e-3s", 10**6)]
)
def test_the_last_digit_of_a_duration_is_its_resolution(text: str, expected: int) -> None:
    assert resolution([text], 1) == expected
