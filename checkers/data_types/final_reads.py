"""The convergence rules that all replicated data types share.

A *final read* names a server as its input, and is the last such read of its key at that server. Replication has had
time to finish by then. A final read must therefore reflect each update that is *confirmed* before it begins: the update
was acknowledged, or a read returned it. An unconfirmed update may still take effect between two final reads.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import cached_property

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..findings import Doubt
from ..models.values import canonical, format_model_value
from ..unread_writes import is_from_jepsen, unread_writes


class ReplicatedObject:
    """The operations on one register, set or counter. Every operation but `read` is an update."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.operations = operations
        self.reads = [each for each in operations if each.f == "read" and each.outcome == "ok"]
        self.updates = [each for each in operations if each.f != "read" and each.outcome != "fail"]
        self.final_attempts = {each.input: each for each in operations if each.f == "read" and each.input is not None}
        self.final_reads = [read for read in self.final_attempts.values() if read.outcome == "ok"]

    @cached_property
    def unsettled_updates(self) -> list[Operation]:
        """The updates that may have taken effect between two final reads."""
        return [
            update
            for update in self.updates
            if not all(update.precedes(read) for read in self.final_reads)
            and not all(read.precedes(update) for read in self.final_reads)
        ]

    def disagreement(self, state_of: Callable[[Value], Hashable]) -> tuple[Operation, Operation] | None:
        """Return two final reads with different states, if there are any."""
        for read in self.final_reads[1:]:
            if state_of(read.output) != state_of(self.final_reads[0].output):
                return self.final_reads[0], read
        return None


def split_by_key(operations: Iterable[Operation]) -> list[list[Operation]]:
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        by_key.setdefault(canonical(operation.key), []).append(operation)
    return list(by_key.values())


def convergence_doubts(
    history: History, objects: Sequence[ReplicatedObject], state_of: Callable[[Value], Hashable] = canonical
) -> list[Doubt]:
    """Return the reasons why final reads without an anomaly still do not prove convergence."""
    attempts = [read for each in objects for read in each.final_attempts.values()]
    if not attempts:
        return [Doubt("the history has no final reads")]
    if silent_servers := sorted({format_model_value(read.input) for read in attempts if read.outcome != "ok"}):
        return [Doubt(f"{', '.join(silent_servers)} did not respond to the final reads")]

    doubts = []
    servers = dict.fromkeys(read.input for read in attempts)
    for each in objects:
        omitted = [server for server in servers if server not in each.final_attempts]
        if omitted and each.final_reads and each.updates:
            key = format_model_value(each.final_reads[0].key)
            doubts.append(Doubt(f"the key {key} has no final read at {format_model_value(omitted[0])}"))
        if reads := each.disagreement(state_of):
            doubts.append(_disagreement_doubt(history, each, reads))
    return doubts + unread_writes(history, map(_unread_updates, objects))


def _disagreement_doubt(history: History, replicated: ReplicatedObject, reads: tuple[Operation, Operation]) -> Doubt:
    """Concurrent updates make reads differ. After a timeout, the servers may just as well have diverged for good."""
    servers = " and ".join(format_model_value(read.input) for read in reads)
    text = (
        f"the final reads of {servers} differ (operations {reads[0].index}, {reads[1].index}), "
        "possibly because an update took effect between them"
    )
    has_timeout = any(update.outcome == "info" for update in replicated.unsettled_updates)
    return Doubt(text, is_caveat=not has_timeout or is_from_jepsen(history))  # Maelstrom does not compare final reads.


def _unread_updates(replicated: ReplicatedObject) -> tuple[list[Operation], list[Operation]]:
    """An update was read back at every server only if it precedes the earliest final read."""
    acknowledged = [update for update in replicated.updates if update.outcome == "ok"]
    if not replicated.final_reads:
        return acknowledged, []
    earliest = min(replicated.final_reads, key=lambda read: read.call)
    return [update for update in acknowledged if not update.precedes(earliest)], [earliest]
