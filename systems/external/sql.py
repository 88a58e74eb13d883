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
    """Run the block between `begin` and `commit`.

    `ask` sends a statement, `failed` is the driver's exception class, and `words` formats such an exception. Before the
    commit, a driver error becomes Refused, because the transaction had no effect. If the rollback fails too, the
    connection is broken: the original error propagates, so that the runner reconnects.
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
    """Run each step of a `txn` operation with `step(f, key, value)`, and return the steps with their results."""
    results: list[tuple[str, Value, Value]] = []
    for f, key, value in cast("tuple[tuple[str, Value, Value]]", steps):
        if f != "w-if-empty":
            results.append((f, key, step(f, key, value)))
            continue
        if not [rows for name, _, rows in results if name == "scan"][-1]:
            step("w", key, value)
        results.append((f, key, value))
    return tuple(results)


def row_name(key: Value) -> str:
    """Return a key's row name. Integers are zero-padded, so that the names sort in numeric order."""
    return f"{key:012}" if type(key) is int else str(key)
