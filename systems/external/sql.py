"""The parts of an SQL client that do not depend on the dialect or the driver.

A `txn` operation is a sequence of steps (f, key, value), such as `(("r", 1, None), ("append", 2, 7))`. Raising
`Refused` records that an operation definitely had no effect.
"""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any, cast

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND

from ..database import Refused
from .stored_data import key_name


class SqlClient(ABC):
    """Executes operations on the tables `registers`, `elements` and `accounts`."""

    _product: str  # The database's name, for error messages.
    _tables: str
    """The prefix of the table names."""
    _select_elements: str
    _select_two_accounts: str
    """The query for (number, balance) with which a transfer begins."""
    _explicit_transactions: tuple[str, ...] = ("txn", "transfer")
    """The operations that always run between `begin` and `commit`."""
    _may_be_pooled: bool
    """If true, the session has no isolation level of ours, so every operation needs a transaction that sets it."""

    def _carry_out(self, op: Invocation) -> Value:
        is_single_statement = op.f not in self._explicit_transactions
        if is_single_statement and not self._may_be_pooled:
            return self._run_statements(op)
        try:
            with self._transaction():
                return self._run_statements(op)
        except Refused as refusal:
            if is_single_statement and refusal.__cause__:
                # As in autocommit mode, an unlisted error makes the runner reconnect, and so leave a demoted primary.
                raise refusal.__cause__ from None
            raise

    def _run_statements(self, op: Invocation) -> Value:
        match op.f, op.input:
            case "read", None if op.key is None:  # The `set` workload reads its whole set.
                return tuple(element for (element,) in self._execute(self._select_elements))
            case "read", None:
                return self._step("r", op.key, None)
            case "write", value:
                self._step("w", op.key, value)
                return None
            case "txn", steps:
                return run_steps(steps, self._step, op.pause)
            case "cas", (old, new):
                return self._compare_and_set(row_name(op.key), old, new)
            case "add", int() as element:
                self._execute(f"insert into {self._tables}elements values (%s)", element)
                return None
            case "read", tuple():  # The `bank` workload. Its input lists all accounts.
                rows = self._execute(f"select balance from {self._tables}accounts order by number")
                return tuple(balance for (balance,) in rows)
            case "transfer", (int() as source, int() as target, int() as amount):
                self._transfer(source, target, amount)
                return None
            case _:
                raise Refused(f"{self._product} is not asked to {op.f}")

    def _transfer(self, source: int, target: int, amount: int) -> None:
        """Read both balances and then write both, as an application would. This relies on isolation or locks."""
        balances: dict[int, int] = dict(self._execute(self._select_two_accounts, source, target))
        if not balances.keys() >= {source, target}:  # The next read of all accounts shows the loss.
            raise Refused("an account is missing")
        if balances[source] < amount:
            raise Refused("not enough there")
        update = f"update {self._tables}accounts set balance = %s where number = %s"
        self._execute(update, balances[source] - amount, source)
        self._execute(update, balances[target] + amount, target)

    @abstractmethod
    def _execute(self, statement: str, *arguments: object) -> Iterable[Any]:
        """Run a statement and return its rows."""

    @abstractmethod
    def _step(self, f: str, key: Value, value: Value) -> Value:
        """Run a step. Return the value that was read or written, the rows of a scan, or whether it deleted a row."""

    @abstractmethod
    def _compare_and_set(self, row: str, old: Value, new: Value) -> Value: ...

    @abstractmethod
    def _transaction(self) -> AbstractContextManager[None]: ...


@contextmanager
def transaction(
    execute: Callable[[str], object], driver_error: type[Exception], describe: Callable[..., str], begin: str = "begin"
) -> Iterator[None]:
    """Run the block between `begin` and `commit`.

    `execute` sends a statement, and `describe` formats a `driver_error`. Before the commit, a driver error becomes
    Refused, because the transaction had no effect. If the rollback fails too, the connection is broken: the original
    error propagates, so that the runner reconnects.
    """
    try:
        execute(begin)
        yield
    except (driver_error, Refused) as error:
        try:
            execute("rollback")
        except driver_error:
            raise error from None
        if isinstance(error, Refused):
            raise
        raise Refused(describe(error)) from error
    execute("commit")


def run_steps(steps: Value, step: Callable[[str, Value, Value], Value], pause: int = 0) -> Value:
    """Run each step of a `txn` operation with `step(f, key, value)`, and return the steps with their results.

    The first step is followed by `pause` nanoseconds.
    """
    results: list[tuple[str, Value, Value]] = []
    for f, key, value in cast("tuple[tuple[str, Value, Value]]", steps):
        if f == "w-if-empty":
            # It writes only if the latest scan found no rows. The step is listed in the result either way.
            scans = [rows for name, _, rows in results if name == "scan"]
            if not scans[-1]:
                step("w", key, value)
            results.append((f, key, value))
        else:
            results.append((f, key, step(f, key, value)))
        if pause and len(results) == 1:
            time.sleep(pause / SECOND)
    return tuple(results)


def row_name(key: Value) -> str:
    """Return a key's row name. Integers are zero-padded, so that the names sort in numeric order."""
    return f"{key:012}" if type(key) is int else key_name(key)
