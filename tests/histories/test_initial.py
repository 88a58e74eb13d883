"""What objects held at first, where the recorder says so."""

import json
from pathlib import Path

import pytest

import splitbrain

READ = '{"client": 1, "op": "read", "key": "x", "value": 5, "start": 1, "end": 2}'
WRITE = '{"client": 1, "op": "write", "key": "x", "value": 1, "start": 3, "end": 4}'
EVENTS = """{"process": 1, "type": "invoke", "f": "read"}
{"process": 1, "type": "ok", "f": "read", "value": 5}
{"process": 1, "type": "invoke", "f": "write", "value": 1}"""
TABLE = "client,op,key,value,start,end\n1,read,x,5,1,2\n1,write,x,1,3,4\n"


@pytest.mark.parametrize(
    "text",
    [
        f'{{"initial_value": 5}}\n{READ}\n{WRITE}\n',
        f'{{"run": 7, "initialState": {{"x": 5, "y": 5}}}}\n{READ}\n{WRITE}\n',
        f'{{"initial": 5}}\n{EVENTS}\n',
        f'{{"operations": [{READ}, {WRITE}], "initial": 5}}',
        f"# a register, initial value 5\n{TABLE}",
        f"initially: 5\n\n{TABLE}",
    ],
)
def test_the_initial_value_counts(text: str, tmp_path: Path) -> None:
    file, saved = tmp_path / "history", tmp_path / "saved.jsonl"
    file.write_text(text)
    history = splitbrain.load(file)
    splitbrain.save(history, saved)
    assert splitbrain.load(saved) == history
    assert '"version":1' in saved.read_text()
    assert splitbrain.check(saved).details["model"] == "register:5"
    assert splitbrain.check(saved).validity == "valid"
    file.write_text(text.replace('"value": 5', '"value": 6').replace("x,5", "x,6"))
    assert splitbrain.check(file).validity == "invalid"


@pytest.mark.parametrize("write", ["write", "put", "add"])
def test_an_initial_value_for_each_key(write: str, tmp_path: Path) -> None:
    file, saved = tmp_path / "history", tmp_path / "saved"
    for y, validity in ((6, "valid"), (5, "invalid")):
        lines = READ, READ.replace('"x"', '"y"').replace("5", str(y)), WRITE.replace("write", write)
        text = "\n".join(('{"initial_state": {"x": 5, "y": 6}}', *lines))
        file.write_text(text.replace("read", "get") if write == "put" else text)
        splitbrain.save(splitbrain.load(file), saved)
        assert '"version":2' in saved.read_text()  # a reader of version 1 would take them for one value
        assert splitbrain.check(file).validity == splitbrain.check(saved).validity == validity


def test_an_initial_value_that_the_model_cannot_hold(tmp_path: Path) -> None:
    file = tmp_path / "history"
    file.write_text('{"initial": 7}\n' + WRITE.replace("write", "enqueue") + "\n" + READ.replace("read", "dequeue"))
    assert splitbrain.check(file).validity == "unknown"
    assert "not valid for a queue" in splitbrain.check(file).reason


@pytest.mark.parametrize(("first", "validity"), [('{"x": 5}', "invalid"), ('{"value": 5}', "valid"), ("5", "valid")])
def test_a_key_that_is_not_listed_holds_nothing(first: str, validity: str, tmp_path: Path) -> None:
    file = tmp_path / "history"
    file.write_text("\n".join((f'{{"initial": {first}}}', READ, READ.replace('"x"', '"y"'), WRITE)))
    assert splitbrain.check(file).validity == validity


@pytest.mark.parametrize(
    ("f", "given", "answer", "validity"),
    [
        ("txn", [["scan", [0, 5], None]], [["scan", [0, 5], [[1, 10], [2, 10]]]], "valid"),
        ("txn", [["r", 4, None]], [["r", 4, 10]], "invalid"),
        ("read", None, {"1": 7, "2": 13}, "valid"),
        ("read", None, {"1": 10, "2": 10}, "invalid"),
    ],
)
def test_equal_initial_values_inside_operations(
    f: str, given: object, answer: object, validity: str, tmp_path: Path
) -> None:
    change = {"op": "txn", "in": [["w", 3, 30]], "out": [["w", 3, 30]]}
    change = change if f == "txn" else {"op": "transfer", "in": [1, 2, 3], "out": None}
    operations = [
        {"client": 0, **change, "call": 1, "return": 4},
        {"client": 1, "op": f, "in": given, "out": answer, "call": 2 if f == "txn" else 5, "return": 6},
    ]
    file = tmp_path / "history"
    file.write_text(json.dumps({"initial": {"1": 10, "2": 10}, "operations": operations}))
    assert splitbrain.check(file).validity == validity
