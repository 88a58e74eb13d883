"""Finds the weaker guarantees that a history still meets: sequential consistency, sessions, bounded staleness.

Linearizable keys meet all session guarantees and have no stale reads, so only the other keys are checked for these.
Sequential consistency involves all keys. The constants below limit work instead of time, for deterministic results.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import accumulate, chain
from typing import Final, cast

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.time_limit import OutOfTimeError, time_limit

from ..checker import Budget
from ..linearizability.remaining_budget import Deadline
from ..models.model import ANY, Model
from ..models.partitions import object_sizes, on_objects
from ..orders.sequential_orders import guess, is_sequential
from ..orders.version_graph import VersionGraph, version_graph
from ..orders.versions import Versions, versions
from ..verdict import Validity, Verdict
from .clients import doubtful_client_fields, is_split
from .sequential import OUT_OF_TIME, Sequential, decide, find_single_key_violation
from .sessions import GUARANTEES, SessionViolation, describe_violation, find_violations, status
from .sessions import as_data as broken_as_data
from .staleness import Staleness, measure_register
from .staleness import as_data as staleness_as_data
from .staleness import describe_staleness as how_stale

MAX_OPERATIONS: Final = 20_000
"""The maximum number of operations to check. Keys are included whole, in order of first use."""

MAX_SEARCHED_OPERATIONS: Final = 3_000
"""The longest history for which a sequential order is searched if the linear-time guess fails."""

MAX_CONFIGURATIONS: Final = 1_000
"""The maximum number of configurations that the search may visit."""

MAX_PRECEDENCE_CELLS: Final = 50_000
"""The maximum size (operations times processes) of the precedence table in saturation.py."""

MAX_EXPLAINED_VIOLATIONS: Final = 2
"""The maximum number of session violations that `lines` explains."""

_DOUBTFUL_CLIENTS: Final = "most operations have a guessed client of their own"


class Graded(Struct, frozen=True):
    """The weaker guarantees that a non-linearizable history still meets.

    Attributes:
        key_by_key: Whether each key is sequentially consistent, although no order was found for all keys together.
        keys: The keys that were checked.
        left_out: The number of suspect keys that were not checked.
        traced: The number of reads whose value identifies a single write. `guarantees` is based on these.
        untraced: The number of other reads.
        guarantees: The status of each session guarantee (see sessions.py). Empty unless the model is a register.
        broken: The first violation of each kind.
        staleness: The staleness of each checked key. Empty unless the model is a register.
    """

    model: Model
    sequential: Sequential
    key_by_key: bool = False
    keys: tuple[Value, ...] = ()
    left_out: int = 0
    traced: int = 0
    untraced: int = 0
    guarantees: Mapping[str, str] = {}
    broken: tuple[SessionViolation, ...] = ()
    staleness: tuple[Staleness, ...] = ()
    repeated: int = 0
    """How many acknowledged writes have a value that is not unique."""
    split: bool = False
    """Whether the loader split a client into several processes, and thus into several sessions."""
    anonymous: bool = False
    """Whether the file has operations without a client."""
    has_doubtful_clients: bool = False
    """Whether the field that was taken for the client may only number the operations."""


def grade(history: History, model: Model, budget: Budget, suspects: Collection[Value] | None = None) -> Graded:
    """Determine which weaker guarantees a history still meets.

    `suspects` are the keys that may not be linearizable, or None for all keys. If the time runs out, whatever is not
    decided by then is unknown.
    """
    if model.must_adapt:
        adapted = model.adapt(model, history)
        model, history = adapted.model, adapted.history
    try:
        with without_collector(), time_limit(Deadline(budget).spent):
            return _check_weaker_levels(history, model, suspects)
    except OutOfTimeError:
        return Graded(model, OUT_OF_TIME)


def _check_weaker_levels(history: History, model: Model, suspects: Collection[Value] | None) -> Graded:
    by_key, left_out = _select_keys(model, history, suspects)
    has_anonymous = history.labels.anonymous > 0
    has_doubtful_clients = bool(doubtful_client_fields(history))

    registers: Sequence[Versions] = ()
    if model.access is not None:
        selected = history.with_operations(chain.from_iterable(by_key.values()))
        registers = versions(model, selected)
    graphs = {register.key: (register, version_graph(register)) for register in registers}
    violations: list[SessionViolation] = []
    for register, graph in graphs.values():
        # Kinds of violations that an earlier key has shown are skipped.
        known = [(violation.guarantees, violation.order) for violation in violations]
        violations += find_violations(register, graph, known)
    staleness = tuple(map(measure_register, registers))

    result = OUT_OF_TIME
    with suppress(OutOfTimeError):  # The search may take all remaining time, which must not cost the results above.
        result = _check_sequential(model, history, graphs)
    if result.validity is Validity.VALID and has_anonymous:  # Such operations fit almost any order.
        result = Sequential(Validity.UNKNOWN, "some operations have no client")
    elif result.validity is Validity.VALID and has_doubtful_clients:
        result = Sequential(Validity.UNKNOWN, _DOUBTFUL_CLIENTS)

    key_by_key = False
    lacks_order_across_keys = result.validity is not Validity.VALID and result.scope == "all keys"
    if lacks_order_across_keys and registers and not (left_out or has_anonymous or has_doubtful_clients):
        with suppress(OutOfTimeError):
            key_by_key = all(_is_sequential_alone(model, register, graph) for register, graph in graphs.values())

    return Graded(
        model=model,
        sequential=result,
        key_by_key=key_by_key,
        keys=tuple(by_key),
        left_out=left_out,
        traced=sum(len(readers) for register in registers for readers in register.readers.values()),
        untraced=sum(len(register.unwritten) + len(register.ambiguous) for register in registers),
        guarantees={guarantee.title: status(guarantee, violations) for guarantee in GUARANTEES} if registers else {},
        broken=tuple(violations),
        staleness=staleness,
        repeated=sum(map(_count_repeated_writes, registers)),
        split=is_split(history),
        anonymous=has_anonymous,
        has_doubtful_clients=has_doubtful_clients,
    )


def _count_repeated_writes(register: Versions) -> int:
    """Count the acknowledged writes whose value is not unique. `value_written` is ANY for those."""
    writes = (each for each in register.operations if register.access[each.index].writes is not ANY)
    return sum(each.outcome == "ok" and register.value_written(each) is ANY for each in writes)


def _select_keys(
    model: Model, history: History, suspects: Collection[Value] | None
) -> tuple[Mapping[Value, Sequence[Operation]], int]:
    """Return the operations of each key to check, and the number of suspect keys that exceed the limit."""
    counts = object_sizes(model, history)
    counts = {key: size for key, size in counts.items() if suspects is None or key in suspects}
    selected_keys = [
        key for key, so_far in zip(counts, accumulate(counts.values()), strict=True) if so_far <= MAX_OPERATIONS
    ]
    return on_objects(model, history, selected_keys), len(counts) - len(selected_keys)


def _check_sequential(
    model: Model,
    history: History,
    known: Mapping[Value, tuple[Versions, VersionGraph]],
) -> Sequential:
    for register, graph in known.values():
        impossible = find_single_key_violation(model, register, graph)
        if impossible is not None:
            return impossible
    if len(history) > MAX_OPERATIONS:
        return Sequential(Validity.UNKNOWN, f"more than {MAX_OPERATIONS:,} operations")
    registers: Mapping[Value, tuple[Versions, VersionGraph]] = {}
    if model.access is not None:
        others = history.filter(lambda each: model.partition(each) not in known)
        registers = {each.key: (each, version_graph(each)) for each in versions(model, others)} | dict(known)
    limit = MAX_CONFIGURATIONS if len(history) <= MAX_SEARCHED_OPERATIONS else 0
    return decide(model, history.operations, registers, configurations=limit, cells=MAX_PRECEDENCE_CELLS)


def _is_sequential_alone(model: Model, register: Versions, graph: VersionGraph) -> bool:
    order = guess([register], [graph])
    return order is not None and is_sequential(model, register.operations, order)


def suspect_keys(verdict: Verdict) -> Collection[Value] | None:
    """Return the invalid and undecided keys of a linearizability verdict, or None if it does not list them all."""
    counts = cast("Mapping[str, int]", verdict.details["keys"])
    listed = cast("Sequence[Mapping[str, Value]]", verdict.details["by_key"])
    named = frozenset(each["key"] for each in listed if each["validity"] != Validity.VALID)
    return named if len(named) == counts[Validity.INVALID] + counts[Validity.UNKNOWN] else None


def lines(graded: Graded) -> tuple[str, ...]:
    """Return the report lines: the headline, why no sequential order exists, and the session guarantees."""
    result = graded.sequential
    report = [headline(graded)]
    if result.validity is Validity.INVALID:
        report.append(f"no sequential order: {result.reason}")
    if graded.guarantees:
        report.append(f"session guarantees: {_describe_guarantees(graded)}")
    explanations = [describe_violation(graded.model, each) for each in graded.broken]
    report += [each for each in explanations if each != result.reason][:MAX_EXPLAINED_VIOLATIONS]
    if graded.left_out and graded.keys:  # If no key was checked, the headline already reports the limit.
        keys = "suspect key was" if graded.left_out == 1 else "suspect keys were"
        report.append(f"{graded.left_out} more {keys} not checked: too many operations")
    return tuple(report)


def headline(graded: Graded) -> str:
    """Summarize the result in one sentence."""
    result = graded.sequential
    per_key = ", but each individual key is sequentially consistent" if graded.key_by_key else ""
    if result.validity is Validity.VALID:
        text = "not linearizable, but sequentially consistent"
    elif result.validity is Validity.INVALID:
        text = f"neither linearizable nor sequentially consistent{per_key}"
    else:
        text = f"not linearizable; unknown whether sequentially consistent ({result.reason}){per_key}"
    if not graded.staleness:
        return text

    # `least` is a lower bound on the age of the stalest read, so 0 means that no read is certainly stale.
    has_wrong_read = any(staleness.least or staleness.unexplained for staleness in graded.staleness)
    is_fully_traced = not graded.untraced and not graded.repeated
    if has_wrong_read or is_fully_traced:
        return f"{text}; {how_stale(graded.staleness)}"
    return f"{text}; staleness is unknown because values were written more than once"


def _describe_guarantees(graded: Graded) -> str:
    is_held = set(graded.guarantees.values()) == {"held"}
    if is_held and not graded.traced:
        return "unknown, because no read can be matched to a single write"
    words = {
        "held": "holds",
        "broken": "violated",
        "broken-in-real-time": "violated if versions are in real-time order",
    }
    statuses = [
        f"{title} {words.get(state) or _describe_conflict(state)}" for title, state in graded.guarantees.items()
    ]
    limits = {
        f"only {graded.traced} of {graded.traced + graded.untraced} reads match a single write": graded.untraced,
        "some values were written more than once": graded.repeated,
        "some keys were not checked": graded.left_out,
        "a client begins a new session after an unknown outcome, or while it waits for a response": graded.split,
        "operations without a client belong to no session": graded.anonymous,
        _DOUBTFUL_CLIENTS: graded.has_doubtful_clients,
    }
    caveats = ", and ".join(limit for limit, applies in limits.items() if applies)
    if not caveats:
        return "all hold" if is_held else ", ".join(statuses)
    broken = [text for text, state in zip(statuses, graded.guarantees.values(), strict=True) if state != "held"]
    others = "no other" if broken else "no"
    if len(broken) == len(statuses):
        return ", ".join(broken)
    return ", ".join([*broken, f"{others} violation found, but {caveats}"])


def _describe_conflict(state: str) -> str:
    """Turn the status "not-with:A,B" into "conflicts with A and B"."""
    return state.replace("not-with:", "conflicts with ").replace(",", " and ")


def as_data(graded: Graded) -> dict[str, object]:
    """Return the result in the format of `--json` and `results.json`."""
    result = graded.sequential
    return {
        "sentence": headline(graded),
        "sequential": {
            "validity": result.validity.value,
            "reason": result.reason,
            "scope": result.scope,
            "operations": result.operations,
            "ordered": len(result.order),
        },
        "sequential_key_by_key": graded.key_by_key,
        "keys": graded.keys,
        "keys_left_out": graded.left_out,
        "traced_reads": graded.traced,
        "untraceable_reads": graded.untraced,
        "guarantees": graded.guarantees,
        "broken": [broken_as_data(graded.model, each) for each in graded.broken],
        "staleness": staleness_as_data(graded.staleness),
    }
