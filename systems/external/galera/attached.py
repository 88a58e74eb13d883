"""The client for existing MariaDB servers: a Galera cluster, or a primary with its replicas.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import Final

import pymysql
from pymysql.constants import ER

from ...database import Connection, Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses, primaries
from ..declare import find_writable
from ..drivers import os_errors
from . import system
from .connection import Client, tables_of
from .session import PORT, Session, query

STATUS_QUERIES: Final = (
    "show global variables where variable_name in ('wsrep_on', 'read_only', 'gtid_slave_pos')",
    "show global status where variable_name in ('wsrep_ready', 'wsrep_last_committed', 'slaves_running')",
)
GUARANTEE_NOTE: Final = (
    "with wsrep_sync_wait=0 reads may be stale, as Galera documents; a failover to an asynchronous replica may lose "
    "the last transactions"
)


class MariaDBClient(ClusterClient):
    system = replace(system, fault_model=replace(system.fault_model, note=GUARANTEE_NOTE))
    port = PORT
    data = "database or tables {prefix}*"
    options = ("isolation", "transfer", "wsrep_sync_wait", "driver")
    settings = {"database": "database in which the run creates its tables [default: a new one]"}
    variables = {"password": "MYSQL_PWD"}
    negotiates_tls = True
    images = "mariadb(-galera)?"
    image_logins = {
        "user": "MARIADB_USER MYSQL_USER",
        "password": "MARIADB_PASSWORD MYSQL_PASSWORD",
        "database": "MARIADB_DATABASE MYSQL_DATABASE",
    }
    image_ports = "--port MYSQL_TCP_PORT MARIADB_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with closing(Session(site)) as session:
            while True:
                yield _status(session)

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        rows = query(site, "show global status like 'wsrep_incoming_addresses'")
        addresses = [address for _, value in rows for address in (value or "").split(",")]
        return [address for address in addresses if ":" in address and not address.endswith(":0")]

    def set_up(self, site: Site) -> None:
        self.database.set_up(find_writable(site, _takes_writes))

    def connect(self, site: Site) -> Connection:
        return Client(site if _takes_writes(site) else find_writable(site, _takes_writes))

    def remove(self, site: Site) -> None:
        uses_existing_database = "database" in site.settings
        target = f"table if exists {tables_of(site)}" if uses_existing_database else f"database if exists {site.prefix}"
        for primary in primaries(site, _takes_writes):
            query(primary, f"drop {target}")


def _takes_writes(site: Site) -> bool:
    with closing(Session(site)) as session:
        return _status(session).role != "replica"


def _status(session: Session) -> Status:
    """Return the server's status. Detect a replica even if it is writable, because a write would break replication."""
    with os_errors(pymysql.Error):
        variables = {str(name).lower(): value for statement in STATUS_QUERIES for name, value in session.ask(statement)}
        if variables.get("wsrep_on") == "ON":  # A Galera node. Any other server is a primary or a replica.
            trouble = "" if variables.get("wsrep_ready") == "ON" else "was not in the primary component"
            return Status("member", variables.get("wsrep_last_committed"), trouble)
        is_replica = variables.get("read_only") != "OFF" or variables.get("slaves_running", "0") != "0"
        try:
            is_replica = is_replica or bool(session.ask("show slave status"))
        except pymysql.OperationalError as error:
            if error.args[0] != ER.SPECIFIC_ACCESS_DENIED_ERROR:  # The statement requires a privilege.
                raise
    return Status("replica", variables.get("gtid_slave_pos")) if is_replica else Status(LEADER)


CLIENT = MariaDBClient()
