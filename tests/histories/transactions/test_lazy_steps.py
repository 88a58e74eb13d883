"""Files with one record per transaction, whose steps stay undecoded, against the general reader and `assembly.py`."""

import json
import pickle
from pathlib import Path
from random import Random
from typing import Any

import pytest
from general_reading import general_reader_only
from late_mutations import ODD_VALUES, mutate_late_record, use_small_samples
from same_transactions import assert_same_transactions

import splitbrain
from splitbrain import History, HistoryError
from splitbrain.checkers.transactions import steps
from splitbrain.histories import general_reader, store
from splitbrain.histories.formats.rows.lazy_values import LazyValues, lazily_decoded
from splitbrain.histories.formats.rows.plain import NOT_PLAIN, decoded_values
from splitbrain.histories.transactions.step_lists import are_transactions
from splitbrain.histories.transactions.step_objects import with_steps

LAYOUTS = ("guide", "seconds", "outcomes")


@pytest.fixture(autouse=True)
def small_samples(monkeypatch: pytest.MonkeyPatch) -> None:
    use_small_samples(monkeypatch)
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    monkeypatch.setattr("splitbrain.histories.formats.rows.lazy_values._BLOCK_SIZE", 7)


def generated(random: Random, layout: str, size: int = 90) -> list[dict]:
    """Serializable transactions with timeouts. Some of the histories have many equal times."""
    write, spread = random.choice(("append", "w")), random.choice((2, 40))
    state: dict[Any, Any] = {}
    records = []
    for number in range(size):
        requested, results = [], []
        for value in range(10 * number + 2, 10 * number + random.randint(3, 10)):
            key = random.choice((number // 10, f"k{number // 10}"))
            if random.random() < 0.5:
                state[key] = [*state.get(key, []), value] if write == "append" else value
                requested.append([write, key, value])
                results.append([write, key, value])
            else:
                requested.append(["r", key, None])
                results.append(["r", key, state.get(key)])
        time = 100 + number * spread // 4
        times = {"call": time - random.randrange(spread), "return": time + random.randrange(spread)}
        record = {"client": number % 5, "op": "txn", "in": requested, "out": results, **times}
        if layout != "guide":
            record |= {name: 1.7e9 + time / 1e6 for name, time in times.items()}
        if random.random() < 0.05:
            endings = [{"outcome": "info"}, {"outcome": "fail"}] if layout == "outcomes" else [{"return": None}]
            record |= {"out": None} | random.choice(endings)
        records.append({"outcome": "ok", "node": f"n{number % 3}"} | record if layout == "outcomes" else record)
    return records


def mutate_late_steps(random: Random, records: list[dict]) -> None:
    record = random.choice(records[-30:])
    own = record["in" if random.random() < 0.1 else "out"] or record["in"]
    step, other = random.choice(own), random.choice(random.choice(records[-30:])["in"])
    match random.randrange(6):
        case 0:
            step[random.randrange(3)] = random.choice((*ODD_VALUES, "delete", "read", "w", "append"))
        case 1:
            own.remove(step)
        case 2:
            own.append(other)  # Perhaps a repeated write.
        case 3:
            step.append(7) if random.random() < 0.5 else step.pop()
        case 4:
            step[1:] = other[1:]
        case _ if isinstance(step[2], list):
            step[2] = random.choice((step[2][::-1], step[2] * 2, step[2][1:]))
    if own is record["out"] and random.random() < 0.9:  # A response that differs from its request is left to Python.
        record["in"] = [[*step[:2], None] if step[0] == "r" else [*step] for step in own]


def lines(records: list[dict], separators: tuple[str, str] | None = None) -> bytes:
    return "".join(f"{json.dumps(record, separators=separators)}\n" for record in records).encode()


def loaded(data: bytes) -> History | str:
    try:
        return store.load_content("file", data, None, {})
    except HistoryError as error:
        return str(error)


def facts(history: History | str, *, is_paired: bool) -> object:
    """`repr` tells 1 from true."""
    if isinstance(history, str):
        return history
    reading: Any = history.reading
    if is_paired:  # The native reader reports the format's fixed mapping, and the general reader an inferred one.
        reading = reading.questions, reading.answers, reading.records
    about = reading, history.warnings, history.labels.clients, history.coarse, history.nemesis, history.initial
    return [*about, are_transactions(history), *map(repr, history)]


def is_converted_natively(data: bytes) -> bool:
    """Whether the steps take the fast path. In any case, the results must be those of the Python code."""
    history = loaded(data)
    with general_reader_only():
        expected = loaded(data)
    is_paired = isinstance(history, History) and history.reading.format == "paired"
    assert facts(history, is_paired=is_paired) == facts(expected, is_paired=is_paired)
    if isinstance(history, str) or isinstance(expected, str):
        return False
    assert not isinstance(expected.columns.values, LazyValues)
    found = steps._assembled_natively(history)
    if found is not None:
        wanted = steps.transactions_of(expected)
        assert_same_transactions(found, wanted)
        assert (found.coarse, found.expanded, found.items) == (wanted.coarse, wanted.expanded, wanted.items)
        assert found.unawaited == wanted.unawaited
    return found is not None


@pytest.mark.parametrize("layout", LAYOUTS)
def test_ordinary_files_take_the_fast_path(layout: str) -> None:
    for seed, separators in enumerate((None, (",", ":"), (" , ", " : "))):
        assert is_converted_natively(lines(generated(Random(seed), layout), separators))


@pytest.mark.slow
@pytest.mark.parametrize("layout", LAYOUTS)
def test_odd_records_and_steps(layout: str, share: float) -> None:
    count, taken = round(200 * share), 0
    for seed in range(count):
        random = Random(f"{layout} {seed}")
        records = generated(random, layout)
        (mutate_late_steps if seed % 3 else mutate_late_record)(random, records)
        data = bytearray(lines(records))
        if seed % 7 == 0:
            data[-random.randrange(1, 500)] = random.choice(b'\n\t\0\xff ",:.-e0\\{}[]')
        taken += is_converted_natively(bytes(data))
    assert count / 5 < taken < count


@pytest.mark.parametrize(
    "value",
    [
        *('[["r","x",01]]', '[["r","x",1,]]', '[["r","x",1],]', '[["r" "x" 1]]', '[["r","x",[1 2]]]', '[["r",x,1]]'),
        *('[["r","x",1e999]]', '[["r","x",{}]]', '[["w","x",null]]', '[["r","\\u0078",-0]]', '[ ["r","x",[ ]] ]'),
        *('[["r","a]",-0]]', '[["r","é",1]]', '[["r","x",12345678901234567890]]', '[["r","x",nul]]', '[["r","x",-]]'),
    ],
)
def test_values_are_decoded_or_rejected_as_usual(value: str) -> None:
    def result(decode: Any) -> object:
        try:
            values = decode(f'[null,"txn",[["w","x",1]],{value}]'.encode())
        except NOT_PLAIN as error:
            return type(error)
        return repr([[*values], values[-1], values[1:3]])

    assert result(lazily_decoded) == result(decoded_values)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_violation_is_found_in_a_pickled_copy(layout: str, tmp_path: Path) -> None:
    records = generated(Random(1), layout)
    record = next(record for record in records[60:] if record["out"])
    for field, value in (("in", None), ("out", [99_999])):
        record[field].append(["r", "other", value])
    (path := tmp_path / "history.jsonl").write_bytes(lines(records))
    history = pickle.loads(pickle.dumps(splitbrain.load(path)))
    assert steps._assembled_natively(history) is not None
    assert splitbrain.check(history).validity is splitbrain.Validity.INVALID


def test_only_files_with_usual_first_records_are_never_rewritten() -> None:
    usual = {"client": 0, "op": "txn", "in": [["r", "x", None]], "out": [["r", "x", 1]], "call": 1, "return": 2}
    assert with_steps(lines([usual] * 2)) is None
    assert with_steps(lines([usual | {"reads": {"x": 1}}] * 2))
    assert with_steps(lines([usual | {"in": None, "out": [{"f": "r", "k": "x", "v": 1}]}] * 2))
