"""Logs of SQL as drivers and ORMs leave them: a correct engine passes, or the reason names what is in doubt."""

import csv
import json

import pytest


def statement(sql, params=None, rows=None, count=1, session=1, error=None):
    return {"session": session, "sql": sql, "params": params, "rows": rows, "rowcount": count, "error": error}


def timed(records):
    return [each | {"start": 10 * i + 1, "end": 10 * i + 5} for i, each in enumerate(records)]


def table(column):
    return [statement(f"create table t (id int primary key, v {column})")] if column else []


def select(value):
    return statement("select id, v from t where id = 1", rows=[[1, value]])


SETUP = [*table("int"), statement("insert into t values (1, 10)")]


@pytest.fixture
def check(check_text):
    def output(log, *options):
        text = log if isinstance(log, str) else "\n".join(map(json.dumps, timed(log)))
        return check_text(text, *options).output

    return output


@pytest.mark.parametrize(
    ("column", "written", "read", "other"),
    [
        ("numeric(10, 2)", "'100'", "100.00", "'7.5'"),
        ("numeric(10, 2)", "'1E+2'", "100.00", "'7.5'"),
        ("numeric", "1.000000000000000001", "1.000000000000000001", "2"),
        ("", "'100'", "100.00", "'7.5'"),
        ("text", "'1.10'", "1.10", "'1.1'"),
        ("boolean", "'yes'", True, "'off'"),
        ("text", "'100%%'", "100%", "'100'"),
        ("text", r"'{\"a\": 1}'", '{"a": 1}', "'{}'"),
        ("text", r"'it\'s -- ?'", "it's -- ?", "'its'"),
        ("text", r"'a\nb'", "a\nb", "'b'"),
        ("text", r"'a\nb'", r"a\nb", "'b'"),
        ("text", r"E'a\nb'", "a\nb", "'b'"),
        ("text", r"'c:\'", "c:\\", "'b'"),
    ],
)
def test_a_value_is_found_in_the_spelling_of_the_engine(column, written, read, other, check):
    log = [*table(column), statement(f"insert into t (id, v) values (%s, {written})", [1])]
    assert check([*log, select(read)]).startswith("VALID")
    assert check([*log, statement(f"update t set v = {other} where id = 1"), select(read)]).startswith("INVALID")


@pytest.mark.parametrize(
    ("column", "written", "read"),
    [
        ("jsonb", "'Jsonb({})'", "{}"),
        ("", "'Jsonb({})'", "{}"),
        ("jsonb", """'{"b": 1, "a": 2}'""", '{"a": 2, "b": 1}'),
        ("jsonb", "'{}'", {"a": 1}),
        ("interval", "'1 hour'", "1:00:00"),
        ("interval", "'1 hour'", 3600),
        ("jsonb", "'null'", None),
        ("boolean", "2", 2),
        ("string", "'007'", 7),
        ("numeric", "1.500000000000000001", "1.500000000000000002"),
        ("numeric", "2.7::int", "3"),
    ],
)
def test_a_doubtful_spelling_names_its_column(column, written, read, check):
    assert "the column v" in check(
        [*table(column), statement(f"insert into t (id, v) values (1, {written})"), select(read)]
    )


def test_a_log_without_commits_reports_its_interpretation(check):
    assert "each statement counts as a transaction" in check([*SETUP, select(10)])
    locking = [*SETUP, statement("select * from t where id = 1 for no key update of t nowait", rows=[[1, 10]])]
    assert "It depends on whether statements without a `begin`" in check(locking)
    assert check(locking, "--answers", "autocommit=true").startswith("VALID")


@pytest.mark.parametrize(
    "error",
    [
        "UNIQUE constraint failed: t.v",
        'duplicate key value violates unique constraint "t_v_key"',
        "Duplicate entry '10' for key 'v'",
        "UniqueViolation",
    ],
)
def test_a_second_unique_column_says_nothing_about_the_key(error, check):
    refused = statement("insert into t values (2, 10)", count=None, error=error)
    assert check([*table("int unique"), SETUP[1], refused, select(10)]).startswith("VALID")


def test_optimistic_locking_rolls_back_a_conflict(check):
    other = statement("update t set v = 11 where id = 1 and v = 10", session=2)
    late = [statement("update t set v = 11 where id = 1 and v = 10", count=0), statement("rollback")]
    assert check([*SETUP, statement("begin"), select(10), other, *late]).startswith("VALID")
    assert json.loads(check([*SETUP, statement("begin"), select(10), *late], "--json"))["grade"] == "unknown"


@pytest.mark.parametrize(
    ("log", "reason"),
    [
        ([*SETUP, statement("rollback to savepoint a")], "the statements that it undoes"),
        ([*table("int unique on conflict replace"), SETUP[1]], "`on conflict`"),
        ([statement('create table "T" (id int primary key, v int)'), *SETUP], "T and t may be one table or two"),
        ("2026-03-04 10:00:00.000 UTC [71] LOG:  statement: select * from t where id = 1\n", "has no results"),
        ("2026-03-04 10:00:00,000 INFO sqlalchemy.engine.Engine SELECT t.v FROM t\n", "has no results"),
    ],
)
def test_unsupported_logs_are_rejected_with_a_reason(log, reason, check):
    assert reason in check(log)


@pytest.mark.parametrize(
    ("field", "reason"), [("started_at", "not a recognized timestamp"), ("stamp", "It depends on")]
)
def test_times_that_cannot_be_read_give_no_weaker_check(field, reason, check):
    log = (each | {field: f"4 Mar 2026 10:00:0{i}", "duration_ms": 2.5} for i, each in enumerate([*SETUP, select(10)]))
    assert reason in check("\n".join(map(json.dumps, log)))


def test_the_days_of_a_spreadsheet_are_not_mistaken_for_seconds(check):
    log = (each | {"start": 46085.4 + i / 86400, "duration_ms": 2.5} for i, each in enumerate([*SETUP, select(10)]))
    assert "may count days" in check("\n".join(map(json.dumps, log)))


def test_dictionaries_of_python(check, tmp_path):
    log = timed([*SETUP, statement("select * \nfrom t \nwhere id = %(id)s", {"id": 1}, [(1, 10)])])
    assert check("".join(f"INFO {each}\n" for each in log)).startswith("VALID")
    with (tmp_path / "table").open("w") as file:
        csv.writer(file).writerows([log[0], *(each.values() for each in log)])
    assert check((tmp_path / "table").read_text()).startswith("VALID")
