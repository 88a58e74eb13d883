"""Detects that a violation depends on the read of a write that was never acknowledged:

    write 1 → ok, write 2 → timeout, read → 2, read → 1

The last read is the culprit, because the history is linearizable up to it. But it misses no acknowledged write, so the
earlier read is the one to investigate: it may have returned a write that was not committed yet.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model
from ...models.partitions import on_objects
from ...models.stale_or_lost import LOST, UNDECIDED, VANISHED
from ...models.step_kinds import kind_of
from ...models.values import canonical
from ...verdict import Evidence, Validity, VanishedWrite, weakened
from ..engines import choose
from ..engines.engine import InapplicableError
from ..prepare import relevant
from ..remaining_budget import Deadline
from .confirm import CONFIRMATION_BUDGET, violation_position
from .witnessed_losses import MAX_OPERATIONS
lazy from ..engines.specialized.strings import splitters

Sources = Callable[[Operation], Sequence[Operation]]
"""Returns the writes whose values an operation observed. It omits a write if another one could supply the value."""


def with_vanished_write(model: Model, history: History, evidence: Evidence, clock: Deadline) -> Evidence:
    """Rename a missed write if the violation disappears with the reads of unacknowledged writes that never reappear."""
    if evidence.anomaly not in (UNDECIDED, LOST) or evidence.suspects_failed_write or len(history) > MAX_OPERATIONS:
        return evidence
    culprit = evidence.culprit_operation
    if culprit is None or all(each.outcome != "info" for each in evidence.operations):
        return evidence
    operations = relevant(model, on_objects(model, history, [evidence.key])[evidence.key])
    sources = _sources(model, operations)
    completed = [each for each in operations if each.outcome == "ok"]
    seen_again = {write for each in completed if not each.precedes(culprit) for write in sources(each)}
    # A write without any completion was still running when the history ended.
    vanished = {each for each in operations if each.outcome == "info" and each.completed is not None} - seen_again
    reads = {each for each in completed if model.is_read(each) and not vanished.isdisjoint(sources(each))}

    shown = {each.index for each in evidence.operations}
    pairs = (
        VanishedWrite(write.index, read.index, missed_as=evidence.anomaly)
        for read in completed
        if read.index in shown and read in reads
        for write in sources(read)
        if write.index in shown and write in vanished
    )
    pair = next(pairs, None)
    if pair is None:
        return evidence
    end = violation_position(evidence)
    others = [
        each if each.return_ is None or each.return_ <= end else weakened(each)
        for each in operations
        if each.call < end and each not in reads
    ]
    if choose.decide(model, relevant(model, others), clock.within(CONFIRMATION_BUDGET)).validity is not Validity.VALID:
        return evidence
    return replace(evidence, anomaly=VANISHED, vanished=pair)


def _sources(model: Model, operations: Sequence[Operation]) -> Sources:
    if kind_of(model) == "string":
        return _sources_in_string(operations)
    access = model.access
    if access is None:
        return lambda _: ()
    writers: dict[object, list[Operation]] = {ANY: [], canonical(model.initial): []}
    for operation in operations:
        value = access(operation).writes
        writers[value] = [] if value in writers else [operation]
    return lambda operation: writers.get(access(operation).reads, ())


def _sources_in_string(operations: Sequence[Operation]) -> Sources:
    writes = [operation for operation in operations if operation.f != "get"]
    writers = {str(write.input): write for write in writes}
    if len(writers) < len(writes) or "" in writers:
        return lambda _: ()
    try:
        split, _ = splitters(writers)
    except InapplicableError:
        return lambda _: ()
    sources_of = cache(lambda text: [writers[part] for part in split(text) or ()])
    return lambda operation: sources_of(operation.output) if isinstance(operation.output, str) else ()
