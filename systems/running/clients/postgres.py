"""The client for PostgreSQL servers that already run. Operations go to the primary."""

from contextlib import closing
from dataclasses import replace
from typing import Final

from ...database import Connection, Site, Unknown
from ...external import postgres
from ...external.pgwire import Failed
from .client import LEADER, ClusterClient, Status, Statuses, primaries

STATUS: Final = "select pg_is_in_recovery(), case when pg_is_in_recovery() then pg_last_wal_receive_lsn() end"
LIMITS: Final = "a failover to an asynchronous replica may lose the last transactions, as PostgreSQL documents"


class PostgresClient(ClusterClient):
    system = replace(postgres.system, fault_model=replace(postgres.system.fault_model, note=LIMITS))
    port = postgres.PORT
    data = "schema {prefix}"
    options = ("isolation",)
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

    def watch(self, site: Site) -> Statuses:
        with closing(postgres.session(site)) as session:
            while True:
                try:
                    follows, position = session.ask(STATUS).rows[0]
                except Failed as error:
                    raise Unknown(str(error)) from None
                yield Status("replica" if follows == "t" else LEADER, position)

    def set_up(self, site: Site) -> None:
        tables = postgres.TABLES.format(schema=site.prefix)
        postgres.query(postgres.primary(site), f"create schema {site.prefix}; {tables}")

    def connect(self, site: Site) -> Connection:
        return postgres.Client(postgres.primary(site))

    def remove(self, site: Site) -> None:
        """Drop the schema at every primary, because a promoted replica may run beside the old one."""
        for each in primaries(site, lambda each: not postgres.follows(each)):
            postgres.query(each, f"drop schema if exists {site.prefix} cascade")


CLIENT = PostgresClient()
