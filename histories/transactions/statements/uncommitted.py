"""The reads of a transaction that did not commit, as a transaction that only reads.

Isolation levels speak only of committed transactions. But the script in a bug report often ends at the wrong read, or
rolls back after it.
"""

from collections.abc import Sequence
from typing import Any

from ...operation import Value
from ..columns import APPEND, EXISTS, SCAN
from ..predicates import literal_of, meets, parse
from ..step_lists import QUERIES


class _Contradiction(Exception):  # noqa: N818
    """A read does not show an earlier write of its own transaction."""


def reads_of(steps: Sequence[Any]) -> tuple[Any, ...]:
    """The reads without what the transaction had written itself.

    If a read contradicts such a write, these are all steps, so that the checker finds the contradiction.
    """
    own = _OwnWrites()
    reads: list[Any] = []
    try:
        for f, key, value in steps:
            if f not in QUERIES:
                own.note(f, key, value)
            elif f == SCAN:
                reads += own.scan_without(key, value)
            else:
                reads += own.read_without(f, key, value)
    except _Contradiction:
        return tuple(steps)
    return tuple(reads)


class _OwnWrites:
    """A transaction's last write of each register, None for a delete, and the elements that it appended."""

    def __init__(self) -> None:
        self.values: dict[Value, Value] = {}
        self.appended: dict[Value, tuple[Value, ...]] = {}

    def note(self, f: str, key: Value, value: Value) -> None:
        if f == APPEND:
            self.appended[key] = (*self.appended.get(key, ()), value)
        else:
            self.values[key] = value

    def read_without(self, f: str, key: Value, found: Any) -> list[Any]:
        """The read of one key, or none if it only shows a write of the transaction."""
        if key in self.values:
            written = self.values[key]
            _require(
                written is not None and _matches(found, key, written) is not False if f == EXISTS else found == written
            )
            return []
        if elements := self.appended.get(key):
            _require(isinstance(found, tuple) and found[-len(elements) :] == elements)
            return [(f, key, found[: -len(elements)])]
        return [(f, key, found)]

    def scan_without(self, bounds: Any, rows: Any) -> list[Any]:
        """The scan with a predicate that leaves out the keys which the transaction has written, if it has others."""
        own = [*self.values, *self.appended]
        if not own or len(bounds) not in (2, 3) or not all(isinstance(row, tuple) and len(row) == 2 for row in rows):
            return [(SCAN, bounds, rows)]
        low, high, where = (*bounds, "")[:3]
        if isinstance(low, tuple) and high == (*low, 0) and not rows:  # of one cell
            _require(self.values.get(low) is None or not _matches(where, low, self.values[low]))
            return [] if low in self.values else [(SCAN, bounds, rows)]
        found = {str(key): value for key, value in rows}  # the names in an object of JSON are texts
        _require(len(found) == len(rows))
        for key, written in self.values.items():
            matches = written is not None and _matches(where, key, written)
            if str(key) in found:
                _require(found[str(key)] == written and matches is not False)
            else:
                _require(not (matches and _is_within(low, key, high)))
        others = " and ".join(filter(None, (where, *(f"key <> {literal_of(key)}" for key in own))))
        names = {*map(str, own)}
        return [(SCAN, (low, high, others), tuple(row for row in rows if str(row[0]) not in names))]


def _matches(where: str | None, key: Value, value: Value) -> bool | None:
    """Whether a row meets a predicate; None if that is not known."""
    predicate = parse(where or "")
    results = (meets(predicate.of_key, key), meets(predicate.of_value, value)) if predicate else (None,)
    return False if False in results else None if None in results else True


def _is_within(low: Any, key: Any, high: Any) -> bool:
    is_above = low is None or (type(low) is type(key) and low <= key)
    return is_above and (high is None or (type(high) is type(key) and key < high))


def _require(holds: object) -> None:
    if not holds:
        raise _Contradiction
