"""Judges a guarantee where reads do not tell which write they found, as after a delete or a value written twice.

The guarantee holds if it holds with one read map, and is violated if it is violated with all. A further read only adds
violations, so the reads get their sources one after the other, and a branch ends at its first violation.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation

from ..checker import Budget
from ..models.model import Model
from ..models.values import on_key
from ..orders.read_maps import ReadMap, ReadMaps
from ..orders.versions import Versions
from ..verdict import Evidence, Validity

WORK: Final = 100_000
"""How many operations the search judges in all, over all read maps that it tries."""

CASES: Final = 3
"""For how many sources of a read the evidence says what is wrong."""


class Finding(Struct, frozen=True):
    """What was found of a guarantee. `why` is the doubt if that is unknown, and may be a remark if it is valid.

    `lacks_premise`: nothing shows it broken, but the guarantees that it takes for granted are.
    """

    validity: Validity
    why: str = ""
    evidence: Evidence | None = None
    lacks_premise: bool = False

    @property
    def holds(self) -> bool:
        return self.validity is Validity.VALID and not self.lacks_premise


def decide(
    model: Model,
    registers: Sequence[Versions],
    judge: Callable[[Sequence[Versions]], Finding],
    budget: Budget,
    is_implied: Callable[[], bool] = lambda: False,
) -> Finding:
    """Whether the guarantee holds that `judge` judges by the reads whose source is known.

    `is_implied` tells whether a stronger guarantee holds. It is asked before the search.
    """
    search = _Search(model, ReadMaps(registers), judge, budget)
    certain, unclear = search.judged({})
    if certain.validity is not Validity.VALID or not unclear:
        return certain
    if certain.holds:
        if is_implied():
            return certain
        with suppress(_LimitReachedError):
            if not (found := search.run(unclear)).lacks_premise:
                return found
    return Finding(
        Validity.UNKNOWN, f"{len(unclear):,} responses cannot be matched to a single write: write each value only once"
    )


def violation(anomaly: str, sentences: Iterable[str], operations: Iterable[Operation]) -> Finding:
    """The finding that these operations violate a guarantee. The last of them is marked."""
    shown = tuple(sorted({*operations}, key=lambda each: each.index))
    evidence = Evidence(shown[-1].key, shown, anomaly, shown[-1].index, sentences=tuple(sentences))
    return Finding(Validity.INVALID, evidence=evidence)


def named(model: Model, operation: Operation) -> str:
    """The operation in words, with its process and its key."""
    return f"{model.describe(operation)} by process {operation.process}{on_key(operation.key)}"


class _LimitReachedError(Exception):
    """The search has reached its limit of work or time."""


class _Search:
    def __init__(
        self, model: Model, maps: ReadMaps, judge: Callable[[Sequence[Versions]], Finding], budget: Budget
    ) -> None:
        self._model, self._maps, self._judge = model, maps, judge
        self._end = None if budget.seconds is None else monotonic() + budget.seconds
        self._tries = 2 + WORK // max(len(maps), 1)

    def judged(self, chosen: ReadMap) -> tuple[Finding, list[Operation]]:
        """The finding with these sources, and the reads that are still unclear."""
        registers, unclear = self._maps.applied(chosen)
        for read in unclear:
            if not any(True for _ in self._maps.sources(read)):
                what = f"{named(self._model, read)} observed a value with no possible writer"
                return violation("value nobody wrote", [what], [read]), []
        return self._judge(registers), unclear

    def run(self, unclear: Sequence[Operation]) -> Finding:
        """Try the likeliest read map, then each read by itself, which gives short evidence, and then all maps."""
        likeliest = {read.index: next(self._maps.sources(read)) for read in unclear}
        found, left = self._tried(likeliest)
        if found.holds and not left:
            return found
        for read in unclear:
            found = self._with_any_source(read, {}, lambda chosen: self._tried(chosen)[0])
            if not found.holds:
                return found
        return self._completed({})

    def _tried(self, chosen: ReadMap) -> tuple[Finding, list[Operation]]:
        self._tries -= 1
        if self._tries < 0 or (self._end is not None and monotonic() > self._end):
            raise _LimitReachedError
        return self.judged(chosen)

    def _completed(self, chosen: ReadMap) -> Finding:
        """The best finding among the read maps that have these sources."""
        found, unclear = self._tried(chosen)
        return self._with_any_source(unclear[0], chosen, self._completed) if found.holds and unclear else found

    def _with_any_source(self, read: Operation, chosen: ReadMap, judge: Callable[[ReadMap], Finding]) -> Finding:
        failures: list[tuple[Operation | None, Finding]] = []
        for source in self._maps.sources(read):
            found = judge({**chosen, read.index: source})
            if found.holds:
                return found
            failures.append((source, found))
        doubts = [found for _, found in failures if found.validity is Validity.UNKNOWN]
        cases = [(source, found.evidence) for source, found in failures if found.evidence]
        if doubts or not cases:
            return doubts[0] if doubts else failures[0][1]
        return self._in_each_case(read, len(failures), cases[:CASES])

    def _in_each_case(
        self, read: Operation, sources: int, cases: Sequence[tuple[Operation | None, Evidence]]
    ) -> Finding:
        sentences = [f"{named(self._model, read)} matches {sources} versions, and each one leads to a violation"]
        operations = [read]
        for source, evidence in cases:
            version = "the initial value" if source is None else f"the value of {named(self._model, source)}"
            sentences.append(f"If it observed {version}: {evidence.sentences[0]}.")
            operations += [*evidence.operations, *filter(None, [source])]
        return violation(cases[0][1].anomaly, sentences, operations)
