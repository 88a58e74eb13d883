"""The linearizability checker: judges each object by itself, and brings engines and evidence together."""

from array import array
from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import replace
from hashlib import blake2b
from math import inf
from time import process_time

from msgspec import Struct, structs

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.column_functions import distinct, rows_with
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.memory_limit import has_memory_limit

from ..anomaly_names import anomaly_name
from ..checker import Budget, Checker, Stream
from ..models.catalogue import model_of
from ..models.model import UNNAMED, Model
from ..models.values import format_model_value, on_key
from ..signatures import Signature, Signatures
from ..verdict import Evidence, Validity, Verdict
from .columnar_pass import FIRST_LOOK, MORE, ColumnarResult, from_columns
from .engines import choose, kernel
from .engines.engine import EngineResult, InapplicableError
from .engines.meter import StopReason
from .engines.registers import is_register
from .engines.registry import BY_NAME
from .key_verdict import KeyVerdict
from .remaining_budget import Deadline

REPORTED = 3
"""How many of the objects that are not linearizable get evidence."""

LOCATED = 64
"""How many of them are searched for those that went wrong first."""

PATIENCE = 2.0
PATIENCE_PER_OPERATION = 1e-4
PATIENCE_OF_BUDGET = 30
"""The search for evidence may take so many seconds of work, or so many for each operation, or the budget divided by
this, whichever is the most."""

LISTED = 1_000
"""How many keys are listed one by one in the details of a verdict."""

SHOWN = 6
"""How many operations of a conflict are named in its reason."""

UNSETTLED = "no linearization was found, but a client's consecutive operations share a timestamp: record finer times"


def linearizable(model: Model | str, engine: str | None = None) -> Checker:
    """Create a linearizability checker for a model, or for a model name as in `splitbrain check --model`.

    `engine` forces one algorithm, as `--engine` does. By default, each object uses the cheapest applicable one. Raises
    UsageError for an unknown engine, or during the check if the engine does not apply.
    """
    if engine is not None and engine not in BY_NAME:
        raise UsageError(f"no engine named {engine!r}: choose one of {', '.join(BY_NAME)}")
    model = model_of(model)
    return (_Linearizable if model.specialised else _Streamed)(model, engine)


def judge(model: Model, history: History, budget: Budget, engine: str | None = None) -> tuple[KeyVerdict, ...]:
    """Judge each object by itself, in the order of first use.

    Raises HistoryError for an operation that the model does not know, UsageError if the engine does not apply.
    """
    *_, judgements = _judged(model, history, budget, engine)
    return judgements


def _judged(model: Model, history: History, budget: Budget, engine: str | None) -> Iterator[tuple[KeyVerdict, ...]]:
    """The judgements as soon as the verdict is certain; then, if an object is invalid, once more with evidence.

    The verdict comes first, since finding evidence may take longer, and people wait.
    """
    clock, begun = Deadline(budget), process_time()
    known = from_columns(model, history, clock) if engine is None else ColumnarResult()
    if known.is_all():
        with clock.stopped():
            yield known.judgements({})
        if not known.invalid:
            return
        with without_collector():
            evidence = _evidence_near(model, history, known, clock)
        if evidence:
            yield known.judgements(evidence)
            return
    from .prepare import relevant

    objects = _objects(model, history, known)
    present = {key: relevant(model, operations) for key, operations in objects.items()}
    results = _first_look(model, present, known, clock, engine)
    evidence = _from_conflicts(model, objects, results, clock) if engine is None else {}
    if all(result.validity is not Validity.INVALID for result in results.values()):
        _search_further(model, present, results, clock, engine)
    is_timed = history.labels.times == "clock" and any(each.validity is Validity.UNKNOWN for each in results.values())
    begin = history.span[0] if is_timed else None

    def judgements() -> tuple[KeyVerdict, ...]:
        judged = {
            key: KeyVerdict(
                key, len(those), results[key], evidence.get(key), _reason(model, those, results[key], begin)
            )
            for key, those in objects.items()
        }
        return tuple([known.valid.get(key) or judged[key] for key in known.keys or judged])

    decided = judgements()
    if not known.is_all():
        with clock.stopped():
            yield decided
    if any(each.validity is Validity.INVALID for each in decided):
        with without_collector():
            _add_evidence(model, objects, present, results, evidence, clock, process_time() - begun)
        yield judgements()


_UNTRIED = EngineResult(Validity.UNKNOWN, reason="the time limit was reached", limit=StopReason.TIME, engine="zones")
"""The result for objects that there was no time to look at."""


def _first_look(
    model: Model,
    present: Mapping[Value, Sequence[Operation]],
    known: ColumnarResult,
    clock: Deadline,
    engine: str | None,
) -> dict[Value, EngineResult]:
    """A first look at each object, so that a hard one does not hide that another is invalid."""
    results: dict[Value, EngineResult] = {}
    for key, operations in present.items():
        if key in known.invalid:
            results[key] = known.invalid[key][0]
            continue
        if key in known.refuted:
            results[key] = choose.with_conflict(model, operations, known.refuted[key])
            continue
        if known.keys and clock.spent():
            results[key] = _UNTRIED
            continue
        first = clock.left()
        most, look = first.configurations, FIRST_LOOK + MORE * len(operations)
        budget = replace(first, configurations=look if most is None else min(look, most))
        results[key] = _decided(model, key, operations, budget, engine)
    return results


def _from_conflicts(
    model: Model, objects: Mapping[Value, Sequence[Operation]], results: dict[Value, EngineResult], clock: Deadline
) -> dict[Value, Evidence]:
    """Evidence for undecided objects that a few operations give away: they are decided then."""
    evidence: dict[Value, Evidence] = {}
    if all(result.validity is not Validity.UNKNOWN for result in results.values()):
        return evidence
    from .counterexample.find import from_conflicts, from_stale_read, from_where_it_stopped

    for key, result in results.items():
        if result.validity is Validity.UNKNOWN and not clock.spent():
            found = (
                from_conflicts(model, objects[key], clock)
                or from_stale_read(model, objects[key], clock)
                or from_where_it_stopped(model, objects[key], result, clock)
            )
            if found is not None:
                evidence[key] = found
                why = "a small set of operations conflicts"
                results[key] = EngineResult(Validity.INVALID, engine="zones", choice=why)
    return evidence


def _search_further(
    model: Model,
    present: Mapping[Value, Sequence[Operation]],
    results: dict[Value, EngineResult],
    clock: Deadline,
    engine: str | None,
) -> None:
    """Search those undecided with all of the budget, several at a time where native code lets them."""
    undecided = [key for key, result in results.items() if result.validity is Validity.UNKNOWN]
    if not undecided or clock.spent():
        return
    from splitbrain.support.cores import cores

    # Native searches run side by side; those in Python would only take turns. Under a limit a thread may not start.
    workers = min(len(undecided), cores()) if kernel.NATIVE and not has_memory_limit() else 1
    stop = bytearray(1)
    waiting = len(undecided)

    def further(key: Value) -> EngineResult:
        nonlocal waiting
        left = clock.left()
        # Equal shares of the time that is left: what one object does not use, the later ones have.
        share = None if left.seconds is None else left.seconds / -(-waiting // workers)
        waiting -= 1
        memory = None if left.bytes is None else left.bytes // workers
        return _decided(model, key, present[key], replace(left, seconds=share, bytes=memory), engine, stop)

    if workers <= 1:
        results.update((key, further(key)) for key in undecided)
        return
    from concurrent.futures import ThreadPoolExecutor, wait

    with ThreadPoolExecutor(workers) as pool:
        try:
            futures = [pool.submit(further, key) for key in undecided]
            while wait(futures, timeout=0.05).not_done:
                pass  # in slices, so that Ctrl-C is noticed
        except BaseException:
            stop[0] = 1
            pool.shutdown(cancel_futures=True)
            raise
        results.update((key, future.result()) for key, future in zip(undecided, futures, strict=True))


def _decided(
    model: Model,
    key: Value,
    operations: Sequence[Operation],
    budget: Budget,
    engine: str | None,
    stop: bytearray | None = None,
) -> EngineResult:
    try:
        return decide(model, operations, budget, engine, stop)
    except InapplicableError as why:
        to = "" if key is None else f" to key {format_model_value(key)}"
        raise UsageError(f"engine {engine} does not apply{to}: {why}") from None


def decide(
    model: Model,
    operations: Sequence[Operation],
    budget: Budget,
    engine: str | None = None,
    stop: bytearray | None = None,
) -> EngineResult:
    """Whether relevant operations of one object are linearizable. A linearization is verified before it is returned."""
    from .verify import is_linearization

    model = model.specialised(operations) if model.specialised else model
    result = choose.decide(model, operations, budget, engine, stop)
    if result.validity is Validity.VALID and not is_linearization(model, operations, result.order):
        reason = "the engine returned an invalid linearization, which is a bug in the checker"
        return structs.replace(result, validity=Validity.UNKNOWN, reason=reason)
    return result


def _evidence_near(model: Model, history: History, known: ColumnarResult, clock: Deadline) -> dict[Value, Evidence]:
    """Evidence for registers in columns, from few operations of a long history; nothing if these do not suffice."""
    from .counterexample.local_search import culprit_in, evidence_near, is_read_and_written

    if not all(is_read_and_written(register) for _, register in known.invalid.values()):
        return {}
    clock = clock.share(_patience(clock.budget, sum(of.operations for _, of in known.invalid.values())))
    culprits = {key: culprit_in(history, register, clock) for key, (_, register) in [*known.invalid.items()][:LOCATED]}

    def near(key: Value, share: Deadline) -> Evidence | None:
        result, register = known.invalid[key]
        return evidence_near(model, history, register, result, culprits[key], share)

    found = _first_evidence(culprits, near, REPORTED, clock)
    return found if len(found) == min(REPORTED, len(culprits)) else {}


def _add_evidence(
    model: Model,
    objects: Mapping[Value, Sequence[Operation]],
    present: Mapping[Value, Sequence[Operation]],
    results: Mapping[Value, EngineResult],
    evidence: dict[Value, Evidence],
    clock: Deadline,
    searched: float,
) -> None:
    """Evidence for those objects that went wrong first, of those that are looked at.

    `searched` is the processor time of the verdict. An engine that kept no partial linearization must search again.
    """
    from .counterexample.from_dead_end import counterexample

    patience = _patience(clock.budget, sum(map(len, present.values())))
    overall, clock = clock.share(2 * (patience + searched)), clock.share(patience)
    invalid = [key for key, result in results.items() if result.validity is Validity.INVALID and key not in evidence]
    culprits = {key: _culprit(model, present[key], results[key], clock) for key in invalid[:LOCATED]}

    def whole(key: Value, share: Deadline) -> Evidence | None:
        return counterexample(model, objects[key], results[key], culprits[key], share, overall)

    evidence |= _first_evidence(culprits, whole, REPORTED - len(evidence), clock)


def _first_evidence(
    culprits: Mapping[Value, Operation | None],
    find: Callable[[Value, Deadline], Evidence | None],
    most: int,
    clock: Deadline,
) -> dict[Value, Evidence]:
    """Evidence for those objects that went wrong first."""
    evidence: dict[Value, Evidence] = {}
    for place, key in enumerate(sorted(culprits, key=lambda key: _return(culprits[key]))):
        wanted = min(most - len(evidence), len(culprits) - place)
        if not wanted:
            break
        found = find(key, clock.share((clock.left().seconds or 0) / wanted))
        if found is not None:
            evidence[key] = found
    return evidence


def _patience(budget: Budget, operations: int) -> float:
    """How many seconds the search for evidence may take, once the verdict is known."""
    return max(PATIENCE, operations * PATIENCE_PER_OPERATION, (budget.seconds or 0) / PATIENCE_OF_BUDGET)


def _culprit(
    model: Model,
    present: Sequence[Operation],
    result: EngineResult,
    clock: Deadline,
) -> Operation | None:
    from .counterexample.first_failure import CONFIGURATIONS, PER_OPERATION, culprit_of

    if result.conflict is not None:
        return max(result.conflict.operations, key=_return)
    if result.partial:
        linearized = set(result.partial)
        return min((each for each in present if each.index not in linearized), key=_return)
    model = model.specialised(present) if model.specialised else model
    return culprit_of(model, present, clock.limits(CONFIGURATIONS + PER_OPERATION * len(present)))


def _return(operation: Operation | None) -> float:
    return inf if operation is None or operation.return_ is None else operation.return_


def _reason(model: Model, operations: Sequence[Operation], result: EngineResult, begin: int | None) -> str:
    """Why it is not valid. Times are told in seconds since `begin`, and not at all without it."""
    if result.conflict is not None:
        shown = ", ".join(str(operation.index) for operation in result.conflict.operations[:SHOWN])
        return (
            f"{anomaly_name(result.conflict.anomaly)} (operation{'s' * (len(result.conflict.operations) > 1)} {shown})"
        )
    # Registers are mostly decided in columns, which do not record where the search stopped. Their evidence says it.
    if result.validity is Validity.INVALID and result.reached is not None and not is_register(model):
        return f"the search stopped at operation {result.reached}"
    if result.validity is not Validity.UNKNOWN:
        return result.reason
    if result.order:
        return result.reason  # It is no linearization.
    reached = next((each for each in operations if each.index == result.reached), None)
    got = "" if result.engine == "porcupine" else "; the search had just started"
    if reached is not None:
        at = "" if begin is None or reached.completed is None else f" at {(reached.completed - begin) / 1e9:.3f} s"
        returned = sum(_return(each) < _return(reached) for each in operations)
        got = f"; it reached the end of operation {reached.index}{at}, {returned} of {len(operations)} operations"
    from .undecided import advice_for

    return f"{result.reason}{got}; {advice_for(model, operations, result.limit)}"


def _objects(model: Model, history: History, known: ColumnarResult) -> dict[Value, list[Operation]]:
    """The operations of each object, without those known to be linearizable."""
    objects: dict[Value, list[Operation]] = {}
    if known.keys and len(known.valid) == len(known.keys):
        return objects
    for operation in _without(history, known.valid) if known.valid else history.operations:
        if operation.f not in model.functions:
            those = ", ".join(sorted(model.functions))
            raise HistoryError(
                f"operation {operation.index} is a {operation.f}: the model {model.name} supports {those}"
            )
        objects.setdefault(model.partition(operation), []).append(operation)
    return objects


def _without(history: History, keys: Container[Value]) -> Sequence[Operation]:
    columns = history.columns
    others = {number for number in distinct(columns.key) if columns.values[number] not in keys}
    return history.at(rows_with(columns.key, others))


class _Linearizable(Struct, frozen=True):
    model: Model
    engine: str | None = None
    name: str = "linearizable"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        *_, verdict = self.stages(history, budget)
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """The verdict, and if it is invalid, again with the evidence."""
        unsettled: Sequence[Value] = ()
        recorded = history
        if has_ties := history.coarse and self.engine is None:
            from .ties import settled

            history, unsettled = settled(self.model, history, budget)
        judged = _judged(self.model, history, budget, self.engine)
        decided = next(judged)
        validity, reason = _summary(decided, None)
        if unsettled and not (validity is Validity.INVALID and any(_is_certain(each, unsettled) for each in decided)):
            validity, reason = Validity.UNKNOWN, f"{on_key(unsettled[0])} {UNSETTLED}".lstrip()
        verdict = Verdict(self.name, validity, reason, details=_details(self.model, decided))
        yield verdict
        for judgements in judged:
            from .counterexample.allowed_responses import with_answers_at_ties
            from .counterexample.confirm import when
            from .counterexample.other_keys import with_other_keys
            from .counterexample.witnessed_losses import with_loss_first

            found = sorted((each.evidence for each in judgements if each.evidence is not None), key=when)[:REPORTED]
            invalid_keys = [each.key for each in judgements if each.validity is Validity.INVALID]
            found = with_loss_first(self.model, history, invalid_keys, found, Deadline(budget).share(PATIENCE))
            found = [with_other_keys(each, history) for each in found[:REPORTED]]
            if has_ties:
                clock = Deadline(budget).share(PATIENCE)
                found = [with_answers_at_ties(self.model, recorded.operations, each, clock) for each in found]
            yield replace(verdict, reason=_summary(judgements, found)[1], evidence=tuple(found))


class _Streamed(_Linearizable, frozen=True):
    def stream(self) -> Stream:
        """The checker that goes along with a run."""
        from .streaming import Streaming

        return Streaming(self.model)


def _is_certain(judgement: KeyVerdict, unsettled: Sequence[Value]) -> bool:
    """Whether the object is not linearizable, in whatever order things of one time happened."""
    return judgement.validity is Validity.INVALID and judgement.key not in unsettled


def _summary(judgements: Sequence[KeyVerdict], evidence: Sequence[Evidence] | None) -> tuple[Validity, str]:
    """The validity and why, in a sentence; `evidence` is None as long as nobody has looked for it."""
    invalid = [each for each in judgements if each.validity is Validity.INVALID]
    unknown = [each for each in judgements if each.validity is Validity.UNKNOWN]
    of = f"of {_count(len(judgements), 'key')}"
    if invalid:
        sentence = f"{len(invalid)} {of} not linearizable" if judgements[1:] else "not linearizable"
        if evidence:
            return (
                Validity.INVALID,
                f"{sentence}{'; first:' if judgements[1:] else ':'} {_named(evidence[0])}{on_key(evidence[0].key)}",
            )
        if evidence is not None:
            sentence += next((f";{on_key(each.key)} {each.reason}" for each in invalid if each.reason), "")
            sentence += "; no counterexample was found within its time limit (2 s or 1/30 of the budget)"
        return Validity.INVALID, sentence
    if unknown:
        return Validity.UNKNOWN, f"{len(unknown)} {of} undecided:{on_key(unknown[0].key)} {unknown[0].reason}"
    total = sum(each.operations for each in judgements)
    return Validity.VALID, f"{_count(total, 'operation')} on {_count(len(judgements), 'key')} linearizable"


def _named(evidence: Evidence) -> str:
    """The name of the anomaly, or where it is if it has no name."""
    if evidence.anomaly == UNNAMED:
        return f"impossible result of operation {evidence.culprit}"
    return anomaly_name(evidence.anomaly)


def _count(number: int, what: str) -> str:
    return f"{number} {what}{'' if number == 1 else 's'}"


def _details(model: Model, judgements: Sequence[KeyVerdict]) -> dict[str, object]:
    orders = [array("i", each.result.order) for each in judgements]
    witness = blake2b(b"".join(orders), digest_size=8).hexdigest()
    validities = Counter(each.validity for each in judgements)
    engines: dict[str, dict[str, object]] = {}
    for name in dict.fromkeys(each.engine for each in judgements):
        own = [each.result for each in judgements if each.engine == name]
        engines[name] = {"keys": len(own), "native": any(result.native for result in own)}
    return {
        "model": model.name,
        "operations": sum(each.operations for each in judgements),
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
            for each in sorted(judgements, key=lambda each: each.validity is Validity.VALID)[:LISTED]
        ],
    }
