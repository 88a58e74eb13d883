"""Finds anomalies in the final values of replicated registers. final_reads.py defines the terms.

Real time does not decide which write wins: with last-writer-wins and skewed clocks, an earlier one may. Only a store
that guarantees causal consistency must prefer a write to the writes that its client had made or seen.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations

from splitbrain.histories.operation import Operation

from ..findings import ValueAnomaly
from ..models.values import canonical, format_model_value
from ..orders.causal_past import CausalPast
from .final_reads import ReplicatedObject


class ReplicatedRegister(ReplicatedObject):
    """A register with `read`, `write` and `delete`, which writes None."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self._writers: dict[Hashable, list[Operation]] = {}
        for update in self.updates:
            self._writers.setdefault(canonical(update.input if update.f == "write" else None), []).append(update)

        self.confirmations = {update.index: update for update in self.updates if update.outcome == "ok"}
        """For the index of each confirmed update: the update itself, or else the first read that returned it."""
        for read in sorted(self.reads, key=lambda read: read.return_ or 0):
            if source := self.only_source(read):
                self.confirmations.setdefault(source.index, read)

    def sources(self, read: Operation) -> list[Operation]:
        """Return the updates whose value the read may have returned."""
        return [update for update in self._writers.get(canonical(read.output), ()) if not read.precedes(update)]

    def only_source(self, read: Operation) -> Operation | None:
        """Return the write whose value the read has certainly returned. None may also be the initial value."""
        writers = self._writers.get(canonical(read.output), ())
        return writers[0] if len(writers) == 1 and read.output is not None else None

    def is_confirmed_before(self, update: Operation, read: Operation) -> bool:
        confirmation = self.confirmations.get(update.index)
        return confirmation is not None and confirmation.precedes(read)


def unwritten_values(registers: Sequence[ReplicatedRegister]) -> list[ValueAnomaly]:
    """Find reads, final or not, of values that no client had begun to write."""
    return [
        ValueAnomaly("value nobody wrote", read.output, (read,))
        for register in registers
        for read in register.reads
        if read.output is not None and not register.sources(read)
    ]


def diverged_or_lost(registers: Sequence[ReplicatedRegister]) -> list[ValueAnomaly]:
    """Find registers whose servers disagree or, if there are none, that are back at their initial value."""
    diverged = [anomaly for register in registers if (anomaly := _divergence(register))]
    return diverged or [anomaly for register in registers for anomaly in _losses(register)]


def rollbacks(registers: Sequence[ReplicatedRegister]) -> Iterator[ValueAnomaly]:
    """Find final values that a confirmed update overwrote, in the causal order of all these registers' operations."""
    operations = [update for register in registers for update in register.updates]
    operations += [read for register in registers for read in register.reads if register.only_source(read)]
    operations.sort(key=lambda operation: operation.index)
    position = {operation.index: number for number, operation in enumerate(operations)}
    past = CausalPast(operations, keeps_all=True)
    if past.unordered:  # The causal checker reports the cycle.
        return

    def overwriter(source: Operation, updates: Sequence[Operation]) -> Operation | None:
        later = (each for each in reversed(updates) if past.precedes(position[source.index], position[each.index]))
        return next(later, None)

    for register in registers:
        for read in register.final_reads:
            confirmed = [update for update in register.updates if register.is_confirmed_before(update, read)]
            sources = register.sources(read)
            newer = overwriter(sources[-1], confirmed) if sources else None
            if newer is not None and all(overwriter(source, confirmed) for source in sources):
                name = f"overwritten value at {format_model_value(read.input)}"
                yield ValueAnomaly(name, read.output, (sources[-1], newer, read))


def _divergence(register: ReplicatedRegister) -> ValueAnomaly | None:
    returned = {source.index for read in register.final_reads for source in register.sources(read)}
    if any(update.outcome == "ok" and update.index in returned for update in register.unsettled_updates):
        return None  # That write may still be on its way to the other servers.

    def may_be_newer(read: Operation, other: Operation) -> bool:
        is_old = all(register.is_confirmed_before(source, other) for source in register.sources(read))
        return not is_old and not read.precedes(other)

    for first, second in combinations(register.final_reads, 2):
        differ = canonical(first.output) != canonical(second.output)
        if differ and not may_be_newer(first, second) and not may_be_newer(second, first):
            name = f"{format_model_value(first.input)} and {format_model_value(second.input)} differ"
            return ValueAnomaly(name, first.key, (first, second))
    return None


def _losses(register: ReplicatedRegister) -> Iterator[ValueAnomaly]:
    for read in register.final_reads:
        write = next((update for update in register.updates if register.is_confirmed_before(update, read)), None)
        if write is not None and not register.sources(read):
            yield ValueAnomaly(f"missing at {format_model_value(read.input)}", write.input, (write, read))
