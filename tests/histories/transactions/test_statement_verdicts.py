"""The verdicts on logs of statements: what changes read, what errors undo, and when the reader asks."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain import check, load
from splitbrain.errors import HistoryError

Grade = Callable[..., str]
SETUP = "0 insert into t values (1, 10), (2, 20) => 2"


@pytest.fixture
def check_records(tmp_path: Path) -> Grade:
    """The grade of records that follow each other in time. It is `asks` for a question, or `refused`."""

    def grade(*records: dict[str, Any], **options: Any) -> str:
        timed = (each | {"start": 10 * place, "end": 10 * place + 5} for place, each in enumerate(records))
        (tmp_path / "log").write_text("\n".join(map(json.dumps, timed)))
        try:
            level = options.pop("level", None)
            found = check(load(tmp_path / "log", **options), level=level)
        except HistoryError:
            return "refused"
        return "asks" if found.reason.startswith("It depends") else found.grade

    return grade


@pytest.fixture
def check_sql(check_records: Grade) -> Grade:
    """The same for `SESSION SQL`, with `=> RESULT` in JSON or `!! ERROR`, and with `|` between statements."""

    def record(line: str) -> dict[str, Any]:
        rest, _, error = line.partition(" !! ")
        rest, _, result = rest.partition(" => ")
        session, sql = rest.split(" ", 1)
        return {"session": session, "sql": sql, "result": json.loads(result or "null"), "error": error or None}

    return lambda text, **options: check_records(*map(record, f"{SETUP} | {text}".split(" | ")), **options)


@pytest.mark.parametrize(
    ("text", "grade"),
    [
        ("1 delete from t where id = 1 => 1 | 2 update t set v = 11 where id = 1 => 1", "invalid"),
        ('1 delete from t where id = 1 => "DELETE 1" | 2 delete from t where id = 1 => "DELETE 1"', "invalid"),
        ('1 delete from t where id = 1 => "DELETE 0"', "invalid"),
        ('1 update t set v = 11 where id = 1 => "UPDATE 0"', "invalid"),
        ("1 insert into t values (1, 11)", "invalid"),
        ("1 delete from t where id = 1 => 1 | 1 insert into t values (1, 11)", "valid"),
        ("1 delete from t where id = 1 returning * => [[1, 20]]", "invalid"),
        ("1 delete from t where id = 1 returning v => [[10]]", "valid"),
        ("1 update t set v = 11 where id = 1 returning * => [[1, 12]]", "invalid"),
        ("1 update t set v = 11 where id = 1 returning * => [[2, 11]]", "invalid"),
        ("1 update t set v = v + 1 where id = 1 returning v => [[11]]", "valid"),
        ("1 update t set v = v + 1 where id = 1 returning v => [[12]]", "invalid"),
        ("1 update t set v = v - 3 returning * => [[1, 7], [2, 17]]", "valid"),
        ("1 update t set v = v-3 returning * => [[1, 7]]", "invalid"),
        ("1 update t set v = 2 * v where v < 15 returning * => [[1, 20]]", "valid"),
        ("1 update t set v = 2 * v where v < 15 returning * => [[1, 20], [2, 40]]", "invalid"),
        ("1 update t set v = v * v where id = 1 returning * => [[1, 99]]", "unknown"),
        ("1 update t set v = 5 where v > 15 returning * => [[1, 5], [2, 5]]", "invalid"),
        ("1 update t set v = 5 where id in (1, 2) => 2 | 1 select * from t => [[1, 5], [2, 5]]", "valid"),
        (
            "1 update t set v = 11 where id = 1 and v = 10 => 1 | 2 update t set v = 12 where v = 10 and id = 1 => 1",
            "invalid",
        ),
        (
            "1 update t set v = 11 where id = 1 and v = 10 => 1 | 2 update t set v = 12 where v = 10 and id = 1 => 0",
            "valid",
        ),
        ("1 update t set v = 5 where v > 5 => 1", "refused"),
        ("1 update t set v = 11 where id = 9 => 1", "unknown"),
        ("1 select * from t where id = 1 => [[2, 20]]", "invalid"),
        ("1 select * from t where id = 1 => [[1, 10], [1, 10]]", "invalid"),
    ],
)
def test_a_change_also_reads(text: str, grade: str, check_sql: Grade) -> None:
    assert check_sql(text) == grade


@pytest.mark.parametrize(
    ("text", "grade"),
    [
        ("1 update t set v = 11 where id = 1 | 2 select * from t where id = 1 => [[1, 10]]", "invalid"),
        ("1 update t set v = 11 where id = 1 => [] | 2 select * from t where id = 1 => [[1, 11]]", "valid"),
        ("1 delete from t where id = 1 | 2 select * from t => [[2, 20]]", "valid"),
        (
            "1 delete from t where id = 1 | 2 update t set v = 11 where id = 1 | 2 select * from t => [[2, 20]]",
            "refused",
        ),
        ("1 begin | 1 delete from t where id = 1 | 1 update t set v = 11 where id = 1 | 1 commit", "valid"),
        ("1 update t set v = 90 where id = 9 | 1 select * from t where id = 9 => []", "refused"),
    ],
)
def test_a_change_without_a_count_needs_other_evidence(text: str, grade: str, check_sql: Grade) -> None:
    assert check_sql(text) == grade


@pytest.mark.parametrize(
    ("text", "answer"),
    [
        (
            "1 begin | 1 update t set v = 11 where id = 1 => 1 | 2 begin | "
            "2 select v from t where id = 1 => 11 | 1 rollback",
            "uncommitted-reads=true",
        ),
        (
            "1 begin | 1 update t set v = 11 where id = 1 => 1 | 1 select v from t where id = 1 => 10 | 1 rollback",
            "uncommitted-reads=true",
        ),
        (
            "1 begin | 1 update t set v = 11 where id = 1 => 1 | 1 select * from t => [[2, 20]] | 1 rollback",
            "uncommitted-reads=true",
        ),
        (
            "1 begin | 1 delete from t where id = 1 => 1 | 1 select * from t => [[2, 21]] | 1 rollback",
            "uncommitted-reads=true",
        ),
        (
            "1 delete from t where id = 1 => 1 | 1 insert into t values (1, 11) !! Duplicate entry",
            "uncommitted-reads=true",
        ),
        ("1 update t set v = 10 where id = 1 => 0", "counts-unchanged=true"),
        (
            "1 begin | 1 delete from t where id = 1 => 1 | 1 select * from t !! oops | 1 commit | "
            "2 select * from t => [[2, 20]]",
            "errors-abort=true",
        ),
        (
            "1 begin | 1 commit | 1 delete from t where id = 1 => 1 | 1 rollback | 2 select * from t => [[2, 20]]",
            "autocommit=false",
        ),
    ],
)
def test_the_reader_asks_if_the_verdict_depends_on_the_engine(text: str, answer: str, check_sql: Grade) -> None:
    other = answer.replace("true", "false") if "true" in answer else answer.replace("false", "true")
    assert check_sql(text) == "asks"
    assert check_sql(text, answers=answer) == "invalid"
    assert check_sql(text, answers=other) in ("valid", "asks")


@pytest.mark.parametrize(
    ("error", "rows"),
    [
        ("Duplicate entry '2' for key 'PRIMARY'", "[[1, 11], [2, 20]]"),
        ("(1205, 'Lock wait timeout exceeded; try restarting transaction')", "[[1, 11], [2, 20]]"),
        ("UNIQUE constraint failed: t.id", "[[1, 11], [2, 20]]"),
        ('duplicate key value violates unique constraint "t_pkey"', "[[1, 10], [2, 20]]"),
        ("ERROR 1213 (40001): Deadlock found when trying to get lock", "[[1, 10], [2, 20]]"),
    ],
)
def test_the_error_of_a_known_engine_says_what_it_undoes(error: str, rows: str, check_sql: Grade) -> None:
    text = f"1 begin | 1 update t set v = 11 where id = 1 => 1 | 1 insert into t values (2, 21) !! {error} | 1 commit"
    for found in ("[[1, 10], [2, 20]]", "[[1, 11], [2, 20]]"):
        assert check_sql(f"{text} | 2 select * from t => {found}") == ("valid" if found == rows else "invalid")


@pytest.mark.parametrize(("last", "grade"), [("[[1, 11], [2, 20]]", "valid"), ("[[1, 11], [2, 21]]", "invalid")])
def test_a_commit_without_a_response_brings_its_reads_if_its_write_is_seen(
    last: str, grade: str, check_sql: Grade
) -> None:
    skew = (
        "1 begin | 2 begin | 1 select v from t where id = 2 => 20 | 2 select v from t where id = 1 => 10 | "
        "1 update t set v = 11 where id = 1 => 1 | 2 update t set v = 21 where id = 2 => 1 | 1 commit | "
        f"2 commit !! connection lost | 3 select * from t => {last}"
    )
    assert check_sql(skew, answers="uncommitted-reads=false") == grade


def test_an_update_may_find_a_newer_row_than_an_earlier_read_of_its_transaction(check_sql: Grade) -> None:
    text = (
        "1 begin | 1 select v from t where id = 1 => 10 | 2 update t set v = 5 where id in (1, 2) => 2 | "
        "1 select v from t where id = 2 => 5 | 1 update t set v = 12 where id = 1 => 1 | 1 commit"
    )
    assert check_sql(text, level="monotonic-atomic-view") == "valid"
    assert check_sql(text, level="read-atomic") == "invalid"


def test_a_commit_without_a_response_is_not_a_free_explanation_of_an_absence(check_sql: Grade) -> None:
    """Only the delete of 2 can explain the last read, but 2 has read a value that was gone."""
    text = (
        "1 delete from t where id = 1 => 1 | 1 insert into t values (1, 11) | "
        "1 update t set v = 21 where id = 2 => 1 | "
        "2 begin | 2 select v from t where id = 2 => {} | 2 delete from t where id = 1 => 1 | 2 commit !! timeout | "
        "3 select * from t where id = 1 => []"
    )
    assert check_sql(text.format(21), answers="uncommitted-reads=false") == "valid"
    assert check_sql(text.format(20), answers="uncommitted-reads=false") == "unknown"


@pytest.mark.parametrize(
    ("text", "grade"),
    [
        *(
            (f'1 select * from t where id = 3 => "{word}"', "valid")
            for word in ("(0 rows)", "Empty set", "nil", "not_found")
        ),
        ('1 select * from t where id = 1 => "Empty set (0.00 sec)"', "invalid"),
        ('1 select * from t where v > 50 => "zilch"', "refused"),
        ('1 select v from t where id = 3 => "zilch"', "asks"),
        ('1 select * from t => [["1", "10"], ["2", "20.00"]]', "valid"),
        ('1 select * from t => [["1", "10"], ["2", "21"]]', "invalid"),
        ("1 select * from t where id = '1' => [[1, 10]] | 1 select * from t where id = 2.0 => [[2, 20]]", "valid"),
        ('1 select * from t => [{"id": 1, "v": 10}, {"V": 20, "ID": 2}]', "valid"),
        ('1 select * from t where id = 1 => {"id": 1, "v": 10} | 1 select * from t where id = 2 => [2, 20]', "valid"),
        (
            '1 delete from t where id = 3 => {"affectedRows": 0} | '
            '1 select * from t where id = 1 => {"rows": [[1, 10]]}',
            "valid",
        ),
        ('1 select * from t where id = 1 => "1, 10"', "refused"),
        ('1 SELECT `v` FROM "t" /* all */ WHERE id = 1; -- it\'s 10 => [[10]] | 1 -- done | 1 drop table t', "valid"),
        (
            "1 set autocommit = 0 | 1 delete from t where id = 1 => 1 | 1 rollback | "
            "2 select v from t where id = 1 => 10",
            "valid",
        ),
        (
            "1 /* app */ set autocommit = 1 | 1 update t set v = 11 where id = 1 => 1 | 1 rollback | "
            "2 select v from t where id = 1 => 11",
            "valid",
        ),
        ("1 set autocommit = 0 | 1 delete from t where id = 1 => 1 | 2 select v from t where id = 1 => 10", "valid"),
        (
            "1 set autocommit = 0 | 1 delete from t where id = 1 => 1 | 1 set autocommit = 1 | "
            "2 select v from t where id = 1 => 10",
            "invalid",
        ),
        ("1 truncate t | 1 select * from t => []", "refused"),
        ("1 begin | 1 savepoint a", "refused"),
        ("1 insert into t values (1, 11) on conflict do nothing => 0", "refused"),
        ("1 update t set v = 11 where id = 1 returning v, id => [[11, 1]]", "valid"),
        ("1 update t set v = 11 where id = 1; delete from t => 1", "refused"),
    ],
)
def test_results_as_drivers_and_consoles_give_them(text: str, grade: str, check_sql: Grade) -> None:
    assert check_sql(text) == grade


@pytest.mark.parametrize(
    ("values", "parameters"),
    [
        ("?, ?", [1, "a?"]),
        ("%s, %s", [1, "a?"]),
        ("$2, $1", ["a?", 1]),
        (":k, :v", {"k": 1, "v": "a?"}),
        ("%(k)s, %(v)s", {"k": 1, "v": "a?"}),
        ("?, 'a?'", [1]),
    ],
)
def test_parameters_are_bound(values: str, parameters: Any, check_records: Grade) -> None:
    insert = {"conn": 1, "sql": f"insert into t values ({values})", "params": parameters}
    for found, grade in (("a?", "valid"), ("b", "invalid")):
        assert check_records(insert, {"conn": 1, "sql": "select * from t", "rows": [[1, found]]}) == grade
    assert check_records(insert | {"params": []}) == "refused"


def test_a_declared_key_tells_a_violation_from_a_column_that_is_not_a_key(check_records: Grade) -> None:
    def grade(*statements: str) -> str:
        inserts = [f"insert into d (shift, name) values (1, '{name}')" for name in "ab"]
        return check_records(*({"session": 1, "sql": each} for each in (*statements, *inserts)))

    assert grade() == "refused"
    assert grade("create table d (shift int, name varchar(9))") == "refused"
    assert grade("create table d (shift int, name varchar(9), primary key (name))") == "valid"
    assert grade("create table d (shift int primary key, name varchar(9))") == "invalid"


def step(txn: int, op: str, key: Any = None, value: Any = None, **more: Any) -> dict[str, Any]:
    return {"txn": txn, "op": op, "key": key, "value": value, **more}


FIRST = step(0, "put", "a", 1), step(0, "put", "b", 2), step(0, "commit")
SKEW = step(1, "get", "b", 2), step(2, "get", "a", 1), step(1, "put", "a", 3), step(2, "put", "b", 4), step(1, "commit")


@pytest.mark.parametrize(
    ("commit", "grade"),
    [
        ({"result": "ok"}, "invalid"),
        ({"result": "not_committed"}, "valid"),
        ({"result": "database is locked"}, "valid"),
        ({"error": "MDB_MAP_FULL"}, "valid"),
        ({"result": -30968}, "asks"),
        ({"result": "zork"}, "asks"),
        ({"status": "zork"}, "asks"),
        ({"result": False}, "valid"),
        ({"committed": False}, "asks"),
        ({"retry_needed": True}, "asks"),
    ],
)
def test_an_unknown_word_is_never_a_success(commit: dict[str, Any], grade: str, check_records: Grade) -> None:
    assert check_records(*FIRST, *SKEW, step(2, "commit", **commit)) == grade


@pytest.mark.parametrize("bounds", [{"prefix": "a"}, {"range": ["a", "b"]}, {"begin_key": "a"}, {"count": 1}])
def test_a_scan_with_an_unknown_field_is_not_a_scan_of_all_keys(bounds: dict[str, Any], check_records: Grade) -> None:
    assert check_records(*FIRST, step(1, "scan", result=[["a", 1]], **bounds), step(1, "commit")) == "asks"


@pytest.mark.parametrize(
    ("records", "grade"),
    [
        ([step(1, "get", "c", "not_found")], "valid"),
        ([step(1, "get", "a", "not_found")], "invalid"),
        ([step(1, "put", "c", "nil"), step(1, "get", "c", "nil")], "valid"),
        ([step(1, "get", "c", 0, found=False)], "valid"),
        ([step(1, "get", "a", "1")], "asks"),
        ([step(1, "insert", "a", 5)], "asks"),
        ([step(1, "insert", "c", 5)], "valid"),
        ([step(1, "delete", "a", rows=1), step(1, "update", "a", 5, rows=1)], "invalid"),
        ([step(1, "delete", "a", result=True), step(1, "delete", "a", result=False)], "valid"),
        ([step(1, "delete", "a", result=False)], "invalid"),
        ([step(1, "update", "a", 5, result=0), step(1, "get", "a", 5)], "valid"),
        ([step(1, "update", "a", 5, result=1), step(1, "update", "c", 6, result=0), step(1, "get", "c")], "valid"),
    ],
)
def test_statements_with_names(records: list[dict[str, Any]], grade: str, check_records: Grade) -> None:
    assert check_records(*FIRST, *records, step(1, "commit")) == grade


def test_fields_that_set_no_statement_apart_raise_no_question(check_records: Grade) -> None:
    records = (*FIRST, step(1, "begin", isolation="high"), step(1, "get", "a", 1), step(1, "commit"))
    assert check_records(*(each | {"engine": "x"} for each in records)) == "valid"


def test_operations_that_show_their_sql_stay_single_operations(tmp_path: Path) -> None:
    lines = (
        "client,op,key,value,start,end,query",
        "1,write,x,1,1,2,update kv set a = 1",
        "1,read,x,1,3,4,select a from kv",
    )
    (tmp_path / "log").write_text("\n".join(lines))
    assert [each.f for each in load(tmp_path / "log")] == ["write", "read"]


def test_the_delimiter_is_found_outside_of_the_sql(tmp_path: Path) -> None:
    lines = (
        "session\tstatement\tresult",
        "1\tinsert into t (id, v) values (1, 10), (2, 20)\t2",
        "1\tselect * from t\t[]",
    )
    for delimiter in "\t|;":
        (tmp_path / "log").write_text("\n".join(lines).replace("\t", delimiter))
        assert check(tmp_path / "log").grade == "invalid"


WRITES = "1 begin | 1 update t set v = 11 where id = 1 => 1"
LOCKED = "1 commit !! database is locked"


@pytest.mark.parametrize(
    ("text", "grade"),
    [
        ("1 select v from t where id = 1 => 11", "valid"),
        ("1 select v from t where id = 1 => 11 | 1 commit | 2 select v from t where id = 1 => 11", "valid"),
        ("1 delete from t where id = 2 => 1 | 1 commit | 2 select * from t => [[1, 10]]", "invalid"),
        ("1 delete from t where id = 2 => 1 | 1 rollback | 2 select * from t => [[1, 10], [2, 20]]", "valid"),
        ("1 select v from t where id = 2 => 20 | 2 select v from t where id = 1 => 11", "invalid"),
        (
            "1 begin !! cannot start a transaction within a transaction | 1 commit | "
            "2 select v from t where id = 1 => 10",
            "invalid",
        ),
        ("1 delete from t where id = 2 => 1 | 1 begin | 1 select * from t => [[1, 10]] | 1 commit", "valid"),
        ("1 delete from t where id = 2 => 1 | 2 select * from t => [[1, 10]]", "asks"),
    ],
)
def test_a_transaction_outlives_a_locked_commit_unless_its_driver_rolls_back(
    text: str, grade: str, check_sql: Grade
) -> None:
    assert check_sql(f"{WRITES} | {LOCKED} | {text}") == grade


@pytest.mark.parametrize(
    ("end", "answers", "kept"),
    [
        ("commit", "begin-ends=false", True),
        ("rollback", "begin-ends=false", False),
        ("rollback", "begin-ends=true,begin-commits=true", True),
        ("commit", "begin-ends=true,begin-commits=false", False),
    ],
)
def test_engines_differ_on_a_second_begin(end: str, answers: str, kept: bool, check_sql: Grade) -> None:
    for value in (10, 11):
        text = f"{WRITES} | 1 begin | 1 {end} | 2 select v from t where id = 1 => {value}"
        assert check_sql(text) == "asks"
        assert check_sql(text, answers=answers) == ("valid" if kept == (value == 11) else "invalid")


def test_a_session_that_never_commits_may_be_in_autocommit_mode(check_sql: Grade) -> None:
    assert check_sql("1 select v from t where id = 1 => 10 | 1 commit") == "valid"
    assert check_sql("1 insert into t values (1, 11) => 1 | 1 commit") == "asks"
    assert check_sql("1 select * from t => [] | 1 commit", answers="autocommit-sessions=true") == "invalid"


def test_a_select_begins_no_transaction_in_the_sqlite3_of_python(check_sql: Grade) -> None:
    text = (
        "0 commit | 1 select v from t where id = 1 => 10 | 2 update t set v = 11 where id = 1 => {0} | 2 commit | "
        "1 update t set v = 12 where id = 1 => {0} | 1 commit | 2 select v from t where id = 1 => 12 | 2 commit"
    )
    assert check_sql(text.format(1)) == "asks"
    assert check_sql(text.format(1), answers="select-begins=false") == "valid"
    assert check_sql(text.format(1), answers="select-begins=true") == "invalid"
    assert check_sql(text.format('"UPDATE 1"')) == "invalid"


@pytest.mark.parametrize(
    ("error", "grade"),
    [
        ("sql: no rows in result set", "invalid"),
        ("sqlalchemy.exc.NoResultFound: No row was found when one was required", "invalid"),
        ("ORA-01403: no data found", "invalid"),
        ("Query returned no rows", "invalid"),
        ("EmptyResultDataAccessException: Incorrect result size: expected 1, actual 0", "invalid"),
        ("error: the row was not found", "asks"),
        ("connection lost", "valid"),
    ],
)
def test_an_error_may_mean_an_empty_result(error: str, grade: str, check_sql: Grade) -> None:
    assert check_sql(f"1 select * from t where id = 1 !! {error}") == grade
    assert check_sql(f"1 select * from t where id = 3 !! {error}") == "valid"


@pytest.mark.parametrize(
    ("error", "grade"),
    [("NOTICE: x", "invalid"), ("Warning 1292: Truncated incorrect value", "invalid"), ("slow query", "asks")],
)
def test_a_message_beside_a_response_does_not_cancel_it(error: str, grade: str, check_sql: Grade) -> None:
    assert check_sql(f"1 select * from t where id = 1 => [[1, 11]] !! {error}") == grade
    assert check_sql(f"1 select * from t where id = 1 => [[1, 10]] !! {error}") == "valid"
    assert check_sql(f'{WRITES} | 1 commit => "COMMIT" !! {error} | 2 select v from t where id = 1 => 10') == grade


@pytest.mark.parametrize(
    "error",
    [
        "ERROR: try it again (SQLSTATE 40001)",
        "SQLSTATE[40001]",
        "pq: restart transaction: TransactionRetryWithProtoRefreshError: WriteTooOldError",
    ],
)
def test_a_commit_with_a_retry_error_has_failed(error: str, check_sql: Grade) -> None:
    for value, grade in ((10, "valid"), (11, "invalid")):
        assert check_sql(f"{WRITES} | 1 commit !! {error} | 2 select v from t where id = 1 => {value}") == grade


@pytest.mark.parametrize(
    ("order", "grade"), [("id", "valid"), ("v asc", "valid"), ("id desc", "asks"), ("v desc", "asks")]
)
def test_rows_in_a_wrong_order_are_ambiguous(order: str, grade: str, check_sql: Grade) -> None:
    text = f"1 select * from t order by {order} => [[1, 10], [2, 20]]"
    assert check_sql(text) == grade
    assert check_sql(text, answers="rows-reordered=true") == "valid"


def test_a_row_that_vanishes_for_a_while_is_an_older_state_for_read_committed(check_sql: Grade) -> None:
    text = (
        "2 begin | 2 select v from t where id = 1 => 10 | 1 begin | 1 delete from t where id = 1 => 1 | "
        "2 select * from t where id = 1 => [] | 1 rollback | 2 commit"
    )
    assert check_sql(text, level="read-committed") == "valid"
    assert check_sql(text, level="monotonic-atomic-view") == "invalid"


@pytest.mark.parametrize("cleanup", ["delete from t", "truncate t"])
@pytest.mark.parametrize(("columns", "empty", "full"), [("*", [], [[1, 10]]), ("count(*)", [[0]], [[1]])])
def test_concurrent_cleanup_is_not_a_stale_read(
    cleanup: str, columns: str, empty: Any, full: Any, tmp_path: Path
) -> None:
    def grade(rows: Any, end: int) -> str:
        records = [
            {"session": 1, "sql": "insert into t values (1, 10)", "start": 1, "end": 2},
            {"session": 1, "sql": f"select {columns} from t", "rows": rows, "start": 10, "end": end},
            {"session": 2, "sql": cleanup, "start": 20, "end": 30},
        ]
        (tmp_path / "log").write_text("\n".join(map(json.dumps, records)))
        return check(load(tmp_path / "log")).grade

    assert grade(full, end=40) == "valid"
    assert grade(empty, end=15) == "invalid"
    with pytest.raises(HistoryError, match="while line 2 is running"):
        grade(empty, end=40)


@pytest.mark.parametrize("cleanup", ["delete from t", "truncate t"])
@pytest.mark.parametrize(
    ("results", "grade"),
    [
        ([("select * from t", [[1, 10], [2, 20]])], "valid"),
        ([("select * from t", [])], "unknown"),
        ([("select * from t", [[2, 20]])], "unknown"),
        ([("select count(*) from t", [[0]])], "unknown"),
        ([("insert into t values (1, 11)", 1)], "unknown"),
        ([("select * from t", [[1, 10]])], "invalid"),
        ([("select * from t", []), ("select * from t", [[2, 20]])], "invalid"),
    ],
)
def test_without_times_a_cleanup_may_have_run_earlier(cleanup: str, results: Any, grade: str, tmp_path: Path) -> None:
    records = [
        {"session": 1, "sql": "create table t (id int primary key, v int)"},
        {"session": 1, "sql": "insert into t values (1, 10)"},
        {"session": 1, "sql": "insert into t values (2, 20)"},
        *({"session": 1, "sql": sql, "rows": rows} for sql, rows in results),
        {"session": 2, "sql": cleanup},
    ]
    (tmp_path / "log").write_text("\n".join(map(json.dumps, records)))
    assert check(tmp_path / "log").grade == grade
