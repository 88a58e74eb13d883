"""Recordings through real clients, written in many ways: no correct store is invalid, and no lossy one is valid."""

import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random
from typing import Any

import pytest
import sql_engines
from sql_clients import SESSIONS, Recorded, Recording, as_lines, as_table, by_hand, by_sqlalchemy, records_of

from splitbrain import check
from splitbrain.errors import HistoryError

pytestmark = pytest.mark.slow

Record = Callable[[Recording, Path], None]


def _record(recording: Recording, connect: Any, error: Any, bank: Any = by_hand, placeholder: str = "?") -> None:
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(connect())) for _ in range(SESSIONS)]
        bank([Recorded(each, n, recording, placeholder) for n, each in enumerate(connections)], error, recording.random)


def with_sqlite3(recording: Recording, folder: Path) -> None:
    _record(recording, sql_engines.sqlite(folder, "wal").connect, sqlite3.Error)


def with_sqlalchemy(recording: Recording, folder: Path) -> None:
    pytest.importorskip("sqlalchemy")
    _record(recording, sql_engines.sqlite(folder, "wal").connect, sqlite3.Error, by_sqlalchemy)


def with_duckdb(recording: Recording, folder: Path) -> None:
    duckdb = pytest.importorskip("duckdb")
    with duckdb.connect(config={"threads": 1, "enable_external_access": False}) as database:
        _record(recording, database.cursor, duckdb.Error)


def recordings(record: Record, seeds: int, folder: Path) -> Iterator[tuple[Recording, str]]:
    """Recordings of a correct store and of a lossy one, each with its right grade."""
    for seed in range(seeds):
        for grade in ("valid", "invalid"):
            (own := folder / f"{grade}-{seed}").mkdir()
            record(recording := Recording(Random(seed), is_lossy=grade == "invalid"), own)
            assert not recording.is_lossy, "no transfer has committed"
            yield recording, grade


def grade_of(path: Path, text: str, level: str | None = None) -> str:
    path.write_text(text)
    return check(path, level=level).grade


def compare(record: Record, share: float, folder: Path, level: str | None = None) -> None:
    """`pytest -s` shows how many files have each grade."""
    found = Counter[tuple[str, str]]()
    for recording, right in recordings(record, max(round(4 * share), 1), folder):
        for way in range(max(round(15 * share), 3)):
            text = (as_lines, as_table)[way % 2](records_of(recording, recording.random))
            found[right, grade := grade_of(folder / "log", text, level)] += 1
            assert grade in (right, "unknown"), text
    print(record.__name__, dict(found))  # noqa: T201
    assert found["valid", "valid"] + found["invalid", "invalid"] >= 0.85 * found.total()


@pytest.mark.parametrize("record", [with_sqlite3, with_sqlalchemy])
def test_sqlite_client_logs_get_correct_verdicts(record: Record, share: float, tmp_path: Path) -> None:
    compare(record, share, tmp_path)


@pytest.mark.long
def test_duckdb_client_logs_get_correct_verdicts(tmp_path: Path) -> None:
    compare(with_duckdb, 1, tmp_path, "strong-snapshot-isolation")


@pytest.mark.long
@pytest.mark.servers
def test_psycopg_client_logs_get_correct_verdicts(tmp_path: Path) -> None:
    def connect() -> Any:
        connection = engine.connect()  # one thread has all sessions, so none may wait for a lock
        connection.execute("set default_transaction_isolation = serializable; set lock_timeout = 20")
        return connection

    def with_psycopg(recording: Recording, folder: Path) -> None:
        with connect() as connection:
            connection.execute("drop table if exists accounts, transfers")
        _record(recording, connect, engine.error, placeholder="%s")

    with sql_engines.postgres() as engine:
        compare(with_psycopg, 1, tmp_path)


def test_an_unknown_word_never_turns_a_verdict_into_its_opposite(share: float, tmp_path: Path) -> None:
    for recording, right in recordings(with_sqlite3, max(round(5 * share), 1), tmp_path):
        random, errors = recording.random, sorted({str(each.error) for each in recording.calls if each.error})
        for _ in range(max(round(15 * share), 3)):
            records = records_of(recording, random)
            word = random.choice([*(f'"{name}":' for name in {n: 0 for each in records for n in each}), *errors * 3])
            text = as_lines(records).replace(word, "zork" if word in errors else '"zork":')
            try:
                assert grade_of(tmp_path / "log", text) in (right, "unknown"), text
            except HistoryError as error:
                assert error.line or "fields=" in error.reason  # noqa: PT017
