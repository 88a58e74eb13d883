"""Expands a scan into a read of each key in its range, including the absent keys.

For example, if the history uses the keys 1 and 2, `["scan", [0, 9], [[1, "a"]]]` becomes `("r", 1, "a")` and
`(LEFT_OUT, 2, None)`. A duplicate or excluded row becomes the read of an `Impossible` value, which is reported as an
anomaly. A predicate has comparisons `of_key` and `of_value`; `meets` returns None if it cannot evaluate them.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import InvalidResponseError, OperationError
from splitbrain.histories.formats.parsers.forms import key_of
from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import LEFT_OUT
from splitbrain.histories.transactions.open_reads import Impossible
from splitbrain.histories.transactions.predicates import Comparison, Predicate, meets, parse

from ..models.values import format_model_value

MAX_COVERED_KEYS: Final = 10_000_000
"""How many keys the scans of one history may cover together. Each takes about 200 bytes."""

_SYNTAX_HINT: Final = 'a scan is ["scan", [LOW, HIGH], ROWS], or has a predicate as in [LOW, HIGH, "value > 5"]'

_DUPLICATE_ROW: Final = Impossible("malformed scan", "got", "twice from one scan")
_EXCLUDED_ROW: Final = Impossible("malformed scan", "got", "from a scan whose predicate excludes this row")


class Unmatched(Struct, frozen=True):
    """A placeholder for the value of a key that a scan omitted: it was absent, or failed one of these comparisons."""

    comparisons: tuple[Comparison, ...]


class _Range(Struct, frozen=True):
    """A scan's bounds, and the known `keys` that it may match. `predicate` is None if it cannot be evaluated."""

    low: Value
    high: Value
    predicate: Predicate | None
    keys: dict[Value, None]

    def has(self, key: Value) -> bool:
        return (self.low is None or _sort_key(self.low) <= _sort_key(key)) and (
            self.high is None or _sort_key(key) < _sort_key(self.high)
        )


class Scans:
    """Expands the scans of one history. `omitted` is the reason if some cannot be fully checked."""

    def __init__(self, keys: Iterable[Value], *, phantoms: bool) -> None:
        """Without `phantoms`, a scan reads only the rows that it returned."""
        self.keys = sorted(keys, key=_sort_key)
        self.sort_keys = [*map(_sort_key, self.keys)]
        self.key_by_text = {str(key): key for key in self.keys}
        self.are_numbers = all(type(key) is int for key in self.keys)
        self.phantoms = phantoms
        self.ranges: dict[Value, _Range] = {}
        self.covered = 0
        self.omitted = ""

    def reads(self, bounds: Value, rows: Any, operation: int) -> list[Any]:
        """Return the reads of one scan.

        Raise OperationError for a malformed scan, and InvalidResponseError for rows out of bounds.
        """
        scanned = self.ranges.get(bounds) or self.ranges.setdefault(bounds, self._range(bounds, operation))
        keys, predicate = scanned.keys, scanned.predicate
        returned = _rows(rows, operation)
        if len(returned) < len(rows or ()):
            [(key, _)] = Counter(key for key, _ in rows).most_common(1)
            return [("r", key_of(key), _DUPLICATE_ROW)]
        # The reads of returned rows that are not among the range's known keys.
        others = []
        if not returned.keys() <= keys.keys():
            returned = {self._key(key, scanned, operation): value for key, value in returned.items()}
            others = [("r", key, value) for key, value in returned.items() if key not in keys]
        absent = Unmatched(predicate.of_value) if predicate and predicate.of_value else None
        if predicate and (absent or others):
            for key, value in returned.items():
                if False in (meets(predicate.of_value, value), key in keys or meets(predicate.of_key, key)):
                    return [("r", key, _EXCLUDED_ROW)]
        self.covered += len(keys)
        if self.phantoms and self.covered > MAX_COVERED_KEYS:
            self.omitted = (
                self.omitted or f"absent keys are not checked once scans have covered {MAX_COVERED_KEYS:,} keys"
            )
            return [("r", key, value) for key, value in returned.items()]
        return [("r", key, returned[key]) if key in returned else (LEFT_OUT, key, absent) for key in keys] + others

    def _range(self, bounds: Value, operation: int) -> _Range:
        is_unbounded = bounds is None or isinstance(bounds, str)
        parts: Any = (None, None, bounds) if is_unbounded else bounds
        if not isinstance(parts, tuple) or len(parts) not in (2, 3):
            raise OperationError(
                f"operation {operation}: {_SYNTAX_HINT}, not {format_model_value(bounds)[:80]}", operation
            )
        low, high, text = (*parts, None)[:3]
        predicate = parse(text or "") if isinstance(text, str | None) else None
        keys: Sequence[Value] = ()
        if self.phantoms and self.covered <= MAX_COVERED_KEYS:
            begin = 0 if low is None else bisect_left(self.sort_keys, _sort_key(low))
            end = len(self.keys) if high is None else bisect_left(self.sort_keys, _sort_key(high))
            if predicate and self.are_numbers:
                begin, end = self._narrowed(begin, end, predicate.of_key)
            keys = self.keys[begin:end]
        if predicate and predicate.of_key:
            results = [meets(predicate.of_key, key) for key in keys]
            keys = [key for key, result in zip(keys, results, strict=True) if result]
            predicate = None if None in results else predicate
        if predicate is None and self.phantoms:
            why = (
                f"the predicate {format_model_value(text)[:80]} of operation {operation} is not checked, "
                "only the rows it returned"
            )
            self.omitted = self.omitted or why
        return _Range(low, high, predicate, dict.fromkeys(keys if predicate else ()))

    def _narrowed(self, begin: int, end: int, comparisons: Sequence[Comparison]) -> tuple[int, int]:
        """Narrow an index range to the keys that can match, so that `key = 5` does not visit every key."""
        for comparison in comparisons:
            # `key % 2 = 0` gives no bound. A strict bound may keep one key too many, which the caller filters out.
            if not comparison.modulus and all(type(constant) in (int, float) for constant in comparison.constants):
                orders = [*map(_sort_key, comparison.constants)]
                if comparison.sign in ("=", ">", ">="):
                    begin = max(begin, bisect_left(self.sort_keys, min(orders)))
                if comparison.sign in ("=", "<", "<="):
                    end = min(end, bisect_right(self.sort_keys, max(orders)))
        return begin, end

    def _key(self, key: Value, scanned: _Range, operation: int) -> Value:
        """Normalize a returned key, which JSON may have made a string. Raise InvalidResponseError if out of range."""
        key = self.key_by_text.get(key, key) if isinstance(key, str) and key not in scanned.keys else key_of(key)
        if not scanned.has(key):
            what = f"key {format_model_value(key)}, which is outside its range (the upper bound is exclusive)"
            raise InvalidResponseError(f"operation {operation}: a scan returned {what}", operation)
        return key


def _rows(rows: Any, operation: int) -> dict[Value, Value]:
    rows = () if rows is None else rows
    if type(rows) is not tuple or not ({*map(type, rows)} <= {tuple} and {*map(len, rows)} <= {2}):
        raise InvalidResponseError(
            f"operation {operation}: a scan must return [key, value] pairs, not {format_model_value(rows)[:80]}",
            operation,
        )
    return dict(rows)


def _sort_key(key: Value) -> tuple[Any, ...]:
    """Return a sort key that orders null, numbers, strings (by code point), and then lists."""
    if isinstance(key, tuple):
        return 3, *map(_sort_key, key)
    if key is None:
        return (0,)
    return (2, key) if isinstance(key, str) else (1, key)
