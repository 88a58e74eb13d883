"""A file with one record per operation may end in a truncated line, and the lost records never cause a violation."""

import io
import json
from random import Random

import pytest

import splitbrain


def correct_records(random: Random, count: int) -> list[dict]:
    """Three clients use a register. Each operation takes effect within its interval, and is recorded when it ends."""
    records = []
    for client in range(3):
        end = 0
        for _ in range(count):
            start = end + random.randint(1, 3)
            end = start + random.choice((2, 5, 30))
            op = random.choice(("read", "write"))
            records.append({"client": client, "op": op, "key": "x", "value": None, "start": start, "end": end})
    value = None
    for n, record in enumerate(sorted(records, key=lambda each: random.uniform(each["start"], each["end"])), 1):
        record["value"] = value = 100 + n if record["op"] == "write" else value
    return sorted(records, key=lambda record: record["end"])


def json_lines(records: list[dict]) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def table(records: list[dict]) -> str:
    rows = [records[0], *(record.values() for record in records)]
    return "".join(",".join("" if cell is None else str(cell) for cell in row) + "\n" for row in rows)


def edn(records: list[dict]) -> str:
    fields = (", ".join(f":{name} {json.dumps(value)}" for name, value in each.items()) for each in records)
    return "".join(f"{{{text}}}\n" for text in fields).replace("null", "nil")


def transactions(records: list[dict]) -> str:
    return json_lines(
        [
            {"client": r["client"], "start": r["start"], "end": r["end"], "ops": [[r["op"][0], "x", r["value"]]]}
            for r in records
        ]
    )


def truncated(text: str) -> str:
    """Cut the last line in half."""
    return text[: -len(text.splitlines()[-1]) // 2 - 1]


@pytest.fixture
def check(tmp_path):
    def check(text: str, **options):
        (tmp_path / "history").write_text(text)
        return splitbrain.check(tmp_path / "history", **options)

    return check


@pytest.mark.slow
@pytest.mark.parametrize("syntax", [json_lines, table, edn, transactions])
@pytest.mark.parametrize("order", ["end", "start", "client"])
def test_a_correct_store_is_never_invalid(check, syntax, order, share):
    for seed in range(round(150 * share)):
        random = Random(seed)
        records = sorted(correct_records(random, 8), key=lambda record: record[order])
        text = truncated(syntax(records[: random.randint(8, len(records))]))
        assert check(text).grade != "invalid", seed
        assert check(text, level="causal").grade != "invalid", seed


def operation(client: int, op: str, value: int | None, start: int, end: int) -> dict:
    return {"client": client, "op": op, "key": "x", "value": value, "start": start, "end": end}


WRITE, READ = operation(0, "write", 1, 1, 2), operation(1, "read", 1, 3, 4)
LATER = [operation(n % 2, "write", 10 + n, 10 + 2 * n, 11 + 2 * n) for n in range(3)]


@pytest.mark.parametrize("syntax", [json_lines, table, edn, transactions])
def test_the_other_records_are_checked(cli, tmp_path, syntax):
    (tmp_path / "history").write_text(truncated(syntax([WRITE, READ, *LATER])))
    assert "truncated" in cli("check", tmp_path / "history", expect=0).stdout


@pytest.mark.parametrize("syntax", [json_lines, table, transactions])
def test_a_violation_before_all_lost_operations_stands(check, syntax):
    assert check(truncated(syntax([WRITE, READ | {"value": None}, *LATER]))).grade == "invalid"


def test_a_late_record_of_a_known_client_does_not_suggest_missing_clients(check):
    late = operation(0, "write", 2, 5, 6)
    records = [WRITE, READ | {"value": None}, operation(1, "write", 3, 8, 9), late, *LATER]
    assert check(truncated(json_lines(records))).grade == "invalid"


@pytest.mark.parametrize("client", [0, 2], ids=["known client", "new client"])
def test_a_lost_write_may_explain_a_read(check, client):
    later = LATER if client == 2 else []
    records = [WRITE, READ, operation(1, "read", 2, 6, 7), *later, operation(client, "write", 2, 5, 30)]
    assert check(json_lines(records))
    verdict = check(truncated(json_lines(records)))
    assert verdict.grade == "unknown"
    assert "a lost write may explain" in verdict.reason


def test_joined_files(cli, tmp_path):
    (tmp_path / "a.jsonl").write_text(truncated(json_lines([WRITE, operation(0, "write", 2, 5, 6)])))
    (tmp_path / "b.jsonl").write_text(json_lines([READ, operation(1, "read", 2, 7, 8)]))
    assert "a lost write may explain" in cli("check --join", tmp_path, expect=2).stdout


def test_a_lost_statement_may_have_committed(check):
    results = [(1, "insert into t values (1, 10)", 1), (2, "select * from t where id = 2", [[2, 20]])]
    results += [(1, "insert into t values (2, 20)", 1)]
    text = json_lines([{"session": session, "sql": sql, "rows": rows} for session, sql, rows in results])
    assert check(text)
    assert check(truncated(text)).grade == "unknown"


@pytest.mark.slow
@pytest.mark.parametrize("syntax", [json_lines, table])
def test_a_large_file_is_no_exception(tmp_path, syntax, monkeypatch):
    monkeypatch.setattr("splitbrain.histories.general_reader.MIN_SAMPLED_BYTES", 0)
    records = [{"start": each["start"], "end": each["end"]} | each for each in correct_records(Random(0), 200)]
    (tmp_path / "history").write_text(syntax(records).rpartition(",x,")[0] or syntax(records)[:-10])
    history = splitbrain.load(tmp_path / "history")
    assert len(history) == len(records) - 1
    assert history.source.truncation.complete_before()


def test_standard_input_has_line_numbers(cli, monkeypatch):
    def check(records: list[dict], options: str = ""):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(json_lines(records).encode())))
        return cli(f"check - {options}")

    paired = [
        {"call" if name == "start" else "return" if name == "end" else name: value for name, value in each.items()}
        for each in (WRITE, READ)
    ]
    assert "line 2" in check([paired[0], paired[1] | {"value": None}]).stdout
    assert check([paired[0], paired[1] | {"op": "poke"}], "--model register").error.startswith("splitbrain: -:2: ")
    untimed = [{name: each[name] for name in ("client", "op", "key", "value")} for each in (WRITE, READ)]
    assert check(untimed, "--level sequential").exit_code == 0
