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
from dataclasses import dataclass, replace
from math import inf
from typing import Final, TypeVar

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange

from .forms import Form, form_of

T = TypeVar("T")

CLEAR_MAJORITY: Final = 2 / 3
LARGE_SAMPLE: Final = 10
"""A clear majority of this many responses is no coincidence."""
USUAL_STATUS_CODES: Final = frozenset({"0", "1", "200", "201", "404", "409"})
MAX_STATUS_CODES: Final = 5
"""A number with more values is a version or a length."""
SENTINELS: Final = frozenset({"0", "-1"})
"""Values that may signal a failure where a version is expected, as in `{"index": -1}`."""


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


def contested_guesses(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the guesses whose form has a rival, so that even a majority does not confirm them.

    Two forms are rivals if both have witnesses, and the store sends both for similar requests, even without faults.
    Then `saved` and `leadership lost` cannot be told apart, because the error may be the more common one.
    """
    facts = _Facts(history)
    meanings = {each.meaning for each in exchanges if each.certainty == "guess"} & {"ok", "missing", "mismatch"}
    contested: list[Exchange] = []
    for group in _grouped((facts.sample(each) for each in exchanges if each.meaning in meanings), _purpose):
        samples = _split_by_codes(group)
        rivals = _rival_forms(samples)
        contested += (each.exchange for each in samples if each.form in rivals and each.exchange.certainty == "guess")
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
    exchange: Exchange
    form: Form
    variables: tuple[str, ...]
    is_witness: bool
    is_fault_free: bool
    is_new_key: bool | None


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
            is_new_key=self._is_new_key(operation),
        )

    def is_miss_with_value(self, exchange: Exchange) -> bool:
        """With `missing="404"`, the response `404` has two meanings once that value is written to the key."""
        return exchange.meaning == "missing" and self._has_written_value(exchange)

    def _is_new_key(self, operation: Operation) -> bool | None:
        """Return None if it depends on the order of concurrent writes."""
        writes = self._writes[operation.key]
        if all(operation.precedes(each) for each in writes if each is not operation):
            return True
        return False if any(each.precedes(operation) for each in writes) else None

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
    meaning = samples[0].exchange.meaning
    if meaning not in ("value", "not_leader"):  # Their numbers are values, lengths and servers.
        samples = _split_by_codes(samples)
    yield from _with_usual_form(samples)
    if meaning not in ("ok", "value"):
        return
    by_request = _grouped(samples, lambda each: (each.exchange.kind, each.is_new_key))
    by_server = _grouped(samples, lambda each: each.exchange.server)
    for subgroup in (*by_request, *by_server):
        usual = _with_usual_form(subgroup)
        if len(usual) == len(subgroup) or len(usual) >= max(LARGE_SAMPLE, CLEAR_MAJORITY * len(subgroup)):
            yield from usual


def _with_usual_form(samples: Sequence[_Sample]) -> list[_Sample]:
    witnesses = [each for each in samples if each.is_witness]
    witnessed_forms = {each.form for each in witnesses}
    # Most writes are overwritten before anybody reads them, so all acknowledgements are counted.
    counted = samples if samples[0].exchange.meaning == "ok" else witnesses
    fault_free = Counter(each.form for each in counted if each.is_fault_free)
    whole_run = Counter(each.form for each in counted if each.form in witnessed_forms)
    if not whole_run:
        return []
    form = max(whole_run, key=lambda form: (fault_free[form] > CLEAR_MAJORITY * fault_free.total(), whole_run[form]))
    if fault_free and form not in fault_free:
        return []
    return [each for each in samples if each.form == form]


def _rival_forms(samples: Sequence[_Sample]) -> set[Form]:
    witnessed = {each.form for each in samples if each.is_witness}
    candidates = witnessed & {each.form for each in samples if each.is_fault_free}
    if samples[0].exchange.meaning != "ok":
        return candidates if len(candidates) > 1 else set()
    # An acknowledgement may depend on the server and the request, as `created` and `updated` do.
    comparable = (each for each in samples if each.form in candidates and each.is_new_key is not None)
    rivals: set[Form] = set()
    for group in _grouped(comparable, lambda each: (each.exchange.server, each.exchange.kind, each.is_new_key)):
        forms = {each.form for each in group}
        if len(forms) > 1:
            rivals |= forms
    return rivals


def _split_by_codes(samples: Iterable[_Sample]) -> list[_Sample]:
    return [each for same_form in _grouped(samples, lambda each: each.form) for each in _with_status_codes(same_form)]


def _with_status_codes(samples: Sequence[_Sample]) -> list[_Sample]:
    """Split samples of one form by the numbers that may be status codes, so that `{"ok": 0}` is not `{"ok": 1}`."""
    columns = [_codes_at(samples, position) for position in range(len(samples[0].variables))]
    return [
        replace(each, form=each.form._replace(codes=tuple(column[row] for column in columns)))
        for row, each in enumerate(samples)
    ]


def _codes_at(samples: Sequence[_Sample], position: int) -> list[str]:
    """Return each sample's variable at this position if it may be a code, and otherwise an empty string."""
    variables = [each.variables[position] for each in samples]
    if _may_be_status_code(samples, position):
        return variables
    sentinels = SENTINELS if "0" in variables[1:] else SENTINELS - {"0"}  # A counter may start at 0.
    return [variable if variable in sentinels else "" for variable in variables]


def _may_be_status_code(same_form: Sequence[_Sample], position: int) -> bool:
    """A code has few values. So has an election term, but that starts at 1, only grows, and has witnesses."""
    values = {each.variables[position] for each in same_form}
    is_echo = all(each.variables[position] == each.exchange.value for each in same_form)
    if is_echo or len(values) > MAX_STATUS_CODES or values.isdisjoint(USUAL_STATUS_CODES):
        return False
    witnessed = {each.variables[position] for each in same_form if each.is_witness}
    if min(values) != "1" or values != witnessed:
        return True
    by_server = _grouped(same_form, lambda each: each.exchange.server)
    sequences = ([each.variables[position] for each in samples] for samples in by_server)
    return any(sequence != sorted(sequence) for sequence in sequences)


def _grouped(items: Iterable[T], key: Callable[[T], Hashable]) -> Iterable[list[T]]:
    groups: defaultdict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return groups.values()
