"""Executes operations on a MariaDB server.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import json
from contextlib import AbstractContextManager

import pymysql

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown
from ..drivers import is_strict
from ..sql import SqlClient, row_name, transaction
from ..stored_data import decoded, flag_of, only
from .session import Rows, Session

DATABASE = "splitbrain"
DEFINITE_ERRORS = (1040, 1047, 1049, 1146, 1205, 1213)
"""The errors that mean a transaction had no effect: too many connections, node not ready, unknown database, unknown
table, lock wait timeout, and deadlock (or failed certification). A duplicate key is not among them: a node retries
autocommit statements, so the first attempt may have inserted the key.

Source: MariaDB's error reference, and `wsrep_override_error` (sql/wsrep_thd.h) for the errors of Galera's commits.
"""


def table_prefix(site: Site) -> str:
    """Return the prefix of the run's table names. They are in the configured database, or else in a new one."""
    if "database" in site.settings:
        return f"`{site.settings['database'].replace('`', '``')}`.{site.prefix}_"
    return f"{site.prefix or DATABASE}."


def tables_of(site: Site) -> str:
    """Return the run's table names as an SQL list."""
    return ", ".join(table_prefix(site) + name for name in ("registers", "elements", "accounts"))


class Client(SqlClient):
    """A connection to a node. Every operation is a transaction."""

    _product = "Galera"
    _explicit_transactions = ("txn", "transfer", "cas")  # A node would retry a `cas` in autocommit mode.

    def __init__(self, site: Site) -> None:
        self._locks = " for update" if site.options.get("transfer", "locking") == "locking" else ""
        self.answered_by = site.name  # The server that reports name for each operation.
        self._tables = table_prefix(site)
        self._select_elements = f"select element from {self._tables}elements"
        self._select_two_accounts = f"select * from {self._tables}accounts where number in (%s, %s){self._locks}"
        self._may_be_pooled = site.may_be_pooled
        self._session = Session(site, strict=is_strict(site))
        self.close = self._session.close

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)  # `SqlClient` maps the operation to the methods below.
        except pymysql.Error as error:
            raise (Refused if error.args and error.args[0] in DEFINITE_ERRORS else Unknown)(
                _describe_error(error)
            ) from None

    def _execute(self, statement: str, *arguments: object) -> Rows:
        return self._session.ask(statement, *arguments)

    def _compare_and_set(self, row: str, old: Value, new: Value) -> Value:
        if old is None:  # The key must be absent.
            return self._changes(f"insert ignore into {self._tables}registers values (%s, %s)", row, json.dumps(new))
        update = f"update {self._tables}registers set value = %s where name = %s and value = %s"
        return self._changes(update, json.dumps(new), row, json.dumps(old))

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Run one step: "r", "w", "append", "delete", or "scan", whose key is the range (start, exclusive end)."""
        if f == "scan" and isinstance(key, tuple):
            scan = f"select name, value from {self._tables}registers where name >= %s and name < %s order by name"
            return tuple((int(name), decoded(held)) for name, held in self._session.ask(scan, *map(row_name, key)))
        if f == "delete":
            return self._changes(f"delete from {self._tables}registers where name = %s", row_name(key))
        if f == "r":
            rows = self._session.ask(f"select value from {self._tables}registers where name = %s", row_name(key))
            return only(decoded(held) for (held,) in rows)
        new = "json_merge_preserve(value, values(value))" if f == "append" else "values(value)"
        insert = f"insert into {self._tables}registers values (%s, %s) on duplicate key update value = {new}"
        self._session.ask(insert, row_name(key), json.dumps([value] if f == "append" else value))
        return value

    def _changes(self, statement: str, *arguments: str) -> Value:
        """Run a statement and return whether it matched a row."""
        self._session.ask(statement, *arguments)
        return flag_of(self._session.affected)

    def _transaction(self) -> AbstractContextManager[None]:
        return transaction(self._session.control, pymysql.Error, _describe_error)


def _describe_error(error: pymysql.Error) -> str:
    return " ".join(map(str, error.args))
