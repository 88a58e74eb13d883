"""Adds labelled conclusions to a trace, and marks the events that they refer to as key events."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect

from ..events.schema import ESSENTIAL, IMPORTANT, Field, KeyEventReason, Trace
from ..formatting.text import format_key
from ..terminal.event_table import milliseconds
from .executed_twice import executed_twice
from .fault_fields import faults_field
from .index import Index
from .key_reasons import with_key_reasons, with_ranked_faults


def with_field(trace: Trace, field: Field) -> Trace:
    return replace(trace, conclusions=replace(trace.conclusions, fields=(*trace.conclusions.fields, field)))


def with_faults(trace: Trace, effects: Sequence[Effect], label: str) -> Trace:
    """List the faults in a field, and make their starts and ends key events."""
    trace = with_ranked_faults(trace, [each.unit for each in effects], KeyEventReason("required fault", IMPORTANT))
    return with_field(trace, faults_field(effects, trace.origin, label))


def with_required_faults(trace: Trace, effects: Sequence[Effect]) -> Trace:
    conclusions = replace(trace.conclusions, required_faults=tuple(effect.unit for effect in effects))
    return with_faults(replace(trace, conclusions=conclusions), effects, "Required faults")


def with_minimal_faults(trace: Trace, effects: Sequence[Effect], failed_at: int) -> Trace:
    """Mark the faults up to the failure as required, for a run from which shrinking could remove none.

    Shrinking keeps a later fault if removing it changes the failure's name, but such a fault is not a cause.
    """
    required = [effect for effect in effects if effect.started is not None and effect.started <= failed_at]
    trace = with_required_faults(trace, sorted(required, key=lambda effect: effect.started or 0))
    return replace(trace, conclusions=replace(trace.conclusions, needs_no_fault=not required))


def with_executed_twice(trace: Trace, index: Index, operations: Sequence[Operation]) -> Trace:
    """Report an operation that took effect twice: the write that the failing operation saw, or else the latest."""
    candidates = [op for op in operations if not trace.keys or op.key is None or format_key(op.key) in trace.keys]
    failure = index.by_id[trace.failure]
    outputs = [op.output for op in operations if op.index == failure.operation and op.output is not None]
    observed = {op.index for op in candidates if op.input in outputs}
    duplicate = next(executed_twice(index, candidates, failure, preferred=observed), None)
    if duplicate is None:
        return trace
    operation, first, second = duplicate
    invocation = index.invocations[operation]
    times = " and ".join(milliseconds(event.time - trace.origin) for event in (first, second))
    trace = with_field(
        trace, Field("Took effect twice", f"{invocation.node} {invocation.text}, at {times} ms", second.id)
    )
    trace = with_key_reasons(
        trace, dict.fromkeys((first.id, second.id), KeyEventReason("effect of the same operation", ESSENTIAL))
    )
    return replace(trace, conclusions=replace(trace.conclusions, executed_twice=((operation, second.id),)))
