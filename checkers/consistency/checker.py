"""Judges single operations at a level below linearizability, with evidence.

Sequential consistency implies all other levels here. These are judged by the reads whose writer is certain. Where other
reads remain and nothing is found, only a sequential order shows that the history is valid.

A history does not record the order of versions, so one session guarantee alone can hardly be broken: who writes 1, then
2, and reads 1 may have had the writes swapped. So a guarantee about reads is judged as if writes kept their order, and
a guarantee about writes as if reads did not go back. Over several keys, all four together imply causal consistency
(Brzeziński, Sobaniec & Wawrzyniak, "From session causality to causal consistency", PDP 2004).
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final, cast

from msgspec import Struct, structs

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.support.garbage_collection import without_collector

from ..checker import Budget, Checker
from ..models.model import ANY, Model
from ..models.values import on_key
from ..orders.causal_past import CausalPast
from ..orders.graphs import components, shortest_path
from ..orders.version_graph import ALL, Guarantee, version_graph
from ..orders.versions import Versions, versions
from ..signatures import Signature, Signatures
from ..verdict import Evidence, Validity, Verdict
from .levels import SESSIONS
from .sequential import sequential
from .sessions import Broken, find_broken, sentence

MOST: Final = 40
"""The most operations in evidence that is a list of all that were searched."""

CHAINS: Final = 100
"""How many violations of causal consistency are searched for one that breaks a single guarantee."""

_OF_READS: Final = Guarantee.READ_YOUR_WRITES | Guarantee.MONOTONIC_READS
_OF_WRITES: Final = Guarantee.MONOTONIC_WRITES | Guarantee.WRITES_FOLLOW_READS
_GUARANTEES: Final = {each.title: each for each in Guarantee} | {SESSIONS: Guarantee(ALL), "causal": Guarantee(0)}
_TITLES: Final = {
    "sequential": "sequential consistency",
    "causal": "causal consistency",
    SESSIONS: "session consistency",
}


def consistency(model: Model, level: str) -> Checker:
    """The checker of a level of levels.py. Raises UsageError if the model does not allow it."""
    if model.access is None and level != "sequential":
        why = "is judged for registers with one first value"
        raise UsageError(f"the level {level} {why}, not for the model {model.name}: try --level sequential")
    return _Consistency(model, level)


class _Consistency(Struct, frozen=True):
    model: Model
    name: str

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        with without_collector():
            return self._sequential(history, budget) if self.name == "sequential" else self._weaker(history, budget)

    def _sequential(self, history: History, budget: Budget) -> Verdict:
        found = sequential(self.model).check(history, budget)
        if found.validity is not Validity.INVALID:
            return self._verdict(found.validity, found.reason)
        indexes = {*cast("Sequence[int]", found.details["operations"])}
        shown = [each for each in history if each.index in indexes]
        return self._violated(
            _evidence("no sequential order", found.reason, shown) if len(shown) <= MOST else None, found.reason
        )

    def _weaker(self, history: History, budget: Budget) -> Verdict:
        registers, wanted = versions(self.model, history), _GUARANTEES[self.name]
        for read in (read for register in registers for read in register.unwritten):
            what = f"{_named(self.model, read)} found a value that nobody can have written"
            return self._violated(_evidence("value nobody wrote", what, [read]))
        broken = [each for one in registers for each in find_broken(one, version_graph(one))] if wanted else []
        for each in (each for each in broken if each.order == "any" and _concerns(each, wanted)):
            steps = (operation for step in each.cycle for operation in (step.older, step.newer) if operation)
            return self._violated(_evidence(f"{self.name} broken", sentence(self.model, each), steps))
        doubt = ""
        for number, chain in enumerate(_Chains(self.model, registers) if not wanted or wanted & _OF_WRITES else ()):
            if number == CHAINS:
                doubt = doubt or f"causal consistency is violated more than {CHAINS} times"
                break
            if not wanted or wanted == ALL or chain.guarantees == wanted:
                return self._violated(chain.evidence)
            if wanted in chain.guarantees:
                doubt = f"it does not hold together with the other guarantee of writes: {chain.evidence.sentences[0]}"
        if untraced := sum(map(_untraced, registers)):
            is_sequential = sequential(self.model).check(history, budget).validity is Validity.VALID
            advice = "write each value only once"
            doubt = (
                "" if is_sequential else doubt or f"{untraced:,} answers do not tell which write they found: {advice}"
            )
        if doubt:
            return self._verdict(Validity.UNKNOWN, doubt)
        is_late = any(_concerns(each, wanted) for each in broken)
        return self._verdict(Validity.VALID, "but not if versions are in the order of real time" * is_late)

    def _violated(self, evidence: Evidence | None, why: str = "") -> Verdict:
        if evidence is None:
            return self._verdict(Validity.INVALID, why)
        return replace(self._verdict(Validity.INVALID, ""), evidence=(evidence,))

    def _verdict(self, validity: Validity, why: str) -> Verdict:
        said = {Validity.VALID: "holds", Validity.INVALID: "is violated", Validity.UNKNOWN: "is undecided"}[validity]
        reason = f"{_TITLES.get(self.name, self.name)} {said}{f': {why}' if why else ''}"
        return Verdict(self.name, validity, reason, details={"model": self.model.name, "level": self.name})


def _concerns(found: Broken, wanted: Guarantee) -> bool:
    """Whether the guarantee is broken, given those of the other kind."""
    given = wanted | (_OF_WRITES if wanted in _OF_READS else _OF_READS)
    return found.guarantees in given and (not found.guarantees or bool(found.guarantees & wanted))


def _untraced(register: Versions) -> int:
    """How many answers depend on a write that is not known."""
    accesses = (register.access[each.index] for each in filter(register.happened, register.operations))
    return sum(
        each.differs is not ANY or not (each.reads is ANY or each.reads in register.writers) for each in accesses
    )


class _Chain(Struct, frozen=True):
    """A violation of causal consistency, and the guarantees of writes that its causal chain relies on."""

    evidence: Evidence
    guarantees: Guarantee


class _Chains:
    """The violations of causal consistency. A compare-and-set is a read and then a write."""

    def __init__(self, model: Model, registers: Sequence[Versions]) -> None:
        self._model = model
        self._recorded = {each.index: each for register in registers for each in register.operations}
        self._steps = sorted(
            (step for register in registers for step in _traced(register)), key=lambda each: each.index
        )
        self._past = CausalPast(self._steps)

    def __iter__(self) -> Iterator[_Chain]:
        past = self._past
        if past.unordered:
            cycles = components(sorted(past.unordered), past.following.__getitem__)
            start = next(each for each in cycles if len(each) > 1)[0]
            yield self._chain("cycle in the causal order", self._path(start, start), "comes causally before itself")
            return
        for newer, read in past.missed():
            source = past.source(read)
            path = [*([] if source is None else self._path(source, newer)[:-1]), *self._path(newer, read)]
            what = (
                f"comes causally after {_named(self._model, self._of(newer))}, which replaced the value that it found"
            )
            yield self._chain("causally stale read", path, what)

    def _of(self, place: int) -> Operation:
        return self._recorded[self._steps[place].index]

    def _path(self, start: int, end: int) -> list[int]:
        """A causal chain, without the steps in the middle of one process."""
        path = shortest_path(start, end, self._past.following.__getitem__) or ()
        by = [self._steps[place].process for place in path]
        is_inner = [False, *(a == b == c for a, b, c in zip(by, by[1:], by[2:], strict=False)), False]
        return [place for place, skipped in zip(path, is_inner, strict=True) if not skipped]

    def _chain(self, anomaly: str, path: Sequence[int], what: str) -> _Chain:
        operations = [*dict.fromkeys(map(self._of, path))]
        names = {each.index: f"T{number}" for number, each in enumerate(operations, 1)}
        links, guarantees = [], Guarantee(0)
        for one, other in pairwise(self._steps[place] for place in path):
            if one.process == other.process and other.f == "write":
                guarantees |= Guarantee.MONOTONIC_WRITES if one.f == "write" else Guarantee.WRITES_FOLLOW_READS
            if one.index != other.index:
                why = "in the order of their process" if one.process == other.process else "which found its value"
                links.append(f"{names[one.index]} comes before {names[other.index]}, {why}.")
        last = self._of(path[-1])
        headline = f"{_named(self._model, last)} {what}"
        return _Chain(
            Evidence(last.key, tuple(operations), anomaly, last.index, sentences=(headline, *links)), guarantees
        )


def _traced(register: Versions) -> Iterator[Operation]:
    """The reads and writes that certainly happened. The value of each is the index of its write."""
    for each in filter(register.happened, register.operations):
        access = register.access[each.index]
        if access.reads in register.writers:
            writer = register.writers[access.reads]
            yield structs.replace(each, f="read", output=writer and writer.index)
        if access.writes is not ANY:
            yield structs.replace(each, f="write", input=each.index)


def _evidence(anomaly: str, headline: str, operations: Iterable[Operation]) -> Evidence:
    shown = tuple(sorted({*operations}, key=lambda each: each.index))
    return Evidence(shown[-1].key, shown, anomaly, shown[-1].index, sentences=(headline,))


def _named(model: Model, operation: Operation) -> str:
    return f"{model.describe(operation)} by process {operation.process}{on_key(operation.key)}"
