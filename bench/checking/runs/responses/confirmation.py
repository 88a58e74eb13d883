"""Finds the responses of a `store()` whose guessed meaning the rest of the run does not confirm.

A client sometimes has to guess: it takes any `200` after a write as success. Suppose that 95 writes get `200 saved 17`
(with varying numbers), and 5 get `200 leadership lost` during a partition. Counting those 5 as acknowledged could
produce a false lost write. This module finds them, and review.py makes their outcome unknown.

Terms:

- An *exchange* is a request with its raw response, and the meaning that the client assigned to it.
- The *form* of a response is its text with the variable parts masked, such as `saved #` (forms.py).
- A *witness* is an exchange whose meaning the history supports:

    meaning     the exchange is a witness if
    ok          the written value was read back
    value       the value had been written to this key
    missing     nothing had been written to this key
    mismatch    the expected value had been overwritten

A guess is confirmed if it has the *usual form* for its meaning: in short, the most common form that has a witness
(`_with_usual_form`). A witness alone is not enough, because a write that gets `leadership lost` may still commit.
For the same reason, `contested_guesses` distrusts even the usual form if a second form is just as plausible.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange

from .forms import Form, form_of

CLEAR_MAJORITY: Final = 2 / 3
LARGE_SAMPLE: Final = 10
"""The fewest responses that form a clear majority in a subgroup. A lower value confirms more forms by chance."""
USUAL_STATUS_CODES: Final = frozenset({"0", "1", "200", "201", "404", "409"})
MAX_STATUS_CODES: Final = 5
"""A number in a response that takes more distinct values is not a status code, but a version or a length."""
SENTINELS: Final = frozenset({"0", "-1"})
"""Values that may signal a failure where a version is expected, as in `{"index": -1}`."""


def unconfirmed_guesses(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the exchanges on which no violation may rest, in their original order."""
    index = _HistoryIndex(history)
    # Unlike a "guess", an "ambiguous" response can never be confirmed by other responses.
    unconfirmed = {
        exchange for exchange in exchanges if exchange.certainty == "ambiguous" or index.is_miss_with_value(exchange)
    }

    meanings = _guessed_meanings(exchanges)
    samples = [index.sample(exchange) for exchange in exchanges if exchange.meaning in meanings]

    # Compare each guess with all responses of the same meaning, including the certain ones.
    for group in _group_by(samples, _comparison_key):
        guesses = {sample.exchange for sample in group if sample.is_guess}
        unconfirmed |= guesses - {sample.exchange for sample in _confirmed_samples(group)}
    return [exchange for exchange in exchanges if exchange in unconfirmed and not _is_rejected_read(exchange)]


def contested_guesses(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the guesses whose form has a rival, so that even a majority does not confirm them.

    Two forms are rivals if both have witnesses, and the store sends both for similar requests, even without faults.
    Then `saved` and `leadership lost` cannot be told apart, because the error may be the more common one.
    """
    index = _HistoryIndex(history)
    meanings = _guessed_meanings(exchanges) & {"ok", "missing", "mismatch"}
    contested: list[Exchange] = []
    all_samples = [index.sample(exchange) for exchange in exchanges if exchange.meaning in meanings]
    for group in _group_by(all_samples, _comparison_key):
        samples = _split_by_codes(group)
        rivals = _rival_forms(samples)
        contested += (sample.exchange for sample in samples if sample.form in rivals and sample.is_guess)
    return contested


def written_by(operation: Operation) -> set[str]:
    """Return the values that an operation tries to write. Each is unique in the run."""
    if operation.f == "cas" and isinstance(operation.input, tuple):
        return values_in(operation.input[1])
    return values_in(operation.input)


def values_in(value: Value) -> set[str]:
    """Split the result of appends: `"7 8 "` contains the values 7 and 8."""
    return set() if value is None else set(str(value).split())


@dataclass(frozen=True)
class _Sample:
    """An exchange, with the properties by which it is compared to others.

    Attributes:
        variables: The words that `form` masks, such as `("17",)` for `saved 17`.
        is_fault_free: Whether the operation ran before the first fault, or after the end of fault injection.
        is_new_key: Whether the key had not been written yet. None if that depends on the order of concurrent writes.
    """

    exchange: Exchange
    form: Form
    variables: tuple[str, ...]
    is_witness: bool
    is_fault_free: bool
    is_new_key: bool | None

    @property
    def is_guess(self) -> bool:
        return self.exchange.certainty == "guess"


class _HistoryIndex:
    """Indexes a history's reads and writes by key, to turn exchanges into samples."""

    def __init__(self, history: History) -> None:
        self._operations = history.operations
        self._faults_start = min((event.time for event in history.nemesis if event.what == "start"), default=inf)
        self._faults_end = min((event.time for event in history.nemesis if event.what == "heal"), default=inf)
        self._writes: defaultdict[Value, list[Operation]] = defaultdict(list)
        self._written_values: defaultdict[Value, set[str]] = defaultdict(set)
        self._read_values: defaultdict[Value, set[str]] = defaultdict(set)
        for op in history.operations:
            if op.f in READS:
                self._read_values[op.key] |= values_in(op.output)
            # The writes that may have taken effect. A `cas` that returned False did not.
            elif op.outcome != "fail" and op.output is not False:
                self._writes[op.key].append(op)
                self._written_values[op.key] |= written_by(op)

    def sample(self, exchange: Exchange) -> _Sample:
        operation = self._operations[exchange.operation]
        form, variables = form_of(exchange)
        return _Sample(
            exchange,
            form,
            variables,
            is_witness=self._is_witness(exchange, operation),
            is_fault_free=(operation.completed or 0) <= self._faults_start or operation.invoked >= self._faults_end,
            is_new_key=self._is_new_key(operation),
        )

    def is_miss_with_value(self, exchange: Exchange) -> bool:
        """With `missing="404"`, the response `404` has two meanings once that value is written to the key."""
        return exchange.meaning == "missing" and self._has_written_value(exchange)

    def _is_new_key(self, operation: Operation) -> bool | None:
        writes = self._writes[operation.key]
        if all(operation.precedes(write) for write in writes if write is not operation):
            return True
        return False if any(write.precedes(operation) for write in writes) else None

    def _has_written_value(self, exchange: Exchange) -> bool:
        key = self._operations[exchange.operation].key
        first_value = exchange.value.partition("_")[0]  # Appended values are separated by "_".
        return first_value in self._written_values[key]

    def _is_witness(self, exchange: Exchange, operation: Operation) -> bool:
        writes = self._writes[operation.key]
        match exchange.meaning:
            case "ok":  # An empty response cannot be an error message, so it only has to be the usual one.
                return not exchange.text or written_by(operation) <= self._read_values[operation.key]
            case "value":
                return self._has_written_value(exchange)
            case "missing":
                return all(map(operation.precedes, writes))
            case "mismatch" if isinstance(operation.input, tuple):
                # The input of a `cas` is (expected, new). Look for a write after all writes of `expected`.
                expected = values_in(operation.input[0])
                sources = [write for write in writes if written_by(write) == expected]
                earlier = (write for write in writes if write.precedes(operation))
                return any(all(source.precedes(write) for source in sources) for write in earlier)
        return True  # The history cannot show whether a `not_leader` was true.


def _guessed_meanings(exchanges: Sequence[Exchange]) -> set[str]:
    """An unknown outcome needs no confirmation, because it cannot cause a violation."""
    guesses = (exchange for exchange in exchanges if exchange.certainty == "guess")
    return {guess.meaning for guess in guesses if guess.meaning != "unknown"}


def _is_rejected_read(exchange: Exchange) -> bool:
    """A rejected read has no effect, so its exact meaning does not matter."""
    return exchange.kind == "read" and exchange.meaning == "not_leader"


def _comparison_key(sample: _Sample) -> Hashable:
    """Group the responses that should share a form: by meaning, and rejections also by request and declared status."""
    exchange = sample.exchange
    if exchange.meaning in ("mismatch", "not_leader"):
        return exchange.meaning, exchange.kind, exchange.status if exchange.by_status else None
    return exchange.meaning


def _confirmed_samples(samples: Sequence[_Sample]) -> Iterator[_Sample]:
    """Yield the samples of one meaning that have a usual form: overall, for their request type, or for their server.

    A store may have several usual forms, such as `created` and `updated`, or `committed` and `forwarded`.
    """
    meaning = samples[0].exchange.meaning
    if meaning not in ("value", "not_leader"):  # In these two, numbers are data or server ids, not status codes.
        samples = _split_by_codes(samples)
    yield from _with_usual_form(samples)
    if meaning not in ("ok", "value"):
        return

    # A form that is unusual overall is still confirmed if it dominates one type of request, or one server.
    by_request = _group_by(samples, lambda sample: (sample.exchange.kind, sample.is_new_key))
    by_server = _group_by(samples, lambda sample: sample.exchange.server)
    for subgroup in (*by_request, *by_server):
        usual = _with_usual_form(subgroup)
        is_unanimous = len(usual) == len(subgroup)
        has_clear_majority = len(usual) >= max(LARGE_SAMPLE, CLEAR_MAJORITY * len(subgroup))
        if is_unanimous or has_clear_majority:
            yield from usual


def _with_usual_form(samples: Sequence[_Sample]) -> list[_Sample]:
    """Return the samples that have the usual form, if there is one.

    Among the forms with a witness, that is the one with a clear majority without faults, or else the most common one.
    """
    witnesses = [sample for sample in samples if sample.is_witness]
    witnessed_forms = {sample.form for sample in witnesses}
    # Only witnesses vote, except for `ok`: most writes are overwritten before a read can make them witnesses.
    counted = samples if samples[0].exchange.meaning == "ok" else witnesses
    fault_free_counts = Counter(sample.form for sample in counted if sample.is_fault_free)
    counts = Counter(sample.form for sample in counted if sample.form in witnessed_forms)
    if not counts:
        return []

    majority = CLEAR_MAJORITY * fault_free_counts.total()
    usual_form = max(counts, key=lambda form: (fault_free_counts[form] > majority, counts[form]))
    if fault_free_counts and usual_form not in fault_free_counts:  # It occurs only under faults, so it may be an error.
        return []
    return [sample for sample in samples if sample.form == usual_form]


def _rival_forms(samples: Sequence[_Sample]) -> set[Form]:
    witnessed = {sample.form for sample in samples if sample.is_witness}
    # A form is a plausible result if it has a witness and occurs without faults. Two such forms are rivals.
    candidates = witnessed & {sample.form for sample in samples if sample.is_fault_free}
    if samples[0].exchange.meaning != "ok":
        return _rivals_among([sample for sample in samples if sample.form in candidates])
    # An acknowledgement may depend on the server and the request, as `created` and `updated` do.
    comparable = (sample for sample in samples if sample.form in candidates and sample.is_new_key is not None)
    groups = _group_by(comparable, lambda sample: (sample.exchange.server, sample.exchange.kind, sample.is_new_key))
    return {form for group in groups for form in _rivals_among(group)}


def _rivals_among(samples: Sequence[_Sample]) -> set[Form]:
    """Each declared status may have its own form, as with `ok=(200, 201)`."""
    are_declared = all(sample.exchange.by_status for sample in samples)
    rivals: set[Form] = set()
    for group in _group_by(samples, lambda sample: sample.exchange.status if are_declared else None):
        forms = {sample.form for sample in group}
        if len(forms) > 1:
            rivals |= forms
    return rivals


def _split_by_codes(samples: Iterable[_Sample]) -> list[_Sample]:
    """Make possible status codes part of each sample's form.

    Masking gives `{"ok": 1, "index": 17}` and `{"ok": 0, "index": 18}` the same form, which would let the success
    confirm the error. Their `Form.codes` become `("1", "")` and `("0", "")`: one entry per variable, "" if it is no
    code.
    """
    groups = _group_by(samples, lambda sample: sample.form)
    return [sample for same_form in groups for sample in _with_status_codes(same_form)]


def _with_status_codes(samples: Sequence[_Sample]) -> list[_Sample]:
    """Fill in `Form.codes` for samples of one form."""
    codes_by_position = [_codes_at(samples, position) for position in range(len(samples[0].variables))]
    return [
        replace(sample, form=sample.form._replace(codes=tuple(codes[index] for codes in codes_by_position)))
        for index, sample in enumerate(samples)
    ]


def _codes_at(samples: Sequence[_Sample], position: int) -> list[str]:
    """Return `variables[position]` of each sample if it may be a status code or a sentinel, and otherwise ""."""
    variables = [sample.variables[position] for sample in samples]
    if _may_be_status_code(samples, position):
        return variables
    # A 0 in the first response alone may be the start of a counter.
    sentinels = SENTINELS if "0" in variables[1:] else SENTINELS - {"0"}
    return [variable if variable in sentinels else "" for variable in variables]


def _may_be_status_code(same_form: Sequence[_Sample], position: int) -> bool:
    """Return whether `variables[position]` may be a status code: it has few values, including a well-known code."""
    values = {sample.variables[position] for sample in same_form}
    is_echo = all(sample.variables[position] == sample.exchange.value for sample in same_form)
    if is_echo or len(values) > MAX_STATUS_CODES or values.isdisjoint(USUAL_STATUS_CODES):
        return False

    # An election term (1, 1, 2, 3) also passes that test. It starts at 1, has a witness for each value, and only grows.
    witnessed = {sample.variables[position] for sample in same_form if sample.is_witness}
    may_be_term = min(values) == "1" and values == witnessed
    if not may_be_term:
        return True
    by_server = _group_by(same_form, lambda sample: sample.exchange.server)
    sequences = ([sample.variables[position] for sample in samples] for samples in by_server)
    # A number that decreases on one server is not a term.
    return any(sequence != sorted(sequence) for sequence in sequences)


def _group_by[T](items: Iterable[T], key: Callable[[T], Hashable]) -> Iterable[list[T]]:
    groups: defaultdict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return groups.values()
