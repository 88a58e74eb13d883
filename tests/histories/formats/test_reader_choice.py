"""Whichever reader takes a file, the result is that of the Python reader, for short and for long files."""

import json
from collections.abc import Callable, Iterator
from itertools import product
from pathlib import Path
from random import Random

import pytest
from checker_suite.notations import Record, edn_lines, json_lines
from general_reading import general_reader_only
from late_mutations import mutate_late_record, use_small_samples
from msgspec.structs import replace
from unusual_lines import CASES, events, registers, transactions

import splitbrain
from splitbrain import HistoryError, Operation
from splitbrain.histories import general_reader
from splitbrain.histories.formats.rows import plain
from splitbrain.histories.formats.sampled import scan
from splitbrain.histories.formats.vocabulary import is_blank
from splitbrain.histories.store import load_bytes
from splitbrain.histories.transactions import reader as transaction_reader

EXTRA_NAMES = ("meta", "tags", "debug", "timeout", "cached", "retries", "note", "extra")
EXTRA_VALUES = (("ok", "failed"), ("ok", "timeout"), (200, 503), (False, True), ("ci", "ci"))
"""An extra field's value in ordinary records, and in the last write."""


@pytest.fixture
def short_files_are_sampled(monkeypatch: pytest.MonkeyPatch) -> None:
    use_small_samples(monkeypatch)
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 2_000)


@pytest.fixture
def python_reads(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Gets an entry whenever Python parses a whole file outside of `general_reader_only`."""
    names = []
    records_in, native_read = general_reader.records_in, plain.read

    def recording(name: str, *arguments, **options):
        if plain.read is native_read:
            names.append(name)
        return records_in(name, *arguments, **options)

    monkeypatch.setattr(general_reader, "records_in", recording)
    return names


def loaded(data: bytes) -> list[object]:
    """The error, or the warnings, questions, faults, lines and operations. `repr` tells 1 from true."""
    try:
        history = load_bytes("file", data, None, {})
    except HistoryError as error:
        return [str(error)]
    about = history.warnings, history.reading.questions, history.initial, history.nemesis, history.columns.lines
    return [*about, *map(described, history)]


def described(operation: Operation) -> str:
    """An error that says nothing is kept by the fixed native readers, and dropped by the others."""
    is_empty = is_blank(operation.error) or operation.error in ("ok", "OK", "[]", "0", "false")
    return repr(replace(operation, error=None) if is_empty else operation)


def assert_readers_agree(data: bytes) -> None:
    natively = loaded(data)
    with general_reader_only():
        assert natively == loaded(data)


def alternating(length: int, name: str, values: tuple, is_applied: bool) -> list[Record]:
    """Writes alternate with reads. `is_applied` says whether the final read sees the last write."""
    rows = []
    for value in range(1, length // 2 + 1):
        rows += [{"client": 0, "op": "write", "in": value}, {"client": 1, "op": "read", "out": value}]
    for index, row in enumerate(rows):
        row |= {"call": 10 * index + 1, "return": 10 * index + 5, name: values[0]}
    rows[-2][name] = values[1]
    rows[-1]["out"] -= not is_applied
    return rows


def as_events(rows: list[Record], *, are_transactions: bool = False) -> Iterator[Record]:
    """The completions get the extra field, which is the last one."""
    for row in rows:
        request, response = row.get("in"), row.get("in", row.get("out"))
        if are_transactions:
            request, response = ([[row["op"][0], "x", value]] for value in (request, response))
        shared = {"process": row["client"], "f": "txn" if are_transactions else row["op"]}
        name = [*row][-1]
        yield shared | {"type": "invoke", "value": request, "time": row["call"]}
        yield shared | {"type": "ok", "value": response, "time": row["return"], name: row[name]}


NOTATIONS: dict[str, Callable[[list[Record]], bytes]] = {
    "paired": json_lines,
    "elle": lambda rows: json_lines(as_events(rows)),
    "edn": lambda rows: edn_lines(as_events(rows)),
    "json-transactions": lambda rows: json_lines(as_events(rows, are_transactions=True)),
    "edn-transactions": lambda rows: edn_lines(as_events(rows, are_transactions=True)),
}


@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("name", NOTATIONS)
def test_the_comparisons_do_not_use_a_native_reader(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    data = NOTATIONS[name](alternating(100, "env", ("ci", "ci"), True))
    monkeypatch.setattr(plain, "_reader", None)
    monkeypatch.setattr(scan, "_reader", None)
    monkeypatch.setattr(transaction_reader, "_plain", None)
    with general_reader_only():
        assert len(load_bytes("file", data, None, {})) == 100


def verdicts(path: Path, notation: str, lengths: tuple[int, ...], case: tuple) -> set[str]:
    found = set()
    for length in lengths:
        path.write_bytes(NOTATIONS[notation](alternating(length, *case)))
        found.add(splitbrain.check(path).validity)
        with general_reader_only():
            found.add(splitbrain.check(path).validity)
    return found


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.filterwarnings("ignore")
@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("notation", NOTATIONS)
def test_the_verdict_depends_on_neither_the_reader_nor_the_length(notation: str, tmp_path: Path, share: float) -> None:
    cases = [*product(EXTRA_NAMES, EXTRA_VALUES, (True, False))]
    count = len(cases) if notation == "paired" else round(share * len(cases))
    results = {
        case: verdicts(tmp_path / "h", notation, (6, 100), case) for case in Random(notation).sample(cases, count)
    }
    assert {case: found for case, found in results.items() if len(found) > 1} == {}


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("notation", NOTATIONS)
def test_a_late_status_counts_in_a_long_file(notation: str, tmp_path: Path) -> None:
    assert len(verdicts(tmp_path / "h", notation, (6, 7_000), ("meta", ("ok", "timeout"), False))) == 1
    assert (tmp_path / "h").stat().st_size > general_reader.MIN_SAMPLED_BYTES


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("notation", NOTATIONS)
@pytest.mark.parametrize(("is_applied", "verdict"), [(True, "valid"), (False, "invalid")])
def test_a_constant_field_keeps_the_verdict(notation: str, is_applied: bool, verdict: str, tmp_path: Path) -> None:
    assert verdicts(tmp_path / "h", notation, (6,), ("env", ("ci", "ci"), is_applied)) == {verdict}


@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("name", [name for name, case in CASES.items() if not case.with_report])
def test_the_benchmark_files_are_read_natively(name: str, python_reads: list[str]) -> None:
    assert_readers_agree(CASES[name].content(420))
    assert not python_reads


@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("syntax", [json_lines, edn_lines])
@pytest.mark.parametrize("field", ["f", "time", "index", "process", "type", "value"])
def test_transactions_that_lack_a_field(syntax: Callable, field: str) -> None:
    rows = (row | {"env": "ci"} for row in events(transactions(80)))
    assert_readers_agree(syntax({name: value for name, value in row.items() if name != field} for row in rows))


LINES = json_lines(registers(60))
ARRAY = json.dumps(registers(60), indent=1).encode()
ANONYMOUS = ARRAY.replace(b"client", b"n")


@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize(
    ("data", "is_native"),
    [
        pytest.param(LINES + b"--- PASS: TestKv (1.2s)\nPASS\n\nok  \tkv\t1.3s\n", True, id="footer"),
        pytest.param(LINES + b"PASS", False, id="footer without a newline"),
        pytest.param(LINES + b"PASS\nclient=1 op=read key=0 value=5 start=7 end=9\n", False, id="record in a footer"),
        pytest.param(LINES[:-9] + b"\nPASS\n", False, id="truncated before a footer"),
        pytest.param(b'{"name": "kv",\n"run": {"history": %s}, "nodes": [{"id": 1}]}' % ARRAY, True, id="wrapper"),
        pytest.param(b'{"history": %s, "initial": 5}' % ARRAY, False, id="wrapper with an initial value"),
        pytest.param(b'{"c1": %s, "c2": %s}' % (ANONYMOUS, ANONYMOUS), False, id="two lists"),
        pytest.param(b"[" + edn_lines(events(registers(60)))[:-9], False, id="truncated vector"),
    ],
)
def test_text_around_the_records(data: bytes, is_native: bool, python_reads: list[str]) -> None:
    assert_readers_agree(data)
    assert is_native == (not python_reads)


@pytest.mark.slow
@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("syntax", [json_lines, edn_lines])
@pytest.mark.parametrize("rows", [registers(30), events(registers(15)), events(transactions(20))])
def test_truncation_anywhere_in_the_last_line(syntax: Callable, rows: list[Record], share: float) -> None:
    for lost in range(1, len(syntax(rows[-1:])), round(1 / share)):
        assert_readers_agree(syntax(rows)[:-lost])


@pytest.mark.parametrize("extra", [b":took 3", b":debug {:key 9, :value 3}", b":etcd {:key 9, :ok false}"])
def test_an_ignored_field_does_not_change_how_jepsen_is_read(extra: bytes) -> None:
    data = edn_lines(events(registers(20))).replace(b"}", b", :output 7}").replace(b"nil], :output 7", b"nil]")
    assert loaded(data.replace(b":type :ok", b":type :ok, " + extra)) == loaded(data)


FORMS = (
    *(b"#{2 1}", b'#inst "2024"', b"{0 10, 1 5}", b'{"a" {:b [{:c 1}]}}', b"{[1] 2}", b"#:a{:b 1}", b"{:a 1 :a 2}"),
    *(
        b"null",
        b"1N",
        b"1/3",
        b"1e3",
        b"##NaN",
        b"\\}",
        b"#_1 2",
        b'"\\u00e9\n"',
        b"(1 2]",
        b"1 ;}\n",
        b"{}",
        b"{+1 2}",
    ),
    *(b'{"a":[{"b":"}"}]}', b"[{]}", b'"nemesis"', b":nemesis"),
)


def mutated(random: Random, syntax: Callable) -> bytes:
    """Jepsen's events with an extra field and a fault, and one late change to a record, a value or a byte."""
    rows = events(transactions(200) if random.random() < 0.2 else registers(50))
    extra = random.choice(({"status": 200}, {"debug": {"node": "n1", "tries": [1]}}, {"error": {"code": 5}, "env": 2}))
    rows = json.loads(json.dumps([row | extra if row["type"] == "ok" else row for row in rows]))
    fault = {"process": "nemesis", "type": "info", "f": "start", "value": {"n1": [{"cut": "n2"}]}}
    rows.insert(-2, rows[-2] | fault)
    if random.random() < 0.3:
        rows = [{name: value for name, value in row.items() if name != "index"} for row in rows]
    match random.randrange(3):
        case 0:
            mutate_late_record(random, rows)
            return syntax(rows)
        case 1:
            row = random.choice(rows[-8:])
            row[random.choice(("value", "error", "debug", random.choice([*row])))] = "<form>"
            return syntax(rows).replace(b'"<form>"', random.choice(FORMS))
        case _:
            data = bytearray(syntax(rows))
            data[-random.randrange(1, 500)] = random.choice(b'\n\r\t\0\xff ",:;#.-e0\\{}[]()')
            return bytes(data)


@pytest.mark.slow
@pytest.mark.usefixtures("short_files_are_sampled")
@pytest.mark.parametrize("syntax", [json_lines, edn_lines])
def test_seeded_mutations(syntax: Callable, python_reads: list[str], share: float) -> None:
    count = round(600 * share)
    for seed in range(count):
        assert_readers_agree(mutated(Random(seed), syntax))
    assert len(python_reads) < count * 3 / 4
