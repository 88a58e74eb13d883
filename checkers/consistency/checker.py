"""Checks single operations at a consistency level below linearizability, and produces counterexamples.

A linearization proves every level here, so linearizable_first.py looks for one first. Sequential consistency implies
all other levels. The others depend on which write each read observed. If a value does not identify its write,
ambiguous_reads.py tries the candidates.

A history does not record the version order, so a session guarantee can rarely be violated in isolation: if a process
writes 1, writes 2 and reads 1, its writes may have been reordered. Read guarantees are therefore checked assuming the
write guarantees, and vice versa. Across keys, all four together imply causal consistency (Brzeziński, Sobaniec &
Wawrzyniak, "From session causality to causal consistency", PDP 2004).
"""

from collections.abc import Sequence
from functools import partial
from typing import Final, cast

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.support.advice import spelled
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.time_limit import OutOfTimeError, time_limit

from ..checker import Budget, Checker
from ..linearizability.remaining_budget import Deadline
from ..models.model import Model
from ..orders.version_graph import ALL_GUARANTEES, Guarantee, version_graph
from ..orders.versions import Versions, versions
from ..signatures import Signature, Signatures
from ..verdict import Validity, Verdict
from .ambiguous_reads import Finding, decide, violation
from .causal_chains import CausalChains
from .clients import missing_clients_reason, unproven_sessions_reason
from .levels import SESSIONS
from .linearizable_first import is_proven_by_linearization
from .sequential import OUT_OF_TIME, sequential
from .sessions import SessionViolation, find_violations, to_finding

MAX_COUNTEREXAMPLE_OPERATIONS: Final = 40
"""A sequential consistency violation with more operations than this is reported without a counterexample."""

_LINEARIZABLE_REASON: Final = "the history is even linearizable"
_READ_GUARANTEES: Final = Guarantee.READ_YOUR_WRITES | Guarantee.MONOTONIC_READS
_WRITE_GUARANTEES: Final = Guarantee.MONOTONIC_WRITES | Guarantee.WRITES_FOLLOW_READS
_GUARANTEES_BY_LEVEL: Final = {
    **{guarantee.title: guarantee for guarantee in Guarantee},
    SESSIONS: Guarantee(ALL_GUARANTEES),
    "causal": Guarantee(0),  # Only causal chains are checked, and any chain counts.
}
_VERDICT_PHRASES: Final = {Validity.VALID: "holds", Validity.INVALID: "is violated", Validity.UNKNOWN: "is undecided"}
_TITLES: Final = {
    "sequential": "sequential consistency",
    "causal": "causal consistency",
    SESSIONS: "session consistency",
}


def consistency(model: Model, level: str) -> Checker:
    """Return the checker for a level in levels.py. Raise UsageError if the model does not support the level."""
    if model.access is None and level != "sequential":  # Only models of a single value have `access`.
        why = "can only be checked for registers with a single initial value"
        raise UsageError(
            f"the level {level} {why}, not for the model {model.name}: try {spelled('level', 'sequential')}"
        )
    return _Consistency(model, level)


class _Consistency(Struct, frozen=True):
    model: Model
    name: str

    def signatures(self, history: History) -> Signatures:
        return {**dict.fromkeys(self.model.functions, Signature()), **self.model.signatures}

    def check(self, history: History, budget: Budget) -> Verdict:
        if self.model.must_adapt:
            adapted = self.model.adapt(self.model, history)
            return _Consistency(adapted.model, self.name).check(adapted.history, budget)
        clock = Deadline(budget)
        try:
            with without_collector(), time_limit(clock.spent):
                finding = self._check_clients(history, clock)
        except OutOfTimeError:
            finding = Finding(Validity.UNKNOWN, OUT_OF_TIME.reason)

        reason = f"{_TITLES.get(self.name, self.name)} {_VERDICT_PHRASES[finding.validity]}"
        if finding.reason:
            reason += f": {finding.reason}"
        evidence = () if finding.evidence is None else (finding.evidence,)
        return Verdict(self.name, finding.validity, reason, evidence, {"model": self.model.name, "level": self.name})

    def _check_clients(self, history: History, clock: Deadline) -> Finding:
        """Check the level for the history's processes, and then whether it also holds for the clients behind them."""
        if is_proven_by_linearization(self.model, history, clock.left()):
            finding = Finding(Validity.VALID, "" if history.labels.times == "none" else _LINEARIZABLE_REASON)
            doubt = missing_clients_reason(history)
        else:
            finding = self._check_level(history, clock)
            if finding.validity is not Validity.VALID:
                return finding
            doubt = unproven_sessions_reason(history, partial(self._holds, clock=clock))
        return Finding(Validity.UNKNOWN, doubt) if doubt else finding

    def _holds(self, history: History, clock: Deadline) -> bool:
        validity = self._check_level(history, clock).validity
        if validity is Validity.UNKNOWN and clock.spent():  # The sessions are not the reason.
            raise OutOfTimeError
        return validity is Validity.VALID

    def _check_level(self, history: History, clock: Deadline) -> Finding:
        if self.name == "sequential":
            return self._check_sequential(history, clock)
        registers = versions(self.model, history)
        check_guarantees = partial(self._check_guarantees, has_times=history.labels.times != "none")
        return decide(self.model, registers, check_guarantees, lambda: self._check_sequential(history, clock).holds)

    def _check_sequential(self, history: History, clock: Deadline) -> Finding:
        verdict = sequential(self.model).check(history, clock.left())
        indexes = {*cast("Sequence[int]", verdict.details["operations"])}
        if verdict.validity is not Validity.INVALID or len(indexes) > MAX_COUNTEREXAMPLE_OPERATIONS:
            return Finding(verdict.validity, verdict.reason)
        return violation("no sequential order", [verdict.reason], (each for each in history if each.index in indexes))

    def _check_guarantees(self, registers: Sequence[Versions], *, has_times: bool) -> Finding:
        """Check each key separately, and then the causal chains across keys if the level requires it."""
        required = _GUARANTEES_BY_LEVEL[self.name]
        is_causal = self.name == "causal"

        violations: list[SessionViolation] = []
        if not is_causal:
            for broken in (each for one in registers for each in find_violations(one, version_graph(one))):
                # Other violations assume that versions are in real-time order, which these levels do not require.
                if broken.order == "any" and _breaks(broken, required):
                    return to_finding(self.model, broken, f"{self.name} broken")
                violations.append(broken)

        if is_causal or required & _WRITE_GUARANTEES:
            across_keys = CausalChains(self.model, registers).finding(required)
            if across_keys.validity is not Validity.VALID:
                return across_keys

        fails_in_real_time = has_times and any(_breaks(broken, required) for broken in violations)
        return Finding(
            Validity.VALID,
            "but not if versions are in real-time order" if fails_in_real_time else "",
            lacks_premise=any(each.order == "any" and each.guarantees in _premises(required) for each in violations),
        )


def _premises(required: Guarantee) -> Guarantee:
    """Return the assumed guarantees: the write guarantees for a read guarantee, otherwise the read guarantees."""
    return _WRITE_GUARANTEES if required in _READ_GUARANTEES else _READ_GUARANTEES


def _breaks(broken: SessionViolation, required: Guarantee) -> bool:
    """Return whether the violation breaks the required guarantee, assuming its premises."""
    # `broken.guarantees` is a minimal set of flags that cannot hold together, and `in` tests for a subset. If it is
    # empty, no version order exists at all, which breaks every guarantee.
    in_force = required | _premises(required)
    return broken.guarantees in in_force and (not broken.guarantees or bool(broken.guarantees & required))
