"""A counterexample from a file names the line of the invalid response."""

import json

import pytest

from splitbrain import check, load, save

STEPS = [("write", 1), ("write", 2), ("read", 777), ("read", 2)]


def edn(steps):
    for f, value in steps:
        yield f"{{:process 0 :type :invoke :f :{f} :value {'nil' if f == 'read' else value}}}"
        yield "{:process :nemesis :type :info :f :start}"
        yield f"{{:process 0 :type :ok :f :{f} :value {value}}}"


def reversed_records(steps):
    for time, (f, value) in reversed(list(enumerate(steps))):
        yield json.dumps({"client": 0, "op": f, "value": value, "call": 2 * time, "return": 2 * time + 1})
        yield ""


def csv(steps):
    yield "client,op,value,start,end"
    yield from (f"0,{f},{value},{2 * time},{2 * time + 1}" for time, (f, value) in enumerate(steps))


@pytest.mark.parametrize("notation", [edn, reversed_records, csv])
@pytest.mark.parametrize("is_saved_again", [False, True])
def test_the_line_has_the_invalid_response(notation, is_saved_again, tmp_path):
    path = tmp_path / "history"
    path.write_text("\n".join(notation(STEPS)))
    if is_saved_again:
        save(load(path), path)
    verdict = check(path)
    (evidence,) = verdict.evidence
    assert "777" in path.read_text().splitlines()[evidence.line - 1]
    assert f"line {evidence.line}" in verdict.explain()


@pytest.mark.parametrize(
    "text",
    [
        "\n".join(line for line in edn(STEPS) if ":ok" in line),
        "\n".join(f"{line[:-1]} :index {index}}}" for index, line in enumerate(edn(STEPS)) if ":ok" in line),
        '{"clients": [\n{"client": 0, "ops": [\n' + ",\n".join(filter(None, reversed_records(STEPS))) + "]}]}",
    ],
    ids=["completions", "ordered completions", "nested records"],
)
def test_generated_records_have_no_line(text, tmp_path):
    (tmp_path / "history").write_text(text)
    (evidence,) = check(tmp_path / "history").evidence
    assert evidence.line is None


@pytest.mark.slow
def test_a_long_file_in_a_known_format_has_the_line(tmp_path):
    records = (
        {"client": 0, "op": f, "in" if f == "write" else "out": value, "call": 2 * time, "return": 2 * time + 1}
        for time, (f, value) in enumerate([("write", 1)] * 60_000 + STEPS)
    )
    (tmp_path / "history").write_text("\n".join(map(json.dumps, records)))
    (evidence,) = check(tmp_path / "history").evidence
    assert evidence.line == 60_003
