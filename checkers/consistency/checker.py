"""Judges single operations at a level below linearizability, with evidence.

Sequential consistency implies all other levels here. These are judged by which write each read found. Where
a value does not tell that, unclear_reads.py tries the possibilities.

A history does not record the order of versions, so one session guarantee alone can hardly be broken: who writes 1, then
2, and reads 1 may have had the writes swapped. So a guarantee about reads is judged as if writes kept their order, and
a guarantee about writes as if reads did not go back. Over several keys, all four together imply causal consistency
(Brzeziński, Sobaniec & Wawrzyniak, "From session causality to causal consistency", PDP 2004).
"""

from collections.abc import Sequence
from typing import Final, cast

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.support.garbage_collection import without_collector

from ..checker import Budget, Checker
from ..models.model import Model
from ..orders.version_graph import ALL, Guarantee, version_graph
from ..orders.versions import Versions, versions
from ..signatures import Signature, Signatures
from ..verdict import Validity, Verdict
from .causal_chains import CausalChains
from .clients import rejoined
from .levels import SESSIONS
from .sequential import sequential
from .sessions import SessionViolation, as_violation, find_broken
from .unclear_reads import Finding, decide, violation

MOST: Final = 40
"""The most operations in evidence that is a list of all that were searched."""

_OF_READS: Final = Guarantee.READ_YOUR_WRITES | Guarantee.MONOTONIC_READS
_OF_WRITES: Final = Guarantee.MONOTONIC_WRITES | Guarantee.WRITES_FOLLOW_READS
_GUARANTEES: Final = {each.title: each for each in Guarantee} | {SESSIONS: Guarantee(ALL), "causal": Guarantee(0)}
_SAID: Final = {Validity.VALID: "holds", Validity.INVALID: "is violated", Validity.UNKNOWN: "is undecided"}
_TITLES: Final = {
    "sequential": "sequential consistency",
    "causal": "causal consistency",
    SESSIONS: "session consistency",
}


def consistency(model: Model, level: str) -> Checker:
    """The checker of a level of levels.py. Raises UsageError if the model does not allow it."""
    if model.access is None and level != "sequential":
        why = "can only be checked for registers with a single initial value"
        raise UsageError(f"the level {level} {why}, not for the model {model.name}: try --level sequential")
    return _Consistency(model, level)


class _Consistency(Struct, frozen=True):
    model: Model
    name: str

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(self.model.functions, Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        with without_collector():
            found = self._finding(history, budget)
            if found.validity is Validity.VALID and (doubt := self._doubt_about_clients(history, budget)):
                found = Finding(Validity.UNKNOWN, doubt)
        reason = f"{_TITLES.get(self.name, self.name)} {_SAID[found.validity]}{found.why and f': {found.why}'}"
        evidence = () if found.evidence is None else (found.evidence,)
        return Verdict(self.name, found.validity, reason, evidence, {"model": self.model.name, "level": self.name})

    def _doubt_about_clients(self, history: History, budget: Budget) -> str:
        """Why the processes of the history may not be the sessions of its clients, if that can change the verdict."""
        if count := history.labels.anonymous:
            return f"{count:,} operations have no client, so their sessions are unknown: pass --fields client=NAME"
        joined = rejoined(history)
        if joined is None or self._finding(joined, budget).validity is Validity.VALID:
            return ""
        return (
            "it holds only if a client begins a new session after an unknown outcome or overlapping operations: "
            "give each session its own name"
        )

    def _finding(self, history: History, budget: Budget) -> Finding:
        if self.name == "sequential":
            return self._sequential(history, budget)
        registers = versions(self.model, history)
        return decide(self.model, registers, self._weaker, budget, lambda: self._sequential(history, budget).holds)

    def _sequential(self, history: History, budget: Budget) -> Finding:
        found = sequential(self.model).check(history, budget)
        indexes = {*cast("Sequence[int]", found.details["operations"])}
        if found.validity is not Validity.INVALID or len(indexes) > MOST:
            return Finding(found.validity, found.reason)
        return violation("no sequential order", [found.reason], (each for each in history if each.index in indexes))

    def _weaker(self, registers: Sequence[Versions]) -> Finding:
        """The finding on each key by itself, and then that on the causal chains through all keys."""
        wanted = _GUARANTEES[self.name]
        broken = [each for one in registers for each in find_broken(one, version_graph(one))] if wanted else []
        in_any_order = [each for each in broken if each.order == "any"]
        for each in in_any_order:
            if _concerns(each, wanted):
                return as_violation(self.model, each, f"{self.name} broken")
        chains = CausalChains(self.model, registers).finding(wanted) if not wanted or wanted & _OF_WRITES else None
        if chains is not None and chains.validity is not Validity.VALID:
            return chains
        is_late = any(_concerns(each, wanted) for each in broken)
        return Finding(
            Validity.VALID,
            "but not if versions are in real-time order" if is_late else "",
            lacks_premise=any(each.guarantees in _premises(wanted) for each in in_any_order),
        )


def _premises(wanted: Guarantee) -> Guarantee:
    """The guarantees of the other kind, which are taken for granted."""
    return _OF_WRITES if wanted in _OF_READS else _OF_READS


def _concerns(found: SessionViolation, wanted: Guarantee) -> bool:
    """Whether the guarantee is broken, given those of the other kind."""
    given = wanted | _premises(wanted)
    return found.guarantees in given and (not found.guarantees or bool(found.guarantees & wanted))
