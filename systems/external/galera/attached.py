"""The client for MariaDB servers that already run: a Galera cluster, or a primary with its replicas."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import Final

import pymysql
from pymysql.constants import ER

from ...database import Connection, Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses, primaries
from ..declare import writable
from ..drivers import os_errors
from . import system
from .connection import Client, tables_of
from .session import PORT, Session, query

QUESTIONS: Final = (
    "show global variables where variable_name in ('wsrep_on', 'read_only', 'gtid_slave_pos')",
    "show global status where variable_name in ('wsrep_ready', 'wsrep_last_committed', 'slaves_running')",
)
LIMITS: Final = (
    "with wsrep_sync_wait=0 reads may be stale, as Galera documents; a failover to an asynchronous replica may lose "
    "the last transactions"
)


class MariaDBClient(ClusterClient):
    system = replace(system, fault_model=replace(system.fault_model, note=LIMITS))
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
        with closing(Session(site)) as opened:
            while True:
                yield _status(opened)

    def announced(self, site: Site) -> Sequence[str]:
        rows = query(site, "show global status like 'wsrep_incoming_addresses'")
        found = [address for _, value in rows for address in (value or "").split(",")]
        return [address for address in found if ":" in address and not address.endswith(":0")]

    def set_up(self, site: Site) -> None:
        self.database.set_up(writable(site, _takes_writes))

    def connect(self, site: Site) -> Connection:
        return Client(site if _takes_writes(site) else writable(site, _takes_writes))

    def remove(self, site: Site) -> None:
        tables = "database" in site.settings
        what = f"table if exists {tables_of(site)}" if tables else f"database if exists {site.prefix}"
        for each in primaries(site, _takes_writes):
            query(each, f"drop {what}")


def _takes_writes(site: Site) -> bool:
    with closing(Session(site)) as opened:
        return _status(opened).role != "replica"


def _status(opened: Session) -> Status:
    """A replica must be recognised even if it is not read-only, because a write there would break replication."""
    with os_errors(pymysql.Error):
        found = {str(name).lower(): value for question in QUESTIONS for name, value in opened.ask(question)}
        if found.get("wsrep_on") == "ON":
            trouble = "" if found.get("wsrep_ready") == "ON" else "was not in the primary component"
            return Status("member", found.get("wsrep_last_committed"), trouble)
        follows = found.get("read_only") != "OFF" or found.get("slaves_running", "0") != "0"
        try:
            follows = follows or bool(opened.ask("show slave status"))
        except pymysql.OperationalError as error:
            if error.args[0] != ER.SPECIFIC_ACCESS_DENIED_ERROR:  # it takes a privilege
                raise
    return Status("replica", found.get("gtid_slave_pos")) if follows else Status(LEADER)


CLIENT = MariaDBClient()
