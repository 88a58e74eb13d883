"""Finds the responses of a `store()` whose meaning is still a guess when the run has ended.

Without `ok`, the client takes any `200` after a write for a success. If all of them look like `200 saved 17`, and some
of these writes were read back, then no other meaning is left: that is how this store acknowledges a write. If some look
like `200 leadership lost` and were read back too, either kind may be an error, however rare or common it is.

- The *form* of a response is its text with the variable parts masked, such as `saved #` (forms.py).
- A *witness* is an exchange whose meaning the history supports:

    meaning     the exchange is a witness if
    ok          the written value was read back
    value       the value had been written to this key
    missing     nothing had been written to this key
    mismatch    the expected value had been overwritten

A guess is confirmed if its form is declared, or is the only one with a witness for this meaning and request type.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import inf

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange

from .forms import Form, form_of, forms_with_codes


def unconfirmed_guesses(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the results that may be errors instead, in their original order."""
    index = HistoryIndex(history)
    groups: defaultdict[tuple[str, str], list[Exchange]] = defaultdict(list)
    for exchange in exchanges:
        groups[exchange.meaning, exchange.kind].append(exchange)
    unconfirmed = {exchange for group in groups.values() for exchange in _unconfirmed(group, index)}
    # With `missing="404"`, the response `404` has two meanings once that value is written to the key.
    unconfirmed |= {miss for miss in groups["missing", "read"] if index.is_written(miss.value, miss)}
    return [exchange for exchange in exchanges if exchange in unconfirmed]


def written_by(operation: Operation) -> set[str]:
    """Return the values that an operation tries to write. Each is unique in the run."""
    if operation.f == "cas" and isinstance(operation.input, tuple):
        return values_in(operation.input[1])
    return values_in(operation.input)


def values_in(value: Value) -> set[str]:
    """Split the result of appends: `"7 8 "` contains the values 7 and 8."""
    return set() if value is None else set(str(value).split())


class HistoryIndex:
    """Indexes a history's reads and writes by key."""

    def __init__(self, history: History) -> None:
        self._operations = history.operations
        self._writes: defaultdict[Value, list[Operation]] = defaultdict(list)
        self._written_values: defaultdict[Value, set[str]] = defaultdict(set)
        self._read_values: defaultdict[Value, set[str]] = defaultdict(set)
        self._created_at: defaultdict[Value, float] = defaultdict(lambda: inf)
        for op in history.operations:
            if op.f in READS:
                self._read_values[op.key] |= values_in(op.output)
            # The writes that may have taken effect. A `cas` that returned False did not.
            elif op.outcome != "fail" and op.output is not False:
                self._writes[op.key].append(op)
                self._written_values[op.key] |= written_by(op)
                if op.outcome == "ok" and op.completed is not None:
                    self._created_at[op.key] = min(self._created_at[op.key], op.completed)

    def is_written(self, text: str, exchange: Exchange) -> bool:
        """Whether the text begins with a value that was written to the exchange's key."""
        first_value = text.partition("_")[0].partition(" ")[0]  # Appended values are separated by "_".
        return first_value in self._written_values[self._operations[exchange.operation].key]

    def follows_write(self, exchange: Exchange) -> bool:
        """Whether a write to the key had been acknowledged before the request. A store cannot delete keys."""
        operation = self._operations[exchange.operation]
        return operation.invoked > self._created_at[operation.key]

    def is_witness(self, exchange: Exchange) -> bool:
        operation = self._operations[exchange.operation]
        writes = self._writes[operation.key]
        match exchange.meaning:
            case "ok":  # An empty response cannot be an error message.
                return not exchange.text or written_by(operation) <= self._read_values[operation.key]
            case "value":
                return self.is_written(exchange.value, exchange)
            case "missing":
                return all(map(operation.precedes, writes))
            case "mismatch" if isinstance(operation.input, tuple):
                # The input of a `cas` is (expected, new). Look for a write after all writes of `expected`.
                expected = values_in(operation.input[0])
                sources = [write for write in writes if written_by(write) == expected]
                earlier = (write for write in writes if write.precedes(operation))
                return any(all(source.precedes(write) for source in sources) for write in earlier)
        return False


def _unconfirmed(group: Sequence[Exchange], index: HistoryIndex) -> Iterator[Exchange]:
    """Yield the unconfirmed guesses among exchanges with one meaning and request type."""
    if all(exchange.certainty == "certain" for exchange in group):
        return
    # Beside a value, numbers are data and not status codes.
    forms = {each: form_of(each)[0] for each in group} if group[0].meaning == "value" else forms_with_codes(group)
    declared = {forms[exchange] for exchange in group if exchange.certainty == "certain"}
    witnessed: set[tuple[Form, bool]] = set()
    for exchange in group:
        variant = forms[exchange], exchange.meaning == "ok" and index.follows_write(exchange)
        if variant not in witnessed and index.is_witness(exchange):
            witnessed.add(variant)
    # A store may say `created` once, and `updated` from then on.
    of_overwrites = {form for form, is_overwrite in witnessed if is_overwrite}
    candidates = declared | (of_overwrites or {form for form, _ in witnessed})
    confirmed = candidates if len(candidates) == 1 else declared
    yield from (exchange for exchange in group if forms[exchange] not in confirmed)
