"""Runs the steps of a `txn` operation as one SQL transaction."""

from collections.abc import Callable
from typing import cast

from ...histories.operation import Value
from ..database import Refused


def transact(
    ask: Callable[[str], object], step: Callable[[str, Value, Value], Value], steps: Value, failed: type[Exception]
) -> Value:
    """Run the steps between `begin` and `commit`, and return them with the values that the reads found.

    `ask` sends a statement, and `step(f, key, value)` runs one step. Both raise `failed` for an error of the server.
    Before the commit such an error becomes Refused, because the transaction has certainly not happened.
    """
    try:
        ask("begin")
        done = tuple((f, key, step(f, key, value)) for f, key, value in cast("tuple[tuple[str, Value, Value]]", steps))
    except failed as error:
        ask("rollback")
        raise Refused(str(error)) from None
    ask("commit")
    return done
