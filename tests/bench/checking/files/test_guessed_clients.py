"""A level that depends on sessions does not pass merely because a request id was taken for the client."""

import json

import pytest

import splitbrain

# Session 1 misses its own write.
OPERATIONS = [(1, "write", "x", 1), (2, "write", "y", 1), (1, "read", "x", None), (2, "read", "y", 1)]


def operations(unique: str, session: str) -> list[dict]:
    return [
        {unique: n, session: client, "op": op, "key": key, "value": value, "start": 10 * n, "end": 10 * n + 5}
        for n, (client, op, key, value) in enumerate(OPERATIONS, 1)
    ]


def events(unique: str, session: str) -> list[dict]:
    return [
        {"type": type_, unique: n, session: client, "op": op, "key": key, "value": value}
        for n, (client, op, key, value) in enumerate(OPERATIONS[:3], 1)
        for type_ in ("invoke", "ok")
    ]


def transactions(unique: str, session: str) -> list[dict]:
    return [
        {unique: n, session: client, "start": 10 * n, "end": 10 * n + 5, "ops": [[op[0], key, value]]}
        for n, (client, op, key, value) in enumerate(OPERATIONS, 1)
    ]


def statements(unique: str, session: str) -> list[dict]:
    texts = [(1, "insert into t values (1, 10)", 1), (2, "select * from t where id = 1", [])]
    rows = [(n, *each) for n, text, result in texts for each in (("begin", None), (text, result), ("commit", None))]
    return [
        {unique: n, session: 1, "statement": text, "result": result, "start": 2 * i + 1, "end": 2 * i + 2}
        for i, (n, text, result) in enumerate(rows)
    ]


CASES = [
    (operations, "sequential"),
    (operations, "causal"),
    (operations, "read-your-writes"),
    (events, "read-your-writes"),
    (transactions, "causal"),
    (transactions, "strong-session-serializable"),
    (transactions, "strong-session-snapshot-isolation"),
    (statements, "strong-session-snapshot-isolation"),
]


@pytest.fixture
def check(tmp_path, cli):
    def check(records: list[dict], options: str = ""):
        path = tmp_path / "history.jsonl"
        path.write_text("".join(json.dumps(record) + "\n" for record in records))
        return cli(f"check {options}", path)

    return check


@pytest.mark.parametrize(("records", "level"), CASES)
def test_a_unique_tid_beside_a_session_is_a_transaction_id(check, records, level):
    assert check(records("tid", "sid"), f"--level {level}").exit_code == 1


@pytest.mark.parametrize(("records", "level"), CASES)
@pytest.mark.parametrize(("unique", "session"), [("tid", "lane"), ("pid", "conn")])
def test_the_ignored_field_is_offered(check, records, level, unique, session):
    result = check(records(unique, session), f"--level {level}")
    assert result.exit_code == 2
    assert check(records(unique, session), f"--level {level} --fields client={unique}").exit_code == 0
    assert check(records(unique, session), f"--level {level} --fields client={session}").exit_code == 1
    assert f"--fields client={session}" in result.stdout


@pytest.mark.parametrize("unique", ["tid", "pid"])
def test_a_unique_guessed_field_alone_is_no_session(unique):
    records = [{name: value for name, value in each.items() if name != "sid"} for each in operations(unique, "sid")]
    assert splitbrain.check(records, level="sequential").grade == "unknown"
    assert splitbrain.check(records, level="sequential", fields=f"client={unique}")


def test_setup_transactions_may_share_an_id(check):
    setup = [{"tid": 0, "conn": 0, "start": n, "end": n + 1, "ops": [["w", key, 1]]} for n, key in ((1, "a"), (3, "b"))]
    result = check(setup + transactions("tid", "conn"), "--level strong-session-serializable")
    assert result.exit_code == 2
    assert "--fields client=conn" in result.stdout


def test_a_retried_transaction_is_no_session(check):
    first, *rest = transactions("tid", "lane")
    records = [first | {"start": 1, "end": 2, "ops": [["w", "x", 9]], "status": "aborted"}]
    records += [each | {"status": "committed"} for each in (first, *rest)]
    assert check(records, "--level strong-session-serializable").exit_code == 2


@pytest.mark.parametrize("names", [("tid", "sid"), ("tid", "lane"), ("pid", "conn")])
def test_the_summary_does_not_claim_session_guarantees(check, names):
    result = check(operations(*names))
    assert result.exit_code == 1
    assert "all hold" not in result.stdout
    assert "but sequentially consistent" not in result.stdout


def test_a_guess_that_does_not_matter_passes():
    records = operations("worker", "conn")
    records[2]["value"] = 1
    assert splitbrain.check(records, level="sequential")


def test_clients_with_one_operation_each_pass():
    records = [each | {"region": "eu"} for each in operations("client", "region")]
    assert splitbrain.check(records, level="sequential")


def test_a_tid_that_repeats_is_a_thread():
    assert splitbrain.check(operations("sid", "tid"), level="sequential", fields="none=sid").grade == "invalid"
    assert splitbrain.History.from_records(operations("sid", "tid")).reading.fields["client"] == ("tid",)


def test_statement_events_paired_by_transaction_have_no_sessions(check):
    records = [
        {"type": type_, "txn": each["txn"], "statement": each["statement"], **extra}
        for each in statements("txn", "sid")
        for type_, extra in (("invoke", {}), ("ok", {"result": each["result"]}))
    ]
    assert check(records, "--level strong-session-serializable").exit_code == 2
    assert check(records, "--level serializable").exit_code == 0
