"""Carries out operations on a server of PostgreSQL."""

import json

from ....histories.event import Invocation
from ....histories.operation import Value
from ....histories.value import to_value
from ...database import Refused, Site, Unknown
from ..declare import writable
from ..sql import transact
from .wire import Failed, QueryResult, Session, connected

PORT = 5432
USER = "postgres"
ISOLATION = {
    "serializable": "serializable",
    "repeatable_read": "repeatable read",
    "read_committed": "read committed",
}
NOT_DONE = ("40001", "40P01", "55P03", "57P03", "53300", "25006", "23")
"""Beginnings of SQLSTATEs after which a transaction has certainly not happened: it could not be serialized, a
deadlock, a lock, a server that starts, too many connections, a server that only reads, a broken constraint."""


def session(site: Site) -> Session:
    """A session with the server. Raises OSError if there is none."""
    user = site.settings.get("user", USER)
    try:
        return Session(connected(site, PORT), user, site.settings.get("database", user), site.settings.get("password"))
    except (Failed, Unknown) as error:
        raise ConnectionRefusedError(str(error)) from None


def query(site: Site, statements: str) -> QueryResult:
    """The answer to statements in a session of their own. Raises OSError if there is none."""
    opened = session(site)
    try:
        return opened.ask(statements)
    except (Failed, Unknown) as error:
        raise ConnectionAbortedError(str(error)) from None
    finally:
        opened.close()


def follows(site: Site) -> bool:
    """Whether the server is a replica."""
    return query(site, "select pg_is_in_recovery()").rows == (("t",),)


def primary(site: Site) -> Site:
    """The first server that takes writes, beginning with this one. Raises OSError if there is none."""
    return writable(site, lambda each: not follows(each))


class Client:
    """A connection to the server. Every operation is a transaction."""

    def __init__(self, site: Site) -> None:
        self.answered_by = site.name
        self._schema = site.prefix or "public"  # in every statement, because a pooler may lose a search path
        self._session = session(site)
        level = ISOLATION[site.options.get("isolation", "serializable")]
        try:
            self._session.ask(f"set default_transaction_isolation = '{level}'")
        except (Failed, Unknown) as error:
            self._session.close()
            raise ConnectionAbortedError(str(error)) from None

    def close(self) -> None:
        self._session.close()

    def invoke(self, op: Invocation) -> Value:
        try:
            return self._carry_out(op)
        except Failed as error:
            raise (Refused if error.code.startswith(NOT_DONE) else Unknown)(str(error)) from None

    def _carry_out(self, op: Invocation) -> Value:
        ask = self._session.ask
        match op.f, op.input:
            case "read", None if op.key is None:
                return tuple(
                    int(row[0] or 0)
                    for row in ask(f"select element from {self._schema}.elements order by element").rows
                )
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                return transact(ask, self._step, steps, Failed)
            case "cas", (old, new):
                return self._compare_and_set(_text(op.key), old, _text(json.dumps(new)))
            case "add", int() as element:
                ask(f"insert into {self._schema}.elements values ({element})")
                return None
            case "read", tuple():
                rows = ask(f"select balance from {self._schema}.accounts order by number").rows
                return tuple(int(row[0] or 0) for row in rows)
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"PostgreSQL is not asked to {op.f}")

    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Read a key, write it, or append to it. Returns the value that was read or written."""
        if f == "r":
            rows = self._session.ask(f"select value from {self._schema}.registers where key = {_text(key)}").rows
            return to_value(json.loads(rows[0][0] or "null")) if rows else None
        row = f"values ({_text(key)}, {_text(json.dumps([value] if f == 'append' else value))})"
        new = "(registers.value::jsonb || excluded.value::jsonb)::text" if f == "append" else "excluded.value"
        self._session.ask(f"insert into {self._schema}.registers {row} on conflict (key) do update set value = {new}")
        return value

    def _compare_and_set(self, key: str, old: Value, new: str) -> bool:
        if old is None:
            statement = f"insert into {self._schema}.registers values ({key}, {new}) on conflict (key) do nothing"
        else:
            which = f"key = {key} and value = {_text(json.dumps(old))}"
            statement = f"update {self._schema}.registers set value = {new} where {which}"
        return self._session.ask(statement).affected == 1

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances, then write both: what an application does, and what isolation is for."""
        ask = self._session.ask
        ask("begin")
        try:
            rows = ask(f"select number, balance from {self._schema}.accounts where number in ({source}, {target})").rows
            balances = {int(number or 0): int(balance or 0) for number, balance in rows}
            if balances[source] < amount:
                ask("rollback")
                raise Refused("not enough there")
            for account, balance in ((source, balances[source] - amount), (target, balances[target] + amount)):
                ask(f"update {self._schema}.accounts set balance = {balance} where number = {account}")
        except Failed as error:
            ask("rollback")
            raise Refused(str(error)) from None
        except (OSError, Unknown) as error:
            raise Refused(f"before commit: {error}") from None
        ask("commit")


def _text(value: Value) -> str:
    """A literal. What the bench writes has no backslashes to be afraid of."""
    return "'" + str(value).replace("'", "''") + "'"
