"""A guess is tried both ways, and an export keeps the verdict open if it decides."""

import json

import pytest
from ambiguity import alternatives
from damaged_histories import FORMATS, Call

import splitbrain
from splitbrain import History, HistoryError
from splitbrain.histories import general_reader

HEADER = "client,op,key,value,start,end"


def table(calls: str, separator: str = ",") -> str:
    """The table of calls such as `write,x,1;read,x,1`."""
    rows = [f"{n % 2},{call},{10 * n},{10 * n + 1}" for n, call in enumerate(calls.split(";"))]
    return "".join(f"{row}\n" for row in (HEADER, *rows)).replace(",", separator)


@pytest.fixture
def load(tmp_path):
    def load(text: str, **options) -> History:
        (tmp_path / "history").write_text(text)
        return splitbrain.load(tmp_path / "history", **options)

    return load


@pytest.mark.parametrize("is_large", [False, True])
@pytest.mark.parametrize("separator", [",", "\t", ", ", ";"])
@pytest.mark.parametrize(
    ("calls", "trimmed", "kept"),
    [
        ("write,x,a ;write,x,a;read,x,a ", "valid", "invalid"),
        ("write,x, a;write,x,a;read,x, a", "valid", "invalid"),
        ("write,x,5 ;write,x,5;read,x,5 ", "valid", "invalid"),
        ("write,x,1;write,x ,2;read,x,1", "invalid", "valid"),
        ("append,x,a ;append,x,b;get,x,a b", "invalid", "valid"),
    ],
)
def test_outer_spaces_may_belong_to_a_cell(load, monkeypatch, calls, trimmed, kept, separator, is_large):
    if is_large:
        monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    found = alternatives(load(table(calls, separator)))
    assert found == {"--answers '<spaces>=null'": trimmed, "--answers '<spaces>=value'": kept}


PLAIN = table("write,x,a;write,x,bcd;read,x,bcd")
IN_AND_OUT = "client,op,start,end,in,out\n0,write,1,2,a,\n1,read,3,4,,a\n"


@pytest.mark.parametrize(
    "text",
    [
        PLAIN.replace(",", ", "),
        PLAIN.replace(",", " , "),
        PLAIN.replace(",", ", ").replace(HEADER.replace(",", ", "), HEADER),
        "".join(",".join(cell.ljust(5) for cell in line.split(",")) + "\n" for line in PLAIN.splitlines()),
        "".join(",".join(cell.rjust(7) for cell in line.split(",")) + "\n" for line in PLAIN.splitlines()),
        IN_AND_OUT.replace("\n", " \n"),
        table('write,x,"a ";read,x,"a "'),
    ],
)
def test_padding_needs_no_question(load, text):
    history = load(text)
    assert not history.reading.questions
    assert splitbrain.check(history)


@pytest.mark.parametrize(
    ("calls", "grade"),
    [
        ("put a; get a; get a", "unknown"),
        ("put a; put b; get a; get b", "unknown"),
        ("put a; get a; put b; get b", "valid"),
        ("put a; put b; get b; get b", "valid"),
        ("put a; put b; get a; get a", "invalid"),
    ],
)
def test_put_and_get_without_a_key_may_use_a_queue(calls, grade):
    pairs = enumerate(map(str.split, calls.split("; ")))
    records = [{"client": 0, "op": op, "value": value, "start": 2 * n, "end": 2 * n + 1} for n, (op, value) in pairs]
    assert splitbrain.check(records).grade == grade
    if grade == "unknown":
        assert splitbrain.check(records, "queue").grade != splitbrain.check(records, "kv").grade


def test_a_free_lock_that_is_never_granted(load):
    text = "client,op,status,start,end\n0,acquire,ok,1,2\n0,release,ok,3,4\n1,acquire,busy,5,6\n"
    assert [*alternatives(load(text)).values()] == ["valid", "invalid"]
    assert splitbrain.check(load(text, answers="busy=fail"))
    assert splitbrain.check(load(text.replace("busy,5", "busy,4")))


@pytest.mark.parametrize("format", ["jepsen", "jepsen-log", "events", "CSV events"])
@pytest.mark.parametrize(
    ("update", "requested"),
    [(Call("write", None, 2, 3), "write:<all>=ok"), (Call("cas", None, [1, 2], [1, 3]), "cas:<all>=ok")],
)
def test_a_completion_with_other_arguments(load, format, update, requested):
    def grades(read: int) -> list[str]:
        text = FORMATS[format]([Call("write", None, 1), update, Call("read", None, None, read)])
        options = "", requested, requested.replace("=ok", "=input")
        return [splitbrain.check(load(text, answers=each)).grade for each in options]

    assert grades(2) == ["unknown", "valid", "invalid"]
    assert grades(3) == ["unknown", "invalid", "valid"]
    assert grades(4) == ["invalid"] * 3


OPEN = {
    "truncated": "client,op,key,start,end,value\n0,write,x,0,1,10\n0,write,x,2,3,105\n1,read,x,4,5,10",
    "lost write": table("write,x,1;read,x,2") + "0,wri",
    "ambiguous": table("write,x,a ;write,x,a;read,x,a "),
}


@pytest.mark.parametrize("name", OPEN)
def test_a_saved_history_stays_inconclusive(load, tmp_path, name):
    history = load(OPEN[name])
    for path in ("first.jsonl", "second.jsonl.gz"):
        assert splitbrain.check(history).grade == "unknown"
        splitbrain.save(history, tmp_path / path)
        history = splitbrain.load(tmp_path / path)
    assert splitbrain.check(history[1:], "register").grade == "unknown"
    for each in (history, load(OPEN[name])):
        with pytest.raises(HistoryError):
            splitbrain.save(each, tmp_path / "saved.edn")
    assert not (tmp_path / "saved.edn").exists()


@pytest.mark.slow
@pytest.mark.parametrize("name", OPEN)
def test_a_data_frame_stays_inconclusive(load, tmp_path, name):
    frame = load(OPEN[name]).to_pandas()
    frame.to_csv(tmp_path / "frame.csv")
    assert splitbrain.check(frame).grade == splitbrain.check(tmp_path / "frame.csv").grade == "unknown"


@pytest.mark.parametrize("suffix", ["jsonl", "edn"])
@pytest.mark.parametrize(
    ("text", "grade"),
    [
        (PLAIN, "valid"),
        (table("write,x,a ;read,x,a "), "valid"),
        (table("write,x,1;write,x,2;read,x,1;read,x,2").rstrip(), "invalid"),
    ],
)
def test_a_file_whose_verdict_is_certain_converts(load, tmp_path, text, grade, suffix):
    splitbrain.save(load(text), tmp_path / f"saved.{suffix}")
    assert splitbrain.check(tmp_path / f"saved.{suffix}").grade == grade


def test_saving_does_not_lose_a_violation_in_declared_counts(load, tmp_path):
    calls = [Call("put", "x", "a"), Call("delete", "x", None, 1), Call("delete", "x", None, 1), Call("get", "x", None)]
    history = load(FORMATS["JSON Lines"](calls), answers="delete:<all>=count")
    assert splitbrain.check(history).grade == "invalid"
    splitbrain.save(history, tmp_path / "saved.jsonl")
    assert splitbrain.check(tmp_path / "saved.jsonl").grade == "unknown"
    assert json.loads((tmp_path / "saved.jsonl").read_text().splitlines()[0])["version"] == 5
