"""Logs of statements become transactions."""

import json
import shlex
from pathlib import Path
from typing import Any

import pytest

from splitbrain import History, check, load
from splitbrain.bench.cli.main import run
from splitbrain.errors import HistoryError

CASES = Path(__file__).parents[1] / "cases"


@pytest.fixture
def loaded(tmp_path: Path) -> Any:
    def read(text: str, fields: str = "") -> History:
        (tmp_path / "log").write_text(text.replace(" | ", "\n") + "\n")
        return load(tmp_path / "log", fields=fields)

    return read


def summary(history: History) -> list[tuple[str, Any]]:
    return [(each.outcome, each.output or each.input) for each in history]


def sql(*statements: Any) -> str:
    records = ({"session": 1, "sql": text, "result": result} for text, result in statements)
    return "\n".join(map(json.dumps, records))


def test_sessions_are_cut_at_their_ends_and_a_missing_end_is_unknown(loaded: Any) -> None:
    history = loaded(
        "session,op,key,value | a,begin,, | b,BEGIN,, | a,write,x,1 | b,write,x,2 | a,commit,, | b,rollback,, | "
        "a,read,x,1 | b,begin,, | b,delete,x, | c,begin,, | c,write,y,3"
    )
    assert summary(history) == [
        ("ok", (("w", "x", 1),)),
        ("fail", (("w", "x", 2),)),
        ("ok", (("r", "x", 1),)),
        ("info", (("delete", "x", None),)),
        ("info", (("w", "y", 3),)),
    ]


def test_without_begin_a_transaction_follows_the_last_commit(loaded: Any) -> None:
    history = loaded("session,op,key,value | 1,write,x,1 | 1,write,y,1 | 1,commit,, | 1,write,x,2")
    assert [(each.outcome, len(each.input)) for each in history] == [("ok", 2), ("info", 1)]


@pytest.mark.parametrize(
    ("rows", "sizes"),
    [
        ("1,7,write,x,1 | 2,8,write,y,1 | 2,7,write,z,1 | 1,7,commit,, | 2,8,commit,,", [2, 1]),
        ("1,1,write,x,1 | 2,1,write,y,1 | 1,1,write,z,1 | 1,1,commit,, | 2,1,commit,,", [2, 1]),
        ("1,,begin,, | 1,7,write,x,1 | 1,7,write,y,1 | 1,,commit,, | 1,,read,x,1", [2, 1]),
    ],
)
def test_ids_may_cross_sessions_or_count_in_each(rows: str, sizes: list[int], loaded: Any) -> None:
    history = loaded(f"session,xid,op,key,value | {rows}")
    assert [(each.outcome, len(each.input)) for each in history] == [("ok", size) for size in sizes]


@pytest.mark.parametrize(
    ("write", "commit", "outcome"),
    [
        ("", "", "ok"),
        ("", "ERROR: could not serialize access", "fail"),
        ("", "Deadlock found", "fail"),
        ("", "connection aborted", "info"),
        ("", "disk on fire", "info"),
        ("duplicate key value violates unique constraint", "", "fail"),
        ("Duplicate entry '1' for key 'PRIMARY'", "", "ok"),
        ("", "database is locked", "fail"),
        ("", "not_committed", "fail"),
    ],
)
def test_errors_decide_the_outcome(write: str, commit: str, outcome: str, loaded: Any) -> None:
    history = loaded(f"session,op,key,value,error | 1,begin,,, | 1,write,x,1,{write} | 1,commit,,,{commit}")
    assert history[0].outcome == outcome


@pytest.mark.parametrize(
    ("result", "outcome"), [("COMMIT", "ok"), ("ROLLBACK", "fail"), ("ERROR 40001", "fail"), ("timeout", "info")]
)
def test_an_error_may_stand_in_the_place_of_a_result(result: str, outcome: str, loaded: Any) -> None:
    history = loaded(sql(("begin", "BEGIN"), ("insert into t values (1, 2)", "INSERT 0 1"), ("commit", result)))
    assert history[0].outcome == outcome


def test_a_single_statement_with_an_unclear_error_may_have_committed(loaded: Any) -> None:
    history = loaded("session,op,key,value,error | 1,write,x,1,EOF | 2,begin,,, | 2,read,x,1, | 2,commit,,,")
    assert check(history).validity == "valid"


def test_a_number_of_rows_is_not_a_value(loaded: Any) -> None:
    history = loaded("txn,op,key,value,rows | 1,read,x,,0 | 1,write,x,5,1 | 1,read,x,5,1")
    assert check(history).validity == "valid"


def test_real_time_counts_only_with_starts_and_ends(loaded: Any) -> None:
    rows = "1,A,write,x,1,1,2 | 1,A,write,y,1,3,4 | 2,B,read,x,,5,6"
    assert check(loaded(f"session,txn,op,key,value,start,end | {rows}")).validity == "invalid"
    untimed = loaded(f"session,txn,op,key,value,seq,time | {rows}")
    assert check(untimed).validity == "valid"
    assert "are ordered only within each session" in untimed.warnings[-1]


def test_invocations_and_completions_in_edn(loaded: Any) -> None:
    events = [(0, "begin", "nil"), (0, "write", "[:x 1]"), (0, "commit", "nil"), (1, "read", "[:x nil]")]
    lines = [f"{{:type :{t}, :process {p}, :f :{f}, :value {v}}}" for p, f, v in events for t in ("invoke", "ok")]
    assert check(loaded("\n".join(lines))).reason.endswith("(stale read)")
    assert check(loaded("\n".join(lines[:5] + lines[6:]))).validity == "valid"


def test_scans_counts_of_rows_and_tables(loaded: Any) -> None:
    history = loaded(
        'txn,op,key,value,low,high,where,rows | 1,scan,,,0,5,value > 1,"{""2"": 3}" | 1,update,4,1,,,,0 | '
        "1,delete,2,,,,,1"
    )
    scan = "scan", (0, 5, "value > 1"), (("2", 3),)
    assert history[0].output == (scan, ("r", 4, None), ("exists", 2, None), ("delete", 2, None))
    assert check(loaded("session,txn,op,table,key,value | 1,1,write,a,1,5 | 1,1,read,b,1,")).validity == "valid"


def test_sql_with_names_of_its_own(loaded: Any) -> None:
    history = loaded(
        sql(
            ("BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;", None),
            ("INSERT INTO accounts (name, balance) VALUES ('it''s', 1), ('b', -2)", None),
            ("SELECT balance FROM accounts WHERE name = 'b' FOR UPDATE", [[-2]]),
            ("select * from accounts where balance > 0 order by name", [["it's", 1]]),
            ("update accounts set balance = 3 where name = 'c'", 0),
            ("COMMIT", None),
        )
    )
    scan = "scan", (None, None, "value > 0"), (("it's", 1),)
    inserts = ("r", "it's", None), ("w", "it's", 1), ("r", "b", None), ("w", "b", -2)
    assert summary(history) == [("ok", (*inserts, ("r", "b", -2), scan, ("r", "c", None)))]
    assert check(history).validity == "valid"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("session,op,key,value | 1,begin,, | 1,write,x,1 | 1,savepoint,a,", ":4: unknown statement 'savepoint'"),
        ('{:txn 1, :f :write, :value [1 2]} | {:txn 1, :f "select it"} | {:txn 1, :f :commit}', ":2: use --f"),
        ("op,key,value | begin,, | write,x,1 | begin,,", ":4: a transaction begins inside another one"),
        ("session,op,key,value,limit | 1,begin,,, | 1,read,x,1,5", "--fields none=limit"),
        ("session,op,id,value | 1,begin,, | 1,read,x,1", ":3: this read has no key"),
        ("zork,op,key,value | 1,write,x,1 | 2,commit,,", "no field identifies the session"),
        ("session,op,key,zork | 1,begin,, | 1,read,x,1", "cannot find the field with read results"),
        ("session,op,key,zork | 1,begin,, | 1,write,x,1", "cannot find the field with written values"),
        ("tx,op,key,value,error | 1,write,x,1,timeout | 1,write,y,1, | 1,commit,,,", ":2: cannot determine whether"),
        (sql(("begin", None), ("select sum(v) from t", 3)), ":2: unsupported SQL"),
        (sql(("begin", None), ("select * from t where v > 1 limit 1", [[1, 2]])), ":2: unsupported SQL"),
        (sql(("begin", None), ("update t set v = v + 1", 2)), ":2: the rows that this statement changed"),
        (sql(("begin", None), ("select * from t", []), ("select * from t, u", [])), ":3: unsupported SQL"),
    ],
)
def test_a_log_that_cannot_be_checked_is_refused_with_its_line(text: str, words: str, loaded: Any) -> None:
    with pytest.raises(HistoryError, match=words):
        loaded(text)


def test_an_id_that_groups_nothing_leaves_single_operations(loaded: Any) -> None:
    history = loaded("client,txid,op,key,value,start,end | 1,1,write,x,1,1,2 | 1,2,read,x,1,3,4")
    assert [each.f for each in history] == ["write", "read"]


def test_the_printed_field_mapping_gives_the_same_history(loaded: Any) -> None:
    text = "who,job,op,key,value,start_ms,end_ms | 1,A,write,x,1,1,2 | 1,A,write,y,1,3,4"
    history = loaded(text, "txn=job")
    assert (len(history), history[0].completed) == (1, 4_000_000)
    assert loaded(text, shlex.split(str(history.reading))[1]) == history


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("statements-with-txn-column-lost-update.csv", 1),
        ("statements-with-txn-column-snapshot-read.csv", 0),
        ("two-inserts-of-adya-g2.edn --level serializable", 1),
        ("statements-with-begin-and-commit.csv --level snapshot-isolation", 0),
        ("delete-step.edn", 0),
    ],
)
def test_each_case_has_its_expected_exit_code(arguments: str, code: int) -> None:
    name, *options = arguments.split()
    assert run(["check", str(CASES / name), *options]) == code
