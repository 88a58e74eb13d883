"""One rule for a last line without a line break, in every format: it never causes a violation, and never hides one."""

import gzip
import io
import json
from collections.abc import Callable, Iterator
from random import Random

import pytest

import splitbrain
from splitbrain.histories import general_reader

Row = dict


def correct_rows(seed: int, count: int = 7, *, are_unique: bool = True) -> list[Row]:
    """Three clients use a register. The rows are in the order of their ends, and a read may precede its write."""
    random = Random(seed)
    rows = []
    for client in range(3):
        end = 1000
        for _ in range(count):
            start = end + random.randint(1, 3)
            end = start + random.choice((2, 5, 12))
            rows.append({"client": client, "op": random.choice(("read", "write")), "start": start, "end": end})
    value = None
    for n, row in enumerate(sorted(rows, key=lambda each: random.uniform(each["start"], each["end"]))):
        if row["op"] == "write" or value is None:
            row["op"], value = "write", 101 + 7 * n if are_unique else random.choice((1, 2, 12))
        row |= {"key": "x", "value": value, "status": "ok", "duration_ns": row["end"] - row["start"]}
    return sorted(rows, key=lambda row: row["end"])


def row(client: int, op: str, value: int | None, start: int) -> Row:
    times = {"start": start, "end": start + 2, "duration_ns": 2}
    return {"client": client, "op": op, "key": "x", "value": value, "status": "ok"} | times


STALE = [row(0, "write", 11, 100), row(0, "write", 12, 110), row(1, "read", 11, 120)]
LATER = [row(n % 2, "write", 20 + n, 130 + 10 * n) for n in range(5)]


def events(rows: list[Row]) -> Iterator[Row]:
    timeline = [(each[time], time == "end", n) for n, each in enumerate(rows) for time in ("start", "end")]
    for time, is_end, n in sorted(timeline):
        client, op, value = (rows[n][name] for name in ("client", "op", "value"))
        kind = "ok" if is_end else "invoke"
        yield {
            "time": time,
            "process": client,
            "type": kind,
            "f": op,
            "value": value if is_end or op != "read" else None,
        }


def as_in_guide(row: Row) -> Row:
    value = {"in": row["value"], "out": None} if row["op"] == "write" else {"in": None, "out": row["value"]}
    return {"client": row["client"], "op": row["op"], "key": "x", **value, "call": row["start"], "return": row["end"]}


def table(columns: str, delimiter: str = ",", end: str = "\n") -> Callable[[list[Row]], str]:
    def text(rows: list[Row]) -> str:
        cells = [["" if each[name] is None else str(each[name]) for name in columns.split()] for each in rows]
        return "".join(delimiter.join(line) + end for line in (columns.split(), *cells))

    return text


def lines(template: str, are_events: bool = False) -> Callable[[list[Row]], str]:
    def text(rows: list[Row]) -> str:
        records = events(rows) if are_events else (each | {"step": each["op"][0]} for each in rows)
        null = "null" if '"' in template else "nil"
        return "".join(template % record + "\n" for record in records).replace("None", null)

    return text


def statements(rows: list[Row]) -> str:
    def cells(each: Row) -> str:
        if each["op"] == "read":
            return f"select v from t where id = 1\t[[{each['value']}]]"
        return f"update t set v = {each['value']} where id = 1\t1"

    setup = "session\tstart\tend\tsql\tresult\n0\t1\t2\tinsert into t (id, v) values (1, 0)\t1\n"
    return setup + "".join(f"{each['client']}\t{each['start']}\t{each['end']}\t{cells(each)}\n" for each in rows)


JSON = '{"client": %(client)s, "op": "%(op)s", "value": %(value)s, "start": %(start)s, "end": %(end)s}'
FORMATS = {
    "JSON Lines": lines(JSON),
    "JSON events": lambda rows: "".join(json.dumps(event) + "\n" for event in events(rows)),
    "JSON in a log": lines("INFO done " + JSON),
    "the guide's JSON": lambda rows: "".join(json.dumps(as_in_guide(each)) + "\n" for each in rows),
    "EDN": lines("{:time %(time)s, :type :%(type)s, :process %(process)s, :f :%(f)s, :value %(value)s}", True),
    "EDN operations": lines("{:client %(client)s, :op :%(op)s, :start %(start)s, :end %(end)s, :value %(value)s}"),
    "history.txt": lines("%(process)s\t:%(type)s\t:%(f)s\t%(value)s", True),
    "jepsen.log": lines("INFO  jepsen.util - %(process)s\t:%(type)s\t:%(f)s\t%(value)s", True),
    "value last": table("client start end op key value"),
    "end last": table("client op key value start end"),
    "start last": table("client op key value end start"),
    "status last": table("client op key value start end status"),
    "duration last": table("client op key value start duration_ns"),
    "key last": table("client start end op value key"),
    "client last": table("start end op key value client"),
    "TSV with CRLF": table("client start end op key value", "\t", "\r\n"),
    "CSV events": lambda rows: table("time process type f value")([*events(rows)]),
    "pairs": lines("client=%(client)s start=%(start)s end=%(end)s op=%(op)s key=x value=%(value)s"),
    "printed": lines("Op(client=%(client)s, start=%(start)s, end=%(end)s, op=%(op)s, value=%(value)s)"),
    "transactions": lines(
        '{"client": %(client)s, "start": %(start)s, "end": %(end)s, "ops": [["%(step)s", 1, %(value)s]]}'
    ),
    "statements": statements,
}
WHOLE = ["JSON Lines", "JSON events", "JSON in a log", "EDN", "EDN operations", "end last", "status last", "printed"]


def cuts(text: str, step: int = 1) -> Iterator[str]:
    """Cut inside the last two lines, from the end. A cut at a line's end leaves a complete file."""
    first = len("".join(text.splitlines(keepends=True)[:-2]))
    inside = [end for end in range(len(text) - 1, first, -1) if not {*text[end - 1 : end + 1]} & {"\r", "\n"}]
    return (text[:end] for end in inside[::step])


@pytest.fixture
def check(tmp_path):
    def check(text: str, **options):
        (tmp_path / "history").write_bytes(text.encode())
        return splitbrain.check(tmp_path / "history", **options)

    check.history = lambda: splitbrain.load(tmp_path / "history")
    return check


def assert_no_cut_is_invalid(check, text: str, step: int = 1) -> None:
    assert check(text)
    for cut in cuts(text, step):
        assert check(cut).grade != "invalid", cut
        assert check.history().warnings, cut


@pytest.mark.parametrize("name", ["value last", "pairs", "history.txt"])
def test_a_cut_value_is_no_violation(check, name):
    text = FORMATS[name]([row(0, "write", 1037, 100), row(1, "read", 1037, 110), row(0, "read", 1037, 120)])
    verdict = check(text[:-3])
    assert verdict.grade == "unknown"
    assert "may be truncated" in verdict.reason
    assert check(text[:-3] + "\n").grade == "invalid"


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_no_cut_makes_a_valid_history_invalid(check, name, share):
    for seed in range(2):
        are_unique = seed % 2 == 0 or name in ("transactions", "statements")
        assert_no_cut_is_invalid(check, FORMATS[name](correct_rows(seed, are_unique=are_unique)), step=round(1 / share))


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_a_read_may_precede_the_cut_record_of_its_write(check, name, share):
    write = row(0, "write", 1037, 125) | {"end": 160, "duration_ns": 35}
    rows = [*STALE[:2], row(1, "read", 12, 120), row(1, "read", 1037, 130), row(1, "read", 1037, 140), write]
    assert_no_cut_is_invalid(check, FORMATS[name](rows), step=round(1 / share))


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in FORMATS if name != "statements"])
def test_an_early_violation_survives_every_cut(check, name, share):
    rows = [*STALE, *(row(n % 2, "write", 20 + n % 50, 130 + 10 * n) for n in range(110))]
    for cut in cuts(FORMATS[name](rows), round(1 / share)):
        assert check(cut).grade == "invalid", cut[-200:]


@pytest.mark.parametrize("name", [name for name in FORMATS if name != "statements"])
def test_a_violation_before_a_last_line_without_a_line_break_stands(check, name):
    assert check(FORMATS[name]([*STALE, LATER[0]]).rstrip()).grade == "invalid"


@pytest.mark.parametrize("name", [*WHOLE, "transactions"])
def test_a_whole_last_line_counts(check, name):
    verdict = check(FORMATS[name](STALE).rstrip())
    assert verdict.grade == "invalid"
    assert check.history().warnings == ()


def test_a_read_in_a_jepsen_log_is_whole_if_no_written_value_continues_it(check):
    assert check(FORMATS["history.txt"](STALE).rstrip()).grade == "invalid"
    assert check(FORMATS["history.txt"]([STALE[0], STALE[1] | {"value": 113}, STALE[2]]).rstrip()).grade == "unknown"


def test_a_weaker_level_needs_no_times_to_keep_its_violation(check):
    rows = [row(0, "write", 11, 1), row(0, "write", 12, 2), row(0, "read", 11, 3), row(1, "read", 12, 4)]
    text = table("client op key value")(rows).rstrip()
    assert check(text, level="sequential").grade == "invalid"
    rows[1]["value"] = 112
    assert check(table("client op key value")(rows[:3]).rstrip(), level="sequential").grade == "unknown"


@pytest.mark.parametrize("name", ["value last", "pairs", "history.txt", "CSV events"])
@pytest.mark.parametrize(
    ("calls", "grade"),
    [
        ("write 10, read 5", "invalid"),
        ("write 57, read 5", "unknown"),
        ("write 57, write 8, read 5", "invalid"),
        ("write 5, write 57, read 5", "unknown"),
        ("inc 30, inc 24, read 5", "unknown"),
        ("inc 30, inc 34, read 5", "invalid"),
        ("enqueue a, enqueue b, dequeue b", "invalid"),
        ("enqueue bc, enqueue b, dequeue b", "unknown"),
    ],
)
def test_a_last_line_is_a_violation_if_every_completion_is_one(check, name, calls, grade):
    rows = [row(n % 2, *call.split(), 100 + 10 * n) for n, call in enumerate(calls.split(", "))]
    assert check(FORMATS[name](rows).rstrip()).grade == grade


def test_a_last_line_may_lack_its_error(check):
    text = "client,start,end,op,value,error\n0,1,2,write,10,\n1,3,4,read,5"
    assert check(text).grade == "unknown"


def test_a_last_line_may_have_a_much_later_end(check):
    text = "client,op,value,start,end\n0,write,1,1,2\n1,read,1,500,600\n0,write,2,3,7"
    assert check(text).grade == "unknown"


def test_a_last_line_may_have_read_a_lost_write_if_reads_precede_their_writes(check):
    rows = [row(1, "read", 11, 101), row(0, "write", 11, 100) | {"end": 110}, row(1, "read", 5, 120)]
    assert check(FORMATS["value last"](rows).rstrip()).grade == "unknown"


def test_a_pass_names_the_ignored_line(check):
    verdict = check(FORMATS["end last"]([*STALE[:2], row(1, "read", 12, 120), LATER[0]])[:-2])
    assert verdict
    assert "line 5 is truncated and was not checked" in verdict.reason


def test_an_error_in_an_earlier_line_stands(check):
    with pytest.raises(splitbrain.HistoryError) as error:
        check(FORMATS["value last"]([STALE[0], STALE[1] | {"end": 105}, *LATER]).rstrip())
    assert error.value.line == 3


def test_a_cut_operation_name_is_no_error(check):
    text = table("client start end value op")([*STALE[:2], row(1, "read", 12, 120), LATER[0]])
    assert check(text[:-3], model="register").grade == "unknown"


@pytest.mark.slow
def test_a_record_of_yaml_is_ignored_as_a_whole(check):
    template = "- client: %(client)s\n  op: %(op)s\n  start: %(start)s\n  end: %(end)s\n  value: %(value)s"
    text = lines(template)([*STALE[:2], row(1, "read", 12, 120), row(1, "read", 12, 130)])
    assert_no_cut_is_invalid(check, text)


def test_a_record_of_yaml_may_end_after_a_quoted_value(check):
    text = '- start: 1\n  end: 2\n  in: 7\n  op: "enqueue"\n  out: null\n'
    text += '- start: 3\n  end: 4\n  in: null\n  op: "dequeue"'
    assert check(text).grade == "unknown"


CUT_READ = FORMATS["value last"]([*STALE[:2], row(1, "read", 12, 120), row(1, "read", 12, 130)])[:-2]


def test_compressed_files_and_standard_input(cli, tmp_path, monkeypatch):
    (tmp_path / "history.gz").write_bytes(gzip.compress(CUT_READ.encode()))
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(CUT_READ.encode())))
    for path in (tmp_path / "history.gz", "-"):
        assert "may be truncated" in cli("check", path, expect=2).stdout


def test_a_loaded_history_and_its_parts(tmp_path):
    other_key = FORMATS["value last"]([each | {"key": "y", "client": 2 + each["client"]} for each in STALE])
    (tmp_path / "history").write_text(other_key + CUT_READ.partition("\n")[2])
    history = splitbrain.load(tmp_path / "history")
    assert splitbrain.check(history.filter(key="x")).grade == "unknown"
    assert splitbrain.check(history.filter(key="x"), f={"write": "write"}).grade == "unknown"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["value last", "pairs", "JSON Lines", "EDN"])
def test_joined_files(cli, tmp_path, name, share):
    def exit_code(*texts: str) -> int:
        for client, text in enumerate(texts):
            (tmp_path / f"{client}.log").write_text(text)
        return cli("check --join", tmp_path).exit_code

    def per_client(rows: list[Row]) -> list[str]:
        return [FORMATS[name]([each for each in rows if each["client"] == client]) for client in range(2)]

    writes = [row(0, "write", 1037 + n, 100 + 20 * n) for n in range(4)]
    writer, reader = per_client([*writes, *(row(1, "read", 1037 + n, 110 + 20 * n) for n in range(4))])
    for cut in cuts(writer, round(1 / share)):
        assert exit_code(cut, reader) in (0, 2), cut
    for cut in cuts(reader, round(1 / share)):
        assert exit_code(writer, cut) in (0, 2), cut
    assert exit_code(*(text.rstrip() for text in per_client([*STALE, *LATER]))) == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", ["JSON Lines", "EDN", "end last", "value last"])
def test_a_cut_file_is_read_natively(tmp_path, monkeypatch, name):
    text = FORMATS[name](correct_rows(0, 40))
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    monkeypatch.setattr(general_reader, "records_in", lambda *_, **__: pytest.fail("the slow reader was used"))
    for lost in range(1, len(text.splitlines()[-1]), 3):
        (tmp_path / "history").write_text(text[:-lost])
        assert len(splitbrain.load(tmp_path / "history")) >= 119
