"""An unusual but consistent notation is no violation, and each way to pass a history gives the same verdict."""

import json

import pytest

from splitbrain import Recorder, check, load
from splitbrain.histories.formats.sampled.reader import try_read

ADDS = [("add", 1, None), ("add", 5, None)]
STALE_TRANSACTIONS = [
    {"session": 1, "start": 0, "end": 1, "ops": [["w", "a", 1]]},
    {"session": 2, "start": 2, "end": 3, "ops": [["r", "a", None]]},
]


def records(*operations):
    return [
        {"client": 0, "op": f, "input": argument, "output": response, "start": 2 * index, "end": 2 * index + 1}
        for index, (f, argument, response) in enumerate(operations)
    ]


def written(folder, name, text):
    (folder / name).write_text(text)
    return folder / name


def json_lines(folder, operations):
    return written(folder, "history.jsonl", "".join(json.dumps(each) + "\n" for each in records(*operations)))


@pytest.mark.parametrize(
    ("operations", "grade"),
    [
        ([("write", 1, None), ("cas", [1, 2], True), ("cas", [1, 3], 2), ("read", None, 2)], "unknown"),
        ([("write", 1, None), ("cas", [1, 2], True), ("cas", [2, 3], [7]), ("read", None, 3)], "invalid"),
        ([*ADDS, ("contains", 1, True), ("contains", 2, None)], "unknown"),
        ([*ADDS, ("contains", 1, True), ("contains", 5, None)], "invalid"),
        ([*ADDS, ("contains", 1, True), ("contains", 2, False), ("contains", 3, None)], "invalid"),
        ([("add", 7, 1), ("add", 5, 2), ("add", 9, 3), ("contains", 3, False)], "unknown"),
        ([("txn", [["w", 1, 1]], "committed"), ("txn", [["w", 1, 2]], [["w", 1, 2]])], "valid"),
    ],
)
def test_a_response_is_malformed_only_if_it_cannot_be_a_notation(operations, grade):
    assert check(records(*operations)).grade == grade


@pytest.mark.parametrize("values", [(1, 2, 0, 5), (0, 1, 0, 1)])
def test_a_recorded_cas_may_return_the_previous_value(tmp_path, values):
    def recorded(**options):
        recorder = Recorder(shake=False, **options)
        with recorder.record("write", values[0]):
            pass
        for index in range(1, len(values)):
            with recorder.record("cas", values[index - 1], values[index]) as call:
                call.result = values[index - 1]
        return recorder

    with pytest.raises(AssertionError, match=r"^INCONCLUSIVE"):
        recorded().verify(runs_dir=tmp_path)
    (saved,) = tmp_path.glob("*/*/history.jsonl")
    assert check(load(saved)).grade == "unknown"
    with pytest.warns(UserWarning, match="no operations overlapped"):
        recorded(f={"cas": "compare-exchange"}).verify()


def test_a_malformed_response_is_located(tmp_path):
    path = json_lines(tmp_path, [*ADDS, ("contains", 1, True), ("contains", 5, 7)])
    assert check(path).reason.startswith("line 4, ")


def test_an_unwritten_value_suggests_initial_values(cli, tmp_path):
    path = json_lines(tmp_path, [("txn", [["r", "x", None]], [["r", "x", 100]]), ("txn", [["w", "x", 1]], None)])
    assert "pass --initial" in cli("check", path).stdout
    assert check(path, initial=100).grade == "valid"


def test_steps_in_another_field_are_read_from_records_and_edn(tmp_path):
    events = [(0, "call", ":w 1 1"), (0, "return", ":w 1 1"), (1, "call", ":r 1 nil"), (1, "return", ":r 1 nil")]
    text = "".join(f"{{:process {client} :type :{word} :f :txn :ops [[{step}]]}}\n" for client, word, step in events)
    assert check(written(tmp_path, "history.edn", text)).grade == "invalid"
    assert check(STALE_TRANSACTIONS).grade == "invalid"


@pytest.mark.slow
def test_steps_in_another_field_are_read_from_a_data_frame():
    assert check(pytest.importorskip("pandas").DataFrame(STALE_TRANSACTIONS)).grade == "invalid"


@pytest.mark.parametrize(("answers", "grade"), [("", "unknown"), ("<spaces>=value", "valid")])
def test_a_sql_log_keeps_the_spaces_around_a_result(tmp_path, answers, grade):
    text = (
        "session,sql,result,start,end\n"
        "1,\"INSERT INTO t (id, v) VALUES (1, 'a')\",1,2,3\n"
        "1,UPDATE t SET v = 'a ' WHERE id = 1,1,8,9\n"
        "2,SELECT v FROM t WHERE id = 1,a ,14,15\n"
    )
    assert check(written(tmp_path, "log.csv", text), answers=answers).grade == grade


@pytest.mark.parametrize(
    ("update", "usual", "odd"),
    [("write", "v{}", "v{}\t"), ("write", "v{}", "v{}\N{NO-BREAK SPACE}"), ("add", "[{}]", "['{}']")],
)
def test_a_rare_spelling_is_not_left_to_the_sample(update, usual, odd):
    def table(rare):
        rows = ["client,op,key,input,output,start,end"]
        for n in range(10, 710):
            argument, response = n if update == "add" else f"v{n}", (rare if n == 600 else usual).format(n)
            rows.append(f"0,{update},k{n},{argument},,{4 * n},{4 * n + 1}")
            rows.append(f"0,read,k{n},,{response},{4 * n + 2},{4 * n + 3}")
        return "\n".join([*rows, ""]).encode()

    assert try_read("history.csv", table(usual), "records", {}) is not None
    assert try_read("history.csv", table(odd), "records", {}) is None
