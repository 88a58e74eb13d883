"""MariaDB Galera Cluster: every node takes writes, which are certified everywhere before they are committed."""

import json
import shutil
from collections.abc import Sequence

from ...histories.event import Invocation
from ...histories.operation import Value
from ...histories.value import to_value
from ...support.units import SECOND
from ..database import Connection, Database, Program, Refused, Site, Unknown
from ..system import TRANSACTIONAL, Tolerance, one_or_minority
from .commands import run, unprivileged
from .declare import external, unequal
from .mysqlwire import Failed, QueryResult, Session
from .sql import transact

PORT, GROUP = 3306, 4567
INSTALL = "install MariaDB and Galera (Debian: mariadb-server galera-4 rsync lsof)"
DATABASE = "splitbrain"
FLUSH = "innodb_flush_log_at_trx_commit"
ISOLATION = {
    "repeatable_read": "",
    "snapshot": "set session innodb_snapshot_isolation = on",
    "read_committed": "set session transaction isolation level read committed",
}
"""The statement that selects each value of the option `isolation`. Repeatable read is the server's default."""
LEVELS = {"repeatable_read": "read-committed", "snapshot": "snapshot-isolation", "read_committed": "read-committed"}
"""The isolation level of each setting. At InnoDB's repeatable read an update sees rows that are newer than the
snapshot, unless `innodb_snapshot_isolation` is on."""
ACCOUNTS, BALANCE = 6, 10
"""The accounts of the bank and what each holds at first, as the workload expects it."""
TABLES = (
    "create table {tables}registers (name varchar(64) primary key, value text)",
    "create table {tables}elements (element bigint primary key)",
    "create table {tables}accounts (number int primary key, balance int not null)",
    "insert into {tables}accounts values " + ", ".join(f"({number}, {BALANCE})" for number in range(ACCOUNTS)),
)
TIMES = "evs.keepalive_period=PT0.5S;evs.suspect_timeout=PT2S;evs.inactive_timeout=PT4S;evs.install_timeout=PT4S"
"""How long nodes wait for each other: the keepalive must be shorter than a third of the suspicion."""
NOT_DONE = (1040, 1047, 1049, 1146, 1205, 1213)
"""Errors after which a transaction has certainly not happened: too many connections, a node that is not ready, no such
database, no such table, a lock, a deadlock (also: not certified). Not so a key that is there already: a node repeats a
statement by itself that is no part of a longer transaction, and what it finds may be from the time before."""


RECOVERED = "s/.*WSREP: Recovered position:* *//p"
START = f"""at=$("$0" "$@" --wsrep-recover 2>&1 | sed -n '{RECOVERED}' | tail -n 1)
exec "$0" "$@" ${{at:+--wsrep-start-position="$at"}}"""
"""What a shell does to start a node again, as the scripts of MariaDB do: a node that was killed does not know by itself
what it has, and may take it for as much as the others have."""


class Galera(Database):
    """Nodes of one cluster."""

    ports = (PORT, GROUP)
    programs = {
        "mariadbd": Program(install=INSTALL, places=("/usr/sbin/mariadbd",)),
        "mariadb-install-db": Program(install=INSTALL, version=()),
        "galera": Program(install=INSTALL, places=("/usr/lib/galera/libgalera_smm.so",), version=()),
    }

    def prepare(self, site: Site) -> None:
        """Make the first node's tables, which the others copy if they are on the same machine."""
        data = site.directory / "data"
        first = site.directory.parent / next(iter(site.addresses)) / "data"
        if not first.exists():
            how = ("--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db")
            run(
                [
                    *unprivileged(),
                    site.binary("mariadb-install-db"),
                    *how,
                    f"--datadir={data}",
                    "--innodb-log-file-size=8M",
                ]
            )
        else:
            shutil.copytree(first, data)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        data = site.directory / "data"
        again = (data / "grastate.dat").exists()
        begins = site.first and not again
        own = f"gmcast.listen_addr=tcp://{site.address}:{GROUP};pc.wait_prim_timeout=PT90S;gcache.size=16M"
        return [
            [
                *(*unprivileged(), *(("sh", "-c", START) if again else ()), site.binary("mariadbd"), "--no-defaults"),
                *(f"--datadir={data}", "--skip-grant-tables"),
                *(f"--socket={site.directory}/s", f"--pid-file={site.directory}/pid", f"--bind-address={site.address}"),
                *("--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--innodb-log-file-size=8M"),
                *("--innodb-buffer-pool-size=32M", "--wsrep-on=ON", f"--wsrep-provider={site.binary('galera')}"),
                f"--innodb-flush-log-at-trx-commit={site.options.get(FLUSH, '1')}",
                f"--wsrep-cluster-address=gcomm://{'' if begins else ','.join(site.addresses.values())}",
                *(f"--wsrep-node-address={site.address}", f"--wsrep-node-name={site.name}", "--wsrep-sst-method=rsync"),
                f"--wsrep-provider-options={own};{TIMES}",
            ]
        ]

    def ready(self, site: Site) -> bool:
        """Whether it is a member that has caught up."""
        names = "'wsrep_ready', 'wsrep_local_state_comment', 'wsrep_cluster_status'"
        rows = query(site, f"show global status where variable_name in ({names})").rows
        return {value for _, value in rows} == {"ON", "Synced", "Primary"}

    def set_up(self, site: Site) -> None:
        if "database" not in site.settings:
            query(site, f"create database {site.prefix or DATABASE}")
        for statement in TABLES:
            query(site, statement.format(tables=table_prefix(site)))

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """All nodes must have the same rows."""
        return unequal(sites, lambda site: query(site, f"checksum table {tables_of(site)}").rows)


def table_prefix(site: Site) -> str:
    """The beginning of the names of the run's tables. They are in the user's database, or else in a new one."""
    if "database" in site.settings:
        return f"`{site.settings['database'].replace('`', '``')}`.{site.prefix}_"
    return f"{site.prefix or DATABASE}."


def tables_of(site: Site) -> str:
    """The run's tables, as a list in SQL."""
    return ", ".join(table_prefix(site) + name for name in ("registers", "elements", "accounts"))


def session(site: Site) -> Session:
    """A session with the node. Raises OSError if there is none."""
    opened: Session | None = None
    try:
        opened = Session(site.connect(PORT, plain=True), site.settings.get("user", "root"), site)
        opened.ask(f"set session wsrep_sync_wait = {site.options.get('wsrep_sync_wait', '7')}")
        if statement := ISOLATION[site.options.get("isolation", "repeatable_read")]:
            opened.ask(statement)
    except (Failed, Unknown) as error:
        if opened is not None:
            opened.close()
        raise ConnectionRefusedError(str(error)) from None
    return opened


def query(site: Site, statement: str) -> QueryResult:
    """The answer to a statement in a session of its own. Raises OSError if there is none."""
    opened = session(site)
    try:
        return opened.ask(statement)
    except (Failed, Unknown) as error:
        raise ConnectionAbortedError(str(error)) from None
    finally:
        opened.close()


class Client:
    """A connection to a node. Every operation is a transaction."""

    def __init__(self, site: Site) -> None:
        self._locks = " for update" if site.options.get("transfer", "locking") == "locking" else ""
        self.answered_by = site.name
        self._tables = table_prefix(site)
        self._session = session(site)
        self.close = self._session.close

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)
        except Failed as error:
            raise (Refused if error.code in NOT_DONE else Unknown)(str(error)) from None

    def _carry_out(self, op: Invocation) -> Value:
        ask = self._session.ask
        name = f"'{op.key}'"
        match op.f, op.input:
            case "read", None if op.key is None:
                return tuple(int(row[0] or 0) for row in ask(f"select element from {self._tables}elements").rows)
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                return transact(ask, self._step, steps, Failed)
            case "cas", (None, new):
                row = f"({name}, '{json.dumps(new)}')"
                return self._changes(f"insert ignore into {self._tables}registers values {row}")
            case "cas", (old, new):
                which = f"name = {name} and value = '{json.dumps(old)}'"
                return self._changes(f"update {self._tables}registers set value = '{json.dumps(new)}' where {which}")
            case "add", int() as element:
                ask(f"insert into {self._tables}elements values ({element})")
                return None
            case "read", tuple():
                rows = ask(f"select balance from {self._tables}accounts order by number").rows
                return tuple(int(row[0] or 0) for row in rows)
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"Galera is not asked to {op.f}")

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Read a key, write it, or append to it. Returns the value that was read or written."""
        if f == "r":
            rows = self._session.ask(f"select value from {self._tables}registers where name = '{key}'").rows
            return to_value(json.loads(rows[0][0] or "null")) if rows else None
        row = f"('{key}', '{json.dumps([value] if f == 'append' else value)}')"
        new = "json_merge_preserve(value, values(value))" if f == "append" else "values(value)"
        self._session.ask(f"insert into {self._tables}registers values {row} on duplicate key update value = {new}")
        return value

    def _changes(self, statement: str) -> bool:
        """Whether the statement changes a row. It has a transaction, so that the node does not repeat it by itself."""
        try:
            self._session.ask("begin")
            affected = self._session.ask(statement).affected
        except Failed as error:
            self._session.ask("rollback")
            raise Refused(str(error)) from None
        self._session.ask("commit")
        return affected == 1

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances, and lock them if that was chosen, then write both."""
        ask = self._session.ask
        which = f"from {self._tables}accounts where number in ({source}, {target}){self._locks}"
        try:
            ask("begin")
            balances = {int(number or 0): int(balance or 0) for number, balance in ask(f"select * {which}").rows}
            if balances[source] < amount:
                ask("rollback")
                raise Refused("not enough there")
            for account, balance in ((source, balances[source] - amount), (target, balances[target] + amount)):
                ask(f"update {self._tables}accounts set balance = {balance} where number = {account}")
        except Failed as error:
            ask("rollback")
            raise Refused(str(error)) from None
        ask("commit")


system = external(
    "galera",
    "relational database, every node takes writes (MariaDB Galera Cluster)",
    Galera(),
    note="a majority of the last primary component must stay up and connected: after kills amid partitions nodes may "
    "need pc.bootstrap by hand; with wsrep_sync_wait=0 reads may be stale, as Galera documents; transfers that do not "
    "lock what they read lose updates, and with innodb_flush_log_at_trx_commit=0 a crash of all nodes loses "
    "transactions",
    tolerance=Tolerance(pause=one_or_minority, cut=True),
    workloads=("register", "bank", "set", *TRANSACTIONAL),
    isolation=LEVELS,
    options={
        "wsrep_sync_wait": ("7", "0"),
        "transfer": ("locking", "plain"),
        FLUSH: ("1", "0"),
        "isolation": tuple(ISOLATION),
    },
    tempo=6.0,
    liveness=60 * SECOND,
    defaults={"timeout": 5 * SECOND},
)
