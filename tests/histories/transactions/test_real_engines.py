"""Logs of real engines: none is invalid at the level that its engine promises, and no anomaly passes."""

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
import sql_engines
from oracles.serial_sql import has_serial_order
from sql_engines import Engine
from sql_logs import RECORDERS, interleaving, mutated

from splitbrain import check
from splitbrain.errors import HistoryError


def compare(engine: Engine, setting: str, promised: str, runs: int, folder: Path) -> Counter[str]:
    """Counts the grades at the promised level, and as serializable those of logs without a serial order."""
    found = Counter[str]()
    for seed in range(runs):
        random = Random(seed)
        recorded = interleaving(engine, setting, random)
        for log in (recorded, mutated(recorded, random)):
            is_serial = has_serial_order(log, counts_unchanged=engine.name != "mariadb")
            for name, recorder in RECORDERS.items():
                (path := folder / name).write_text(text := recorder(log, engine))
                if log is recorded:
                    grade = check(path, level=promised).grade
                    assert grade != "invalid", text
                    found[grade] += 1
                if log is not recorded or promised != "serializable":
                    grade = _as_serializable(path)
                    assert grade != ("invalid" if is_serial and log is recorded else "" if is_serial else "valid"), text
                    found[f"no order: {grade}"] += not is_serial
    print(engine.name, setting, dict(found))  # noqa: T201
    assert found["valid"] >= 0.8 * runs * len(RECORDERS)
    assert found["no order: invalid"] >= 0.7 * sum(n for name, n in found.items() if name.startswith("no order")) > 0
    return found


def _as_serializable(path: Path) -> str:
    try:
        return check(path, level="serializable").grade
    except HistoryError:  # a mutated answer may be one that no engine can give
        return "refused"


@pytest.mark.parametrize("journal", ["wal", "delete"])
def test_sqlite(journal: str, share: float, tmp_path: Path) -> None:
    compare(sql_engines.sqlite(tmp_path, journal), journal, "strict-serializable", round(100 * share), tmp_path)


@pytest.fixture(scope="module")
def _wanted(pytestconfig: pytest.Config) -> None:
    if "servers" not in pytestconfig.option.markexpr:
        pytest.skip("`pytest -m servers` starts PostgreSQL and MariaDB")


@pytest.fixture(scope="module")
def postgres(_wanted: None) -> Iterator[Engine]:
    with sql_engines.postgres() as engine:
        yield engine


@pytest.fixture(scope="module")
def mariadb(_wanted: None) -> Iterator[Engine]:
    with sql_engines.mariadb() as engine:
        yield engine


@pytest.mark.slow
@pytest.mark.servers
@pytest.mark.parametrize(
    ("setting", "promised"),
    [("serializable", "serializable"), ("repeatable read", "snapshot-isolation"), ("read committed", "read-committed")],
)
def test_postgres(setting: str, promised: str, postgres: Engine, tmp_path: Path) -> None:
    compare(postgres, setting, promised, 40, tmp_path)


@pytest.mark.slow
@pytest.mark.servers
@pytest.mark.parametrize(
    ("setting", "promised"),
    [("serializable", "serializable"), ("repeatable read", "read-committed"), ("read uncommitted", "read-uncommitted")],
)
def test_mariadb(setting: str, promised: str, mariadb: Engine, tmp_path: Path) -> None:
    compare(mariadb, setting, promised, 40, tmp_path)
