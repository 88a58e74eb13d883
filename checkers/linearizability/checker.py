"""The linearizability checker: combines the verdicts of a history's objects (key_checks.py) into one."""

from array import array
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from hashlib import blake2b

from msgspec import Struct, structs

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value

from ..anomaly_names import anomaly_name
from ..checker import Budget, Checker, Stream
from ..models.catalogue import model_of
from ..models.model import UNNAMED, Model
from ..models.values import on_key
from ..signatures import Signature, Signatures
from ..verdict import DetailsWithOrders, Evidence, Validity, Verdict
from .engines.registry import BY_NAME
from .key_checks import MAX_COUNTEREXAMPLES, MIN_EXPLAIN_SECONDS, key_verdict_stages
from .key_verdict import KeyVerdict
from .remaining_budget import Deadline
lazy from .counterexample.allowed_responses import with_responses_at_ties
lazy from .counterexample.confirm import violation_position
lazy from .counterexample.other_keys import with_other_keys
lazy from .counterexample.vanished_writes import with_vanished_write
lazy from .counterexample.witnessed_losses import with_loss_first
lazy from .streaming import Streaming
lazy from .ties import resolve_ties

MAX_LISTED_KEYS = 1_000
"""Maximum number of keys listed in a verdict's details."""

UNRESOLVED_TIES_REASON = (
    "no linearization was found, but a client's consecutive operations share a timestamp: record finer times"
)


def linearizable(model: Model | str, engine: str | None = None) -> Checker:
    """Create a linearizability checker for a model, or for a model name as in `splitbrain check --model`.

    `engine` forces one algorithm, as `--engine` does. By default, each object uses the cheapest applicable one. Raises
    UsageError for an unknown engine, or during the check if the engine does not apply.
    """
    if engine is not None and engine not in BY_NAME:
        raise UsageError(f"no engine named {engine!r}: choose one of {', '.join(BY_NAME)}")
    model = model_of(model)
    # A model that adapts itself to a complete history cannot check a run in progress.
    return (_Linearizable if model.specialised or model.must_adapt else _StreamedLinearizable)(model, engine)


def judge(model: Model, history: History, budget: Budget, engine: str | None = None) -> tuple[KeyVerdict, ...]:
    """Return a verdict for each object, in order of first use.

    Raise HistoryError for an operation that the model does not support, and UsageError if the engine does not apply.
    """
    *_, verdicts = key_verdict_stages(model, history, budget, engine)
    return verdicts


class _Linearizable(Struct, frozen=True):
    model: Model
    engine: str | None = None
    name: str = "linearizable"

    def signatures(self, history: History) -> Signatures:
        return {**dict.fromkeys(self.model.functions, Signature()), **self.model.signatures}

    def check(self, history: History, budget: Budget) -> Verdict:
        *_, verdict = self.stages(history, budget)
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the verdict. If it is invalid, yield it again with counterexamples."""
        if self.model.must_adapt:
            adapted = self.model.adapt(self.model, history)
            yield from structs.replace(self, model=adapted.model).stages(adapted.history, budget)
            return
        unsettled: Sequence[Value] = ()
        recorded = history
        remaining = budget
        # In a coarse history, events with equal timestamps (*ties*) have no known order. `unsettled` are the keys on
        # which the search for a linearizable order of the ties gave up.
        if history.coarse:
            deadline = Deadline(budget)
            history, unsettled = resolve_ties(self.model, history, budget)
            remaining = deadline.left()

        # The verdict.
        key_stages = key_verdict_stages(self.model, history, remaining, self.engine)
        decided = _without_uncertain_violations(next(key_stages), unsettled)
        validity, reason = _summary(decided, None)
        if unsettled and validity is not Validity.INVALID:
            validity = Validity.UNKNOWN
            reason = f"{on_key(unsettled[0])} {UNRESOLVED_TIES_REASON}".lstrip()
        verdict = Verdict(self.name, validity, reason, details=_details(self.model, decided))
        yield verdict
        if validity is not Validity.INVALID:
            return

        # The counterexamples: earliest first, except that a proven lost write goes before a possible stale read.
        for stage in key_stages:
            verdicts = _without_uncertain_violations(stage, unsettled)
            evidence = [each.evidence for each in verdicts if each.evidence is not None]
            evidence = sorted(evidence, key=violation_position)[:MAX_COUNTEREXAMPLES]
            invalid_keys = [each.key for each in verdicts if each.validity is Validity.INVALID]
            evidence = with_loss_first(
                self.model, history, invalid_keys, evidence, Deadline(budget).share(MIN_EXPLAIN_SECONDS)
            )
            # Rename the anomaly if a value that was never written to its key belongs to another key.
            evidence = [with_other_keys(each, history) for each in evidence[:MAX_COUNTEREXAMPLES]]
            clock = Deadline(budget).share(MIN_EXPLAIN_SECONDS)
            evidence = [with_vanished_write(self.model, history, each, clock) for each in evidence]
            if history.coarse:
                evidence = [with_responses_at_ties(self.model, recorded, each, clock) for each in evidence]
            yield replace(verdict, reason=_summary(verdicts, evidence)[1], evidence=tuple(evidence))


class _StreamedLinearizable(_Linearizable, frozen=True):
    def stream(self) -> Stream:
        """Return an incremental checker for a run in progress."""
        return Streaming(self.model)


def _without_uncertain_violations(verdicts: Sequence[KeyVerdict], unsettled: Sequence[Value]) -> Sequence[KeyVerdict]:
    """Make invalid keys unknown if their ties are undecided, because another order of the ties may be valid."""
    if not unsettled:
        return verdicts
    uncertain_keys = set(unsettled)
    corrected = list(verdicts)
    for index, verdict in enumerate(verdicts):
        if verdict.validity is Validity.INVALID and verdict.key in uncertain_keys:
            result = structs.replace(verdict.result, validity=Validity.UNKNOWN)
            corrected[index] = KeyVerdict(verdict.key, verdict.operations, result, reason=UNRESOLVED_TIES_REASON)
    return corrected


def _summary(verdicts: Sequence[KeyVerdict], evidence: Sequence[Evidence] | None) -> tuple[Validity, str]:
    """Return the overall validity and its reason. `evidence` is None before the counterexample search has run."""
    invalid = [verdict for verdict in verdicts if verdict.validity is Validity.INVALID]
    unknown = [verdict for verdict in verdicts if verdict.validity is Validity.UNKNOWN]
    of_total = f"of {_count(len(verdicts), 'key')}"
    if invalid:
        sentence = f"{len(invalid)} {of_total} not linearizable" if verdicts[1:] else "not linearizable"
        if evidence:
            separator = "; first:" if len(verdicts) > 1 else ":"
            return Validity.INVALID, f"{sentence}{separator} {_anomaly_title(evidence[0])}{on_key(evidence[0].key)}"
        if evidence is not None:
            sentence += next((f";{on_key(each.key)} {each.reason}" for each in invalid if each.reason), "")
            sentence += "; no counterexample was found within its time limit (2 s or 1/30 of the budget)"
        return Validity.INVALID, sentence
    if unknown:
        return Validity.UNKNOWN, f"{len(unknown)} {of_total} undecided:{on_key(unknown[0].key)} {unknown[0].reason}"
    total = sum(verdict.operations for verdict in verdicts)
    return Validity.VALID, f"{_count(total, 'operation')} on {_count(len(verdicts), 'key')} linearizable"


def _anomaly_title(evidence: Evidence) -> str:
    """Return the anomaly's name, or identify the culprit if the anomaly is unnamed."""
    if evidence.stuck and not evidence.stuck.is_confirmed:
        return f"the search got stuck at operation {evidence.culprit}"
    if evidence.anomaly == UNNAMED:
        return f"impossible result of operation {evidence.culprit}"
    return anomaly_name(evidence.anomaly)


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


def _details(model: Model, verdicts: Sequence[KeyVerdict]) -> dict[str, object]:
    orders = [array("i", verdict.result.order) for verdict in verdicts]
    witness = blake2b(b"".join(orders), digest_size=8).hexdigest()  # A fingerprint of the linearizations.
    validities = Counter(verdict.validity for verdict in verdicts)
    engines: dict[str, dict[str, object]] = {}
    for name in dict.fromkeys(verdict.engine for verdict in verdicts):
        results = [verdict.result for verdict in verdicts if verdict.engine == name]
        engines[name] = {"keys": len(results), "native": any(result.native for result in results)}
    entries = {
        "model": model.name,
        "operations": sum(verdict.operations for verdict in verdicts),
        "keys": {each.value: validities[each] for each in Validity},
        "engines": engines,
        "witness": {"operations": sum(map(len, orders)), "hash": witness},
        "by_key": [
            {
                "key": each.key,
                "validity": each.validity.value,
                "engine": each.engine,
                "native": each.result.native,
                "operations": each.operations,
                "choice": each.result.choice,
                **({"reason": each.reason} if each.reason else {}),
            }
            for each in sorted(verdicts, key=lambda each: each.validity is Validity.VALID)[:MAX_LISTED_KEYS]
        ],
    }
    details = DetailsWithOrders(entries)
    details.orders = {verdict.key: order for verdict, order in zip(verdicts, orders, strict=True)}
    return details
