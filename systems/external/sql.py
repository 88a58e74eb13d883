"""Runs several statements as one SQL transaction."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import cast

from splitbrain.histories.operation import Value

from ..database import Refused


@contextmanager
def transaction(
    ask: Callable[[str], object], failed: type[Exception], words: Callable[..., str], begin: str = "begin"
) -> Iterator[None]:
    """Run the block between `begin` and `commit`. `ask` sends a statement, and `failed` is the driver's error.

    Before the commit such an error becomes Refused, because the transaction has certainly not happened. If the
    connection is broken, the error stays as it is, so that the bench makes another connection.
    """
    try:
        ask(begin)
        yield
    except (failed, Refused) as error:
        try:
            ask("rollback")
        except failed:
            raise error from None
        raise (error if isinstance(error, Refused) else Refused(words(error))) from None
    ask("commit")


def steps_of(steps: Value, step: Callable[[str, Value, Value], Value]) -> Value:
    """Run each step of a `txn` operation by `step(f, key, value)`, and return them with the values that reads found."""
    done: list[tuple[str, Value, Value]] = []
    for f, key, value in cast("tuple[tuple[str, Value, Value]]", steps):
        if f != "w-if-empty":
            done.append((f, key, step(f, key, value)))
            continue
        if not [rows for name, _, rows in done if name == "scan"][-1]:
            step("w", key, value)
        done.append((f, key, value))
    return tuple(done)


def row_name(key: Value) -> str:
    """The name of the row of a key. Numbers are padded, so that the order of their names is their own."""
    return f"{key:012}" if type(key) is int else str(key)
