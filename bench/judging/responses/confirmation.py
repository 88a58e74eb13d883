"""Finds the guessed responses that the rest of a run does not confirm.

A guess is confirmed if it has the *usual form* for its meaning. That is the most common form while no fault is active,
among the forms that have a *witness*: an operation for which the meaning was demonstrably right.

    meaning     witness
    ok          the written value was read back
    value       the value had been written to this key
    missing     nothing had been written to this key
    mismatch    the expected value had been overwritten

A witness alone is not enough, because a write that gets `200 leadership lost` may still commit.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import dropwhile
from math import inf
from typing import Final, TypeVar

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange

from .forms import Form, form_of

T = TypeVar("T")

SUBGROUP_SHARE: Final = 2 / 3
"""A server or a kind of request has its own usual form if this share of its responses has it."""
STATUS_CODES: Final = frozenset(map(str, (0, 1, *range(200, 600))))
"""A number that usually has one of these values may be a status code, as in `{"ok": 1}`."""
MAX_WITNESSED_CODES: Final = 3
"""A number with more witnessed values is a version or a length."""


def unconfirmed_guesses(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the exchanges on which no violation may rest, in their original order."""
    facts = _Facts(history)
    unconfirmed = {each for each in exchanges if each.certainty == "ambiguous" or facts.is_miss_with_value(each)}
    guessed_meanings = {each.meaning for each in exchanges if each.certainty == "guess"}
    samples = [facts.sample(each) for each in exchanges if each.meaning in guessed_meanings]
    for group in _grouped(samples, _purpose):
        guesses = {each.exchange for each in group if each.exchange.certainty == "guess"}
        unconfirmed |= guesses - {each.exchange for each in _confirmed(group)}
    # A rejected read has no effect, whatever the response meant.
    return [each for each in exchanges if each in unconfirmed and (each.kind, each.meaning) != ("read", "not_leader")]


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
    exchange: Exchange
    form: Form
    variables: tuple[str, ...]
    is_witness: bool
    is_fault_free: bool
    is_new_key: bool


class _Facts:
    """The facts of a history against which a meaning can be tested."""

    def __init__(self, history: History) -> None:
        self._operations = history.operations
        self._faults_start = min((each.time for each in history.nemesis if each.what == "start"), default=inf)
        self._faults_end = min((each.time for each in history.nemesis if each.what == "heal"), default=inf)
        self._writes: defaultdict[Value, list[Operation]] = defaultdict(list)
        self._written: defaultdict[Value, set[str]] = defaultdict(set)
        self._read: defaultdict[Value, set[str]] = defaultdict(set)
        for each in history.operations:
            if each.f in READS:
                self._read[each.key] |= values_in(each.output)
            elif each.outcome != "fail" and each.output is not False:
                self._writes[each.key].append(each)
                self._written[each.key] |= written_by(each)

    def sample(self, exchange: Exchange) -> _Sample:
        operation = self._operations[exchange.operation]
        form, variables = form_of(exchange)
        return _Sample(
            exchange,
            form,
            variables,
            is_witness=self._is_witness(exchange, operation),
            is_fault_free=(operation.completed or 0) <= self._faults_start or operation.invoked >= self._faults_end,
            is_new_key=not any(each.precedes(operation) for each in self._writes[operation.key]),
        )

    def is_miss_with_value(self, exchange: Exchange) -> bool:
        """With `missing="404"`, the response `404` has two meanings once that value is written to the key."""
        return exchange.meaning == "missing" and self._has_written_value(exchange)

    def _has_written_value(self, exchange: Exchange) -> bool:
        return exchange.value.partition("_")[0] in self._written[self._operations[exchange.operation].key]

    def _is_witness(self, exchange: Exchange, operation: Operation) -> bool:
        writes = self._writes[operation.key]
        match exchange.meaning:
            case "ok":  # An empty response cannot be an error message, so it only has to be the usual one.
                return not exchange.text or written_by(operation) <= self._read[operation.key]
            case "value":
                return self._has_written_value(exchange)
            case "missing":
                return all(map(operation.precedes, writes))
            case "mismatch" if isinstance(operation.input, tuple):
                expected = values_in(operation.input[0])
                sources = [each for each in writes if written_by(each) == expected]
                earlier = (each for each in writes if each.precedes(operation))
                return any(all(source.precedes(each) for source in sources) for each in earlier)
        return True


def _purpose(sample: _Sample) -> Hashable:
    """Responses with one purpose are expected to share a form."""
    exchange = sample.exchange
    return exchange.meaning, exchange.kind if exchange.meaning in ("mismatch", "not_leader") else ""


def _confirmed(samples: Sequence[_Sample]) -> Iterator[_Sample]:
    """A store may have several usual forms, such as `created` and `updated`, or `committed` and `forwarded`."""
    yield from _with_usual_form(samples)
    if samples[0].exchange.meaning not in ("ok", "value"):
        return
    by_request = _grouped(samples, lambda each: (each.exchange.kind, each.is_new_key))
    by_server = _grouped(samples, lambda each: each.exchange.server)
    for subgroup in (*by_request, *by_server):
        usual = _with_usual_form(subgroup)
        if len(usual) >= SUBGROUP_SHARE * len(subgroup):
            yield from usual


def _with_usual_form(samples: Sequence[_Sample]) -> list[_Sample]:
    witnesses = [each for each in samples if each.is_witness]
    witnessed_forms = {each.form for each in witnesses}
    # Most writes are overwritten before anybody reads them, so all acknowledgements are counted.
    counted = samples if samples[0].exchange.meaning == "ok" else witnesses
    counted = [each for each in counted if each.is_fault_free] or counted
    forms = Counter(each.form for each in counted if each.form in witnessed_forms)
    if not forms:
        return []
    [(form, _)] = forms.most_common(1)
    usual = [each for each in samples if each.form == form]
    if samples[0].exchange.meaning in ("value", "not_leader"):  # Their numbers are values, lengths and servers.
        return usual
    columns = zip(*(each.variables for each in counted if each.form == form), strict=True)
    for position, column in enumerate(columns):
        [(code, count)] = Counter(column).most_common(1)
        if code in STATUS_CODES and 2 * count > len(column):
            usual = _without_other_codes(usual, position, code)
    return usual


def _without_other_codes(samples: list[_Sample], position: int, usual_code: str) -> list[_Sample]:
    """Separate `{"ok": 0}` from `{"ok": 1}`, but not `{"term": 2}` from `{"term": 1}`: a term never changes back."""
    witnessed = {each.variables[position] for each in samples if each.is_witness}
    if len(witnessed) > MAX_WITNESSED_CODES:
        return samples
    changed_back = any(
        usual_code in dropwhile(usual_code.__eq__, (each.variables[position] for each in of_server))
        for of_server in _grouped(samples, lambda each: each.exchange.server)
    )
    accepted = {usual_code} if changed_back else {usual_code, *witnessed}
    return [each for each in samples if each.variables[position] in accepted]


def _grouped(items: Iterable[T], key: Callable[[T], Hashable]) -> Iterable[list[T]]:
    groups: defaultdict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return groups.values()
