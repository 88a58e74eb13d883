"""Executes operations on a PostgreSQL server."""

import json
from contextlib import AbstractContextManager

import psycopg

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value

from ...database import Refused, Site, Unknown, closed_on_error
from ..drivers import is_strict, os_errors, words
from ..sql import row_name, steps_of, transaction
from .session import default_session, primary, session

ISOLATION = {
    "serializable": "serializable",
    "repeatable_read": "repeatable read",
    "read_committed": "read committed",
}
NOT_DONE = ("40001", "40P01", "55P03", "57P03", "53300", "25006", "23")
"""The SQLSTATE prefixes that mean a transaction had no effect: serialization failure, deadlock, lock not available,
server starting, too many connections, read-only server, and constraint violation. Exception classes are too coarse:
`OperationalError` covers both a broken connection and a serialization failure.
"""


class Client:
    """A connection to the primary. Every operation is a transaction."""

    def __init__(self, site: Site) -> None:
        self._schema = site.prefix or "public"  # in every statement, because a pooler may lose a search path
        connection = session(primary(site) if site.others else site) if is_strict(site) else default_session(site)
        self.answered_by = connection.info.host, connection.info.port
        self.close = connection.close
        self._ask = connection.cursor().execute
        level = ISOLATION[site.options.get("isolation", "serializable")]
        self._begin = f"begin isolation level {level}"  # a pooler may lose the session's default too
        with closed_on_error(connection), os_errors(psycopg.Error):
            self._ask(f"set default_transaction_isolation = '{level}'")

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)
        except psycopg.Error as error:
            raise (Refused if (error.sqlstate or "").startswith(NOT_DONE) else Unknown)(_words(error)) from None

    def _carry_out(self, op: Invocation) -> Value:
        ask, schema = self._ask, self._schema
        match op.f, op.input:
            case "read", None if op.key is None:
                return tuple(element for (element,) in ask(f"select element from {schema}.elements order by element"))
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                with self._transaction():
                    return steps_of(steps, self._step)
            case "cas", (None, new):
                insert = f"insert into {schema}.registers values (%s, %s) on conflict (key) do nothing"
                return ask(insert, (row_name(op.key), json.dumps(new))).rowcount == 1
            case "cas", (old, new):
                update = f"update {schema}.registers set value = %s where key = %s and value = %s"
                return ask(update, (json.dumps(new), row_name(op.key), json.dumps(old))).rowcount == 1
            case "add", int() as element:
                ask(f"insert into {schema}.elements values (%s)", (element,))
                return None
            case "read", tuple():
                return tuple(balance for (balance,) in ask(f"select balance from {schema}.accounts order by number"))
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"PostgreSQL is not asked to {op.f}")

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Run a step. Returns the value that was read or written, the rows of a scan, or whether it deleted a row."""
        if f == "scan" and isinstance(key, tuple):
            scan = f"select key, value from {self._schema}.registers where key >= %s and key < %s order by key"
            return tuple((int(name), json.loads(held)) for name, held in self._ask(scan, [*map(row_name, key)]))
        if f == "delete":
            return self._ask(f"delete from {self._schema}.registers where key = %s", (row_name(key),)).rowcount == 1
        if f == "r":
            row = self._ask(f"select value from {self._schema}.registers where key = %s", (row_name(key),)).fetchone()
            return to_value(json.loads(row[0])) if row else None
        new = "(registers.value::jsonb || excluded.value::jsonb)::text" if f == "append" else "excluded.value"
        insert = f"insert into {self._schema}.registers values (%s, %s) on conflict (key) do update set value = {new}"
        self._ask(insert, (row_name(key), json.dumps([value] if f == "append" else value)))
        return value

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances and then write both, as an application would. This relies on transaction isolation."""
        accounts = f"{self._schema}.accounts"
        with self._transaction():
            rows = self._ask(f"select number, balance from {accounts} where number in (%s, %s)", (source, target))
            balances: dict[int, int] = dict(rows.fetchall())
            if balances[source] < amount:
                raise Refused("not enough there")
            for account, balance in ((source, balances[source] - amount), (target, balances[target] + amount)):
                self._ask(f"update {accounts} set balance = %s where number = %s", (balance, account))

    def _transaction(self) -> AbstractContextManager[None]:
        return transaction(self._ask, psycopg.Error, _words, self._begin)


def _words(error: psycopg.Error) -> str:
    return f"{error.sqlstate or ''} {words(error)}".strip()
