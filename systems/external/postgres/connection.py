"""Executes operations on a PostgreSQL server.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import json
from contextlib import AbstractContextManager

import psycopg

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown, closed_on_error
from ..drivers import error_summary, is_strict, os_errors
from ..sql import SqlClient, row_name, transaction
from ..stored_data import decoded, flag_of, only
from .session import Row, default_session, find_primary, session

ISOLATION = {
    "serializable": "serializable",
    "repeatable_read": "repeatable read",
    "read_committed": "read committed",
}
DEFINITE_ERRORS = ("40001", "40P01", "55P03", "57P03", "53300", "25006", "23")
"""The SQLSTATE prefixes that mean a transaction had no effect: serialization failure, deadlock, lock not available,
server starting, too many connections, read-only server, and constraint violation. Exception classes are too coarse:
`OperationalError` covers both a broken connection and a serialization failure.

Source: PostgreSQL's errcodes.txt. Class 40 is not listed as a whole, because 40003 is "statement completion unknown".
"""


class Client(SqlClient):
    """A connection to the primary. Every operation is a transaction."""

    _product = "PostgreSQL"

    def __init__(self, site: Site) -> None:
        self._schema = site.prefix or "public"  # in every statement, because a pooler may lose a search path
        self._tables = f"{self._schema}."
        self._select_elements = f"select element from {self._tables}elements order by element"
        self._select_two_accounts = f"select number, balance from {self._tables}accounts where number in (%s, %s)"

        if is_strict(site):  # The default. With `-o driver=defaults`, libpq finds the primary itself.
            server = find_primary(site) if site.others else site
            connection = session(server)
        else:
            connection = default_session(site)
        # The server that reports name for each operation.
        self.answered_by = connection.info.host, connection.info.port
        self.close = connection.close
        self._ask = connection.cursor().execute
        level = ISOLATION[site.options.get("isolation", "serializable")]
        self._begin = f"begin isolation level {level}"
        self._may_be_pooled = site.may_be_pooled
        if not site.may_be_pooled:
            with closed_on_error(connection), os_errors(psycopg.Error):
                self._ask(f"set default_transaction_isolation = '{level}'")

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)  # `SqlClient` maps the operation to the methods below.
        except psycopg.Error as error:
            raise (Refused if (error.sqlstate or "").startswith(DEFINITE_ERRORS) else Unknown)(
                _describe_error(error)
            ) from None

    def _execute(self, statement: str, *arguments: object) -> psycopg.Cursor[Row]:
        return self._ask(statement, arguments or None)

    def _compare_and_set(self, row: str, old: Value, new: Value) -> Value:
        if old is None:  # The key must be absent.
            insert = f"insert into {self._schema}.registers values (%s, %s) on conflict (key) do nothing"
            return flag_of(self._execute(insert, row, json.dumps(new)).rowcount)
        update = f"update {self._schema}.registers set value = %s where key = %s and value = %s"
        return flag_of(self._execute(update, json.dumps(new), row, json.dumps(old)).rowcount)

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Run one step: "r", "w", "append", "delete", or "scan", whose key is the range (start, exclusive end)."""
        if f == "scan" and isinstance(key, tuple):
            scan = f"select key, value from {self._schema}.registers where key >= %s and key < %s order by key"
            return tuple((int(name), decoded(held)) for name, held in self._ask(scan, [*map(row_name, key)]))
        if f == "delete":
            deleted = self._ask(f"delete from {self._schema}.registers where key = %s", (row_name(key),))
            return flag_of(deleted.rowcount)
        if f == "r":
            rows = self._ask(f"select value from {self._schema}.registers where key = %s", (row_name(key),))
            return only(decoded(held) for (held,) in rows)
        new = "(registers.value::jsonb || excluded.value::jsonb)::text" if f == "append" else "excluded.value"
        insert = f"insert into {self._schema}.registers values (%s, %s) on conflict (key) do update set value = {new}"
        self._ask(insert, (row_name(key), json.dumps([value] if f == "append" else value)))
        return value

    def _transaction(self) -> AbstractContextManager[None]:
        return transaction(self._ask, psycopg.Error, _describe_error, self._begin)


def _describe_error(error: psycopg.Error) -> str:
    return f"{error.sqlstate or ''} {error_summary(error)}".strip()
