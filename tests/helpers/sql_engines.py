"""SQLite, PostgreSQL and MariaDB behind one interface. The servers listen only on a Unix socket in their folder."""

import os
import shutil
import sqlite3
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest


@dataclass(frozen=True)
class Engine:
    """How to talk to an engine. Its connections are in autocommit mode."""

    name: str
    connect: Callable[[], Any]
    error: type[Exception]
    placeholder: str
    state: Callable[[Any], str]
    """Whether a connection's transaction is `open`, `aborted` or `over`, as the engine itself says."""
    setting: str = ""
    """The statement that sets the level of a session, with `{}` for it."""
    patience: float | None = 0.03
    """The seconds after which a statement counts as waiting for a lock, so that other sessions go on."""


def sqlite(folder: Path, journal: str) -> Engine:
    """SQLite with this journal mode. It refuses a statement instead of waiting for a lock."""

    def connect() -> sqlite3.Connection:
        connection = sqlite3.connect(folder / "db", timeout=0, isolation_level=None, check_same_thread=False)
        connection.executescript(f"pragma journal_mode = {journal}; pragma synchronous = off")
        return connection

    return Engine("sqlite", connect, sqlite3.Error, "?", lambda c: "open" if c.in_transaction else "over", "", None)


@contextmanager
def postgres() -> Iterator[Engine]:
    psycopg = pytest.importorskip("psycopg")
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
    if programs is None or os.getuid() == 0:
        pytest.skip("PostgreSQL is not installed, or would run as root")
    with tempfile.TemporaryDirectory() as folder:
        data = f"{folder}/data"
        subprocess.run([programs / "initdb", "-N", "-U", "tester", data], check=True, capture_output=True)
        settings = [
            "-k",
            folder,
            "-p",
            "5432",
            "-c",
            "listen_addresses=",
            "-c",
            "fsync=off",
            "-c",
            "deadlock_timeout=20ms",
        ]
        states = {"INTRANS": "open", "INERROR": "aborted"}
        engine = Engine(
            "postgres",
            lambda: psycopg.connect(host=folder, port=5432, user="tester", dbname="postgres", autocommit=True),
            psycopg.Error,
            "%s",
            lambda connection: states.get(connection.info.transaction_status.name, "over"),
            "set session characteristics as transaction isolation level {}",
        )
        with _serving([programs / "postgres", "-D", data, *settings], engine, f"{folder}/.s.PGSQL.5432"):
            yield engine


@contextmanager
def mariadb() -> Iterator[Engine]:
    pymysql = pytest.importorskip("pymysql")
    server = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin")
    if server is None or os.getuid() == 0:
        pytest.skip("MariaDB is not installed, or would run as root")

    def state(connection: Any) -> str:
        with connection.cursor() as cursor:
            cursor.execute("select @@in_transaction")
            return "open" if cursor.fetchone()[0] else "over"

    with tempfile.TemporaryDirectory() as folder:
        settings, socket = (
            ["--no-defaults", f"--datadir={folder}/data", "--innodb-log-file-size=8M"],
            f"{folder}/socket",
        )
        subprocess.run(["mariadb-install-db", *settings], check=True, capture_output=True)
        settings += ["--skip-networking", "--skip-grant-tables", "--innodb-flush-log-at-trx-commit=0"]
        engine = Engine(
            "mariadb",
            lambda: pymysql.connect(unix_socket=socket, database="test", autocommit=True),
            pymysql.Error,
            "%s",
            state,
            "set session transaction isolation level {}",
        )
        with _serving([server, *settings, f"--socket={socket}", f"--pid-file={folder}/pid"], engine, socket):
            yield engine


@contextmanager
def _serving(command: list[Any], engine: Engine, socket: str) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            while not (os.path.exists(socket) and _accepts_connections(engine)):
                assert server.poll() is None, f"{engine.name} did not start"
                time.sleep(0.1)
            yield
        finally:
            server.terminate()


def _accepts_connections(engine: Engine) -> bool:
    try:
        engine.connect().close()
    except engine.error:
        return False
    return True
