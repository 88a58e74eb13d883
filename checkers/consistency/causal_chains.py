"""Finds causal consistency violations across keys, and the write guarantees that each one violates.

A *chain* is a path in the causal order. This one ends in a stale read:

    p0: write x 1 ──► write y 1
                          └──► p1: read y 1 ──► read x null

The *write guarantees* are monotonic writes and writes-follow-reads. The chain above relies only on the first, because
it passes from a write to a later write of the same process, but never from a read to a write.

A *step* is one read or write, identified by its position in `_steps`. The two steps of a compare-and-set share an
`index`. In `CausalPast`, `following` has each step's direct successors, and `unordered` the steps on or after a cycle.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from msgspec import Struct, structs

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from ..models.model import ANY, Model
from ..orders.causal_past import CausalPast
from ..orders.graphs import components, shortest_path
from ..orders.version_graph import ALL_GUARANTEES, Guarantee
from ..orders.versions import Versions
from ..verdict import Evidence, Validity
from .ambiguous_reads import Finding, describe_operation

MAX_CHAINS: Final = 100
"""The maximum number of violations to search for one that breaks a single guarantee."""


class _Chain(Struct, frozen=True):
    """A causal consistency violation, and the write guarantees that its chain relies on."""

    evidence: Evidence
    guarantees: Guarantee


class CausalChains:
    """The violations of causal consistency. A compare-and-set is a read and then a write."""

    def __init__(self, model: Model, registers: Sequence[Versions]) -> None:
        self._model = model
        self._recorded = {each.index: each for register in registers for each in register.operations}
        self._steps = sorted(
            (step for register in registers for step in _traced_steps(register)), key=lambda each: each.index
        )
        self._past = CausalPast(self._steps)

    def finding(self, required: Guarantee) -> Finding:
        """Check whether a chain violates the `required` write guarantee. If that is 0 or ALL, any chain counts.

        Otherwise only a chain that relies on this guarantee alone proves a violation. The result is unknown if a chain
        relies on both guarantees, or if a cycle or MAX_CHAINS may hide such a proof.
        """
        inconclusive_reason = ""
        for number, chain in enumerate(self._chains()):
            if number == MAX_CHAINS:
                return Finding(
                    Validity.UNKNOWN,
                    inconclusive_reason or f"causal consistency is violated more than {MAX_CHAINS} times",
                )
            if required in (0, ALL_GUARANTEES, chain.guarantees):
                return Finding(Validity.INVALID, evidence=chain.evidence)
            if required in chain.guarantees:  # The chain relies on both guarantees, so either may be at fault.
                inconclusive_reason = (
                    f"it cannot hold together with the other write guarantee: {chain.evidence.sentences[0]}"
                )
            elif self._past.unordered and self._is_relied_on(required):
                inconclusive_reason = f"the check stopped at a cycle in the causal order: {chain.evidence.sentences[0]}"
        return Finding(Validity.UNKNOWN if inconclusive_reason else Validity.VALID, inconclusive_reason)

    def _is_relied_on(self, guarantee: Guarantee) -> bool:
        """Whether some process writes after a write (monotonic writes), or after a read (writes-follow-reads)."""
        earlier_type = "write" if guarantee == Guarantee.MONOTONIC_WRITES else "read"
        processes = set()
        for step in self._steps:
            if step.f == "write" and step.process in processes:
                return True
            if step.f == earlier_type:
                processes.add(step.process)
        return False

    def _chains(self) -> Iterator[_Chain]:
        """Yield one cycle if there is any. Otherwise yield, for each stale read: its source → a newer write → it."""
        past = self._past
        if past.unordered:
            cycles = components(sorted(past.unordered), past.following.__getitem__)
            start = next(each for each in cycles if len(each) > 1)[0]
            yield self._explain_chain("cycle in the causal order", self._path(start, start), "causally precedes itself")
            return
        for newer, read in past.missed():
            source = past.source(read)
            path_to_newer = [] if source is None else self._path(source, newer)[:-1]
            path = [*path_to_newer, *self._path(newer, read)]
            overwrite = describe_operation(self._model, self._operation_at(newer))
            what = f"causally follows {overwrite}, which overwrote the value that it read"
            yield self._explain_chain("causally stale read", path, what)

    def _operation_at(self, position: int) -> Operation:
        return self._recorded[self._steps[position].index]

    def _path(self, start: int, end: int) -> list[int]:
        """Return a shortest chain, keeping only the first and last of consecutive steps within one process."""
        path = shortest_path(start, end, self._past.following.__getitem__) or ()
        is_session_edge = [self._is_in_session(one, other) for one, other in pairwise(path)]
        is_inner = [False, *(before and after for before, after in pairwise(is_session_edge)), False]
        return [position for position, skipped in zip(path, is_inner, strict=True) if not skipped]

    def _is_in_session(self, one: int, other: int) -> bool:
        """Return whether process order has the steps in this order. An edge to a read can also point backwards."""
        first, second = self._steps[one], self._steps[other]
        # An operation with an unknown outcome may take effect after later operations of its process.
        has_taken_effect = first.outcome == "ok" or first.index == second.index
        return one < other and first.process == second.process and has_taken_effect

    def _explain_chain(self, anomaly: str, path: Sequence[int], description: str) -> _Chain:
        operations = [*dict.fromkeys(map(self._operation_at, path))]
        names = {each.index: f"T{number}" for number, each in enumerate(operations, 1)}
        links = []
        guarantees = Guarantee(0)
        for edge in pairwise(path):
            one, other = (self._steps[position] for position in edge)
            is_in_session = self._is_in_session(*edge)
            if is_in_session and other.f == "write":
                guarantees |= Guarantee.MONOTONIC_WRITES if one.f == "write" else Guarantee.WRITES_FOLLOW_READS
            if one.index != other.index:
                why = "in process order" if is_in_session else "which read its value"
                links.append(f"{names[one.index]} comes before {names[other.index]}, {why}.")
        last = self._operation_at(path[-1])
        headline = f"{describe_operation(self._model, last)} {description}"
        evidence = Evidence(last.key, tuple(operations), anomaly, last.index, sentences=(headline, *links))
        return _Chain(evidence, guarantees)


def _traced_steps(register: Versions) -> Iterator[Operation]:
    """Yield the reads and writes that certainly took effect, with each value replaced by the index of its write."""
    for operation in filter(register.happened, in_time(register.operations)):
        access = register.access[operation.index]
        if access.reads in register.writers:  # It read a value with a single source.
            writer = register.writers[access.reads]  # None for the initial value
            yield structs.replace(operation, f="read", output=writer and writer.index)
        if access.writes is not ANY:  # ANY means that the operation writes nothing.
            yield structs.replace(operation, f="write", input=operation.index)
