"""Executes operations on a MariaDB server."""

import json
from contextlib import AbstractContextManager

import pymysql

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value

from ...database import Refused, Site, Unknown
from ..drivers import is_strict
from ..sql import row_name, steps_of, transaction
from .session import Session

DATABASE = "splitbrain"
NOT_DONE = (1040, 1047, 1049, 1146, 1205, 1213)
"""The errors that mean a transaction had no effect: too many connections, node not ready, unknown database, unknown
table, lock wait timeout, and deadlock (or failed certification). A duplicate key is not among them: a node retries
autocommit statements, so the first attempt may have inserted the key.
"""


def table_prefix(site: Site) -> str:
    """Return the prefix of the run's table names. They are in the configured database, or else in a new one."""
    if "database" in site.settings:
        return f"`{site.settings['database'].replace('`', '``')}`.{site.prefix}_"
    return f"{site.prefix or DATABASE}."


def tables_of(site: Site) -> str:
    """Return the run's table names as an SQL list."""
    return ", ".join(table_prefix(site) + name for name in ("registers", "elements", "accounts"))


class Client:
    """A connection to a node. Every operation is a transaction."""

    def __init__(self, site: Site) -> None:
        self._locks = " for update" if site.options.get("transfer", "locking") == "locking" else ""
        self.answered_by = site.name
        self._tables = table_prefix(site)
        self._session = Session(site, strict=is_strict(site))
        self.close = self._session.close

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)
        except pymysql.Error as error:
            raise (Refused if error.args and error.args[0] in NOT_DONE else Unknown)(_words(error)) from None

    def _carry_out(self, op: Invocation) -> Value:
        ask, tables = self._session.ask, self._tables
        match op.f, op.input:
            case "read", None if op.key is None:
                return tuple(element for (element,) in ask(f"select element from {tables}elements"))
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                with self._transaction():
                    return steps_of(steps, self._step)
            case "cas", (None, new):
                insert = f"insert ignore into {tables}registers values (%s, %s)"
                return self._changes(insert, row_name(op.key), json.dumps(new))
            case "cas", (old, new):
                update = f"update {tables}registers set value = %s where name = %s and value = %s"
                return self._changes(update, json.dumps(new), row_name(op.key), json.dumps(old))
            case "add", int() as element:
                ask(f"insert into {tables}elements values (%s)", element)
                return None
            case "read", tuple():
                return tuple(balance for (balance,) in ask(f"select balance from {tables}accounts order by number"))
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"Galera is not asked to {op.f}")

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Run a step. Returns the value that was read or written, the rows of a scan, or whether it deleted a row."""
        if f == "scan" and isinstance(key, tuple):
            scan = f"select name, value from {self._tables}registers where name >= %s and name < %s order by name"
            return tuple((int(name), json.loads(held)) for name, held in self._session.ask(scan, *map(row_name, key)))
        if f == "delete":
            self._session.ask(f"delete from {self._tables}registers where name = %s", row_name(key))
            return self._session.affected == 1
        if f == "r":
            rows = self._session.ask(f"select value from {self._tables}registers where name = %s", row_name(key))
            return to_value(json.loads(rows[0][0])) if rows else None
        new = "json_merge_preserve(value, values(value))" if f == "append" else "values(value)"
        insert = f"insert into {self._tables}registers values (%s, %s) on duplicate key update value = {new}"
        self._session.ask(insert, row_name(key), json.dumps([value] if f == "append" else value))
        return value

    def _changes(self, statement: str, *arguments: str) -> bool:
        """Run a statement and return whether it matched a row. The explicit transaction prevents automatic retries."""
        with self._transaction():
            self._session.ask(statement, *arguments)
            return self._session.affected == 1

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances, with locks if `transfer=locking`, and then write both."""
        ask, accounts = self._session.ask, f"{self._tables}accounts"
        with self._transaction():
            rows = ask(f"select * from {accounts} where number in (%s, %s){self._locks}", source, target)
            balances: dict[int, int] = dict(rows)
            if balances[source] < amount:
                raise Refused("not enough there")
            for account, balance in ((source, balances[source] - amount), (target, balances[target] + amount)):
                ask(f"update {accounts} set balance = %s where number = %s", balance, account)

    def _transaction(self) -> AbstractContextManager[None]:
        return transaction(self._session.ask, pymysql.Error, _words)


def _words(error: pymysql.Error) -> str:
    return " ".join(map(str, error.args))
