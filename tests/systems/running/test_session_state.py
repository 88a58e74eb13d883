"""SQL clients of running clusters get their isolation level, and leave no state in a session that a pooler reuses."""

import shlex
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pymysql
import pytest
from compose_project import own_address, until

from splitbrain import Invocation, Refused, Site, UsageError, Value
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.runtimes.processes.clients.session import Session
from splitbrain.bench.runtimes.processes.server_processes import ServerProcesses
from splitbrain.histories.event import with_pause
from splitbrain.systems.external import sql
from splitbrain.systems.external.commands import unprivileged_prefix
from splitbrain.systems.running.clients import client_named, sites_of
from splitbrain.systems.running.description import cluster_of

pytestmark = [pytest.mark.servers, pytest.mark.slow, pytest.mark.real_time]

HOST = own_address(23)
POOLER = f"postgresql://app@{HOST}:17001/postgres"
# The pool has a single server connection, so every client gets the same session.
POOLER_SCRIPT = """
$AS {initdb} -D data -U app --auth trust --no-sync
$AS {postgres} -D data -h '' -k "$PWD" -p 17000 -c dynamic_shared_memory_type=mmap &
until grep -qs ready data/postmaster.pid; do sleep 0.1; done
printf '%s\n' '[databases]' "postgres = host=$PWD port=17000 user=app" '[pgbouncer]' listen_addr=$HOST \
    listen_port=17001 unix_socket_dir= auth_type=any pool_mode=transaction default_pool_size=1 >pgbouncer.ini
$AS {pgbouncer} pgbouncer.ini
"""
# One Galera node, whose defaults all differ from what a client needs.
GALERA_SCRIPT = """
how="--no-defaults --datadir=$PWD/data --innodb-log-file-size=8M"
$AS {mariadb-install-db} $how --skip-test-db
$AS {mariadbd} $how --bind-address=$HOST --port=17002 --socket=s --skip-grant-tables --binlog-format=ROW \
    --wsrep-on=ON --wsrep-provider={galera} --wsrep-cluster-address=gcomm:// --wsrep-node-address=$HOST:17003 \
    --wsrep-provider-options="gmcast.listen_addr=tcp://$HOST:17003;gcache.size=16M" \
    --transaction-isolation=READ-UNCOMMITTED --completion-type=CHAIN --autocommit=0 --innodb-snapshot-isolation=OFF
"""


def op(f: str, value: Value = None, key: Value = None, pause: int = 0) -> Invocation:
    return with_pause(Invocation(operation=0, process=0, f=f, key=key, input=value, time=0), pause)


OPERATIONS = (
    op("write", 1, "x"),
    op("cas", (1, 2), "x"),
    op("read", None, "x"),
    op("add", 1),
    op("read"),
    op("transfer", (0, 1, 1)),
    op("read", (0, 1)),
    op("txn", (("append", 1, 1),)),
)


@contextmanager
def running(url: str, script: str, directory: Path) -> Iterator[Site]:
    try:
        variables = {"HOST": HOST, "AS": shlex.join(unprivileged_prefix())}
    except UsageError as error:
        pytest.skip(str(error))
    (site,) = sites_of(cluster_of(url), "team", 30.0, {})
    processes = ServerProcesses(f"{directory}/", directory / "log")

    def is_ready() -> bool:
        assert processes.exit_code is None, (directory / "log").read_text()
        with suppress(OSError):
            client_named(url.partition(":")[0]).set_up(site)
            return True
        return False

    processes.start(["sh", "-c", script], variables, directory)
    try:
        until(is_ready, 0.1)
        yield site
    finally:
        processes.kill()


@pytest.fixture(scope="module")
def pooler(installed, tmp_path_factory) -> Iterator[Site]:
    pgbouncer = shutil.which("pgbouncer") or pytest.skip("there is no pgbouncer")
    script = POOLER_SCRIPT.format(**installed("postgres"), pgbouncer=pgbouncer)
    with running(POOLER, script, tmp_path_factory.mktemp("pooler")) as site:
        yield site


@pytest.fixture(scope="module")
def galera_node(installed, tmp_path_factory) -> Iterator[Site]:
    script = GALERA_SCRIPT.format(**installed("galera"))
    with running(f"mariadb://{HOST}:17002", script, tmp_path_factory.mktemp("galera")) as site:
        yield site


@pytest.fixture
def galera(galera_node: Site) -> Site:
    client_named("mariadb").remove(galera_node)
    client_named("mariadb").set_up(galera_node)
    return galera_node


@pytest.fixture
def other_application(galera: Site) -> Iterator[Callable[[str], tuple]]:
    with pymysql.connect(host=HOST, port=galera.port, user="root", ssl_disabled=True, autocommit=True) as driver:
        yield lambda statement: rows_of(driver, statement)


def rows_of(driver: pymysql.Connection, statement: str) -> tuple:
    with driver.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall()


def pooled_session_state() -> list[object]:
    queries = (
        "select pg_backend_pid()",  # A new session would hide any leftovers.
        "select name, setting from pg_settings",
        "select statement from pg_prepared_statements",
        "select pg_listening_channels()",
        "select objid from pg_locks where locktype = 'advisory'",
    )
    with psycopg.connect(POOLER, autocommit=True) as connection:
        return [connection.execute(query).fetchall() for query in queries]


@pytest.mark.parametrize("driver", ["strict", "defaults"])
@pytest.mark.usefixtures("pooler")
def test_a_probe_leaves_the_session_of_pgbouncer_unchanged(driver: str, tmp_path: Path) -> None:
    before = pooled_session_state()
    options = ["-o", f"driver={driver}", "--timeout", "30s", "--runs-dir", str(tmp_path)]
    command(["probe", POOLER, "--before", "1s", "--after", "1s", *options, "--", "true"])
    assert '"ok"' in next(tmp_path.rglob("history.jsonl")).read_text()
    assert pooled_session_state() == before


@pytest.mark.parametrize("isolation", ["serializable", "repeatable_read"])
def test_each_postgres_operation_has_the_requested_level(isolation: str, pooler: Site) -> None:
    site = replace(pooler, prefix=f"at_{isolation}", options={"isolation": isolation})
    client_named("postgres").set_up(site)
    # At any other level, the client's tables are views that show no rows and reject writes.
    with psycopg.connect(POOLER) as connection:
        for table in ("registers", "elements", "accounts"):
            connection.execute(f"alter table {site.prefix}.{table} rename to all_{table}")
            connection.execute(
                f"create view {site.prefix}.{table} as select * from {site.prefix}.all_{table} "
                f"where current_setting('transaction_isolation') = '{isolation.replace('_', ' ')}' with check option"
            )
    with closing(client_named("postgres").connect(site)) as client:
        results = [client.invoke(each) for each in OPERATIONS]
    assert results == [None, True, 2, None, (1,), None, (9, 11, 10, 10, 10, 10), (("append", 1, 1),)]


@pytest.mark.parametrize("isolation", ["snapshot", "read_committed"])
def test_a_mariadb_session_keeps_the_defaults_of_its_server(isolation: str, galera: Site) -> None:
    changed_variables = """
        select variable_name from information_schema.system_variables
        where session_value != global_value and variable_name not rlike '^(character_set|collation)_'
    """  # Every client chooses its character set when it logs in.
    with closing(client_named("mariadb").connect(replace(galera, options={"isolation": isolation}))) as client:
        driver = client._session._driver
        for each in OPERATIONS:
            client.invoke(each)
            assert rows_of(driver, "select @@in_transaction") == ((0,),)
        with pytest.raises(Refused):
            client.invoke(op("transfer", (0, 1, 1000)))
        assert rows_of(driver, "select @@in_transaction") == ((0,),)
        assert rows_of(driver, changed_variables) == ()


def test_each_mariadb_operation_waits_for_replication(galera: Site, other_application) -> None:
    with closing(client_named("mariadb").connect(galera)) as client:
        for each in OPERATIONS:
            waits = other_application("show status like 'wsrep_causal_reads'")
            client.invoke(each)
            assert other_application("show status like 'wsrep_causal_reads'") != waits


def test_a_single_mariadb_read_sees_no_uncommitted_write(galera: Site, other_application) -> None:
    other_application("begin")
    other_application("insert into team.registers values ('x', '1')")
    with closing(client_named("mariadb").connect(galera)) as client:
        assert [client.invoke(op("read", None, "x")) for _ in range(2)] == [None, None]


@pytest.mark.parametrize(("isolation", "second_read"), [("read_committed", 2), ("repeatable_read", 1), ("snapshot", 1)])
def test_a_mariadb_transaction_has_the_requested_level(isolation, second_read, galera, other_application, monkeypatch):
    increment = "update team.registers set value = value + 1"
    monkeypatch.setattr(sql, "time", SimpleNamespace(sleep=lambda _: other_application(increment)))
    read = ("r", "x", None)
    with closing(client_named("mariadb").connect(replace(galera, options={"isolation": isolation}))) as client:
        client.invoke(op("write", 1, "x"))
        assert client.invoke(op("txn", (read, read), pause=1)) == (("r", "x", 1), ("r", "x", second_read))
        with pytest.raises(Refused, match="1020") if isolation == "snapshot" else nullcontext():
            client.invoke(op("txn", (read, ("w", "x", 9)), pause=1))


@pytest.mark.parametrize("may_be_pooled", [True, False])
@pytest.mark.parametrize("keys", ["x", "xy"], ids=["commit", "rollback"])
def test_a_transaction_that_galera_left_open_never_commits(keys, may_be_pooled, galera, other_application, monkeypatch):
    """The node stops being ready after the first write, and is ready again for the client's next `begin`."""
    reject = "set global wsrep_reject_queries = "
    monkeypatch.setattr(sql, "time", SimpleNamespace(sleep=lambda _: other_application(reject + "ALL")))
    client = client_named("mariadb")
    session = Session(client, client.database, lambda _: None)
    session.site = replace(galera, may_be_pooled=may_be_pooled)
    read = op("txn", (("r", "x", None),))
    try:
        session.execute(op("txn", tuple(("w", key, 1) for key in keys), pause=1))
        outcome, _, error = session.execute(read)
        other_application(reject + "NONE")
        assert (outcome, error[:4]) == ("fail", "1047")
        assert session.execute(read) == ("ok", (("r", "x", None),), None)
    finally:
        session.disconnect()
