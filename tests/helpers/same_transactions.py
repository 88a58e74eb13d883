"""Compares the transaction columns of two readers."""

from collections.abc import Iterable

from splitbrain.checkers.transactions import Transactions


def assert_same_transactions(one: Transactions, other: Transactions) -> None:
    """Both have the same columns, and the same texts behind them."""
    names = [name for name in one.__struct_fields__ if isinstance(getattr(one, name), Iterable)]
    for name in names:
        assert list(getattr(one, name)) == list(getattr(other, name)), name
    for t in range(len(one)):
        assert [tuple(step) for step in one.steps_of(t)] == [tuple(step) for step in other.steps_of(t)]
    for k in range(len(one.ordered)):
        assert one.key_named(k) == other.key_named(k)
        assert list(one.elements_of(k)) == list(other.elements_of(k))
