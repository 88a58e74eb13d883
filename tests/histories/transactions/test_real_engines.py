"""Logs of real engines: none is invalid at the level that its engine promises, and no anomaly passes."""

import sqlite3
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
import sql_engines
from oracles.serial_sql import has_serial_order
from sql_engines import Engine
from sql_logs import RECORDERS, Entry, from_cursor, interleaving, mutated
from sql_workloads import INCREMENTS, SEVERAL_TABLES, TWO_COLUMNS, Workload

from splitbrain import check, load
from splitbrain.checkers.transactions.levels import without_time
from splitbrain.errors import HistoryError

RUNS = ((TWO_COLUMNS, 40), (SEVERAL_TABLES, 10), (INCREMENTS, 10))


def compare(
    engine: Engine, setting: str, promised: str, runs: int, folder: Path, workload: Workload = TWO_COLUMNS
) -> None:
    """Checks each log as it was recorded, and with one answer changed. `pytest -s` shows how many have each grade."""
    correct, anomalous = Counter[str](), Counter[str]()
    for seed in range(runs):
        random = Random(seed)
        recorded = interleaving(engine, setting, random, workload)
        without_order = [log for log in (recorded, mutated(recorded, random)) if not _has_order(log, engine)]
        for name, recorder in RECORDERS.items():
            correct[grade := _grade(folder / name, text := recorder(recorded, engine), promised)] += 1
            assert grade in ("valid", "unknown"), text
            for log in without_order:
                anomalous[grade := _grade(folder / name, text := recorder(log, engine), "serializable")] += 1
                assert grade != "valid", text
    print(f"{engine.name}, {setting}: correct {dict(correct)}, without a serial order {dict(anomalous)}")  # noqa: T201
    if workload is TWO_COLUMNS:
        assert correct["valid"] >= 0.9 * correct.total()
        assert anomalous["invalid"] >= 0.8 * anomalous.total() > 0
    else:  # there are fewer runs, and a violation among increments is usually a question
        assert correct["valid"] >= 0.6 * correct.total()
        assert anomalous.total() > 0


def _has_order(log: list[Entry], engine: Engine) -> bool:
    """MariaDB counts the rows that an update changes, or those that it finds, as a flag of the client says."""
    ways = (True, False) if engine.name == "mariadb" else (True,)
    return any(has_serial_order(log, counts_unchanged=each) for each in ways)


def _grade(path: Path, text: str, level: str) -> str:
    path.write_text(text)
    try:
        history = load(path)
        return check(history, level=without_time(level) if history.labels.times == "none" else level).grade
    except HistoryError:  # a changed answer may be one that no engine can give
        return "refused"


@pytest.mark.slow_except("few-delete")
@pytest.mark.sample
@pytest.mark.parametrize("journal", ["wal", "delete"])
def test_sqlite_logs_get_correct_verdicts(journal: str, share: float, tmp_path: Path) -> None:
    compare(sql_engines.sqlite(tmp_path, journal), journal, "strict-serializable", round(100 * share), tmp_path)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("workload", [SEVERAL_TABLES, INCREMENTS], ids=["several tables", "increments"])
def test_sqlite_with_other_tables(workload: Workload, tmp_path: Path) -> None:
    compare(sql_engines.sqlite(tmp_path, "wal"), "wal", "strict-serializable", 30, tmp_path, workload)


@pytest.mark.slow
def test_sqlite_in_the_default_mode_of_python(share: float, tmp_path: Path) -> None:
    """The driver begins a transaction at the first change, and the log has no `begin`."""
    plain, path = sql_engines.sqlite(tmp_path, "delete"), tmp_path / "log"

    def connect() -> sqlite3.Connection:
        connection: sqlite3.Connection = plain.connect()
        connection.isolation_level = "DEFERRED"
        return connection

    for seed in range(round(100 * share)):
        log = interleaving(replace(plain, connect=connect), "", Random(seed), begins=False)
        path.write_text(text := from_cursor(log, plain))
        assert check(path).grade != "invalid", text
        answers = "select-begins=false,autocommit-sessions=false,errors-abort=false,counts-unchanged=true"
        assert check(load(path, answers=answers)).grade == "valid", text


@pytest.mark.slow
def test_logs_that_lack_counts_or_the_response_to_a_commit(share: float, tmp_path: Path) -> None:
    engine, path, found = sql_engines.sqlite(tmp_path, "wal"), tmp_path / "log", Counter[str]()
    for seed in range(round(100 * share)):
        random = Random(seed)
        log = interleaving(engine, "", random)
        uncounted = from_cursor([replace(each, count=-1) for each in log], engine)
        found[grade := _grade(path, uncounted, "strict-serializable")] += 1
        assert grade != "invalid", uncounted
        ends = [each for each in log if each.sql in ("commit", "rollback") and not each.error]
        for given in (log, mutated(log, random)):
            end = random.choice(ends)
            lost, committed, failed = (
                [replace(end, **changes) if each is end else each for each in given]
                for changes in ({"sql": "commit", "error": "timed out"}, {"sql": "commit"}, {"sql": "rollback"})
            )
            grade = _grade(path, text := from_cursor(lost, engine), "serializable")
            assert grade != "invalid" or given is not log, text
            assert grade != "valid" or _has_order(committed, engine) or _has_order(failed, engine), text
    assert found["valid"] > 0


@pytest.fixture(scope="module")
def postgres() -> Iterator[Engine]:
    with sql_engines.postgres() as engine:
        yield engine


@pytest.fixture(scope="module")
def mariadb() -> Iterator[Engine]:
    with sql_engines.mariadb() as engine:
        yield engine


@pytest.mark.slow
@pytest.mark.long_except("repeatable read-snapshot-isolation")
@pytest.mark.servers
@pytest.mark.parametrize(
    ("setting", "promised"),
    [
        ("serializable", "serializable"),
        ("repeatable read", "snapshot-isolation"),
        ("read committed", "monotonic-atomic-view"),
    ],
)
def test_postgres_logs_get_correct_verdicts(setting: str, promised: str, postgres: Engine, tmp_path: Path) -> None:
    for workload, runs in RUNS:
        compare(postgres, setting, promised, runs, tmp_path, workload)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.servers
@pytest.mark.parametrize(
    ("setting", "promised"),
    [
        ("serializable", "serializable"),
        ("repeatable read", "read-committed"),
        ("read uncommitted", "read-uncommitted"),
    ],
)
def test_mariadb_logs_get_correct_verdicts(setting: str, promised: str, mariadb: Engine, tmp_path: Path) -> None:
    for workload, runs in RUNS:
        compare(mariadb, setting, promised, runs, tmp_path, workload)
