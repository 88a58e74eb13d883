"""The SQL of ORMs and of bug reports: each form is judged in both directions, or is refused with its line."""

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain import check, load
from splitbrain.errors import HistoryError

Grade = Callable[..., str]


def record_of(line: str) -> dict[str, Any]:
    """`SESSION SQL`, with `<== PARAMETERS` and `=> RESULT` in JSON, and with `!! ERROR` or `++ FIELDS`."""
    parts = {}
    for sign in ("++", "!!", "=>", "<=="):
        line, _, parts[sign] = line.partition(f" {sign} ")
    session, sql = line.split(" ", 1)
    params, result = (json.loads(parts[sign] or "null") for sign in ("<==", "=>"))
    fields = {"session": session, "sql": sql, "params": params, "result": result, "error": parts["!!"] or None}
    return fields | dict(json.loads(parts["++"] or "{}"))


@pytest.fixture
def grade(tmp_path: Path) -> Grade:
    """The grade of statements with `|` between them. It is `asks` for a question, or the line of a refusal."""

    def graded(text: str, times: Any = lambda n: {"start": 10 * n, "end": 10 * n + 5}, **options: Any) -> str:
        records = (record_of(line) | times(place) for place, line in enumerate(text.split(" | ")))
        (tmp_path / "log").write_text("\n".join(map(json.dumps, records)))
        try:
            found = check(load(tmp_path / "log", **options))
        except HistoryError as error:
            return f"line {error.line}"
        return "asks" if found.reason.startswith("It depends") else found.grade

    return graded


TWO = "0 insert into t values (1, 10), (2, 20) => 2"
WIDE = (
    "0 create table t (a text, id int primary key, v int default 7) | 0 insert into t values ('x', 1, 10), ('y', 2, 20)"
)


@pytest.mark.parametrize(
    ("text", "right", "wrong"),
    [
        ("0 create table t (a int) | 0 insert into t values (1), (2) | 1 select * from t => ", "[[1], [2]]", "[[1]]"),
        ("0 insert into t values (1), (2) | 1 delete from t where a = 1 => 1 | 2 select a from t => ", "[2]", "[1, 2]"),
        ("0 insert into t values (5) | 1 update t set n = n + 1 => 1 | 2 select * from t => ", "[[6]]", "[[5]]"),
        (f"{TWO} | 1 update t set id = 3 where id = 1 => 1 | 2 select * from t where v = 10 => ", "[[3, 10]]", "[]"),
        (f"{TWO} | 1 update t set v = v + 1 => 2 | 2 select v from t order by id desc => ", "[21, 11]", "[20, 11]"),
        (f"{TWO} | 1 update t set v = 0 where v > 15 => 1 | 2 select v from t where id = 2 => ", "0", "20"),
        (f"{TWO} | 1 delete from t where 15 < v => 1 | 2 select id from t where true => ", "[[1]]", "[[1], [2]]"),
        (f"{TWO} | 1 update t set v = -1 where id = 1 => [[1]] | 2 select count(*) from t where v < 0 => ", "1", "0"),
        (f"{TWO} | 1 update t set v = null where id = 1 => 1 | 2 select id from t where v is null => ", "[1]", "[]"),
        (f"{TWO} | 1 update t set v = null where id = 1 => 1 | 2 select id from t where v <> 5 => ", "[2]", "[1, 2]"),
        (f"{TWO} | 1 select 1 from t where id not in (1, 3) and id = 2 => ", "[[1]]", "[]"),
        (f'{TWO} | 1 SELECT "x"."v" AS b FROM public."t" x WHERE x.id = $1::int LIMIT 21 <== [1] => ', "[[10]]", "[]"),
        (f"{TWO} | 0 insert into u values (1, 5) | 1 select * from u => ", "[[1, 5]]", "[[1, 10]]"),
        (
            f"{TWO} | 0 drop table u | 0 insert into u values (1, 5) | 1 select * from t where v > 10 => ",
            "[2, 20]",
            "[]",
        ),
        (
            f"{TWO} | 1 update t set v = ? where id = ? <== [[5, 1], [6, 2]] => 2 | 1 select v from t where id = 2 => ",
            "6",
            "5",
        ),
        (f"0 delete from t => 9 | {TWO} | 1 select * from t where id > 1 => ", "[[2, 20]]", "[[2, 20], [3, 30]]"),
        (f"{TWO} | 1 select @@version, pg_sleep(1) => [[1, 2]] | 1 select v from t where id = 1 => ", "10", "11"),
        (
            f"{WIDE} | 1 insert into t (id) values (3) | 2 select * from t where id = 3 => ",
            "[null, 3, 7]",
            '["x", 3, 7]',
        ),
        (
            f"{WIDE} | 1 update t set a = 'y' where id = 1 => 1 | 2 select id from t where a = 'y' and v < 15 => ",
            "[1]",
            "[]",
        ),
        (f"{WIDE} | 1 update t set a = now(), v = 5 where id = 1 => 1 | 2 select v from t where id = 1 => ", "5", "10"),
        (f"{WIDE} | 1 select a, v, id from t where id = 1 => ", '[{"id": 1, "v": 10, "a": "x"}]', '[["y", 10, 1]]'),
        (f"{WIDE} | 1 select a, id from t where id > 1 => ", '[["y", 2]]', '[["y", 2], ["x", 1]]'),
        (
            "0 insert into t values (1, 'a', 10) | 1 update t set n = 11 where id = 1 => 1 | "
            '1 select * from t => [[1, "a", 11]] | 2 select n from t => ',
            "11",
            "10",
        ),
        (
            "0 insert into t (v) values (?) returning t.no <== [10] => [[4]] | 1 select v from t where no = 4 => ",
            "10",
            "[]",
        ),
    ],
)
def test_each_sql_form_is_checked_against_its_last_result(text: str, right: str, wrong: str, grade: Grade) -> None:
    assert (grade(text + right), grade(text + wrong)) == ("valid", "invalid")


@pytest.mark.parametrize(
    "last",
    [
        "select * from t join u on t.id = u.id => []",
        "select * from t where v in (select v from t) => []",
        'select * from t order by id limit 1 => [["x", 1, 10]]',
        "select * from t for update skip locked => []",
        "select distinct v from t => []",
        "select transfer(1, 2) => [[1]]",
        "select count(*) from t => 1",
        "select v from other.t where id = 1 => 10",
        "select zork from t where id = 1 => 10",
        "select v from t where a = ? <== [null] => []",
        "update t set v = 5 where v > 5 => 1",
        "update t set v = v * v where v = 10 => 1",
        "update t set id = id + 5 where id = 1 => 1",
        "update t set v = ? where id = ? <== [[5, 1], [6, 3]] => 1",
        "update t set v = 1 where v > ? <== [[15], [30]] => 2",
        "insert into t (id) values (?) <== [[3], [1]] !! UNIQUE constraint failed: t.id",
        "insert into t values ('z', null, 30) => 1",
        "insert into t select * from t",
        "insert or replace into t values ('z', 1, 11)",
        'select a from t where id = 1 => [["X "]]',
    ],
)
def test_unsupported_sql_is_rejected_with_its_line(last: str, grade: Grade) -> None:
    assert grade(f"{WIDE} | 1 {last}") == "line 3"


@pytest.mark.parametrize(
    "change",
    [
        "alter v set default 5",
        "alter column v type int using v * 2",
        "modify v tinyint",
        "add foreign key (v) references u (id) on delete cascade",
    ],
)
def test_a_table_that_is_redefined_is_refused(change: str, grade: Grade) -> None:
    assert grade(f"{WIDE} | 0 alter table t {change} | 1 select v from t where id = 1 => 20") == "line 3"


def test_a_new_index_changes_no_row(grade: Grade) -> None:
    assert grade(f"{WIDE} | 0 alter table t add index (type) | 1 select v from t where id = 1 => 20") == "invalid"


@pytest.mark.parametrize(
    ("collation", "if_found", "if_missed"),
    [("collate nocase", "line 3", "line 3"), ('collate "C"', "line 3", "valid"), ("", "line 3", "valid")],
)
def test_a_collation_may_ignore_case_and_accents(collation: str, if_found: str, if_missed: str, grade: Grade) -> None:
    text = f"0 create table t (k text {collation} primary key, v int) | 0 insert into t values ('Zoë', 1)"
    assert grade(f"{text} | 1 select v from t where k = 'zoe' => [[1]]") == if_found
    assert grade(f"{text} | 1 select v from t where k = 'zoe' => []") == if_missed
    assert grade(f"{text} | 1 select v from t where k = 'Zoë' => [[1]]") == "valid"
    assert grade(f"{text} | 1 select v from t where k = 'Zoë' => []") == "invalid"


@pytest.mark.parametrize(
    ("setup", "found"),
    [
        ("0 create temp table t (k int, v int) | 1 create temp table t (k int, v int)", "line 4"),
        ("0 create table t (k int, v int) | 1 create temporary table t (k int, v int)", "line 4"),
        ("0 use a | 1 use b", "line 4"),
        ("0 create table t (k int, v int) | 0 create table s.t (k int, v int) | 1 set search_path to s", "line 5"),
        ("0 use a | 1 USE `a`", "invalid"),
        ("0 use a | 0 create table t (k int, v int)", "invalid"),
    ],
)
def test_one_name_may_stand_for_two_tables(setup: str, found: str, grade: Grade) -> None:
    assert grade(f"{setup} | {TWO} | 1 select * from t => []") == found


def test_a_fraction_may_be_stored_as_a_whole_number(grade: Grade) -> None:
    text = f"{WIDE} | 1 update t set v = 1.6 where id = 1 => 1 | 2 select v from t where id = 1 => "
    assert [grade(text + read) for read in ("1.6", "2", "10")] == ["valid", "line 4", "invalid"]


def test_a_key_that_is_not_first_needs_its_definition(grade: Grade) -> None:
    assert grade("0 insert into t (a, id, v) values ('x', 1, 10) | 1 select * from t => [[\"x\", 1, 10]]") == "line 1"


def test_a_delete_that_cascades_is_refused(grade: Grade) -> None:
    create = "0 create table u (id int primary key, t int references t (id) on delete cascade)"
    assert grade(f"{create} | {TWO} | 0 insert into u values (1, 1) | 1 delete from t where id = 1 => 1") == "line 4"


def test_increments_are_checked_by_a_guess_that_only_proves_validity(grade: Grade) -> None:
    text = f"{TWO} | 1 update t set v = v + 1 where id = 1 => 1 | 2 update t set v = v + 5 where id = 1 => 1"
    assert grade(f"{text} | 3 select v from t where id = 1 => 16") == "valid"
    assert grade(f"{text} | 3 select v from t where id = 1 => 15") == "asks"
    assert grade(f"{text} | 3 select v from t where id = 1 => 15", answers="computed-in-order=true") == "invalid"
    assert grade(f"{text} | 3 select v from t where id = 1 => 16", answers="computed-in-order=false") == "unknown"
    assert grade(f"{text} | 3 select v from t where id = 1 => []") == "invalid"


def test_an_increment_that_its_transaction_reads_back_is_certain(grade: Grade) -> None:
    one = (
        "{0} begin | {0} update t set v = v + 1 where id = 1 => 1 | {0} select v from t where id = 1 => 11 | {0} commit"
    )
    assert grade(f"{TWO} | {one.format(1)} | {one.format(2)}") == "invalid"


def test_an_error_of_a_select_without_a_table_ends_its_transaction(grade: Grade) -> None:
    text = (
        f"{TWO} | 1 begin | 1 delete from t where id = 1 => 1 | 1 select 1 !! canceling statement due to user request"
    )
    assert grade(f"{text} | 1 commit | 2 select v from t where id = 1 => 10") == "valid"


COMMIT = (
    f"{TWO} | 1 begin | 1 update t set v = 11 where id = 1 => 1 | 1 commit {{}} | "
    "2 select v from t where id = 1 => {}"
)


@pytest.mark.parametrize(
    ("answer", "if_undone", "if_done"),
    [
        ('++ {"error": {"code": "40001"}}', "valid", "invalid"),
        ('++ {"error": {"code": null}}', "invalid", "valid"),
        ('=> {"kind": "SerializationFailure"}', "valid", "invalid"),
        ('++ {"woe": "deadlock detected"}', "valid", "invalid"),
        ('++ {"msg": "zork"}', "asks", "asks"),
        ('++ {"note": "retried after a conflict"}', "asks", "asks"),
        ("!! StoreError", "valid", "asks"),
        ("!! ConnectionResetError", "valid", "valid"),
    ],
)
def test_no_error_of_a_commit_is_dropped(answer: str, if_undone: str, if_done: str, grade: Grade) -> None:
    assert (grade(COMMIT.format(answer, 10)), grade(COMMIT.format(answer, 11))) == (if_undone, if_done)


@pytest.mark.parametrize(
    ("times", "found"),
    [
        (lambda n: {"ts": 1767607200 + 60 * n, "took_ms": 2}, "invalid"),
        (lambda n: {"sent_at": f"2026-01-05 10:0{n}:00", "zork": f"2026-01-05 10:0{n}:01"}, "invalid"),
        (lambda n: {"ts": 1767607200 + 60 * n, "zork": 0.002 + n / 1000}, "asks"),
        (lambda n: {"when": [10 * n, 10 * n + 3]}, "asks"),
        (lambda n: {"ts": 1767607200 + 60 * n}, "valid"),
    ],
)
def test_no_time_is_dropped(times: Any, found: str, grade: Grade) -> None:
    assert grade(f"{TWO} | 1 delete from t where id = 1 => 1 | 2 select v from t where id = 1 => 10", times) == found


@pytest.mark.slow
def test_the_parser_is_loaded_only_for_sql(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("txn,op,key,value\n1,write,x,1\n1,commit,,\n")
    program = "import sys, splitbrain; splitbrain.load(sys.argv[1]); sys.exit('sqlglot' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program, tmp_path / "log"], check=False).returncode == 0
