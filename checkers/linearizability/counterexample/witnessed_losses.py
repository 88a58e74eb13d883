"""Looks for a lost write behind a stale read, because the first counterexample need not be the most serious one.

The *witness* of a loss is a later update that builds on the old value, while the lost value is never seen again:

    write 1, write 2, cas 1 → 3                     the write of 2 is lost
    append a, append b, append c, get → "ac"        the append of b is lost
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import islice
from math import inf
from operator import attrgetter
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ...models.model import ANY, UNNAMED, Model
from ...models.partitions import on_objects
from ...models.stale_or_lost import LOST, MAYBE_STALE
from ...models.step_kinds import kind_of
from ...models.values import canonical
from ...verdict import Evidence, weakened
from ..engines.engine import Conflict, InapplicableError
from ..prepare import relevant
from ..remaining_budget import Deadline
from .find import from_named_conflict
lazy from ..engines.specialized.strings import splitters

MAX_OPERATIONS: Final = 200_000
"""In a larger history, creating the `Operation` objects for this search can take longer than the check."""
MAX_ATTEMPTS: Final = 3  # Suspected losses to verify per key.


def with_loss_first(
    model: Model, history: History, invalid_keys: Collection[Value], found: Sequence[Evidence], clock: Deadline
) -> list[Evidence]:
    """If the first counterexample may be a stale read, look for a witnessed lost write and put it first."""
    if not found or found[0].anomaly not in MAYBE_STALE:
        return [*found]
    loss = next((each for each in found if each.anomaly == LOST), None) or _search(model, history, invalid_keys, clock)
    if loss is None:
        return [*found]
    return [loss, *(each for each in found if each.key != loss.key)]


def evidence_of_loss(
    model: Model, operations: Sequence[Operation], witnesses: tuple[Operation, ...], clock: Deadline
) -> Evidence | None:
    """Return a verified counterexample around a lost write and its witness. `operations` are all those of its key."""
    model = model.knowing(operations)  # Sharpens the model's hints for these operations.
    # Without the other reads, the counterexample cannot turn into that of an unrelated stale read.
    present = [each for each in relevant(model, operations) if each in witnesses or not model.is_read(each)]
    evidence = from_named_conflict(model, operations, present, Conflict(LOST, witnesses), clock)
    if evidence is None or evidence.anomaly not in (*MAYBE_STALE, UNNAMED):
        return evidence
    return replace(evidence, anomaly=LOST) if any(each.index == evidence.culprit for each in witnesses) else None


def _search(model: Model, history: History, keys: Collection[Value], clock: Deadline) -> Evidence | None:
    if len(history) > MAX_OPERATIONS:
        return None
    if kind_of(model) == "string" and history.counts.get(("append", "ok")):
        losses = _losses_in_string
    elif model.access is not None and history.counts.get(("cas", "ok")):
        losses = _losses_in_register
    else:
        return None
    for operations in on_objects(model, history, keys).values():
        for witnesses in islice(losses(model, operations, clock), MAX_ATTEMPTS):
            if evidence := evidence_of_loss(model, operations, witnesses, clock):
                return evidence
    return None


def _losses_in_register(
    model: Model, operations: Sequence[Operation], clock: Deadline
) -> Iterator[tuple[Operation, ...]]:
    """Yield (lost write, witness) pairs. The witness is a later compare-and-set that replaced an older value."""
    access = model.access  # Gives the values that an operation reads and writes, with ANY for none.
    assert access is not None
    completed = [operation for operation in operations if operation.outcome == "ok"]
    writes = [each for each in completed if access(each).writes is not ANY]
    readers: defaultdict[Hashable, list[Operation]] = defaultdict(list)
    for each in completed:
        readers[access(each).reads].append(each)
    sources: defaultdict[Hashable, list[Operation]] = defaultdict(list)
    # A failed write counts too, because it would be another explanation.
    for operation in sorted(operations, key=attrgetter("call")):
        sources[access(weakened(operation) if operation.outcome == "fail" else operation).writes].append(operation)

    slowest_sources = cache(lambda value: _slowest_of_prefixes(sources[value]))

    updates = (write for write in writes if access(write).reads is not ANY)
    for update in updates:
        if clock.spent():
            return
        old_value = access(update).reads
        begun = bisect_right(sources[old_value], _return_position(update), key=attrgetter("call"))
        possible_sources = [each for each in slowest_sources(old_value)[begun] if each is not update]
        # Find the position by which the old value was written. A single source took effect before any reader returned.
        # Of several sources, the slowest counts. Without any, it is the initial value.
        if len(possible_sources) == 1 and old_value != canonical(model.initial):
            old_value_position = min(map(_return_position, (*possible_sources, *readers[old_value])))
        else:
            old_value_position = max(map(_return_position, possible_sources), default=-1)

        # A write between that position and the update is lost, unless its value was still read later.
        for write in reversed(_writes_between(writes, old_value_position, update)):
            if all(reader.precedes(update) for reader in reversed(readers[access(write).writes])):
                yield write, update
                break


def _slowest_of_prefixes(writes: Sequence[Operation]) -> list[list[Operation]]:
    """For each n, return the three of the first n writes that returned last.

    Scanning all writes of a repeated value for each update would take quadratic time. Three still tell one source
    from several if one of them is the update itself, as in `cas 1 → 1`.
    """
    prefixes: list[list[Operation]] = [[]]
    for write in writes:
        prefixes.append(sorted([*prefixes[-1], write], key=_return_position)[-3:])
    return prefixes


def _losses_in_string(
    model: Model, operations: Sequence[Operation], clock: Deadline
) -> Iterator[tuple[Operation, ...]]:
    """Yield (lost write, witness) pairs. The witness is a read that lacks the write but contains a later append."""
    attempts = [operation for operation in operations if operation.f != "get" and operation.outcome != "fail"]
    writers = {str(operation.input): operation for operation in attempts}
    if len(writers) < len(attempts) or "" in writers:  # A result would not identify its writes.
        return
    try:
        split, _ = splitters(writers)  # `split("ac")` returns the written texts, ["a", "c"].
    except InapplicableError:
        return
    split = cache(split)  # Many reads return the same text, and both loops need its parts.
    writes = [operation for operation in attempts if operation.outcome == "ok"]
    reads = [operation for operation in operations if operation.f != "put" and isinstance(operation.output, str)]

    # Find the first and the last read that contains each text.
    first_reader: dict[str, Operation] = {}
    last_reader: dict[str, Operation] = {}
    for read in sorted(reads, key=_return_position):
        if clock.spent():
            return
        for part in split(str(read.output)) or ():
            first_reader.setdefault(part, read)
            last_reader[part] = read

    # For each result that ends with an append, try the writes between its `put` (or the start) and the read.
    for read in reads:
        if clock.spent():
            return
        parts = split(str(read.output))
        if not parts or writers[parts[-1]].f != "append":
            continue
        first_write = writers[parts[0]]
        put_position = (
            min(_return_position(first_write), _return_position(first_reader[parts[0]]))
            if first_write.f == "put"
            else -1
        )
        newest_write = max((writers[part] for part in parts), key=attrgetter("call"))
        for write in _writes_between(writes, put_position, read):
            reader = last_reader.get(str(write.input))
            if reader is not None and not reader.precedes(read):
                continue  # The text is still visible, in this read or in one that may follow it.
            # The read is not merely stale if it contains a later write, or if the string forked: one read returned
            # "ab", and this one returns "ac", which is not a prefix of it.
            earlier_result = str(reader.output) if reader is not None and write.f == "append" else ""
            is_fork = earlier_result.startswith(parts[0]) and not earlier_result.startswith(str(read.output))
            if write.precedes(newest_write) or is_fork:
                yield write, read
                break


def _writes_between(writes: Sequence[Operation], start: float, end: Operation) -> list[Operation]:
    """Return the writes that began after the position `start`, and returned before `end` began."""
    first, last = (bisect_right(writes, position, key=attrgetter("call")) for position in (start, end.call))
    return [operation for operation in writes[first:last] if operation.precedes(end)]


def _return_position(operation: Operation) -> float:
    return inf if operation.return_ is None else operation.return_
