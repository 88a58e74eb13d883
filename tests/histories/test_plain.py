"""What native code reads of a file is what is read without it, and whatever it does not read is read without it."""

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

import pytest
from fuzz import OURS, damaged
from general_reading import general_reader_only
from hypothesis import given
from samples.drawn import histories

from splitbrain.errors import HistoryError
from splitbrain.histories import general_reader
from splitbrain.histories.columns import Columns
from splitbrain.histories.formats import jsonl
from splitbrain.histories.formats.known_formats import read_natively
from splitbrain.histories.formats.rows import plain
from splitbrain.histories.history import History

HEADER = '{"format":"splitbrain","version":1}\n'
INVOKE = '{"type":"invoke","operation":0,"process":0,"time":5,"f":"write","key":"x","input":1}\n'
OK = '{"type":"ok","operation":0,"process":0,"time":6}\n'
PLAIN = HEADER + INVOKE + OK
LONGER = (
    PLAIN
    + """{"type":"invoke","operation":1,"process":0,"time":7,"f":"cas","key":["x",2],"input":[1,5],"node":"s1"}
{"type":"invoke","operation":2,"process":1,"time":8,"f":"read","key":"x"}
{"type":"nemesis","what":"start","time":9,"unit":0,"fault":"kill","targets":["s1"]}
{"type":"ok","operation":1,"process":0,"time":9,"output":true}
{"type":"info","operation":2,"process":1,"time":10,"error":"deadline"}
{"type":"invoke","operation":3,"process":2,"time":11,"f":"write","key":3,"input":"a\\n"}
{"type":"fail","operation":3,"process":2,"time":12,"error":"refused"}
"""
)


def read(text: str | bytes, format: str = "splitbrain") -> str:
    """The history, or what is wrong, and the values with their types."""
    try:
        history = general_reader.read("h", text.encode() if isinstance(text, str) else text, format, {})
        return repr((history.operations, history.nemesis, history.warnings, history.coarse))
    except HistoryError as error:
        return str(error)


def read_with_both(text: str | bytes, format: str = "splitbrain") -> tuple[str, str]:
    """What becomes of the file with and without the native readers."""
    with_native = read(text, format)
    with general_reader_only():
        return with_native, read(text, format)


def is_plain(text: str | bytes) -> bool:
    data = text.encode() if isinstance(text, str) else text
    return plain.read_ours(data, data.index(b"\n") + 1) is not None


@pytest.mark.slow
@given(histories())
def test_columns_hold_the_operations(history: History) -> None:
    columns = Columns.of(history.operations)
    assert repr(tuple(columns.operations())) == repr(history.operations)
    assert columns.counts() == history.counts
    assert History.from_columns(columns, history.nemesis, history.warnings) == history


@pytest.mark.slow
@given(histories())
def test_recorder_output_is_read_natively(history: History) -> None:
    written = jsonl.write(history)
    assert is_plain(written)
    one, other = read_with_both(written)
    assert one == other


@pytest.mark.slow_except("12345678-1000")
@pytest.mark.parametrize("stride", [1, 2, 10, 16, 1000, 1024, 65536])
@pytest.mark.parametrize("first", [1, 10**6, 10**7, 12_345_678, 10**12, 10**18])
def test_evenly_spaced_values_are_read_natively(first: int, stride: int) -> None:
    """Native code gives up on values that share a place in its table, and reading takes ten times as long then."""
    written = (
        f"{INVOKE}{OK}".replace('"operation":0', f'"operation":{number}').replace('"input":1', f'"input":{value}')
        for number, value in enumerate(range(first, first + 20_000 * stride, stride))
    )
    assert is_plain(HEADER + "".join(written))


@pytest.mark.slow
def test_both_readers_agree_on_damaged_files() -> None:
    random = Random(1)
    samples = [OURS.encode(), PLAIN.encode(), LONGER.encode()]
    for _ in range(3000):
        data = damaged(random, samples)
        one, other = read_with_both(data)
        assert one == other, data


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("", ""),
        ('"input":1', '"input":[1,[2.50,"]"]]'),
        ('"input":1', '"input":"\\u0061\\"b"'),
        ('"input":1', '"input":-0.0'),
        ('"input":1', '"input": null , "node" : "s1"'),
        ('"key":"x",', ""),
        ('"x"', '[1,"ä"]'),
        ("\n", "\r\n"),
        ("\n", "\n\n \t\n"),
        (OK, ""),
        (OK, OK.replace("ok", "info").replace('"time"', '"error":"timeout","time"')),
        (OK, '{"type":"nemesis","what":"heal","time":6}\n' + OK),
        ('"time":5', '"time":-9223372036854775807'),
        ('"type":"invoke","operation":0', '"operation":0,"type":"invoke"'),
    ],
)
def test_both_readers_agree_on_plain_files(old: str, new: str) -> None:
    text = PLAIN.replace(old, new)
    assert is_plain(text)
    one, other = read_with_both(text)
    assert one == other
    assert one.startswith("((Operation(")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('"input":1', '"input":{"a":1}'),
        ('"input":1', '"input":NaN'),
        ('"input":1', '"input":1e999'),
        ('"input":1', f'"input":{"[" * 200}{"]" * 200}'),
        ('"input":1', '"input":01'),
        ('"input":1', '"input":[1,]'),
        ('"input":1', '"input":"\x00"'),
        ('"input":1', '"input":1,"input":1'),
        ('"input":1', '"input":1,"output":1'),
        ('"input":1', '"input":1,"colour":1'),
        ('"key":"x"', '"key":1.5'),
        ('"key":"x"', '"key":[true]'),
        ('"f":"write"', '"f":1'),
        ('"f":"write",', ""),
        ('"time":5', '"time":5.0'),
        ('"time":5', '"time":-0'),
        ('"time":5', '"time":7'),
        ('"time":5', '"time":9223372036854775808'),
        ('"process":0', '"process":-1'),
        ('"process":0,"time":6', '"process":1,"time":6'),
        ('"operation":0', '"operation":1'),
        ("ok", "done"),
        (OK, OK + OK),
        (INVOKE, INVOKE + INVOKE),
        (INVOKE, ""),
        ("}\n", "},\n"),
        ('"x"', '"x'),
        (OK, OK[:-3]),
        (OK, OK + '{"type":"nemesis","what":"heal","time":6,"unit":"one"}\n'),
    ],
)
def test_other_files_fall_back_to_the_python_reader(old: str, new: str) -> None:
    text = PLAIN.replace(old, new)
    assert text != PLAIN
    if "unit" not in new:  # a line about something else is looked at later
        assert not is_plain(text)
    one, other = read_with_both(text)
    assert one == other


def recorded_events(random: Random) -> str:
    """What a recorder of events may write, with processes that go on after anything, and every kind of answer."""
    lines: list[dict[str, object]] = []
    open_: dict[int, dict[str, object]] = {}
    waiting: list[dict[str, object]] = []
    for time in range(random.randint(1, 30)):
        process = random.choice((0, 1, 2, -7, 40))
        if random.random() < 0.05:
            lines.append(
                {"process": "nemesis", "type": "fault", "f": random.choice(("kill-x", "restart-x")), "t": time}
            )
        elif random.random() < 0.05:
            lines.append({"process": process, "type": "connect-error", "t": time, "error": "refused"})
        elif waiting or (process in open_ and random.random() < 0.9):
            is_waiting = process not in open_ or (waiting and random.random() < 0.5)
            asked = waiting.pop() if is_waiting else open_.pop(process)
            value = _random_response(random, str(asked["f"]), asked["value"])
            kind = random.choice(("ok", "ok", "ok", "info", "fail"))
            lines.append(asked | {"type": kind, "t": time, "value": value, "error": random.choice((None, "why"))})
            if random.random() < 0.2:
                del lines[-1]["f"], lines[-1]["key"]
        else:
            asked = _random_request(random, ("process", "f", "key", "value", "node"), process)
            if process in open_ and random.random() < 0.5:  # which another process of the same number goes on with
                waiting.append(open_[process])
            open_[process] = asked
            lines.append(asked | {"type": "invoke", "t": time})
    return "".join(json.dumps(line) + "\n" for line in lines)


def recorded_pairs(random: Random) -> str:
    """What a recorder of pairs may write, some of them at the same time, in the order in which they returned."""
    lines: list[dict[str, object]] = []
    began, tied, with_output = (
        random.choice((0, 0, 0, 1_700_000_000_000)),
        random.choice((0.3, 1)),
        random.choice((1, 0.8)),
    )
    traced = random.choice((0, 0, 0, 0.5, 1))  # A field of some operations may matter: then Python reads the file.
    for _ in range(random.randint(1, 15)):
        row = _random_request(random, ("client", "op", "key", "in", "node"), random.choice((0, 1, 2, -7)))
        call = began + (random.randint(0, 40) if random.random() < tied else random.randint(0, 10**7))
        end = call + random.choice((0, 1, 5, 10**6))
        row |= {"call": call, "return": random.choice((None, *[end] * 12, 0, -1, 2**63 - 1))}
        if random.random() < 0.05:
            del row["return"]
        if random.random() < with_output:
            row["out"] = _random_response(random, str(row["op"]), row["in"])
        lines.append(row | ({"trace": "blue"} if random.random() < traced else {}))
    return "".join(json.dumps(line) + "\n" for line in lines)


def _random_request(random: Random, names: Sequence[str], process: int) -> dict[str, object]:
    f = random.choice(("read", "write", "cas", "append", "add"))
    given = {"read": None, "cas": [random.randint(0, 2), 5]}.get(f, random.choice((1, 1.0, True, "a", [1])))
    values = (process, f, random.choice(("x", 3, ["y", 1], None)), given, random.choice((None, 2, "n1")))
    return dict(zip(names, values, strict=True))


def _random_response(random: Random, f: str, given: object) -> object:
    if f == "cas":
        return random.choice((True, False, given)) if random.random() < 0.98 else 7
    return random.choice((given, given, None, 1, 1.0, "b"))


@pytest.mark.parametrize(("format", "recorded"), [("events", recorded_events), ("paired", recorded_pairs)])
@pytest.mark.slow
@pytest.mark.long
def test_both_readers_agree_on_foreign_formats(format: str, recorded: Callable[[Random], str], share: float) -> None:
    random = Random(1)
    loaded = plain_ones = 0
    for _ in range(int(2000 * share)):
        data = recorded(random).encode()
        if random.random() < 0.3:
            data = damaged(random, [data])
        one, other = read_with_both(data, format)
        assert one == other, data
        loaded += one.startswith("((Operation(")
        plain_ones += bool(data) and read_natively(data, format) is not None
    assert loaded > 500 * share
    assert plain_ones > 500 * share


@pytest.mark.slow
@pytest.mark.long
def test_recorded_files_are_read_natively(recordings: Path) -> None:
    for path in recordings.glob("*.jsonl"):
        data = path.read_bytes()
        format = "events" if path.name.endswith(".events.jsonl") else "paired"
        assert read_natively(data, format) is not None, path
        one, other = read_with_both(data, format)
        assert one == other, path


def test_both_readers_agree_on_overlapping_operations_of_one_process() -> None:
    events_in = [("invoke", "write", 1), ("invoke", "read", None), ("ok", "write", 1), ("ok", "read", 1)]
    rows = [{"process": 0, "type": kind, "f": f, "value": value, "t": 5} for kind, f, value in events_in]
    data = "".join(json.dumps(row) + "\n" for row in rows).encode()
    assert read_natively(data, "events") is not None
    one, other = read_with_both(data, "events")
    assert one == other


@pytest.mark.parametrize(
    "times",
    [
        pytest.param([(0, 2, 9), (0, 8, 12), (1, 3, 5)], id="one operation while its process has another one open"),
        pytest.param([(0, 2, 9), (0, 9, 12), (1, 3, 5)], id="a process that returns and calls at one time"),
        pytest.param([(0, 2, 9), (0, 9, 12), (1, 3, 9), (1, 9, 9)], id="two that do so at the same time"),
        pytest.param([(0, 2, None), (0, 9, 12)], id="an operation without an answer"),
        pytest.param([(0, 2, 2**63 - 1), (0, 9, 12)], id="the largest number for one"),
        pytest.param([(0, 1_700_000_000_000, 1_700_000_000_009), (1, 1_700_000_000_003, -1)], id="milliseconds"),
    ],
)
def test_unusual_times_are_read_natively(times: Sequence[tuple[int, int, int | None]]) -> None:
    rows = [
        {"client": client, "op": "write", "key": "x", "in": value, "out": None, "call": call, "return": end}
        for value, (client, call, end) in enumerate(times)
    ]
    data = "".join(json.dumps(row) + "\n" for row in rows).encode()
    assert read_natively(data, "paired") is not None
    one, other = read_with_both(data, "paired")
    assert one == other


def test_many_distinct_values_are_read_natively() -> None:
    """More than the table of texts has room for at first, and many of them alike."""
    lines = [
        f'{{"type":"invoke","operation":{n},"process":{n},"time":5,"f":"write","key":{n % 7},"input":"{n:020x}"}}\n'
        for n in range(20_000)
    ]
    data = (HEADER + "".join(lines)).encode()
    assert is_plain(data)
    assert [operation.input for operation in jsonl.read("h", data)] == [f"{n:020x}" for n in range(20_000)]


def test_operations_are_created_lazily(tmp_path: Path) -> None:
    history = jsonl.read("h", PLAIN.encode())
    assert len(history) == 1
    assert history.counts == {("write", "ok"): 1}
    assert "operations" not in vars(history)
    assert history.operations[0].input == 1
    assert history == History.from_events(history.events())
    assert hash(history) == hash(History(history.operations))


@pytest.mark.parametrize("named", [{}, {"f": "read"}])
def test_an_info_completes_the_second_of_two_open_operations(named) -> None:
    write = {"f": "write", "value": 1}
    rows = [
        {"type": "invoke", **write},
        {"type": "invoke", "f": "read"},
        {"type": "ok", **write},
        {"type": "info", **named},
    ]
    lines = (json.dumps({"process": 0, "value": None, "t": time} | row) + "\n" for time, row in enumerate(rows))
    one, other = read_with_both("".join(lines), "events")
    assert one == other
    assert "completed=3" in other
