"""Extracts the reads of an uncommitted transaction as a read-only transaction.

Isolation levels constrain only committed transactions, but a bug report's script often stops at the anomalous read, or
rolls back after it.

For example, `r x 1, w y 2, r y 2` becomes `r x 1`: the read of y would be unexplained without the write. A scan's step
has `(low, high)` or `(low, high, predicate)` as its key, and `(key, value)` rows as its value.
"""

from collections.abc import Sequence
from typing import Any

from ...operation import Value
from ..columns import APPEND, EXISTS, SCAN
from ..predicates import literal_of, meets, parse
from ..step_lists import QUERIES


class _Contradiction(Exception):  # noqa: N818
    """A read does not show an earlier write in the same transaction."""


def reads_of(steps: Sequence[Any]) -> tuple[Any, ...]:
    """Return the reads, excluding the transaction's own writes from them.

    If a read contradicts such a write, return all steps instead, so that the checker finds the contradiction.
    """
    own = _OwnWrites()
    reads: list[Any] = []
    try:
        for f, key, value in steps:
            if f not in QUERIES:  # A write, an append or a delete.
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
        """Return the read without the transaction's own appends, or no step if it only saw the transaction's write."""
        if key in self.values:
            written = self.values[key]
            if f == EXISTS:  # Here, `found` is a predicate or None.
                _require(written is not None and _matches(found, key, written) is not False)
            else:
                _require(found == written)
            return []
        if elements := self.appended.get(key):
            _require(isinstance(found, tuple) and found[-len(elements) :] == elements)
            return [(f, key, found[: -len(elements)])]
        return [(f, key, found)]

    def scan_without(self, bounds: Any, rows: Any) -> list[Any]:
        """Return the scan without the transaction's own keys in its predicate and rows. It may be dropped entirely."""
        own_keys = [*self.values, *self.appended]
        if (
            not own_keys
            or len(bounds) not in (2, 3)
            or not all(isinstance(row, tuple) and len(row) == 2 for row in rows)
        ):
            return [(SCAN, bounds, rows)]

        low, high, where = (*bounds, "")[:3]
        if isinstance(low, tuple) and high == (*low, 0) and not rows:  # a scan of a single cell
            _require(self.values.get(low) is None or not _matches(where, low, self.values[low]))
            return [] if low in self.values else [(SCAN, bounds, rows)]

        # The rows must agree with the transaction's own writes.
        returned = {str(key): value for key, value in rows}  # JSON object keys are strings.
        _require(len(returned) == len(rows))
        for key, written in self.values.items():
            matches = written is not None and _matches(where, key, written)
            if str(key) in returned:
                _require(returned[str(key)] == written and matches is not False)
            else:
                _require(not (matches and _is_within(low, key, high)))

        others = " and ".join(filter(None, (where, *(f"key <> {literal_of(key)}" for key in own_keys))))
        names = {*map(str, own_keys)}
        return [(SCAN, (low, high, others), tuple(row for row in rows if str(row[0]) not in names))]


def _matches(where: str | None, key: Value, value: Value) -> bool | None:
    """Whether a row meets a predicate; None if that is not known."""
    predicate = parse(where or "")
    results = (meets(predicate.of_key, key), meets(predicate.of_value, value)) if predicate else (None,)
    if False in results:
        return False
    return None if None in results else True


def _is_within(low: Any, key: Any, high: Any) -> bool:
    is_above = low is None or (type(low) is type(key) and low <= key)
    return is_above and (high is None or (type(high) is type(key) and key < high))


def _require(holds: object) -> None:
    if not holds:
        raise _Contradiction
