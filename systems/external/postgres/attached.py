"""The client for existing PostgreSQL servers. Operations go to the primary.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from contextlib import closing
from dataclasses import replace
from typing import Final

import psycopg

from ...database import Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses, primaries
from ..drivers import os_errors
from . import unwatched
from .server import TABLES
from .session import PORT, find_primary, is_in_recovery, query, session

STATUS_QUERY: Final = "select pg_is_in_recovery(), case when pg_is_in_recovery() then pg_last_wal_receive_lsn() end"
GUARANTEE_NOTE: Final = "a failover to an asynchronous replica may lose the last transactions, as PostgreSQL documents"


class PostgresClient(ClusterClient):
    # `unwatched` is the bundled system without its change stream workload.
    system = replace(unwatched, fault_model=replace(unwatched.fault_model, note=GUARANTEE_NOTE))
    port = PORT
    data = "schema {prefix}"
    options = ("isolation", "driver")
    settings = {"database": "database in which the run creates its schema [default: the user's name]"}
    variables = {
        "user": "PGUSER",
        "password": "PGPASSWORD",
        "database": "PGDATABASE",
        "tls": "PGSSLMODE",
        "ca": "PGSSLROOTCERT",
        "cert": "PGSSLCERT",
        "key": "PGSSLKEY",
    }
    negotiates_tls = True
    images = r"postgres(ql)?(-repmgr)?|postgis|pgvector|timescaledb(-ha)?|patroni|spilo-\d+"
    image_logins = {
        "user": "POSTGRES_USER POSTGRESQL_USERNAME PATRONI_SUPERUSER_USERNAME",
        "password": "POSTGRES_PASSWORD POSTGRESQL_PASSWORD PATRONI_SUPERUSER_PASSWORD PGPASSWORD_SUPERUSER",
        "database": "POSTGRES_DB POSTGRESQL_DATABASE",
    }
    image_ports = "--port --p PGPORT POSTGRESQL_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with os_errors(psycopg.Error), closing(session(site)) as connection:
            while True:
                [(is_replica, position)] = connection.execute(STATUS_QUERY)
                yield Status("replica" if is_replica else LEADER, position)

    def set_up(self, site: Site) -> None:
        tables = TABLES.format(schema=site.prefix)
        query(find_primary(site), f"create schema if not exists {site.prefix}; {tables}")

    def remove(self, site: Site) -> None:
        """Drop the schema on every primary, because a promoted replica may run alongside the old primary."""
        for server in primaries(site, lambda server: not is_in_recovery(server)):
            query(server, f"drop schema if exists {site.prefix} cascade")


CLIENT = PostgresClient()
