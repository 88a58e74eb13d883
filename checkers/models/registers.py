"""Registers, which hold a single value.

`read` returns the value, and `write` replaces it. `cas` takes (expected, new): if the value equals `expected`, it
stores `new` and returns True. Otherwise it returns False.

`step` returns the allowed (output, next state) pairs. In an `Access`, ANY marks a field that does not apply, and
`differs` is a value that the register did not hold. The *culprit* is the operation that made the history
non-linearizable.
"""

from collections.abc import Hashable, Sequence
from math import inf
from typing import Final, cast

from msgspec.structs import replace

from splitbrain.errors import InvalidResponseError, OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from . import stale_or_lost
from .model import ANY, Access, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import functions, map_operations, renamed
from .values import canonical, same

NAMES: Final = {"get": "read", "put": "write"}
"""Aliases for the register operations."""

CONFLICTING_CAS: Final = "two successful compare-and-sets of one value"
SUMMARY: Final = "a register with cas [expected, new] → whether it succeeded"


def register(initial: Value = None) -> Model:
    """A register with `read` and `write`."""
    return _model("register", frozenset({"read", "write"}), initial, "one value, initially null")


def cas_register(initial: Value = None) -> Model:
    """A register with `read`, `write` and `cas`."""
    return _model("cas-register", frozenset({"read", "write", "cas"}), initial, SUMMARY)


def _model(name: str, operations: frozenset[str], initial: Value, summary: str) -> Model:
    return Model(
        name=name,
        functions=operations,
        initial=initial,
        step=step,
        is_read=is_read,
        is_reset=is_reset,
        observes=observes,
        access=access,
        blind=blind,
        adapt=adapt,
        summary=summary,
        others=frozenset({*NAMES, "delete", *(["create"] if "cas" in operations else [])}),
        anomaly=lambda culprit, counterexample, operations: anomaly(
            canonical(initial), culprit, counterexample, operations
        ),
    )


def adapt(model: Model, history: History) -> Adapted:
    """Translate `get` and `put`, `delete` (a write of the initial value) and `create` (a cas from it)."""
    nothing = cast(Value, model.initial)
    # `others` has the additional names that a model accepts. Only `cas_register` accepts `create`.
    if "create" in functions(history) & model.others:
        history = map_operations(history, lambda each: as_cas(each, nothing) if each.f == "create" else each)
    if "delete" in functions(history):
        history = map_operations(
            history, lambda each: replace(each, f="write", input=nothing, output=None) if each.f == "delete" else each
        )
    return Adapted(model, renamed(history, NAMES))


def as_cas(create: Operation, nothing: Value) -> Operation:
    """Convert a `create` to a compare-and-set that expects `nothing`, the value of a missing key."""
    # An acknowledged create without a result succeeded.
    is_done = create.outcome == "ok" and create.output is None
    return replace(create, f="cas", input=(nothing, create.input), output=is_done or create.output)


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    if operation.f == "read":
        return ((cast(Value, state), state),)
    if operation.f == "write":
        return ((ANY, operation.input),)
    expected, new = arguments(operation)
    return ((True, new),) if same(state, expected) else ((False, state),)


def arguments(operation: Operation) -> tuple[Value, Value]:
    """Return (expected, new) of a `cas`.

    Raise OperationError for a bad input, and InvalidResponseError for a bad result.
    """
    pair = operation.input
    if not isinstance(pair, tuple) or len(pair) != 2:
        raise OperationError(
            f"operation {operation.index}: the input of a cas must be a pair (expected, new), not {pair!r}",
            operation.index,
        )
    if operation.outcome == "ok" and not isinstance(operation.output, bool):
        output = operation.output
        raise InvalidResponseError(
            f"operation {operation.index}: the output of a cas must be true or false, not {output!r}", operation.index
        )
    return pair[0], pair[1]


def access(operation: Operation) -> Access:
    """Return the values that the operation read and wrote, given its result."""
    if operation.f == "read":
        return Access(reads=canonical(operation.output)) if operation.outcome == "ok" else Access()
    if operation.f == "write":
        return Access(writes=canonical(operation.input))
    expected, new = arguments(operation)
    if operation.outcome == "ok" and operation.output is False:
        return Access(differs=canonical(expected))
    return Access(reads=canonical(expected), writes=canonical(new))


def is_read(operation: Operation) -> bool:
    """Return whether this is a read, or a compare-and-set that returned False."""
    return operation.f == "read" or (operation.f == "cas" and operation.outcome == "ok" and operation.output is False)


def is_reset(operation: Operation) -> bool:
    """A write, or a successful compare-and-set: either way the value afterwards is the new one."""
    return operation.f == "write" or (operation.f == "cas" and operation.outcome == "ok" and operation.output is True)


def observes(operation: Operation, mutator: Operation) -> bool:
    """A read observes the writes of its value; a failed compare-and-set observes all writes."""
    observer, change = access(operation), access(mutator)
    if change.writes is ANY:
        return False
    return observer.differs is not ANY or (observer.reads is not ANY and observer.reads == change.writes)


def blind(operation: Operation) -> Operation | None:
    """Return a write of the value that the register held after the operation, or None if that is unknown."""
    effect = access(operation)
    if effect.writes is not ANY:
        value = operation.input if operation.f == "write" else arguments(operation)[1]
    elif effect.reads is not ANY:
        value = operation.output
    else:
        return None
    return replace(operation, f="write", input=value, output=None)


def anomaly(
    initial: Hashable, culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]
) -> Anomaly:
    """Name the anomaly in the value that the culprit observed."""
    observed = access(culprit).reads
    if observed is ANY:
        return unnamed(culprit, counterexample, operations)
    writers = [each for each in operations if each.outcome != "fail" and access(each).writes == observed]
    others = [operation for operation in writers if operation.index != culprit.index]
    # No write can have produced the value in time.
    if observed != initial and all(culprit.precedes(writer) for writer in others):
        failed = [each for each in operations if _rejected_value(each) == observed and not culprit.precedes(each)]
        if failed:
            return "refused, yet visible", tuple(failed[:3])
        return ("read before its write", (others[0],)) if others else ("value nobody wrote", ())
    # If the value has a single source, a write or the initial state, only one cas can replace it.
    if culprit.f == "cas" and len(writers) + (observed == initial) == 1:
        rivals = [each for each in counterexample if each.f == "cas" and each.index != culprit.index]
        if any(access(rival).reads == observed for rival in rivals):
            return CONFLICTING_CAS, ()
    return _overwritten_value_anomaly(initial, culprit, counterexample, operations, others)


def _overwritten_value_anomaly(
    initial: Hashable,
    culprit: Operation,
    counterexample: Sequence[Operation],
    operations: Sequence[Operation],
    writers: Sequence[Operation],
) -> Anomaly:
    """Name the anomaly if the culprit observed an overwritten value: a stale read, a lost write, or either.

    In `write 1, write 2, read → 1`, the read is the culprit, `writers` has the write of 1, and `newer` is {2}. A later
    read of 2 makes it a stale read, and a successful `cas(1, 3)` a lost write.
    """
    observed = access(culprit).reads
    completed = [operation for operation in operations if operation.outcome == "ok"]
    sources = [writer for writer in writers if not culprit.precedes(writer)]
    returns = [inf if writer.return_ is None else writer.return_ for writer in sources]
    if len(returns) == 1 and observed != initial:
        returns += [each.return_ for each in completed if each.return_ is not None and access(each).reads == observed]
    # The position by which the observed value had been written. Its readers bound it only if its writer is unique.
    written_by = min(returns) if len(sources) == 1 else max(returns, default=-1)
    intervening = [operation for operation in completed if operation.precedes(culprit) and operation.call > written_by]
    newer = {_value_after(each) for each in intervening} - {ANY, observed}
    if not newer.intersection(map(_value_after, counterexample)):
        return unnamed(culprit, counterexample, operations)

    # A value that is written again proves nothing when it reappears. `rewrites` has the first such write of each.
    not_earlier = [each for each in operations if each.index != culprit.index and not each.precedes(culprit)]
    rewrites = {
        access(operation).writes: operation for operation in reversed(not_earlier) if operation.outcome != "fail"
    }

    def finds_new(reader: Operation) -> bool:
        """Return whether the reader observed a newer value before a rewrite of that value could explain it."""
        value = access(reader).reads
        return value in newer and (
            reader.precedes(culprit) or value not in rewrites or reader.precedes(rewrites[value])
        )

    # A read proves that the register had moved on only if its value cannot be an older one. It may itself be stale.
    attempts = [each for each in operations if each.outcome != "fail" and each.call < culprit.call]
    older = {initial, *(access(each).writes for each in attempts if each.call <= written_by)}
    only_newer = {access(each).writes for each in attempts} - older - {ANY}
    missed = [each for each in intervening if access(each).writes in newer or access(each).reads in only_newer]
    is_unique = len(writers) <= 1 and not any(
        operation.outcome == "fail" and _rejected_value(operation) == observed for operation in operations
    )
    name = stale_or_lost.name(
        culprit,
        [operation for operation in operations if access(operation).reads is not ANY],
        missed=missed,
        finds_new=finds_new,
        finds_old=lambda each: access(each).reads == observed and observed not in rewrites,
        changes=lambda operation: operation.f == "cas" and is_unique,
    )
    return name, tuple(sources[-1:])


def _value_after(operation: Operation) -> Hashable:
    effect = access(operation)
    return effect.reads if effect.writes is ANY else effect.writes


def _rejected_value(operation: Operation) -> Hashable:
    """Return the value that a failed write or unsuccessful cas would have written, or ANY for other operations."""
    if operation.outcome == "fail" and operation.f == "write":
        return canonical(operation.input)
    if operation.f == "cas" and (operation.outcome == "fail" or is_read(operation)):
        return canonical(arguments(operation)[1])
    return ANY
