"""Checks a consistency guarantee when a read could have observed any of several writes.

For example, after `write 1`, `write 2`, `write 1`, a read of 1 has two possible *sources*. The guarantee is violated
only if both choices lead to a violation.

A *read map* records such choices as {index of the read: source}, where None is the initial value. A depth-first search
assigns one read at a time. Assigning another read can only add violations, so it backtracks at the first one.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from ..models.model import Model
from ..models.values import on_key
from ..orders.read_maps import ReadMap, ReadMaps
from ..orders.versions import Versions
from ..verdict import Evidence, Validity

MAX_CHECKED_OPERATIONS: Final = 100_000
"""The search budget: the number of operations checked, summed over all read maps."""

MAX_EXPLAINED_SOURCES: Final = 3
"""The maximum number of a read's sources that a counterexample explains."""


class Finding(Struct, frozen=True):
    """The result of checking a guarantee. `reason` explains or qualifies the verdict.

    `lacks_premise` means that no violation was found, but a guarantee that the check assumes is violated.
    """

    validity: Validity
    reason: str = ""
    evidence: Evidence | None = None
    lacks_premise: bool = False

    @property
    def holds(self) -> bool:
        return self.validity is Validity.VALID and not self.lacks_premise


def decide(
    model: Model,
    registers: Sequence[Versions],
    check: Callable[[Sequence[Versions]], Finding],
    is_implied: Callable[[], bool] = lambda: False,
) -> Finding:
    """Decide whether some read map satisfies `check`, which covers the reads whose source is known.

    `registers` has the operations of each key. `is_implied` returns whether a stronger guarantee holds, in which case
    the search is skipped.
    """
    search = _Search(model, ReadMaps(registers), check)
    base_finding, ambiguous = search.check_read_map({})
    if base_finding.validity is not Validity.VALID or not ambiguous:
        return base_finding
    if base_finding.holds:  # The reads with a single source pass, so the others decide.
        if is_implied():
            return base_finding
        with suppress(_LimitReachedError):
            finding = search.run(ambiguous)
            if not finding.lacks_premise:
                return finding
    return Finding(
        Validity.UNKNOWN,
        f"{len(ambiguous):,} responses cannot be matched to a single write: write each value only once",
    )


def violation(anomaly: str, sentences: Iterable[str], operations: Iterable[Operation]) -> Finding:
    """Return an invalid finding with the operations as its counterexample, and the last of them as the culprit."""
    ordered = tuple(sorted({*operations}, key=lambda each: each.index))
    evidence = Evidence(ordered[-1].key, ordered, anomaly, ordered[-1].index, sentences=tuple(sentences))
    return Finding(Validity.INVALID, evidence=evidence)


def describe_operation(model: Model, operation: Operation) -> str:
    """Describe the operation with its process and key."""
    return f"{model.describe(operation)} by process {operation.process}{on_key(operation.key)}"


class _LimitReachedError(Exception):
    """The search has reached its limit of attempts."""


class _Search:
    def __init__(self, model: Model, maps: ReadMaps, check: Callable[[Sequence[Versions]], Finding]) -> None:
        self._model = model
        self._maps = maps
        self._check = check
        # Each attempt checks all `len(maps)` operations. Even the longest history gets two attempts.
        self._attempts_left = 2 + MAX_CHECKED_OPERATIONS // max(len(maps), 1)

    def check_read_map(self, chosen: ReadMap) -> tuple[Finding, list[Operation]]:
        """Check a partial read map. Return the finding and the reads that still have no source."""
        registers, unclear = self._maps.applied(chosen)
        for read in in_time(unclear):
            if not any(True for _ in self._maps.sources(read)):
                what = f"{describe_operation(self._model, read)} observed a value with no possible writer"
                return violation("value nobody wrote", [what], [read]), []
        return self._check(registers), unclear

    def run(self, unclear: Sequence[Operation]) -> Finding:
        """Try the likeliest read map, then each read alone (for a short counterexample), and then all read maps."""
        likeliest = {read.index: next(self._maps.sources(read)) for read in in_time(unclear)}
        finding, unassigned = self._attempt(likeliest)
        if finding.holds and not unassigned:
            return finding
        for read in unclear:
            finding = self._try_sources(read, {}, lambda chosen: self._attempt(chosen)[0])
            if not finding.holds:
                return finding
        return self._search_extensions({})

    def _attempt(self, chosen: ReadMap) -> tuple[Finding, list[Operation]]:
        self._attempts_left -= 1
        if self._attempts_left < 0:
            raise _LimitReachedError
        return self.check_read_map(chosen)

    def _search_extensions(self, chosen: ReadMap) -> Finding:
        """Search depth-first for a complete read map that extends `chosen` and holds. `_try_sources` recurses."""
        finding, unassigned = self._attempt(chosen)
        return (
            self._try_sources(unassigned[0], chosen, self._search_extensions)
            if finding.holds and unassigned
            else finding
        )

    def _try_sources(self, read: Operation, chosen: ReadMap, check: Callable[[ReadMap], Finding]) -> Finding:
        """Extend `chosen` with each source of the read. Return the first finding that holds, or why none does."""
        failures: list[tuple[Operation | None, Finding]] = []
        for source in self._maps.sources(read):
            finding = check({**chosen, read.index: source})
            if finding.holds:
                return finding
            failures.append((source, finding))
        undecided = [finding for _, finding in failures if finding.validity is Validity.UNKNOWN]
        cases = [(source, finding.evidence) for source, finding in failures if finding.evidence]
        if undecided:
            return undecided[0]
        if not cases:  # Each source only violates a premise.
            return failures[0][1]
        return self._explain_cases(read, len(failures), cases[:MAX_EXPLAINED_SOURCES])

    def _explain_cases(
        self, read: Operation, count: int, cases: Sequence[tuple[Operation | None, Evidence]]
    ) -> Finding:
        """Combine the counterexamples for the read's sources, given as (source, counterexample), into one."""
        sentences = [
            f"{describe_operation(self._model, read)} matches {count} versions, and each one leads to a violation"
        ]
        operations = [read]
        for source, evidence in cases:
            version = (
                "the initial value" if source is None else f"the value of {describe_operation(self._model, source)}"
            )
            sentences.append(f"If it observed {version}: {evidence.sentences[0]}.")
            operations += [*evidence.operations, *filter(None, [source])]
        return violation(cases[0][1].anomaly, sentences, operations)
