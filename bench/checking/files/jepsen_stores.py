"""Chooses the checkers for a history that Maelstrom or Jepsen recorded, and converts its operations for them.

Jepsen calls its results folder a *store*, and `Store` holds the test options found there. The outcome "info" means
unknown. Eventually consistent workloads are checked by their *final reads*, which must have converged.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers import transactions
from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.data_types.convergence import converged_counter, converged_set
from splitbrain.checkers.data_types.unique_ids import unique_ids
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import NoModelError
from splitbrain.checkers.models.catalogue import by_name
from splitbrain.checkers.models.operation_names import map_operations, renamed
from splitbrain.checkers.models.values import all_canonical
from splitbrain.checkers.signatures import Signatures
from splitbrain.checkers.streams.kafka import kafka
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import Store
from splitbrain.histories.operation import Operation
from splitbrain.support.advice import spelled

from .checker_choice import CheckerChoice
lazy from ...workloads.ping import Echo

_LEVELS: Final = {"repeatable-read": "serializable", "causal-cerone": "causal"}
"""Our names for Elle's. Its repeatable read differs from serializable only by predicates, which Maelstrom lacks."""


def checkers_of_store(history: History, workload: str, store: Store, engine: str | None) -> CheckerChoice:
    """Return the checkers for a Maelstrom workload. Raises NoModelError for an unsupported consistency model."""
    choice = _workload_checkers(history, workload, store, engine)
    return (
        replace(choice, checkers=(*choice.checkers, _Availability(store.availability)))
        if store.availability
        else choice
    )


def _workload_checkers(history: History, workload: str, store: Store, engine: str | None) -> CheckerChoice:
    match workload:
        case "echo":
            return CheckerChoice(map_operations(history, _as_ping), (Echo(),))
        case "unique-ids":
            return CheckerChoice(history, (unique_ids,))
        case "broadcast" | "g-set":
            return _set_checkers(_with_final_reads(renamed(history, {"broadcast": "add"}), store))
        case "g-counter" | "pn-counter":
            return CheckerChoice(_with_final_reads(history, store), (converged_counter,))
        case "kafka":
            return CheckerChoice(history, (kafka,))
        case "lin-kv":
            model = by_name("cas-register")
            adapted = model.adapt(model, history)
            return CheckerChoice(adapted.history, (linearizable(adapted.model, engine),), model, adapted.notes)
    if not store.consistency_models:  # All other workloads are transactional.
        option = spelled("level")
        note = f"no jepsen.log or test.jepsen names the consistency model; choose another one with {option}"
        return CheckerChoice(history, (transactions.isolation(),), notes=(note,))
    return CheckerChoice(history, tuple(map(_isolation, store.consistency_models)))


def _set_checkers(history: History) -> CheckerChoice:
    """Treat read results as sets, as Maelstrom does."""
    deduplicated = map_operations(history, _without_duplicates)
    repeating = [op.index for op, own in zip(history, deduplicated, strict=True) if own is not op]
    notes = [f"reads with a duplicate element: {len(repeating):,}, the first is operation {n}" for n in repeating[:1]]
    return CheckerChoice(deduplicated, (converged_set,), notes=tuple(notes))


def _without_duplicates(operation: Operation) -> Operation:
    returned = operation.output if operation.f == "read" and isinstance(operation.output, tuple) else ()
    elements = dict(zip(all_canonical(returned), returned, strict=True))
    return operation if len(elements) == len(returned) else replace(operation, output=tuple(elements.values()))


def _isolation(model: str) -> Checker:
    try:
        return transactions.isolation(_LEVELS.get(model, model))
    except UsageError:
        advice = f"choose a level with {spelled('level')} (`splitbrain list levels` lists them)"
        raise NoModelError(
            f"the test requires the consistency model {model}, which is not supported: {advice}"
        ) from None


def _as_ping(operation: Operation) -> Operation:
    """Maelstrom records the whole body of the reply, which has the text in its field `echo`."""
    if operation.f != "echo":
        return operation
    body = operation.output if isinstance(operation.output, tuple) else ()  # A map is a tuple of (key, value) pairs.
    echoes = (field[1] for field in body if isinstance(field, tuple) and len(field) == 2 and field[0] == "echo")
    return replace(operation, f="ping", output=next(echoes, operation.output))


def _with_final_reads(history: History, store: Store) -> History:
    """Mark each final read by setting its input to its process. In a Splitbrain run, that input is the server."""
    # An aborted test has no final reads, and reads with an input are already marked.
    if store.is_cut_short or any(op.f == "read" and op.input is not None for op in history):
        return history
    # `store.final` is the number of operations at the end that the file marks with `:final?`.
    finals = history.operations[-store.final :] if store.final else _last_reads(history.operations)
    reads = {op.index for op in finals if op.f == "read"}
    return map_operations(history, lambda op: replace(op, input=f"process {op.process}") if op.index in reads else op)


def _last_reads(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Infer the final reads if none is marked. Maelstrom ends a test with one read by each process."""
    by_process: dict[int, Operation] = {}
    for operation in reversed(operations):
        if operation.f != "read" or operation.process in by_process:
            break
        by_process[operation.process] = operation
    reads = [*by_process.values()]
    while reads and reads[-1].outcome == "info":  # its process may have ended before the final reads
        reads.pop()
    return reads


class _Availability(Struct, frozen=True):
    """Checks that a share of all operations was ok, as Maelstrom's option `--availability` asks."""

    share: float
    name: str = "availability"

    def signatures(self, history: History) -> Signatures:
        return {}  # This checker places no demands on the types of operations.

    def check(self, history: History, budget: Budget) -> Verdict:
        if len(history) == 0:
            return Verdict(self.name, Validity.UNKNOWN, "availability was not measured", judged=0)
        ok = sum(count for (_, outcome), count in history.counts.items() if outcome == "ok")
        reason = f"{ok:,} of {len(history):,} operations succeeded"
        if ok / len(history) >= self.share:
            return Verdict(self.name, Validity.VALID, reason, judged=ok)
        return Verdict(self.name, Validity.INVALID, f"{reason}, but the test requires {self.share:.2%}", judged=ok)
