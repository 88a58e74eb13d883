"""Carries out operations on a server of MariaDB."""

import json

from ....histories.event import Invocation
from ....histories.operation import Value
from ....histories.value import to_value
from ...database import Refused, Site, Unknown
from ..sql import transact
from .wire import Failed, QueryResult, Session

PORT, GROUP = 3306, 4567
DATABASE = "splitbrain"
ISOLATION = {
    "repeatable_read": "",
    "snapshot": "set session innodb_snapshot_isolation = on",
    "read_committed": "set session transaction isolation level read committed",
}
"""The statement that selects each value of the option `isolation`. Repeatable read is the server's default."""
NOT_DONE = (1040, 1047, 1049, 1146, 1205, 1213)
"""Errors after which a transaction has certainly not happened: too many connections, a node that is not ready, no such
database, no such table, a lock, a deadlock (also: not certified). Not so a key that is there already: a node repeats a
statement by itself that is no part of a longer transaction, and what it finds may be from the time before."""


def table_prefix(site: Site) -> str:
    """The beginning of the names of the run's tables. They are in the user's database, or else in a new one."""
    if "database" in site.settings:
        return f"`{site.settings['database'].replace('`', '``')}`.{site.prefix}_"
    return f"{site.prefix or DATABASE}."


def tables_of(site: Site) -> str:
    """The run's tables, as a list in SQL."""
    return ", ".join(table_prefix(site) + name for name in ("registers", "elements", "accounts"))


def session(site: Site) -> Session:
    """A session with the node. Raises OSError if there is none."""
    opened: Session | None = None
    try:
        opened = Session(site.connect(PORT, plain=True), site.settings.get("user", "root"), site)
        opened.ask(f"set session wsrep_sync_wait = {site.options.get('wsrep_sync_wait', '7')}")
        if statement := ISOLATION[site.options.get("isolation", "repeatable_read")]:
            opened.ask(statement)
    except (Failed, Unknown) as error:
        if opened is not None:
            opened.close()
        raise ConnectionRefusedError(str(error)) from None
    return opened


def query(site: Site, statement: str) -> QueryResult:
    """The answer to a statement in a session of its own. Raises OSError if there is none."""
    opened = session(site)
    try:
        return opened.ask(statement)
    except (Failed, Unknown) as error:
        raise ConnectionAbortedError(str(error)) from None
    finally:
        opened.close()


class Client:
    """A connection to a node. Every operation is a transaction."""

    def __init__(self, site: Site) -> None:
        self._locks = " for update" if site.options.get("transfer", "locking") == "locking" else ""
        self.answered_by = site.name
        self._tables = table_prefix(site)
        self._session = session(site)
        self.close = self._session.close

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)
        except Failed as error:
            raise (Refused if error.code in NOT_DONE else Unknown)(str(error)) from None

    def _carry_out(self, op: Invocation) -> Value:
        ask = self._session.ask
        name = f"'{op.key}'"
        match op.f, op.input:
            case "read", None if op.key is None:
                return tuple(int(row[0] or 0) for row in ask(f"select element from {self._tables}elements").rows)
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                return transact(ask, self._step, steps, Failed)
            case "cas", (None, new):
                row = f"({name}, '{json.dumps(new)}')"
                return self._changes(f"insert ignore into {self._tables}registers values {row}")
            case "cas", (old, new):
                which = f"name = {name} and value = '{json.dumps(old)}'"
                return self._changes(f"update {self._tables}registers set value = '{json.dumps(new)}' where {which}")
            case "add", int() as element:
                ask(f"insert into {self._tables}elements values ({element})")
                return None
            case "read", tuple():
                rows = ask(f"select balance from {self._tables}accounts order by number").rows
                return tuple(int(row[0] or 0) for row in rows)
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"Galera is not asked to {op.f}")

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Read a key, write it, or append to it. Returns the value that was read or written."""
        if f == "r":
            rows = self._session.ask(f"select value from {self._tables}registers where name = '{key}'").rows
            return to_value(json.loads(rows[0][0] or "null")) if rows else None
        row = f"('{key}', '{json.dumps([value] if f == 'append' else value)}')"
        new = "json_merge_preserve(value, values(value))" if f == "append" else "values(value)"
        self._session.ask(f"insert into {self._tables}registers values {row} on duplicate key update value = {new}")
        return value

    def _changes(self, statement: str) -> bool:
        """Whether the statement changes a row. It has a transaction, so that the node does not repeat it by itself."""
        try:
            self._session.ask("begin")
            affected = self._session.ask(statement).affected
        except Failed as error:
            self._session.ask("rollback")
            raise Refused(str(error)) from None
        self._session.ask("commit")
        return affected == 1

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances, and lock them if that was chosen, then write both."""
        ask = self._session.ask
        which = f"from {self._tables}accounts where number in ({source}, {target}){self._locks}"
        try:
            ask("begin")
            balances = {int(number or 0): int(balance or 0) for number, balance in ask(f"select * {which}").rows}
            if balances[source] < amount:
                ask("rollback")
                raise Refused("not enough there")
            for account, balance in ((source, balances[source] - amount), (target, balances[target] + amount)):
                ask(f"update {self._tables}accounts set balance = {balance} where number = {account}")
        except Failed as error:
            ask("rollback")
            raise Refused(str(error)) from None
        ask("commit")
