"""PostgreSQL with streaming replication. Patroni elects the primary through etcd."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from splitbrain.support.units import SECOND

from ..database import SERVER, Adapter, Connection, Group, Program, Site
from .catalogue import DATABASES
from .commands import unprivileged_prefix
from .declare import MINORITY, external
from .drivers import DRIVER_OPTION
from .etcd.connection import CLIENT_PORT
from .etcd.server import Etcd
from .postgres.connection import ISOLATION, Client
from .postgres.server import TABLES, program
from .postgres.session import PORT, USER, find_primary, is_in_recovery, query

REST_PORT = 8008
LEASE: Mapping[str, Any] = {"ttl": 20, "loop_wait": 2, "retry_timeout": 3}
"""The primary's lease time, renewal interval and retry timeout, in seconds. Since 3.2, Patroni enforces lower limits,
which leave no room for a shorter lease.
"""


class Patroni(Adapter):
    """The adapter for a cluster in which each server runs PostgreSQL, Patroni and an etcd member."""

    ports = (PORT, REST_PORT, *Etcd.ports)
    # Patroni exits if it loses etcd during startup. Debian's systemd unit has the same restart policy.
    groups = {SERVER: Group(restart="on-failure")}
    programs = {
        **Etcd.programs,
        "postgres": program("postgres"),
        "patroni": Program(install="install Patroni (Debian: patroni; PyPI: patroni[etcd3,psycopg3])"),
    }

    def prepare(self, site: Site) -> None:
        (site.directory / "patroni.json").write_text(json.dumps(_settings(site)))

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        etcd = replace(site, directory=site.directory / "etcd")
        etcd.directory.mkdir(exist_ok=True)
        return [
            *Etcd().commands(etcd),
            [*unprivileged_prefix(), site.binary("patroni"), str(site.directory / "patroni.json")],
        ]

    def environment(self, site: Site) -> Mapping[str, str]:
        return {"HOME": str(site.directory)}

    def ready(self, site: Site) -> bool:
        """Return whether the server responds, and the primary streams its log to all replicas."""
        query(site, "select 1")
        rows = query(find_primary(site), "select count(*) from pg_stat_replication where state = 'streaming'")
        return rows == [(len(site.addresses) - 1,)]

    def set_up(self, site: Site) -> None:
        query(find_primary(site), TABLES.format(schema="public"))

    def role(self, site: Site) -> str:
        return "follower" if is_in_recovery(site) else "leader"

    def connect(self, site: Site) -> Connection:
        return Client(site)


def _settings(site: Site) -> dict[str, Any]:
    sync = site.options.get("replication", "sync") == "sync"
    user = {"username": USER, "password": "splitbrain"}
    return {
        "scope": "splitbrain",
        "name": site.name,
        "etcd3": {"hosts": [f"{address}:{CLIENT_PORT}" for address in site.addresses.values()]},
        "restapi": {"listen": f"{site.address}:{REST_PORT}", "connect_address": f"{site.address}:{REST_PORT}"},
        "bootstrap": {
            "dcs": {
                **LEASE,
                "maximum_lag_on_failover": 1 << 30,
                "synchronous_mode": sync,
                "synchronous_mode_strict": sync,
                "postgresql": {"use_pg_rewind": True},
            },
            "initdb": [{"encoding": "UTF8"}, {"locale": "C"}],
        },
        "postgresql": {
            "listen": f"{site.address}:{PORT}",
            "connect_address": f"{site.address}:{PORT}",
            "data_dir": str(site.directory / "data"),
            "bin_dir": str(Path(site.binary("postgres")).resolve().parent),
            "pgpass": str(site.directory / "pgpass"),
            "pg_hba": ["host all all all trust", "host replication all all trust", "local all all trust"],
            "authentication": {"superuser": user, "replication": user, "rewind": user},
            "remove_data_directory_on_diverged_timelines": True,
            "remove_data_directory_on_rewind_failure": True,
            "basebackup": [{"checkpoint": "fast"}],
            "parameters": {
                "unix_socket_directories": str(site.directory),
                "dynamic_shared_memory_type": "sysv",
                "shared_buffers": "16MB",
            },
        },
    }


system = external(
    "patroni",
    DATABASES["patroni"].summary,
    Patroni(),
    note=(
        "a majority of servers must be up and connected; with asynchronous replication a failover may lose the last "
        "transactions; with synchronous replication it may lose unacknowledged transactions that others have already "
        "read, if their connection broke while waiting for a replica, as Patroni documents"
    ),
    tolerance=replace(MINORITY, expiry=True),  # The leader holds a lease in etcd.
    workloads=("register", "bank", "set"),
    options={"replication": ("sync", "async"), "isolation": tuple(ISOLATION), **DRIVER_OPTION},
    tempo=40.0,  # A multiplier for fault durations.
    liveness=90 * SECOND,  # Clients must be served again this soon after the faults.
    defaults={"timeout": 5 * SECOND, "time": 180 * SECOND, "rate": 50},
)
