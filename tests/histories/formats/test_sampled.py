"""The sampled reader against the general reader. It may decline a file, but never read it differently."""

import json
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest
from checker_suite import notations
from checker_suite.clients import Load, records
from general_reading import general_reader_only
from late_mutations import mutate_late_record, use_small_samples
from notations import generate_file
from sampled_reading import facts, is_read_alike

import splitbrain
from splitbrain import HistoryError
from splitbrain.histories import general_reader
from splitbrain.histories.field_mapping import NO_OPTIONS, OWN_MODEL, Options, parse
from splitbrain.histories.formats.detect import detect
from splitbrain.histories.formats.parsers.times import nanoseconds
from splitbrain.histories.formats.sampled import reader
from splitbrain.histories.formats.sampled.scan import NeedsGeneralReaderError, Scan


def jepsen_events(operations):
    """With indices, faults, and values that hold the key."""
    found = [
        {
            "process": it["client"],
            "type": it["event"],
            "f": it["op"],
            "value": [it["key"], it["value"]],
            "at": it["time"],
        }
        for it in notations.events(operations)
    ]
    found.insert(90, {"process": "nemesis", "type": "info", "f": "kill", "value": "n1", "at": found[90]["at"]})
    return [each | {"index": index} for index, each in enumerate(found)]


def events_by_client(operations):
    return sorted(notations.events(operations), key=lambda each: each["client"])


def with_faults(operations):
    """With errors, messages, nodes, times in milliseconds since 1970, and a cas in two fields."""
    for number, each in enumerate(operations):
        record = {
            "thread": f"t{each['client']}",
            "op": each["op"],
            "key": each["key"],
            "node": number % 3,
            "seq": number,
        }
        record |= dict(zip(("old", "new"), each["in"], strict=True)) if each["op"] == "cas" else {"arg": each["in"]}
        record |= {
            "start": 1_767_225_600_000 + each["call"] // 10**6,
            "end": 1_767_225_600_000 + each["return"] // 10**6,
        }
        failure = {"status": "failed", "error": "rejected"} if number % 2 else {"status": "timeout", "end": None}
        yield record | ({"status": "ok", "result": each["out"]} if number % 17 else failure | {"msg": f"try {number}"})


LAYOUTS = (
    *(notations.seconds, notations.with_status, notations.own_names, notations.nested, notations.with_ids),
    *(notations.dates, notations.events, jepsen_events, events_by_client, with_faults),
)
SYNTAXES = (notations.json_lines, notations.json_array, notations.table)


@pytest.fixture
def small_samples(monkeypatch: pytest.MonkeyPatch) -> None:
    use_small_samples(monkeypatch)


def generated(layout: Callable, kind: str = "kv", size: int = 250, seed: int = 1) -> list[dict]:
    return [*layout(records(Load(kind, size, keys=7, clients=4), Random(seed)))]


@pytest.mark.slow_except("events-own")
@pytest.mark.parametrize("options", [NO_OPTIONS, {OWN_MODEL: ""}], ids=["bundled", "own"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_ordinary_files_are_read_natively(layout: Callable, options: Options, small_samples: None) -> None:
    for syntax, kind in zip(SYNTAXES, ("kv", "cas", "unique"), strict=True):
        if (layout, syntax) != (notations.nested, notations.table):
            data = syntax(generated(layout, kind))
            reader.read("file", data, detect("file", data), options)
            assert is_read_alike(data, options)


def before_zero(layout: Callable) -> Callable:
    """The same layout, with a clock that reaches zero during the history."""
    return lambda operations: layout(
        op | {"call": op["call"] - 10**7, "return": op["return"] - 10**7} for op in operations
    )


@pytest.mark.slow
@pytest.mark.parametrize("layout", [notations.seconds, notations.own_names, notations.events, jepsen_events])
def test_negative_times_with_late_irregular_records(layout: Callable, small_samples: None, share: float) -> None:
    def is_taken(layout: Callable, seed: int) -> bool:
        random = Random(seed)
        rows = generated(layout, random.choice(("kv", "cas", "unique")), seed=seed)
        mutate_late_record(random, rows)
        return is_read_alike(random.choice((*SYNTAXES, notations.edn_lines))(rows))

    seeds = range(round(200 * share))
    taken = sum(is_taken(before_zero(layout), seed) for seed in seeds)
    assert taken >= sum(is_taken(layout, seed) for seed in seeds) > 0


@pytest.mark.parametrize("number", [10**18, 2**63 - 1, 10**19, -(10**18)])
def test_a_long_integer_in_edn_keeps_its_value(number: int, small_samples: None) -> None:
    rows = generated(notations.own_names, "unique")
    next(row for row in reversed(rows) if row["result"] is not None)["result"] = number
    assert is_read_alike(notations.edn_lines(rows))


def test_options_and_indented_json(small_samples: None) -> None:
    data = json.dumps(generated(with_faults, "cas"), indent=2).encode()
    assert is_read_alike(data, parse("client=thread+node,call=start:us,return=end:us,none=seq", "failed=info"))


@pytest.mark.slow
@pytest.mark.parametrize("layout", LAYOUTS)
def test_random_late_irregular_records(layout: Callable, small_samples: None, share: float) -> None:
    count, taken = round(300 * share), 0
    for seed in range(count):
        random = Random(f"{layout.__name__} {seed}")
        rows = generated(layout, random.choice(("kv", "cas", "unique", "counter", "set")), seed=seed)
        mutate_late_record(random, rows)
        data = bytearray(random.choice(SYNTAXES)(rows))
        if seed % 6 == 0:
            data[-random.randrange(1, 500)] = random.choice(b'\n\r\t\0\xff ",:.-e0\\{}[]')
        taken += is_read_alike(bytes(data), {OWN_MODEL: ""} if seed % 5 == 0 else NO_OPTIONS)
    assert taken > count / 5


@pytest.mark.slow
@pytest.mark.long
def test_sampled_and_general_readers_agree_on_all_examples(share: float) -> None:
    files = [path.read_bytes() for path in sorted((Path(__file__).parents[1] / "rules").glob("*/*"))]
    files += [generate_file(f"sampled.{number}").text.encode() for number in range(round(2_000 * share))]
    assert sum(map(is_read_alike, files)) > len(files) / 5


def loaded(path: Path) -> object:
    try:
        return facts(splitbrain.load(path))
    except HistoryError as error:
        return str(error)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"status": "meh"}, "what `meh` means"),
        ({"start": 1_767_225_700 * 10**9, "end": 1_767_225_701 * 10**9}, "different units"),
        ({"start": None}, ":4501: the operation has no start time"),
        ({"arg": None}, "f='write', key='k9', input=None"),
        ({"seq": 9000}, "are retries"),
        (None, "line 4501, the last, is truncated"),
    ],
    ids=["status", "unit", "null time", "null value", "repeated id", "truncated"],
)
def test_a_late_irregular_record_in_a_large_file(change: dict | None, expected: str, tmp_path: Path) -> None:
    rows = generated(with_faults, "unique", 4_499)
    write = rows[-1] | {"op": "write", "key": "k9", "arg": 77, "result": None, "seq": 9000}
    data = notations.json_lines([*rows, write, write | {"seq": 9001} | (change or {})])
    assert len(data) > general_reader.MIN_SAMPLED_BYTES
    (path := tmp_path / "history.jsonl").write_bytes(data if change else data[:-20])
    result = loaded(path)
    with general_reader_only():
        assert result == loaded(path)
    assert expected in str(result)


def test_timestamps_are_converted_exactly() -> None:
    random = Random(1)
    times: list[object] = [round(random.random() * 10 ** random.randint(-6, 9), digits % 20) for digits in range(2_000)]
    for _ in range(2_000):
        day = f"{random.randint(1970, 2099)}-{random.randint(1, 12):02}-{random.randint(1, 28):02}"
        ending = random.choice(("", ".5", ",123", ".1234567891")) + random.choice(("", "Z", "+05:30", "-0800"))
        times.append(f"{day}{random.choice('T ')}23:59:{random.randint(0, 60):02}{ending}")
    times += ["2024-02-29T00:00:00Z", "123"]
    scan = Scan(json.dumps([{"t": each} for each in times]).encode(), "", {"t": 10**9})
    assert [*scan.times["t"]] == [nanoseconds(each, 10**9) for each in times]


@pytest.mark.parametrize("time", ['"2023-02-29T00:00:00Z"', '"2024-01-01T24:00:00"', '""', "01", "1.", "1e+99", "true"])
def test_malformed_timestamps_are_left_to_the_general_reader(time: str) -> None:
    with pytest.raises(NeedsGeneralReaderError):
        Scan(f'{{"t": {time}}}'.encode(), "", {"t": 1})


@pytest.mark.slow
@pytest.mark.parametrize("client", ["client", "process"])
def test_faults_and_empty_errors_among_operations_are_read_natively(client: str, small_samples: None) -> None:
    operations = [each | {"error": None} for each in generated(iter, "unique")]
    last = operations[-1]
    operations.append(last | {"client": 9, "op": "write", "in": 10**6, "out": None, "error": ""})
    for position, name in ((0, "kill"), (200, "partition")):
        times = {field: operations[position][field] for field in ("call", "return")}
        operations.insert(position, {"client": "nemesis", "op": name, "in": "n1", **times})
    text = "".join(f"{json.dumps(each)}\n" for each in operations)
    assert is_read_alike(text.replace("client", client).encode())
