"""Starts MariaDB servers and reads their state."""

import shutil
from collections.abc import Sequence

from ...database import Adapter, Connection, Program, Site
from ..commands import run, unprivileged_prefix
from ..declare import describe_divergence
from .connection import DATABASE, Client, table_prefix, tables_of
from .session import PORT, REPLICATION_PORT, query

INSTALL = "install MariaDB and Galera (Debian: mariadb-server galera-4 rsync lsof)"
FLUSH_OPTION = "innodb_flush_log_at_trx_commit"
ACCOUNTS, BALANCE = 6, 10
"""The number of accounts and their initial balance, as the bank workload expects them."""
TABLES = (
    "create table if not exists {tables}registers (name varchar(64) primary key, value text) engine = innodb",
    "create table if not exists {tables}elements (element bigint primary key) engine = innodb",
    "create table if not exists {tables}accounts (number int primary key, balance int not null) engine = innodb",
    "insert ignore into {tables}accounts values " + ", ".join(f"({number}, {BALANCE})" for number in range(ACCOUNTS)),
)
TIMEOUT_OPTIONS = (
    "evs.keepalive_period=PT0.5S;evs.suspect_timeout=PT2S;evs.inactive_timeout=PT4S;evs.install_timeout=PT4S"
)
"""Failure detection timeouts. The keepalive period must be less than a third of the suspect timeout."""


EXTRACT_POSITION = "s/.*WSREP: Recovered position:* *//p"
RESTART_SCRIPT = f"""at=$("$0" "$@" --wsrep-recover 2>&1 | sed -n '{EXTRACT_POSITION}' | tail -n 1)
exec "$0" "$@" ${{at:+--wsrep-start-position="$at"}}"""
"""The shell script that restarts a node. Like MariaDB's own scripts, it first recovers the replication position: a
killed node does not know its position, and might assume that it is up to date.
"""


class Galera(Adapter):
    """The adapter for a Galera cluster."""

    ports = (PORT, REPLICATION_PORT)
    unprivileged = True
    # A node that joins during a state transfer can cost the donor its primary view, and the donor never recovers.
    _starts_one_by_one = True
    programs = {
        "mariadbd": Program(install=INSTALL, places=("/usr/sbin/mariadbd",)),
        "mariadb-install-db": Program(install=INSTALL, version=()),
        "galera": Program(install=INSTALL, places=("/usr/lib/galera/libgalera_smm.so",), version=()),
    }

    def prepare(self, site: Site) -> None:
        """Create the system tables, or copy them from the first node if it is on the same machine."""
        data = site.directory / "data"
        first_data = site.directory.parent / next(iter(site.addresses)) / "data"
        if not first_data.exists():
            flags = ("--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db")
            run(
                [
                    *unprivileged_prefix(),
                    site.binary("mariadb-install-db"),
                    *flags,
                    f"--datadir={data}",
                    "--innodb-log-file-size=8M",
                ]
            )
        else:
            shutil.copytree(first_data, data)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        data = site.directory / "data"
        is_restart = (data / "grastate.dat").exists()  # Galera creates this state file when it first runs.
        bootstraps = site.first and not is_restart  # An empty gcomm:// address, below, creates a new cluster.
        wrapper = ("sh", "-c", RESTART_SCRIPT) if is_restart else ()
        provider_options = (
            f"gmcast.listen_addr=tcp://{site.address}:{REPLICATION_PORT};pc.wait_prim_timeout=PT90S;gcache.size=16M"
        )
        return [
            [
                *(*wrapper, site.binary("mariadbd"), "--no-defaults"),
                *(f"--datadir={data}", "--skip-grant-tables"),
                *(f"--socket={site.directory}/s", f"--pid-file={site.directory}/pid", f"--bind-address={site.address}"),
                *("--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--innodb-log-file-size=8M"),
                *("--innodb-buffer-pool-size=32M", "--wsrep-on=ON", f"--wsrep-provider={site.binary('galera')}"),
                f"--innodb-flush-log-at-trx-commit={site.options.get(FLUSH_OPTION, '1')}",
                f"--wsrep-cluster-address=gcomm://{'' if bootstraps else ','.join(site.addresses.values())}",
                *(f"--wsrep-node-address={site.address}", f"--wsrep-node-name={site.name}", "--wsrep-sst-method=rsync"),
                f"--wsrep-provider-options={provider_options};{TIMEOUT_OPTIONS}",
            ]
        ]

    def ready(self, site: Site) -> bool:
        """Return whether the node is in the primary component and has caught up."""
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
        return describe_divergence(sites, lambda site: query(site, f"checksum table {tables_of(site)}"))
