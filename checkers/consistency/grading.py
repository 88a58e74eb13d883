"""Finds the weaker guarantees that a history still meets: sequential consistency, sessions, bounded staleness.

Linearizable keys keep all session guarantees, and have no stale reads, so only the others are looked at; sequential
consistency is a question about all keys together. The work is bounded by the numbers below, not by time, so that the
same history is always graded the same.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from time import monotonic
from typing import Final, cast

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import on_keys, sizes
from splitbrain.support.garbage_collection import without_collector

from ..checker import Budget
from ..models.model import ANY, Model
from ..orders.sequential_orders import guess, is_sequential
from ..orders.version_graph import VersionGraph, version_graph
from ..orders.versions import Versions, versions
from ..verdict import Validity, Verdict
from .clients import is_split
from .sequential import Sequential, decide, ruled_out
from .sessions import SINGLE, SessionViolation, find_broken, sentence, status
from .sessions import as_data as broken_as_data
from .staleness import Staleness, measure_register
from .staleness import as_data as staleness_as_data
from .staleness import sentence as how_stale

OPERATIONS: Final = 20_000
"""How many operations are looked at: of whole keys, those first that were used first."""

SEARCHED: Final = 3_000
"""Up to how many operations a sequential order is searched for, if none is found in linear time."""

CONFIGURATIONS: Final = 1_000
"""How many configurations that search may look at."""

CELLS: Final = 50_000
"""How large the table of what must come before what may be."""

SHOWN: Final = 2
"""How many broken guarantees are explained in words."""


@dataclass(frozen=True)
class Graded:
    """Which weaker guarantees a history that is not linearizable still meets.

    `keys` are those that were looked at, `left_out` counts others that may not be linearizable. `guarantees` has the
    status of each session guarantee (sessions.py). It rests on the `traced` reads, whose value only one write can have
    written; the `untraced` ones say nothing. Like `staleness` it is empty where the model is no register. `broken`
    shows the first violation of each kind. `key_by_key`: each key alone is sequentially consistent.
    """

    model: Model
    sequential: Sequential
    key_by_key: bool
    keys: tuple[Value, ...]
    left_out: int
    traced: int
    untraced: int
    guarantees: Mapping[str, str]
    broken: tuple[SessionViolation, ...]
    staleness: tuple[Staleness, ...]
    repeated: int = 0
    """How many acknowledged writes have a value that is not unique."""
    split: bool = False
    """Whether a client of the file became several processes, each with a session of its own."""
    anonymous: bool = False
    """Whether the file has operations without a client."""


def grade(history: History, model: Model, budget: Budget, suspects: Collection[Value] | None = None) -> Graded:
    """Find out which weaker guarantees a history still meets.

    `suspects` are the keys that may not be linearizable, None for all.
    """
    with without_collector():
        return _graded(history, model, budget, suspects)


def _graded(history: History, model: Model, budget: Budget, suspects: Collection[Value] | None) -> Graded:
    deadline = None if budget.seconds is None else monotonic() + budget.seconds
    judged, left_out = _judged(model, history, suspects)
    registers: dict[Value, tuple[Versions, VersionGraph]] = {}
    broken: list[SessionViolation] = []
    if model.access is not None:
        chosen = History(tuple(operation for own in judged.values() for operation in own))
        registers = {each.key: (each, version_graph(each)) for each in versions(model, chosen)}
        for register, graph in registers.values():
            broken += find_broken(register, graph, [(each.guarantees, each.order) for each in broken])
    found = _sequential(model, history, registers, deadline)
    if found.validity is Validity.VALID and history.labels.anonymous:  # Such operations fit almost any order.
        found = Sequential(Validity.UNKNOWN, "some operations have no client")
    alone = found.validity is not Validity.VALID and found.scope == "all keys" and not left_out
    alone = alone and not history.labels.anonymous
    return Graded(
        model,
        found,
        alone and bool(registers) and all(_by_itself(model, *each) for each in registers.values()),
        tuple(judged),
        left_out,
        sum(len(readers) for each, _ in registers.values() for readers in each.readers.values()),
        sum(len(each.unwritten) + len(each.ambiguous) for each, _ in registers.values()),
        {guarantee.title: status(guarantee, broken) for guarantee in SINGLE} if registers else {},
        tuple(broken),
        tuple(measure_register(register) for register, _ in registers.values()),
        sum(_repeated(register) for register, _ in registers.values()),
        is_split(history),
        history.labels.anonymous > 0,
    )


def _repeated(register: Versions) -> int:
    writes = (each for each in register.operations if register.access[each.index].writes is not ANY)
    return sum(each.outcome == "ok" and register.left(each) is ANY for each in writes)


def _judged(
    model: Model, history: History, suspects: Collection[Value] | None
) -> tuple[Mapping[Value, Sequence[Operation]], int]:
    """The operations of those keys that are looked at, and how many keys are left out."""
    objects: dict[Value, list[Operation]] = {}
    if model.partition is not Model.partition:
        for operation in history.operations:
            objects.setdefault(model.partition(operation), []).append(operation)
    many = {key: len(own) for key, own in objects.items()} or sizes(history)
    many = {key: size for key, size in many.items() if suspects is None or key in suspects}
    looked_at = [key for key, so_far in zip(many, accumulate(many.values()), strict=True) if so_far <= OPERATIONS]
    judged = {key: objects[key] for key in looked_at} if objects else on_keys(history, looked_at)
    return judged, len(many) - len(looked_at)


def _sequential(
    model: Model,
    history: History,
    known: Mapping[Value, tuple[Versions, VersionGraph]],
    deadline: float | None,
) -> Sequential:
    for register, graph in known.values():
        impossible = ruled_out(model, register, graph)
        if impossible is not None:
            return impossible
    if len(history) > OPERATIONS:
        return Sequential(Validity.UNKNOWN, f"more than {OPERATIONS:,} operations")
    registers: Mapping[Value, tuple[Versions, VersionGraph]] = {}
    if model.access is not None:
        others = History(tuple(each for each in history.operations if model.partition(each) not in known))
        registers = {each.key: (each, version_graph(each)) for each in versions(model, others)} | dict(known)
    most = CONFIGURATIONS if len(history) <= SEARCHED else 0
    return decide(model, history.operations, registers, deadline=deadline, configurations=most, cells=CELLS)


def _by_itself(model: Model, register: Versions, graph: VersionGraph) -> bool:
    order = guess([register], [graph])
    return order is not None and is_sequential(model, register.operations, order)


def suspects(verdict: Verdict) -> Collection[Value] | None:
    """The keys that a verdict of linearizability leaves in doubt; None if it does not name them all."""
    counts = cast("Mapping[str, int]", verdict.details["keys"])
    listed = cast("Sequence[Mapping[str, Value]]", verdict.details["by_key"])
    named = frozenset(each["key"] for each in listed if each["validity"] != Validity.VALID)
    return named if len(named) == counts[Validity.INVALID] + counts[Validity.UNKNOWN] else None


def lines(graded: Graded) -> tuple[str, ...]:
    """A few lines for people: what it still is, why there is no sequential order, which guarantees are kept."""
    found = graded.sequential
    told = [headline(graded)]
    if found.validity is Validity.INVALID:
        told.append(f"no sequential order: {found.reason}")
    if graded.guarantees:
        told.append(f"session guarantees: {_in_words(graded)}")
    shown = [sentence(graded.model, each) for each in graded.broken]
    told += [each for each in shown if each != found.reason][:SHOWN]
    if graded.left_out and graded.keys:  # else nothing was looked at, which the headline says
        keys = "suspect key was" if graded.left_out == 1 else "suspect keys were"
        told.append(f"{graded.left_out} more {keys} not checked: too many operations")
    return tuple(told)


def headline(graded: Graded) -> str:
    """The grade in one sentence."""
    found = graded.sequential
    each = ", but each individual key is sequentially consistent" if graded.key_by_key else ""
    if found.validity is Validity.VALID:
        text = "not linearizable, but sequentially consistent"
    elif found.validity is Validity.INVALID:
        text = f"neither linearizable nor sequentially consistent{each}"
    else:
        text = f"not linearizable; unknown whether sequentially consistent ({found.reason}){each}"
    if not graded.staleness:
        return text
    if any(each.least or each.unexplained for each in graded.staleness) or not graded.untraced + graded.repeated:
        return f"{text}; {how_stale(graded.staleness)}"
    return f"{text}; staleness is unknown because values were written more than once"


def _in_words(graded: Graded) -> str:
    is_held = set(graded.guarantees.values()) == {"held"}
    if is_held and not graded.traced:
        return "unknown, because no read can be matched to a single write"
    words = {
        "held": "holds",
        "broken": "violated",
        "broken-in-real-time": "violated if versions are in real-time order",
    }
    told = [f"{title} {words.get(state) or _excluded(state)}" for title, state in graded.guarantees.items()]
    limits = {
        f"only {graded.traced} of {graded.traced + graded.untraced} reads match a single write": graded.untraced,
        "some values were written more than once": graded.repeated,
        "some keys were not checked": graded.left_out,
        "a client begins a new session after an unknown outcome, or while it waits for a response": graded.split,
        "operations without a client belong to no session": graded.anonymous,
    }
    but = ", and ".join(limit for limit, applies in limits.items() if applies)
    if not but:
        return "all hold" if is_held else ", ".join(told)
    broken = [text for text, state in zip(told, graded.guarantees.values(), strict=True) if state != "held"]
    others = "no other" if broken else "no"
    return ", ".join((*broken, *[f"{others} violation found, but {but}"] * (len(broken) < len(told))))


def _excluded(state: str) -> str:
    return state.replace("not-with:", "conflicts with ").replace(",", " and ")


def as_data(graded: Graded) -> dict[str, object]:
    """The grade as `--json` and `results.json` have it."""
    found = graded.sequential
    return {
        "sentence": headline(graded),
        "sequential": {
            "validity": found.validity.value,
            "reason": found.reason,
            "scope": found.scope,
            "operations": found.operations,
            "ordered": len(found.order),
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
