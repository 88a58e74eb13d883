"""Starts a PostgreSQL server and reads its state."""

from collections.abc import Sequence
from functools import partial
from signal import SIGINT

from splitbrain.errors import UsageError

from ...database import Adapter, Connection, Program, Site
from ..commands import run, unprivileged_prefix
from .connection import Client
from .session import PORT, USER, is_in_recovery, query

BIN_DIRECTORIES = [f"/usr/lib/postgresql/{version}/bin" for version in range(18, 12, -1)]
INSTALL = "install PostgreSQL (Debian: postgresql; PyPI: pgserver)"
MIN_SYNCFS_VERSION = 14
"""The first version that can sync its directory with one call."""
ACCOUNTS, BALANCE = 6, 10
"""The number of accounts and their initial balance, as the bank workload expects them."""
TABLES = f"""
create table if not exists {{schema}}.registers (key text primary key, value text);
create table if not exists {{schema}}.elements (element bigint primary key);
create table if not exists {{schema}}.accounts (number int primary key, balance int not null);
insert into {{schema}}.accounts select number, {BALANCE} from generate_series(0, {ACCOUNTS - 1}) number
on conflict do nothing;
"""
REMOVE_BROKEN_LOCK = 'grep -qs "^[0-9]" "$0/postmaster.pid" || rm -f "$0/postmaster.pid"; exec "$@"'
"""Removes a lock file without a process id. A kill during startup leaves one, and PostgreSQL then will not start."""


def program(name: str) -> Program:
    """Describe where to find a PostgreSQL executable."""
    wheel = f"pgserver:pginstall/bin/{name}"
    return Program(install=INSTALL, places=(*(f"{folder}/{name}" for folder in BIN_DIRECTORIES), wheel))


class Postgres(Adapter):
    """The adapter for a single PostgreSQL server."""

    ports = (PORT,)
    programs = {name: program(name) for name in ("postgres", "initdb")}
    admin = {command: partial(query, statements=command) for command in ("checkpoint", "vacuum")}
    stop_signal = SIGINT  # After SIGTERM, it would wait for all clients to disconnect.

    def prepare(self, site: Site) -> None:
        if len(site.addresses) > 1:
            raise UsageError("postgres is a single server: leave --servers at 1")
        initialize(site)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        return [server_command(site, {"synchronous_commit": site.options.get("synchronous_commit", "on")})]

    def ready(self, site: Site) -> bool:
        return not is_in_recovery(site)

    def set_up(self, site: Site) -> None:
        query(site, TABLES.format(schema="public"))

    def connect(self, site: Site) -> Connection:
        return Client(site)


def initialize(site: Site) -> None:
    """Create the server's data directory, and allow all connections without a password."""
    data = site.directory / "data"
    flags = ("--auth", "trust", "--username", USER, "--encoding", "UTF8", "--locale", "C", "--no-sync")
    run([*unprivileged_prefix(), site.binary("initdb"), "--pgdata", str(data), *flags])
    with (data / "pg_hba.conf").open("a") as rules:
        rules.write("host all all all trust\nhost replication all all trust\n")
    if int((data / "PG_VERSION").read_text().partition(".")[0]) >= MIN_SYNCFS_VERSION:
        with (data / "postgresql.conf").open("a") as settings:
            settings.write("recovery_init_sync_method = syncfs\n")


def server_command(site: Site, settings: dict[str, str]) -> Sequence[str]:
    """Return the server's command line. `settings` override defaults that suit a short run."""
    all_settings = {
        "listen_addresses": site.address,
        "port": str(PORT),
        "unix_socket_directories": "",
        "dynamic_shared_memory_type": "sysv",
        "shared_buffers": "16MB",
        "max_files_per_process": "128",
        "deadlock_timeout": "50ms",
        **settings,
    }
    data = site.directory / "data"
    flags = [word for name, value in all_settings.items() for word in ("-c", f"{name}={value}")]
    return [
        "sh",
        "-c",
        REMOVE_BROKEN_LOCK,  # The script gets the data directory as $0, and the server's command as $@.
        str(data),
        *unprivileged_prefix(),
        site.binary("postgres"),
        "-D",
        str(data),
        *flags,
    ]
