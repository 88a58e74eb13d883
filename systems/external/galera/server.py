"""Starts the servers of MariaDB, and reads their state."""

import shutil
from collections.abc import Sequence

from ...database import Connection, Database, Program, Site
from ..commands import run, unprivileged
from ..declare import unequal
from .connection import DATABASE, Client, table_prefix, tables_of
from .session import GROUP, PORT, query

INSTALL = "install MariaDB and Galera (Debian: mariadb-server galera-4 rsync lsof)"
FLUSH = "innodb_flush_log_at_trx_commit"
ACCOUNTS, BALANCE = 6, 10
"""The accounts of the bank and what each holds at first, as the workload expects it."""
TABLES = (
    "create table if not exists {tables}registers (name varchar(64) primary key, value text) engine = innodb",
    "create table if not exists {tables}elements (element bigint primary key) engine = innodb",
    "create table if not exists {tables}accounts (number int primary key, balance int not null) engine = innodb",
    "insert ignore into {tables}accounts values " + ", ".join(f"({number}, {BALANCE})" for number in range(ACCOUNTS)),
)
TIMES = "evs.keepalive_period=PT0.5S;evs.suspect_timeout=PT2S;evs.inactive_timeout=PT4S;evs.install_timeout=PT4S"
"""How long nodes wait for each other: the keepalive must be shorter than a third of the suspicion."""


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
        rows = query(site, f"show global status where variable_name in ({names})")
        return {value for _, value in rows} == {"ON", "Synced", "Primary"}

    def set_up(self, site: Site) -> None:
        if "database" not in site.settings:
            query(site, f"create database if not exists {site.prefix or DATABASE}")
        for statement in TABLES:
            query(site, statement.format(tables=table_prefix(site)))

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """All nodes must have the same rows."""
        return unequal(sites, lambda site: query(site, f"checksum table {tables_of(site)}"))
