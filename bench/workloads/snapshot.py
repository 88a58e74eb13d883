"""Clients request snapshots. Each must contain all tokens, and the send of every message that it shows as received.

Servers keep passing tokens to each other. A snapshot has one part per server. For example, `("s1", 7, (("s2", 3),),
(("s2", 1),), (("s2", (2, 4)),))` means that s1 holds 7 tokens, has sent 3 messages to s2 and received 1 from it, and
that two more from s2, with 2 and 4 tokens, are in flight.
"""

import random
from collections import Counter
from collections.abc import Collection, Iterator

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.findings import anomaly_details
from splitbrain.checkers.signatures import Shape, Signature, Signatures
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..definition.generators import Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

INITIAL_TOKENS = 10
"""The number of tokens with which each server starts."""

type Counts = tuple[tuple[str, int], ...]
type Channels = tuple[tuple[str, tuple[int, ...]], ...]
PARTS = Shape(
    "a list of [node, tokens, sent, received, channels]", tuple[tuple[str, int, Counts, Counts, Channels], ...]
)


class ConsistentCut:
    """Checks that each snapshot has all servers and tokens, and that sent = received + in flight on every channel."""

    name = "consistent-cut"

    def signatures(self, history: History) -> Signatures:
        return {"snapshot": Signature(output=PARTS)}

    def check(self, history: History, budget: Budget) -> Verdict:
        taken = [operation for operation in history.operations if operation.outcome == "ok"]
        servers = {server for operation in taken for server in _named_servers(operation)}
        for operation in taken:
            anomaly, wrong = find_inconsistency(operation, servers)
            if wrong:
                reason = f"the snapshot of operation {operation.index} {wrong}"
                return Verdict(self.name, Validity.INVALID, reason, details=anomaly_details(anomaly, operation))
        return Verdict(self.name, Validity.VALID, f"all {len(taken)} snapshots are consistent")


def find_inconsistency(operation: Operation, servers: Collection[Value] = ()) -> tuple[str, str]:
    """Return a snapshot's anomaly name and description, or ("", "") if it is consistent and includes the `servers`."""
    parts = _rows(operation.output)
    if not parts:
        return "tokens lost", "includes no server"
    part_counts = Counter(name for name, *_ in parts)
    if missing := sorted(str(server) for server in servers if server not in part_counts):
        return "server missing", f"does not include {', '.join(missing)}"
    if repeated := [name for name, count in part_counts.items() if count > 1]:
        return "server repeated", f"includes {repeated[0]} more than once"
    for name, _, *tables in parts:
        if any(len(rows) > len({peer for peer, _ in rows}) for rows in map(_rows, tables)):
            return "server repeated", f"lists a peer of {name} more than once"

    tokens = 0
    sent: dict[tuple[Value, Value], Value] = {}
    received: dict[tuple[Value, Value], int] = {}
    for name, held, outgoing, incoming, channels in parts:
        tokens += held if isinstance(held, int) else 0
        sent |= {(name, other): count for other, count in _rows(outgoing)}
        for other, count in _rows(incoming):
            received[other, name] = count if isinstance(count, int) else 0
        for other, amounts in _rows(channels):
            in_flight = amounts if isinstance(amounts, tuple) else ()
            tokens += sum(amount for amount in in_flight if isinstance(amount, int))
            received[other, name] = received.get((other, name), 0) + len(in_flight)
    for source, target in {**received, **sent}:
        count = received.get((source, target), 0)
        sent_count = sent.get((source, target), 0)
        if sent_count != count:
            known = f"{count} messages from {source} to {target} received or in flight"
            lost = isinstance(sent_count, int) and count < sent_count
            return "message lost" if lost else "message never sent", f"has {known}, but {sent_count} sent"
    expected = INITIAL_TOKENS * len(parts)
    if tokens == expected:
        return "", ""
    return "tokens lost" if tokens < expected else "too many tokens", f"has {tokens} tokens, expected {expected}"


def _named_servers(operation: Operation) -> Iterator[Value]:
    """Yield the servers that have a part in the snapshot, and their peers."""
    for name, _, *tables in _rows(operation.output):
        yield name
        yield from (peer for table in tables for peer, _ in _rows(table))


def _rows(value: Value) -> list[tuple[Value, ...]]:
    return [row for row in value if isinstance(row, tuple)] if isinstance(value, tuple) else []


def calls(test: Test, random: random.Random) -> Calls:
    """Request snapshots repeatedly."""

    def snapshot() -> Request:
        return Request("snapshot")

    return Calls(faults=Repeat(snapshot), probes=(snapshot,))


WORKLOAD = Workload(
    name="snapshot",
    summary="snapshots of nodes that pass tokens",
    calls=calls,
    checkers=(ConsistentCut(),),
)
